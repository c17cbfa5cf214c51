"""Every fault against a real target, twice: in a whole run with its `inject` emptied, and as it is.

`python -m tests.support.faults.effect_sweep FUNCTION ARGUMENTS` does either in another namespace, and prints the result.
"""

import json
import socket
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple
from unittest import mock
from urllib.request import urlopen

from engine import drivers, inspection, state
from engine.errors import EngineError
from engine.experiment import Experiment
from engine.faults import REGISTRY
from engine.formats.json_object import Json
from engine.run import runner
from engine.run.injector import Injector
from engine.run.preparation.disk_moves import DiskMover
from engine.runtime.clock import now_ns
from engine.target import Target, split_address
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls


class Scene(NamedTuple):
    """Where a fault is tried, and the figure that it must show, as a pattern. "" where it measures nothing."""

    stage: str
    figure: str
    params: Json = {}
    lasts: str = "2s"


def _hit(unit: str) -> str:
    return rf"hit (about )?[1-9][\d,]* {unit}"


DATA = {"directory": "{data}", "watch": "100ms"}
FILE = {"path": "{data}/left"}
ACTION = {
    "action": "chaosfile.actions.leave",
    "rollback": "chaosfile.actions.take_away",
    "verify": "chaosfile.actions.is_gone",
    **dict.fromkeys(("arguments", "rollback_arguments", "verify_arguments"), FILE),
}
OF_OPEN_CONNECTIONS = ("half-open", "disconnect")
MESH = {"resource": {"kind": "PodChaos", "spec": {"action": "pod-failure"}}}
SCENES = {
    "kill": Scene("process", r"pid \d+"),
    "lose": Scene("process", r"pid \d+", {"zone": "a", "services": ["web"]}),
    "stop": Scene("process", r"pid \d+"),
    "pause": Scene("process", r"pid \d+"),
    "restart": Scene("process", r"pid \d+"),
    "rolling-restart": Scene("process", r"pid \d+", {"pause": "0s"}, "12s"),
    "deploy": Scene("process", r"pid \d+", {"wait": "0s"}),
    "cold-start": Scene("process", r"pid \d+"),
    "crash-loop": Scene("process", r"[1-9]", {"lives": "200ms", "down": "100ms"}, "4s"),
    "clock-skew": Scene("process", r"set the clock of pid \d+ 1 h ahead"),
    "clock-strobe": Scene(
        "process", r"set the clock of pid \d+ 5 s behind", {"by": "5s", "direction": "behind"}
    ),
    "cpu": Scene("host", r"took [\d.]+ m?s of processor time", {"load": "20%", "workers": 1}, "3s"),
    "memory": Scene("host", "took 32 of 32 MiB", {"size": "32MiB"}, "3s"),
    "io": Scene("host", r"wrote [\d.]+ [KM]iB", {"directory": "{data}", "rate": "1MiB"}),
    "disk-fill": Scene("host", "took 16 of 16 MiB and left", {"directory": "{data}", "size": "16MiB"}),
    "descriptors": Scene("host", r"limited pid \d+ to \d+ open files"),
    "full-disk": Scene("host", "left 0 B free", {**DATA, "spare": "8KiB"}),
    "power-failure": Scene("host", r"killed pid \d+ and discarded its unsynced data", DATA),
    "disk-stall": Scene("host", r"blocked writes to /", DATA),
    "fail-writes": Scene("host", r"failed \d+ writes? in /"),
    "lock-table": Scene("postgres", "locked orders", {"table": "orders", "nodes": "all"}),
    "read-only": Scene("postgres", r"made \d+ sessions? read-only", {"nodes": "all"}),
    "refuse-writes": Scene("redis link", _hit("request")),
    "move-address": Scene("container", "met a lookup", {"to": "web:6379"}, "4s"),
    "corrupt-files": Scene("host", "damaged 1 file", DATA),
    "truncate-files": Scene("host", "damaged 1 file", DATA),
    "latency": Scene("link", _hit("connection")),
    "bandwidth": Scene("link", _hit("connection"), {"rate": "1kB"}),
    "loss": Scene("link", _hit("connection"), {"share": "100%"}),
    "duplicate": Scene("udp", _hit("datagram"), {"share": "100%"}),
    "reorder": Scene("udp", _hit("datagram"), {"share": "100%"}),
    "corrupt": Scene("link", _hit("connection"), {"share": "100%"}),
    "partition": Scene("link", _hit("connection")),
    "reset": Scene("link", _hit("connection")),
    "limit-data": Scene("link", _hit("connection"), {"size": "10B"}),
    "slicer": Scene("link", _hit("connection"), {"size": "8B"}),
    "slow-close": Scene("link", _hit("connection"), {"delay": "100ms"}),
    "http-abort": Scene("link", _hit("request")),
    "http-delay": Scene("link", _hit("request")),
    "hang": Scene("link", _hit("connection")),
    "half-open": Scene("link", _hit("connection")),
    "disconnect": Scene("link", _hit("connection")),
    "lose-response": Scene("link", _hit("request")),
    "fail-call": Scene("link", _hit("request")),
    "grpc-abort": Scene("grpc", _hit("request")),
    "isolate": Scene("container", r"."),
    "throttle": Scene("container", r"\d", {"cpu": 0.01}, "3s"),
    "slow-disk": Scene("container", r"limited [\d.]+ [KM]iB of reads and writes", {}, "3s"),
    "kill-process": Scene("container", "ended 1 of 1 process", {"process": ":6379", "grace": "1s"}),
    "dns-failure": Scene("container", _hit("lookup"), {}, "4s"),
    "dns-delay": Scene("container", _hit("lookup"), {"delay": "100ms"}, "4s"),
    "delete-pod": Scene("pod", "deleted"),
    "evict": Scene("pod", "db-0"),
    "scale": Scene("pod", r"\d", {"replicas": 1}),
    "cordon": Scene("pod", r"node-\d"),
    "chaos-mesh": Scene("pod", r".", MESH),
    "exec": Scene("pod", "", {"command": "touch broken", "undo": "rm -f broken"}),
    "add-member": Scene("etcd", "added a member"),
    "transfer-leader": Scene("etcd", r"n\d"),
    "detach-replica": Scene("valkey", r".", lasts="4s"),  # a sample asks the Sentinels, too
    "failover-command": Scene("managed", "moved the writes", {"command": "{data}/fail-over"}, "4s"),
    "action": Scene("extension", "made chaosfile.actions.is_gone return False", ACTION, "4s"),
}


