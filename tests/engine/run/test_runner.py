"""Whole runs on simulated nodes: what is measured, what is told, and that it heals whatever happens."""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
import time
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import psutil
import pytest

from engine import judge, state, undo
from engine.drivers.memory import Memory
from engine.errors import BadInput, EngineError, Refused
from engine.experiment import Experiment
from engine.formats.json_object import schema
from engine.judge.result import Result
from engine.records.events import Event, Kinds, read
from engine.records.samples import complete_before, load
from engine.run import conclusion, runner
from engine.run.injection.sampler import Sampler
from engine.run.preparation import preflight
from engine.runtime.clock import now_ns
from engine.undo import warden
from tests.support.harness.deadline import DEADLINE, until
from tests.support.harness.patience import bear_stalls
from tests.support.hosts import small_disk
from tests.support.records.results import undescribed
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
NODES = [{"name": f"n{i}", "address": f"127.0.0.1:{i}", "driver": {"memory": {}}} for i in (1, 2, 3)]


def document(**changes: Any) -> dict[str, Any]:
    return {
        "name": "a simulated node dies",
        "target": "sim",
        "targets": [{"name": "sim", "kind": "memory", "nodes": NODES}],
        "steady_state": [
            {
                "probe": {"memory": {"nodes": "all"}},
                "every": "20ms",
                "timeout": "500ms",
                "tolerance": {"availability": ">= 80%"},
            }  # a busy machine misses a look now and then
        ],
        "baseline": "500ms",
        "faults": [{"at": "0s", "for": "600ms", "kill": {"nodes": "n2"}}],
        "recovery": {"timeout": "60s", "stable": "500ms"},
        **changes,
    }


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    bear_stalls(monkeypatch.setattr)
    return tmp_path


@pytest.fixture
def sampled(monkeypatch: pytest.MonkeyPatch) -> threading.Event:
    """Set once the run has measured its fault. The event `active` may come before that."""
    done, add = threading.Event(), Sampler._add_sample
    monkeypatch.setattr(Sampler, "_add_sample", lambda *arguments: add(*arguments) or done.set())
    return done


class Heard(list[Event]):
    """What `emit` was told; `on` is called with each event."""

    def __init__(self, on: Any = None) -> None:
        self.on = on or (lambda event: None)

    def __call__(self, events: list[Event]) -> None:
        for event in events:
            self.append(event)
            self.on(event)

    def faults(self) -> list[str]:
        return [e.data["state"] for e in self if e.kind == "fault"]


def perform(folder: Path, heard: Heard, stop: Any = lambda: "", **changes: Any) -> Result:
    experiment = Experiment.from_dict(document(**changes))
    return runner.run(
        experiment,
        experiment.targets[0],
        directory=folder / "run",
        state=folder,
        emit=heard,
        stop=stop,
        run_id="r1",
    )


def test_a_stall_of_the_prober_in_the_baseline_is_not_blamed_on_the_service(folder: Path) -> None:
    def stall(event: Event) -> None:
        if event.data.get("phase") == "baseline":
            (prober,) = (child for child in psutil.Process().children() if is_prober(child))
            prober.suspend()
            time.sleep(3)  # the stall itself, which covers all checks that the baseline looks at
            prober.resume()
            resumed = now_ns()
            until(lambda: complete_before(folder / "run" / "samples.bin") > resumed)

    def is_prober(child: psutil.Process) -> bool:
        with suppress(psutil.Error):  # other tests leave children that end
            return "engine.run.child_processes.prober" in child.cmdline()
        return False

    result = perform(folder, Heard(stall))

    assert result.faults, result.headline


def wait_for_checks(folder: Path, event: Event) -> None:
    """For a listener: checks see the node before and under the fault, however long a process stalls."""
    if event.data.get("state") in ("injecting", "active"):
        since = now_ns()
        until(lambda: (load(folder / "run" / "samples.bin")["scheduled"] > since).sum() >= 30)


class Ordinary(NamedTuple):
    directory: Path
    result: Result
    heard: Heard
    at_injecting: list[tuple[int, bool]]  # the number of undo records, and whether the node was down


@pytest.fixture(scope="module")
def ordinary(tmp_path_factory: pytest.TempPathFactory) -> Ordinary:
    """One run in which nothing goes wrong."""
    folder, at_injecting = tmp_path_factory.mktemp("ordinary"), []

    def checked(event: Event) -> None:
        if event.data.get("state") == "injecting":
            at_injecting.append((len(undo.records(folder)), Memory().look("n2").get("down", False)))
        wait_for_checks(folder, event)

    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("CHAOSBOARD_STATE", str(folder))
        bear_stalls(patch.setattr)
        result = perform(
            folder, heard := Heard(checked), expect={"recover_within": "60s", "availability": ">= 1%"}
        )
    return Ordinary(folder / "run", result, heard, at_injecting)


