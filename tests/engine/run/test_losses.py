"""Runs that lose a zone of real processes."""

import time
from collections.abc import Callable, Iterator
from pathlib import Path
from threading import Timer
from typing import Any

import pytest

from engine import state as files
from engine import undo
from engine.experiment import Experiment
from engine.formats.json_object import Json
from engine.judge.result import Result
from engine.records.events import Event
from engine.run.commands.run_command import perform
from engine.run.injection import losses
from engine.run.runner import lock_file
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
