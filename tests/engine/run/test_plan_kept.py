"""Faults with the same time begin together, and each lasts as long as planned, however slow the host is."""

import os
import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import psutil
import pytest

from engine import undo
from engine.drivers.memory import Memory
from engine.errors import EngineError, Refused
from engine.experiment import Experiment
from engine.faults.cpu import Cpu
from engine.faults.kill import Kill
from engine.faults.latency import Latency
from engine.faults.pause import Pause
from engine.host import actor
from engine.records.events import Log
from engine.run.injection import overlaps
from engine.run.injector import Injector
from engine.run.reporter import Reporter
from engine.runtime.clock import now_ns
from engine.target import Node
from engine.undo import store, warden
from tests.support.harness.deadline import until
from tests.support.harness.patience import LEASE, bear_stalls

pytestmark = pytest.mark.systems
NODES = [
    {"name": name, "address": f"127.0.0.1:{i}", "driver": {"memory": {}}} for i, name in enumerate("abc", 1)
]


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    monkeypatch.setattr(warden, "ensure", lambda state: None)  # nothing outlives these tests
    bear_stalls(monkeypatch.setattr)
    return tmp_path


@contextmanager
def injecting(state: Path, *faults: dict, report=lambda window: None) -> Iterator[Injector]:
    service = {"name": "t", "kind": "memory", "nodes": NODES}
    document = {"name": "x", "targets": [service], "steady_state": [{"probe": "memory"}], "faults": [*faults]}
    experiment = Experiment.from_dict(document)
    injector = Injector(experiment, experiment.targets[0], state, "r", report)
    try:
        yield injector
    finally:
        injector.heal_all()
        injector.close()


def advance(injector: Injector, is_done=None) -> None:
    began = now_ns()
    until(lambda: injector.tick(began) or (is_done or injector.settled)())


def step(kind: str, nodes: str | list[str], lasts: str = "10m", at: str = "0s") -> dict:
    return {"at": at, "for": lasts, kind: {"nodes": nodes}}


def slow_down(monkeypatch, owner: type, method: str, seconds: float, node: str) -> None:
    """Lets the method wait on that node, as it would on a busy host."""
    original = getattr(owner, method)

    def slowly(fault, driver, on, *others):
        time.sleep(seconds if on.name == node else 0)
        return original(fault, driver, on, *others)

    monkeypatch.setattr(owner, method, slowly)


def test_all_are_prepared_permitted_and_reported_before_the_first_is_injected(state, monkeypatch):
    order, inject = [], undo.inject
    monkeypatch.setattr(undo, "inject", lambda *arguments: order.append("inject") or inject(*arguments))
    faults = step("pause", "a"), step("kill", "b"), step("pause", "c")
    with injecting(state, *faults, report=lambda window: order.append(window.state)) as injector:
        injector.permit_start = lambda: order.append(f"permit {len(undo.records(state))}")
        advance(injector, lambda: len(injector.active()) == 3)
    assert order[:5] == ["permit 3", "injecting", "injecting", "injecting", "inject"]


@pytest.mark.parametrize("refuser", ["gate", "node"])
def test_a_refusal_leaves_no_fault_and_no_rollback(state, monkeypatch, refuser):
    def refuse(*_):
        raise Refused("No.")

    reported = []
    monkeypatch.setattr(Pause, "heal", lambda *_: reported.append("rollback"))
    if refuser == "node":
        monkeypatch.setattr(Kill, "capture", refuse)
    with injecting(state, step("pause", "a"), step("kill", "b"), report=reported.append) as injector:
        injector.permit_start = refuse if refuser == "gate" else None
        with pytest.raises(Refused):
            advance(injector)
    assert (reported, undo.records(state), Memory().look("a")) == ([], [], {})


def test_a_duration_counts_from_the_effect_on_the_last_node(state, monkeypatch):
    monkeypatch.setattr(undo, "LEASE", 1.0)  # so that the first node's record would end too early
    slow_down(monkeypatch, Pause, "inject", 1.0, "b")
    events = []
    log = Log(state / "events", events.extend)
    reporter = Reporter(log)
    began = reporter.started = now_ns()
    with injecting(state, step("pause", ["a", "b"]), report=reporter.fault) as injector:
        advance(injector, injector.active)
        end = injector.windows[0].ends / 1e9
        assert end >= began / 1e9 + 1 + 600
        assert began / 1e9 + events[-1].data["expires_at"] == pytest.approx(end, abs=0.01)
        records = undo.records(state)
        assert len(records) == 2
        assert all(end < record.ends <= end + undo.LEASE + 0.01 for record in records)
    log.close()


