"""Nodes without a port: how they are written, checked and given faults."""

import asyncio
import os
import signal
from pathlib import Path
from typing import Any

import psutil
import pytest

from engine import drivers, inspection, state, undo
from engine.errors import BadInput
from engine.experiment import Experiment
from engine.experiment.compatibility import probe_problems
from engine.faults import REGISTRY as FAULTS
from engine.inspection.checks import Health, ask
from engine.target import Node, Target
from tests.support.harness.deadline import DEADLINE, until
from tests.support.targets.workers import Start, line_of, start, worker

__all__ = ["start"]
DRIVER = {"process": {"pid": 4711}}


def seen(node: Node) -> tuple[Health, str]:
    answer = asyncio.run(ask(inspection.probe_for(node.kind), node, DEADLINE))
    return answer.health, "" if answer.health is Health.UP else answer.text.partition(":")[0]


def test_a_service_without_addresses_is_a_worker() -> None:
    service = Target.from_dict({"name": "mails", "driver": DRIVER, "nodes": [{}]})
    assert (service.kind, service.nodes[0].name, service.nodes[0].port) == ("worker", "worker-1", 0)
    assert Target.from_dict(service.to_dict()) == service


@pytest.mark.parametrize(
    ("service", "remedy"),
    [
        ({"nodes": [{"name": "w"}]}, "choose a driver"),
        ({"kind": "http", "nodes": [{"driver": DRIVER}]}, "use the type worker"),
        ({"nodes": [{"driver": DRIVER, "upstream": "127.0.0.1:1"}]}, "remove the upstream"),
    ],
)
def test_a_forgotten_address_is_refused(service: dict[str, Any], remedy: str) -> None:
    with pytest.raises(BadInput, match=rf"nodes\.0\.address: .*{remedy}"):
        Target.from_dict({"name": "mails", **service})


@pytest.mark.parametrize("way", ["pid", "match", "pid_file"])
def test_a_worker_is_down_while_it_is_stopped_or_a_zombie(start: Start, tmp_path: Path, way: str) -> None:
    process = start()
    (tmp_path / "pid").write_text(str(process.pid))
    ways = {"pid": process.pid, "match": line_of(process), "pid_file": str(tmp_path / "pid")}
    node = worker(**{way: ways[way]})
    until(lambda: seen(node) == (Health.UP, ""))
    process.send_signal(signal.SIGSTOP)
    until(lambda: seen(node) == (Health.DOWN, "paused"))
    process.kill()
    until(lambda: psutil.Process(process.pid).status() == psutil.STATUS_ZOMBIE)
    assert seen(node) == (Health.DOWN, "not running")


def test_the_successor_that_a_supervisor_starts_counts_but_no_sibling(start: Start, tmp_path: Path) -> None:
    os.mkfifo(tmp_path / "again")
    loop = start("sh", "-c", "sleep 901 & sleep 901 & read x < again; sleep 901 & wait")

    def sleepers() -> list[psutil.Process]:
        return [child for child in psutil.Process(loop.pid).children() if child.name() == "sleep"]

    until(lambda: len(sleepers()) == 2)
    first = sleepers()[0]
    node = worker(pid=first.pid)
    born = max(process.create_time() for process in sleepers())
    until(lambda: psutil.Process(start().pid).create_time() > born)  # start times count in ticks
    assert seen(node) == (Health.UP, "")
    first.kill()
    until(lambda: seen(node) == (Health.DOWN, "not running"))
    (tmp_path / "again").write_text("\n")
    until(lambda: seen(node) == (Health.UP, ""))


def test_a_driver_that_cannot_be_asked_leaves_the_worker_untested(tmp_path: Path) -> None:
    params = {"container": "mails", "base_url": f"unix://{tmp_path}/docker.sock"}
    assert seen(Node("w1", "", control="docker", control_params=params, kind="worker"))[0] is Health.UNTESTED


def test_two_workers_that_are_alike_are_both_started_again(start: Start) -> None:
    processes = [start("sleep", "902"), start("sleep", "902")]
    nodes = [worker(f"w{i}", pid=process.pid) for i, process in enumerate(processes)]
    root, kill = state.root(), FAULTS.get("kill")()
    records = [undo.prepare(root, "run", "f0", "kill", kill, node, DEADLINE) for node in nodes]
    for record, process in zip(records, processes, strict=True):
        undo.inject(root, record)
        process.wait()
    undo.heal_all(root)
    assert undo.records(root) == []
    found = {drivers.control(node).find(node) for node in nodes}  # type: ignore[union-attr]  # the process driver
    assert len(found) == 2


def test_a_worker_that_has_no_title_yet_is_not_started_twice(start: Start, tmp_path: Path) -> None:
    process = start()
    slow = ["sh", "-c", "echo >> starts; exec sleep 903"]
    node = worker(match=line_of(process), restart_command=slow)
    driver: Any = drivers.control(node)
    until(lambda: seen(node) == (Health.UP, ""))
    captured = driver.capture(node)
    driver.signal(captured, "KILL")
    process.wait()
    driver.start(node, captured)
    first = until(lambda: driver.running(node, captured).gone and driver.running(node, captured).text)
    until(lambda: "(sleep)" in driver.running(node, captured).text)
    driver.start(node, captured)
    assert driver.running(node, captured).text.split()[:2] == str(first).split()[:2]
    assert (tmp_path / "starts").read_text() == "\n"


@pytest.mark.parametrize("name", ["latency", "reset", "http-abort"])
def test_a_fault_on_incoming_traffic_names_the_remedy(name: str) -> None:
    (why,) = FAULTS.get(name)().why_not_supported(Target("mails", (worker(pid=4711),), "worker"))
    assert (
        why
        == "w1 has no port, so it has no incoming traffic. Inject the fault into its calls to another service instead."
    )


@pytest.mark.parametrize(
    ("node", "state", "why"),
    [
        ({"driver": DRIVER}, {"probe": "http"}, "has no port for the probe http"),
        ({"address": "127.0.0.1:1"}, {"service": "api", "probe": "tcp"}, "has no driver"),
        ({"driver": DRIVER}, {"service": "api", "probe": "tcp"}, ""),
        ({"driver": DRIVER}, {"probe": "tcp"}, ""),
    ],
)
def test_a_probe_must_fit_the_nodes(node: dict[str, Any], state: dict[str, Any], why: str) -> None:
    targets = [{"name": "mails", "nodes": [node]}, {"name": "api", "nodes": [{"address": "127.0.0.1:2"}]}]
    experiment = Experiment.from_dict({"name": "x", "targets": targets, "steady_state": [state]})
    problems = probe_problems(experiment, experiment.targets[0])
    assert [why in problem.message for problem in problems] == [True] * bool(why)
