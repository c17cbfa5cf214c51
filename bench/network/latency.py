"""How exactly `latency` delays a process that has no link: `python -m bench.latency`. It needs root.

The responses of a Valkey get 200 ms from the packet queue. The peer is the link proxy with the same fault, in front of
the same server. Printed is what each adds to the round trip without a fault, on an open connection and on new ones.
"""

import os
import socket
import statistics
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from contextlib import ExitStack
from pathlib import Path

from engine import undo
from engine.drivers.link import Link
from engine.faults.latency import Latency
from engine.host.processes import listeners
from engine.lab.programs import VALKEY
from engine.target import Node
from engine.undo.store import LONGEST_LEASE
from tests.support.dashboard.board import clear
from tests.support.harness.deadline import until
from tests.support.harness.isolation import go_apart
from tests.support.network.pooling_scenes import DB, LOCAL, OPTIONS, ping

DELAY = 0.2  # seconds
LIMIT = 0.05  # of the delay, for the median
TRIPS = 25  # all fit into one lease


def added(state: Path, node: Node) -> dict[str, list[float]]:
    """The seconds that the fault adds to each round trip."""

    def connect_and_ping() -> float:
        began = time.monotonic()
        with socket.create_connection((node.host, node.port), 10) as client:
            ping(client)
            return time.monotonic() - began

    with socket.create_connection((node.host, node.port), 10) as pooled:
        trips: dict[str, Callable[[], float]] = {"open": lambda: ping(pooled), "new": connect_and_ping}
        usual = {name: statistics.median(trip() for _ in range(TRIPS)) for name, trip in trips.items()}
        fault = Latency(delay=DELAY, direction="from-node")
        undo.inject(
            state, undo.prepare(state, "bench", "f0", "latency", fault, node, 60, lease=LONGEST_LEASE)
        )
        try:
            return {name: [trip() - usual[name] for _ in range(TRIPS)] for name, trip in trips.items()}
        finally:
            undo.heal_all(state)


def main() -> int:
    if why := go_apart(sys.executable, "-m", "bench.latency"):
        sys.exit(why)
    with ExitStack() as stack:
        state = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="cbl")))
        os.environ["CHAOSBOARD_STATE"] = str(state)
        stack.callback(clear, state)
        server = stack.enter_context(subprocess.Popen([VALKEY.get(), *OPTIONS], stdout=subprocess.DEVNULL))
        stack.callback(server.kill)
        until(lambda: listeners(DB))
        ours = added(state, Node("db", LOCAL, "", "process", {"port": DB}))
        Link().prepare(linked := Node("db", f"127.0.0.1:{DB + 1}", LOCAL))
        peer = added(state, linked)
    for name, times in ours.items():
        own, other = statistics.median(times), statistics.median(peer[name])
        print(
            f"{DELAY * 1e3:.0f} ms on {name} connections: ours {own * 1e3:.1f} ms (worst {max(times) * 1e3:.1f}), "
            f"peer link proxy {other * 1e3:.1f} ms (worst {max(peer[name]) * 1e3:.1f}), ratio {own / other:.3f}"
        )
    return int(any(abs(statistics.median(times) / DELAY - 1) > LIMIT for times in ours.values()))


if __name__ == "__main__":
    sys.exit(main())