def test_the_record_is_there_before_the_fault_is_told_and_the_fault_comes_after(ordinary: Ordinary) -> None:
    assert ordinary.at_injecting == [(1, False)]


def test_a_stored_run_is_judged_again_the_same(ordinary: Ordinary) -> None:
    stored = Result.from_dict(state.read(ordinary.directory / "result.json"))
    assert judge.judge(ordinary.directory) == ordinary.result == stored


def test_an_expectation_that_fails_is_violated(ordinary: Ordinary, folder: Path) -> None:
    file = shutil.copytree(ordinary.directory, folder / "run") / "experiment.json"
    state.write(file, state.read(file) | {"expect": {"recover_within": "100ms"}})
    result = judge.judge(file.parent)
    assert (result.verdict, result.expectations[0].verdict) == ("violated", "violated")
    assert re.fullmatch(r"Recovery took .+ \(limit 100 ms\)", result.headline)


def test_a_run_is_measured_told_and_judged(ordinary: Ordinary) -> None:
    result, heard = ordinary.result, ordinary.heard
    assert result.verdict == "held", result
    assert [e.n for e in heard] == list(range(1, len(heard) + 1))
    assert heard == read(ordinary.directory / "events.jsonl")
    assert heard.faults() == ["injecting", "active", "healing", "clean"]
    assert heard[-1].data["phase"] == "done"
    assert not [key for event in heard for key in undescribed({event.kind: event.data}, schema(Kinds))]
    (fault,) = result.faults
    # A stall of the prober at the rollback adds rows for the other nodes.
    (row,) = (row for row in fault.traffic if row.of == "n2")
    assert row.stopped
    assert fault.injected_at < fault.healing_at <= row.resumed_at
    assert row.after == pytest.approx(max(row.resumed_at - fault.healed_at, 0.0), abs=1e-5)
    (outage,) = result.recovery.outages
    # The node died between the injection and its report, and came back during the rollback.
    active_at = next(e.data["active_at"] for e in heard if "active_at" in e.data)
    slack = 0.2 + sum(gap.to - gap.from_ for gap in result.unmeasured)
    shortest, longest = fault.healing_at - active_at - slack, fault.healed_at - fault.injected_at + slack
    assert shortest < outage.duration < longest
    assert result.recovery.time_to_detect < active_at - fault.injected_at + slack
    assert shortest < result.recovery.time_to_recover_from_injected < longest
    before, during, after = result.phases_measured
    assert min(before.availability, after.availability) > 0.8  # a check may be open when a phase ends
    assert during.availability < 1 - 0.8 * (fault.healing_at - active_at) / longest
    intervals = [e.data["t"] for e in heard if e.kind == "interval"]
    assert intervals == pytest.approx([i * 0.1 for i in range(len(intervals))])


def test_two_nodes_are_hit_and_recorded_with_the_seed_that_chose_them(folder: Path) -> None:
    down: list[str] = []

    def look(event: Event) -> None:
        if event.kind == "fault" and event.data["state"] == "active":
            down.extend(node["name"] for node in NODES if Memory().look(node["name"]).get("down"))

    heard = Heard(look)
    perform(
        folder,
        heard,
        faults=[{"at": "0s", "for": "600ms", "kill": {"nodes": 2}}],
        steady_state=[{"probe": {"memory": {"nodes": "any"}}, "every": "20ms", "timeout": "500ms"}],
        seed=4711,
    )
    run, injecting = (next(e for e in heard if e.kind == kind) for kind in ("run", "fault"))
    assert run.data["seed"] == "4711"
    assert run.data["plan"]["steps"][0]["line"] == "kill 2 of 3 nodes (SIGKILL)"
    assert len(down) == 2
    assert injecting.data["nodes"] == down


def test_an_abort_heals_at_once_and_is_unknown(folder: Path) -> None:
    reason: list[str] = []
    heard = Heard(lambda e: reason.append("aborted by ada") if e.data.get("state") == "active" else None)
    faults = [{"at": "0s", "for": "60s", "kill": {"nodes": "n2"}}]
    result = perform(folder, heard, lambda: reason[0] if reason else "", faults=faults)
    assert (result.verdict, result.ending, result.clean) == ("unknown", "aborted", True)
    assert result.headline.startswith("Aborted by ada after ")
    assert not Memory().look("n2")["down"]


def test_an_abort_condition_ends_it(folder: Path) -> None:
    condition = {"probe": "memory", "tolerance": {"availability": "< 20%"}, "over": "300ms"}
    faults = [{"at": "0s", "for": "60s", "kill": {"nodes": "n2"}}]
    result = perform(folder, Heard(), faults=faults, abort_when=[condition])
    assert result.ending == "aborted"
    assert result.ending_reason == "Abort condition: availability below 20% for 300 ms."