def test_the_end_that_a_proxy_enforces_moves_with_a_slow_injection(state, monkeypatch):
    ends = []
    monkeypatch.setattr(undo, "LEASE", 0.2)
    slow_down(monkeypatch, Pause, "inject", 0.5, "a")
    monkeypatch.setattr(Pause, "prolong", lambda *arguments: ends.append(arguments[-1]))
    node = Node("a", "127.0.0.1:1", control="memory")
    began = time.time()
    active = undo.inject(state, undo.prepare(state, "r", "f0", "pause", Pause(), node, 900), 600)
    undo.heal(state, active.id)
    assert ends == [active.expires_at]
    assert began + 600.5 <= active.expires_at <= time.time() + 600


def test_a_slow_preparation_keeps_the_gap_to_the_next_fault(state, monkeypatch):
    slow_down(monkeypatch, Pause, "capture", 1.5, "a")
    with injecting(state, step("pause", "a"), step("kill", "b", at="5m")) as injector:
        advance(injector, injector.active)
        first, second = injector.windows
        assert (injector.due_at(second) - first.injected_at) / 1e9 == pytest.approx(300, abs=0.01)


@pytest.mark.parametrize(
    ("at", "why"), [("0s", "apart from “pause a”"), ("10ms", "active with “pause a” for")]
)
def test_faults_that_missed_each_other_are_not_tested(state, monkeypatch, at, why):
    monkeypatch.setattr(overlaps, "MIN_LOSS", 0.1)
    inject = Pause.inject

    def after_the_first(fault, driver, node, *others):
        until(lambda: node.name == "a" or injector.windows[0].state == "clean")
        return inject(fault, driver, node, *others)

    monkeypatch.setattr(Pause, "inject", after_the_first)
    with injecting(state, step("pause", "a", "500ms"), step("pause", "b", "500ms", at)) as injector:
        advance(injector)
    assert why in injector.windows[1].untested


def test_faults_that_overlap_as_planned_are_tested(state, monkeypatch):
    monkeypatch.setattr(overlaps, "MIN_LOSS", 0.1)
    with injecting(state, step("pause", "a"), step("pause", "b")) as injector:
        advance(injector, lambda: len(injector.active()) == 2)
        assert [overlaps.why_apart(injector, window) for window in injector.windows] == ["", ""]
        injector.windows[1].injected_at += int(2 * LEASE * 1e9)
        injector.windows[1].ends += int(2 * LEASE * 1e9)
        assert overlaps.why_apart(injector, injector.windows[1]).startswith("began ")


def test_an_actor_that_stands_by_carries_out_its_fault(state):
    with psutil.Popen(["sleep", "600"]) as sleeper:
        node = Node("a", "", kind="worker", control="process", control_params={"pid": sleeper.pid})
        fault, mark = Cpu(load=0.01, workers=1), os.urandom(16).hex()
        try:
            actor.stand_by(mark, "cpu")
            until(lambda: not actor.is_loading(mark))
            (waiting,) = actor.find_processes(mark)
            with undo.hurried():
                undo.inject(state, undo.prepare(state, "r", "f0", "cpu", fault, node, 600, id=mark))
            assert waiting in actor.find_processes(mark)
            assert all(process.nice() >= psutil.Process().nice() for process in actor.find_processes(mark))
        finally:
            undo.heal(state, mark)
            actor.dismiss(mark)
            sleeper.kill()
    assert actor.describe_processes(mark) == []


def test_only_overlapping_faults_load_their_actors_and_none_outlives_the_run(state, monkeypatch):
    monkeypatch.setattr(Pause, "starts_actor", lambda *_: True)
    faults = step("pause", "a", "1m"), step("kill", "b", "1m"), step("pause", "c", at="5m")
    with injecting(state, *faults) as injector:
        injector.standby.load(injector, lambda: None)
        mark, *others = map(injector.standby.take_mark, injector.windows)
        assert (len(actor.describe_processes(mark)), others) == (1, ["", ""])
    assert actor.describe_processes(mark) == []


def test_an_actor_that_starts_after_the_rollback_does_nothing(state):
    node = {"name": "a", "address": "127.0.0.1:1", "driver": {"process": {"port": 1}}}
    line, mark = Latency().line(["a"]), os.urandom(16).hex()
    record = undo.UndoRecord(mark, "r", "f0", "latency", {}, node, "kernel", {}, line, "clean", 0, 0)
    store.write(state, record)
    store.close(state, record)
    with pytest.raises(EngineError, match="rolled back before it began"):
        actor.start(mark)
