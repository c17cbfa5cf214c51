"""`python -m engine.lab.keeper`: the process that keeps a lab running, and ends the lab when it ends.

It reads one line of JSON, a `LabSpec`. It holds the descriptors of the namespaces, starts the switch and then the
system, writes the lab's record and prints `ready`. It ends on SIGTERM; if it is killed, the switch ends what it has
started. A switch that dies is started again, without its disturbances. With a leash the lab also ends when the input
of this process is closed, as it is when the process that started it ends.
"""

import json
import os
import select
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any

from engine import ROOT, state
from engine.errors import EngineError
from engine.host.processes import identity
from engine.lab import namespaces, records, segment
from engine.lab.records import LabSpec, Record, Seat
from engine.lab.segment import CLIENTS, Segment
from engine.lab.spaces import driver, space
from engine.lab.switch.server import READY
from engine.parameters import build
from engine.target import TargetDocument

SOCKET = "switch.sock"
SWITCH_TIMEOUT = 20.0  # seconds for the switch to start


class _StopRequested(Exception):
    pass


def main() -> int:
    spec = json.loads(sys.stdin.readline())
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, _request_stop)
    try:
        _run_lab(spec)
    except _StopRequested:
        return 0
    except (EngineError, OSError) as error:
        print(json.dumps({"error": str(error)}), flush=True)
        return 1
    return 0


def _request_stop(*_: Any) -> None:
    raise _StopRequested


def _run_lab(spec: LabSpec) -> None:
    owner = os.geteuid(), os.getegid()
    if why := namespaces.why_not(spec["root"]):
        raise EngineError(why)
    if not spec["root"]:
        namespaces.enter_new_user_namespace()
    built = segment.build(Path(spec["folder"]), spec["names"], spec["root"])
    record = _build_record(spec, built, owner)
    records.write(record)
    switch = _Switch(built)
    try:
        namespaces.enter(next(seat.space for seat in built.seats if seat.name == CLIENTS))
        documents = _bring_up(spec, record)
        records.write(Record(**{**vars(record), "ready": True, "documents": documents}))
        print("ready", flush=True)
        switch.supervise(bool(spec.get("leash")))
    finally:
        for number in (signal.SIGTERM, signal.SIGINT):
            signal.signal(number, signal.SIG_IGN)
        namespaces.kill_all_in(record.networks.values(), but=switch.pid)
        Path(record.folder, records.FILE).unlink(missing_ok=True)
        switch.end()


def _build_record(spec: LabSpec, built: Segment, owner: tuple[int, int]) -> Record:
    seats: dict[str, Seat] = {
        seat.name: {"address": seat.address, "space": seat.space} for seat in built.seats
    }
    system = next(iter(spec["system"] or {}), "")
    return Record(
        name=spec["name"],
        folder=spec["folder"],
        system=system,
        root=spec["root"],
        owner=owner,
        keeper=identity(os.getpid()),
        network=built.network,
        networks=built.networks,
        seats=seats,
    )


def _bring_up(spec: LabSpec, record: Record) -> list[TargetDocument]:
    """Starts the system in its places; returns its services as documents for registration."""
    if not spec["system"]:
        return []
    from engine.lab.cluster import Cluster
    from engine.lab.systems import REGISTRY

    name, params = next(iter(spec["system"].items()))
    system = build(REGISTRY.get(name, "system"), params, "system")
    places = [space(record, name) for name in spec["names"]]
    cluster = Cluster(
        system, Path(record.folder, "system"), Path(spec["state"]), name=record.name, places=places
    )
    cluster.start()
    documents = cluster.documents()
    for node in (node for document in documents for node in document["nodes"]):
        if "driver" in node:
            node["driver"] = driver(record, node["driver"])
        if not node["address"]:
            node["driver"]["lab"]["at"] = cluster.node(node["name"]).place.host
    return documents


class _Switch:
    """The switch as a child process, which is started again when it dies."""

    def __init__(self, built: Segment) -> None:
        self._built = built
        self._start()

    @property
    def pid(self) -> int:
        return self._process.pid

    def _start(self) -> None:
        built = self._built
        environ = {**os.environ, state.OWNER: str(built.folder), state.PART: "switch"}
        with open(built.folder / "switch.log", "ab") as log:
            self._process = subprocess.Popen(
                [sys.executable, "-m", "engine.lab.switch.server"],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=log,
                env=environ,
                start_new_session=True,
                cwd=ROOT,
                pass_fds=[built.hub, *(seat.space for seat in built.seats)],
            )
        spec = {
            "path": str(built.folder / SOCKET),
            "hub": built.hub,
            "networks": list(built.networks.values()),
            "ports": [
                {"name": s.name, "device": s.device, "mac": s.mac, "far": s.far, "space": s.space}
                for s in built.seats
            ],
        }
        assert self._process.stdin
        assert self._process.stdout
        self._process.stdin.write(json.dumps(spec).encode() + b"\n")
        self._process.stdin.flush()
        ready, _, _ = select.select([self._process.stdout], [], [], SWITCH_TIMEOUT)
        if not ready or os.read(self._process.stdout.fileno(), len(READY)) != READY:
            raise EngineError(
                "The lab's network switch did not come up.", f"See {built.folder / 'switch.log'}."
            )

    def supervise(self, leash: bool) -> None:
        """Restarts the switch whenever it dies; with `leash`, returns when the input is closed."""
        while True:
            assert self._process.stdout
            watched = [self._process.stdout.fileno(), *([0] if leash else [])]
            for fd in select.select(watched, [], [])[0]:
                if os.read(fd, 4096):
                    continue
                if fd == 0:
                    return
                self._process.wait()
                self._start()

    def end(self) -> None:
        self._process.kill()
        with suppress(OSError):
            self._process.wait()


if __name__ == "__main__":
    sys.exit(main())
