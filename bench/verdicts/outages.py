"""Outages of known length, from 50 ms to 30 s: `python -m bench.outages [--times 200]`.

Five web servers fail at the same time, each in its own way: stopped, refusing connections, silent, with status 503, and slow.
One prober checks all of them every 10 ms. Outages at whose beginning or end the machine stalled are not counted.
"""

import argparse
import json
import random
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median

from bench.shared.servers import waits_for
from bench.verdicts._stall_monitor import StallMonitor
from bench.verdicts.truth import MARGIN, Prober, Stop, measured
from chaosboard import ports
from engine.judge.availability.readings import node_readings
from engine.judge.availability.recovery import outages
from engine.probes import REGISTRY
from engine.records.samples import load
from engine.runtime.clock import hurry
from engine.target import Node

FAILURES = ("stopped", "refused", "silent", "503", "slow")
LENGTHS = (0.05, 30.0)  # seconds
INTERVAL, TIMEOUT = 0.01, 0.03  # seconds
PAUSES = (2.5, 3.0)  # seconds between two outages; slow answers of the last one come until then
MAX_ERROR = 0.01  # seconds, the median


class Server:
    """A web server that fails in one way."""

    def __init__(self, failure: str) -> None:
        self.failure = failure
        self.port = ports.choose(1)[0]
        argv = [sys.executable, "-m", "bench.verdicts._failing_server", str(self.port)]
        self.process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        waits_for(self.port, self.process)

    def fail(self, lengths: list[float]) -> list[Stop]:
        """One outage after another."""
        happened = []
        for seconds in lengths:
            time.sleep(random.uniform(*PAUSES))
            happened.append(Stop(**json.loads(self._fail(seconds))))
        time.sleep(PAUSES[0])
        return happened

    def _fail(self, seconds: float) -> str:
        if self.failure == "stopped":
            argv = [sys.executable, "bench/verdicts/_process_stop.py", str(self.process.pid), str(seconds)]
            return subprocess.run(argv, capture_output=True, text=True, check=True).stdout
        assert self.process.stdin
        assert self.process.stdout
        self.process.stdin.write(f"{self.failure} {seconds}\n")
        self.process.stdin.flush()
        return self.process.stdout.readline()


def lengths(times: int) -> list[float]:
    """As many short ones as long ones."""
    shortest, longest = LENGTHS
    drawn = [shortest * (longest / shortest) ** (i / max(times - 1, 1)) for i in range(times)]
    random.shuffle(drawn)
    return drawn


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench.outages", description=__doc__)
    parser.add_argument("--times", type=int, default=200, help="outages of all servers together")
    times = parser.parse_args().times // len(FAILURES)
    hurry()
    servers = [Server(failure) for failure in FAILURES]
    nodes = [Node(server.failure, f"127.0.0.1:{server.port}") for server in servers]
    try:
        with tempfile.TemporaryDirectory() as folder:
            prober = Prober(nodes, "http", REGISTRY.get("http")(), INTERVAL, Path(folder), TIMEOUT)
            try:
                with StallMonitor() as witness, ThreadPoolExecutor(len(servers)) as pool:
                    happened = list(pool.map(lambda server: server.fail(lengths(times)), servers))
                prober.stop()
            finally:
                prober.kill()
            samples = load(Path(folder) / "samples.bin")
    finally:
        for server in servers:
            server.process.kill()
    errors, missed, invented, disturbed = [], 0, 0, 0
    print("outages   counted   missed  invented   |measured - true|: median       max")
    for i, server in enumerate(servers):
        seen = outages(node_readings(samples, i))
        calm = [
            stop
            for stop in happened[i]
            if not any(witness.held_up(edge - MARGIN, edge + MARGIN) for edge in stop)
        ]
        pairs = [(measured(seen, stop), stop.seconds) for stop in calm]
        off = [abs(seconds - true) for seconds, true in pairs if seconds is not None]
        of_none = [
            o
            for o in seen
            if not any(
                o.start_ns < s.continued and (o.end_ns or sys.maxsize) > s.stopped for s in happened[i]
            )
            and not witness.held_up(o.start_ns - MARGIN, (o.end_ns or o.start_ns) + MARGIN)
        ]
        print(
            f"{server.failure:<10}{len(calm):>7}{len(calm) - len(off):>9}{len(of_none):>10}"
            f"{median(off or [0]) * 1e3:>27.1f} ms{max(off, default=0) * 1e3:>7.0f} ms"
        )
        for outage in of_none:
            print(f"  invented: {outage}")
        errors += off
        missed, invented = missed + len(calm) - len(off), invented + len(of_none)
        disturbed += len(happened[i]) - len(calm)
    error = median(errors or [MAX_ERROR])
    print(
        f"outages: median error {error * 1e3:.1f} ms of {len(errors)}, {missed} missed, {invented} invented; "
        f"{disturbed} not counted, since the machine stalled"
    )
    return int(missed > 0 or invented > 0 or error >= MAX_ERROR)


if __name__ == "__main__":
    sys.exit(main())
