"""Runs that lose a zone of real processes."""

import os
import signal
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from threading import Timer
from typing import Any

import pytest
import redis

from chaosboard import ports
from engine import state as files
from engine import undo
from engine.experiment import Experiment
from engine.formats.json_object import Json
from engine.host.processes import listeners
from engine.judge.result import Result
from engine.lab.programs import VALKEY
from engine.records.events import Event
from engine.run.commands.run_command import perform
from engine.run.injection import losses
from engine.run.runner import lock_file
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.runs.wardens import end_warden
from tests.support.servers.addresses import state as state
from tests.support.targets.zones import Zones, losing, running_zones

pytestmark = pytest.mark.systems
CRASH = {"for": "1500ms", "lose": {"zone": "a"}}


@pytest.fixture
def zones(
    tmp_path_factory: pytest.TempPathFactory, state: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Zones]:
    bear_stalls(monkeypatch.setattr)
    with running_zones(tmp_path_factory.mktemp("zones")) as running:
        yield running
        end_warden(state)


def run(document: Json, state: Path, on_change: Callable[[str], object] = str) -> Result:
    def follow(events: list[Event]) -> None:
        for event in events:
            if event.kind == "fault":
                on_change(f"{event.data['id']} {event.data['state']}")

    experiment = Experiment.from_dict(document)
    return perform(experiment, experiment.targets[0], state, follow)[0]


@pytest.mark.parametrize("after_each", [False, True])
def test_all_nodes_are_prepared_and_then_down_together(zones: Zones, state: Path, after_each: bool) -> None:
    seen = {}
    document = losing(zones.services(), CRASH, recovery={"stable": "300ms", "after_each": after_each})
    result = run(
        document, state, lambda change: seen.update({change: (zones.down(), len(undo.records(state)))})
    )
    assert seen["f0 injecting"] == seen["f1 injecting"] == ([], 3)
    assert seen["f0 healing"] == (["api1", "db1", "db2"], 3)
    assert zones.down() == []
    assert result.verdict == "held", result.headline
    assert [(fault.service, fault.nodes, fault.summary) for fault in result.faults] == [
        ("", ("api1",), "zone a lost"),
        ("db", ("db1", "db2"), "zone a lost"),
    ]


@pytest.mark.parametrize(("late", "verdict"), [(1.5, "held"), (4.5, "unknown")])
def test_the_time_counts_from_the_last_node(
    zones: Zones, state: Path, monkeypatch: pytest.MonkeyPatch, late: float, verdict: str
) -> None:
    """A node that is hit after the others are back leaves no time that all share."""
    inject = undo.inject

    def inject_slowly(state: Path, record: undo.UndoRecord, *lasts: Any) -> undo.UndoRecord:
        time.sleep(late if record.node_name == "db2" else 0)
        return inject(state, record, *lasts)

    monkeypatch.setattr(undo, "inject", inject_slowly)
    result = run(losing(zones.services(), CRASH | {"for": "3s"}), state)
    assert result.verdict == verdict, result.headline
    api, db = result.faults
    assert (api.healing_at - api.injected_at >= late + 3 - losses.MAX_SHORTFALL) == (verdict == "held")
    assert ("all nodes of zone a were down together for" in api.untested + db.untested) == (verdict != "held")


def test_a_node_that_comes_back_early_keeps_the_run_from_passing(zones: Zones, state: Path) -> None:
    """A single fault would count, since it lasts for more than half of its time."""

    def roll_back_one_later(change: str) -> None:
        if change == "f1 active":
            (record,) = (each for each in undo.records(state) if each.node_name == "db2")
            Timer(3.2, undo.heal, [state, record.id]).start()

    result = run(losing(zones.services(), CRASH | {"for": "6s"}), state, roll_back_one_later)
    assert result.verdict == "unknown", result.headline
    assert "all nodes of zone a were down together for" in result.faults[1].untested


def test_a_condition_ends_all_parts(zones: Zones, state: Path) -> None:
    result = run(losing(zones.services(), CRASH | {"for": "10m", "until": "500ms"}), state)
    assert result.verdict == "held", result.headline
    assert abs(result.faults[0].healing_at - result.faults[1].healing_at) < 0.5


def test_it_needs_the_lock_of_each_service(zones: Zones, state: Path) -> None:
    lock = files.lock(lock_file(state, "db"), "7")
    assert not isinstance(lock, str)
    with lock:
        assert "db is in use by run 7" in run(losing(zones.services(), CRASH), state).ending_reason


@pytest.mark.parametrize("is_promoted", [False, True])
def test_a_leader_comes_back_only_as_the_one_leader(tmp_path: Path, state: Path, is_promoted: bool) -> None:
    """One replica is down with it, and can't have been promoted. The other one is in another zone."""
    own = ports.choose(3)
    clients = [redis.Redis(port=port) for port in own]
    nodes = []
    for i, (port, zone) in enumerate(zip(own, "aab", strict=True)):
        follows = ["--replicaof", "127.0.0.1", str(own[0])] if i else []
        options = ["--port", str(port), "--set-proc-title", "no", "--repl-diskless-sync-delay", "0", *follows]
        (folder := tmp_path / f"n{i}").mkdir()
        subprocess.Popen(
            [VALKEY.get(), *options], cwd=folder, stdout=subprocess.DEVNULL, start_new_session=True
        )
        driver = {"process": {"port": port}}
        nodes.append({"name": f"n{i}", "address": f"127.0.0.1:{port}", "zone": zone, "driver": driver})
    try:
        until(lambda: all(map(listeners, own)) and clients[0].info()["connected_slaves"] == 2)
        document = losing([{"name": "cache", "kind": "redis", "nodes": nodes}], CRASH)
        document["recovery"]["timeout"] = "3s"
        result = run(
            document,
            state,
            lambda change: is_promoted and change == "f0 active" and clients[2].replicaof("NO", "ONE"),
        )
        assert result.faults[0].state == "clean", result.faults[0].text
        leads = [client.info()["role"] == "master" for client in clients]
        assert leads == [not is_promoted, False, is_promoted]
    finally:
        end_warden(state)
        for pid in (pid for port in own for pid in listeners(port)):
            os.kill(pid, signal.SIGKILL)