def on(*stages: str) -> list[str]:
    """The faults that are tried on these stages."""
    return [name for name, scene in SCENES.items() if scene.stage in stages]


def _experiment(name: str, service: Json, lasts: str, params: Json) -> Experiment:
    return Experiment.from_dict(
        {
            "name": name,
            "targets": [service],
            "steady_state": [
                {
                    "probe": {service["kind"]: {}},
                    "every": "50ms",
                    "timeout": "5s",
                    "tolerance": {"availability": ">= 10%"},
                }
            ],
            "baseline": "200ms",
            "faults": [{"at": "0s", "for": lasts, name: params}],
            "recovery": {"timeout": "90s", "stable": "200ms"},
        }
    )


def emptied(name: str, service: Json, params: Json) -> Json:
    """The result of a whole run in which `inject` does nothing."""
    experiment = _experiment(name, service, "300ms", params)
    with mock.patch.object(REGISTRY.get(experiment.faults[0].kind), "inject", return_value=None):
        result = runner.run(
            experiment,
            experiment.targets[0],
            directory=state.root() / "runs" / name,
            state=state.root(),
            emit=lambda events: None,
            stop=lambda: "",
            run_id=name,
        )
    return result.to_dict()


def injected(name: str, service: Json, params: Json, lasts: str) -> Json:
    """What was measured of the fault, while a client used the service."""
    experiment = _experiment(name, service, lasts, params)
    target = drivers.find(experiment.targets[0])
    for node in target.nodes:
        for _, driver in drivers.drivers_of(node):
            driver.prepare(node)
    injector = Injector(experiment, target, state.root(), name, lambda window: None)
    disks = DiskMover(state.root(), name, mock.Mock())
    try:
        disks.open(
            experiment, target, 60, lambda service: urlopen(f"http://{service.nodes[0].address}").close()
        )
        with _client(target), _pooled(target) if name in OF_OPEN_CONNECTIONS else nullcontext():
            began = now_ns()
            until(lambda: injector.tick(began) or injector.settled())
    finally:
        injector.heal_all()
        injector.close()
        disks.close()
    (window,) = injector.windows
    measured = window.step.fault.is_measured(target)
    return {"state": window.state, "effect": window.effect, "untested": window.untested, "measured": measured}


@contextmanager
def _client(target: Target) -> Iterator[None]:
    over = threading.Event()
    addresses = [replace(node, control="", control_params={}, upstream="") for node in target.nodes]
    seen_by_clients = replace(target, nodes=tuple(addresses))

    def check() -> None:
        with suppress(EngineError):
            inspection.leader(seen_by_clients)  # checks each node, and tries no fault on it

    def use() -> None:
        while not over.wait(0.1):  # without waiting for an answer, which the fault may hold back
            threading.Thread(target=check, daemon=True).start()

    threading.Thread(target=use, daemon=True).start()
    try:
        yield
    finally:
        over.set()


def _pooled(target: Target) -> socket.socket:
    return socket.create_connection(split_address(target.nodes[0].address))


def params_of(name: str, data: Path | None = None) -> Any:
    return json.loads(json.dumps(SCENES[name].params).replace("{data}", str(data)))


if __name__ == "__main__":
    bear_stalls()
    print(json.dumps({"emptied": emptied, "injected": injected}[sys.argv[1]](*json.loads(sys.argv[2]))))