def test_a_fault_that_somebody_healed_early_is_told_so(folder: Path, sampled: threading.Event) -> None:
    def heal(event: Event) -> None:
        if event.data.get("state") == "active":
            assert sampled.wait(DEADLINE)
            undo.heal_all(folder)

    heard = Heard(heal)
    result = perform(folder, heard, faults=[{"at": "0s", "for": "60s", "pause": {"nodes": "n2"}}])
    assert heard.faults() == ["injecting", "active", "clean"]
    assert result.faults[0].healed_at - result.faults[0].injected_at < 60
    assert result.verdict == "unknown"
    assert re.fullmatch(r"Pause not tested: ended after .+ of 1 min", result.headline)


def test_a_fault_outlasts_a_listener_that_takes_its_time(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """As a database that is locked by somebody else for longer than a lease."""
    monkeypatch.undo()  # the usual lease
    monkeypatch.setenv("CHAOSBOARD_STATE", str(folder))
    paused = []

    def wait(event: Event) -> None:
        if event.data.get("state") == "active":
            time.sleep(undo.LEASE + 1)
            paused.append(Memory().look("n2")["paused"])

    warden.ensure(folder)
    result = perform(folder, Heard(wait), faults=[{"at": "0s", "for": "8s", "pause": {"nodes": "n2"}}])
    assert paused == [True]
    assert (result.verdict, result.clean) == ("held", True)


def test_a_halt_ends_it_and_prevents_the_next(folder: Path) -> None:
    def halt(event: Event) -> None:
        if event.data.get("state") == "active":
            state.write(folder / "halt", {"by": "ada", "reason": "a real incident"})

    faults = [{"at": "0s", "for": "60s", "kill": {"nodes": "n2"}}]
    result = perform(folder, Heard(halt), faults=faults)
    assert (result.ending, result.clean) == ("halted", True)
    (folder / "run").rename(folder / "first")
    again = Heard()
    assert perform(folder, again).ending == "halted"
    assert again.faults() == []


def test_a_sick_system_is_not_hurt(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(runner, "REACH_TIMEOUT", 1.5)
    Memory()._set("n3", paused=True)
    heard = Heard()
    result = perform(folder, heard)
    assert (result.verdict, result.ending, heard.faults()) == ("unknown", "failed", [])
    assert "n3" in result.headline


def test_a_listener_that_refuses_prevents_the_injection(folder: Path) -> None:
    def refuse(event: Event) -> None:
        if event.data.get("state") == "injecting":
            raise Refused("Can't write to the database, so no fault is injected.")

    result = perform(folder, Heard(refuse))
    assert result.ending == "failed"
    assert not Memory().look("n2").get("down")


def test_a_fault_that_ends_early_tests_nothing(folder: Path, sampled: threading.Event) -> None:
    """The node goes on by itself right after it was paused for a minute."""

    def resume(event: Event) -> None:
        if event.kind == "fault" and event.data["state"] == "active":
            assert sampled.wait(DEADLINE)
            Memory().unpause({"node": "n2"})

    result = perform(folder, Heard(resume), faults=[{"at": "0s", "for": "60s", "pause": {"nodes": "n2"}}])
    assert (result.ending, result.verdict, result.clean) == ("finished", "unknown", True)
    assert re.fullmatch(r"Pause not tested: ended after .+ of 1 min", result.headline)
    assert result.faults[0].healed_at - result.faults[0].injected_at < 60


def test_a_run_whose_process_was_killed_is_healed_and_judged(folder: Path) -> None:
    file = folder / "one.yaml"
    file.write_text(json.dumps(document(faults=[{"at": "0s", "for": "60s", "pause": {"nodes": "n2"}}])))
    command = [sys.executable, "-m", "engine", "run", str(file)]
    process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
    assert process.stdout
    assert any("pause n2: Active" in line for line in process.stdout)
    process.send_signal(signal.SIGKILL)
    process.wait()

    until(lambda: not Memory().look("n2")["paused"], 40)  # before the fault's own end

    until(lambda: not undo.records(folder))
    (directory,) = (folder / "runs").iterdir()
    heard = Heard()
    result = conclusion.conclude(
        directory, folder, directory.name, ending="aborted", reason="the worker died", emit=heard, after=3
    )
    assert (result.ending, result.clean, result.verdict) == ("aborted", True, "unknown")
    assert [e.n for e in heard] == list(range(4, 4 + len(heard)))
    assert heard.faults()[-1] == "clean"


def test_the_command_line_tells_the_verdict_by_its_exit_status(folder: Path) -> None:
    def run(text: str, *more: str) -> "subprocess.CompletedProcess[str]":
        file = folder / "one.yaml"
        file.write_text(text)
        command = [sys.executable, "-m", "engine", "run", str(file), *more]
        return subprocess.run(command, capture_output=True, text=True, env=os.environ)

    done = run(json.dumps(document()), "--json", str(folder / "out.json"))
    assert done.returncode == 0, done.stderr
    assert json.loads((folder / "out.json").read_text())["faults"][0]["state"] == "clean"
    assert "kill n2 (SIGKILL)" in run(json.dumps(document()), "--dry-run").stdout
    bad = run("name: x\nbaselin: 3\n")
    assert bad.returncode == 3
    assert "line 2, baselin: unknown key" in bad.stderr
    assert "Traceback" not in bad.stderr


def test_a_target_that_another_run_hurts_is_refused_by_its_name(folder: Path) -> None:
    held = state.lock(folder / "locks" / "sim.lock", "r0")
    assert not isinstance(held, str)
    result = perform(folder, Heard())
    assert result.verdict == "unknown"
    assert "sim is in use by run r0" in result.ending_reason
    held.close()


def test_a_leader_that_has_moved_is_told(folder: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("engine.run.preparation.first_leader.wait_for_leader", lambda target, meanwhile: "n1")
    monkeypatch.setattr("engine.inspection.locate", lambda target, ask_leader: (target, "n3"))
    heard = Heard()
    perform(folder, heard, faults=[{"at": "0s", "for": "300ms", "kill": {"nodes": "leader"}}])
    (injecting,) = [e.data for e in heard if e.kind == "fault" and e.data["state"] == "injecting"]
    assert injecting["nodes"] == ["n3"]
    assert injecting["text"] == "leader changed from n1 to n3"


TWICE = [
    {"at": "0s", "for": "600ms", "kill": {"nodes": "n2"}},
    {"at": "200ms", "for": "200ms", "pause": {"nodes": "n2"}},
]


def test_a_node_is_hurt_twice_at_once_only_where_that_is_said(folder: Path) -> None:
    with pytest.raises(BadInput, match="n2 would get the faults kill and pause at the same time"):
        perform(folder, Heard(), faults=TWICE)
    heard = Heard()
    result = perform(folder, heard, faults=TWICE, together=True)
    assert [fault.state for fault in result.faults] == ["clean", "clean"]
    assert Memory().look("n2") == {"down": False, "paused": False}


def test_a_halt_that_takes_a_fault_back_before_it_was_injected_is_a_halt(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def halted(state_: Path, record: undo.UndoRecord, seconds: float) -> undo.UndoRecord:
        state.halt(state_, "ada", "an incident")
        raise EngineError("it was healed before it was complete")

    monkeypatch.setattr(undo, "inject", halted)
    result = perform(folder, Heard())
    assert (result.ending, result.ending_reason) == ("halted", "Halted by ada: an incident")


def test_a_run_on_a_full_disk_ends_and_says_so(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    with small_disk.mounted(tmp_path / "disk") as folder:
        monkeypatch.setenv("CHAOSBOARD_STATE", str(folder))

        def fill(event: Event) -> None:
            if event.data.get("state") == "active":
                small_disk.fill(folder)

        heard = Heard(fill)
        result = perform(folder, heard)
        assert (result.ending, result.verdict) == ("aborted", "unknown")
        assert result.ending_reason == f"The disk of {folder} is full, so nothing more can be recorded."
        assert heard.faults() == ["injecting", "active", "healing", "clean"]
        assert heard == read(folder / "run" / "events.jsonl")
        assert json.loads((folder / "run" / "result.json").read_text())["ending"] == "aborted"
        end_warden(folder)


def test_an_error_that_nothing_expects_leaves_the_service_free(
    folder: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def broken(*_: object) -> None:
        raise ZeroDivisionError

    monkeypatch.setattr(preflight, "prepare_nodes", broken)
    errors = []
    for _ in range(2):
        with pytest.raises(ZeroDivisionError) as error:
            perform(folder, Heard())
        errors.append(error)  # its traceback keeps the run, as that of a worker does
        (folder / "run" / "events.jsonl").unlink()
    assert not state.is_locked(runner.lock_file(folder, "sim"))


def test_a_leader_that_cannot_be_found_is_refused_before_the_baseline(folder):
    heard = Heard()
    result = perform(folder, heard, faults=[{"for": "1s", "kill": {"nodes": "leader"}}])
    assert "Name a node in the fault, such as n1." in result.ending_reason
    assert "baseline" not in [event.data["phase"] for event in heard if event.kind == "phase"]
