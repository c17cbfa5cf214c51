"""A run performed by the real engine on simulated nodes, and by engines that misbehave."""

import socket
from collections.abc import Callable, Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

import psutil
import pytest
from django.db import DatabaseError
from django.utils import timezone

from apps.runs import services, transitions
from apps.runs.models import Event, Run
from apps.runs.workers import execution, recorder, worker_shutdown
from apps.runs.workers.recorder import Recorder
from engine import state as files
from engine import undo
from engine.errors import Refused
from engine.faults import REGISTRY as FAULTS
from engine.host import marked
from engine.judge.result import Result
from engine.parameters import build
from engine.records.events import Event as Reported
from engine.records.events import Log
from engine.records.verdict import Verdict
from engine.run import runner
from tests.support.harness.deadline import until
from tests.support.rows import factories

pytestmark = [pytest.mark.django_db(transaction=True), pytest.mark.usefixtures("sent")]
VERDICT = ("verdict", {"verdict": "held", "headline": "It held.", "ending": "finished"})
DONE = ("phase", {"phase": "done", "text": ""})


@pytest.fixture(autouse=True)
def at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(execution, "CONFIRMATION_DELAY", 0)


def result() -> Result:
    return Result(Verdict.HELD, "It held.", "finished")


def quiet(events: list[Reported]) -> Callable[..., Result]:
    def perform(*_: Any, emit: Callable[[list[Reported]], None], **_options: Any) -> Result:
        emit(events)
        return result()

    return perform


def numbers(run: Run) -> list[int]:
    return list(run.events.order_by("n").values_list("n", flat=True))


def silence(run: Run) -> None:
    Run.objects.filter(pk=run.pk).update(heartbeat_at=timezone.now() - timedelta(seconds=7))


@pytest.mark.systems
def test_the_engine_performs_a_run_from_its_stored_documents(state: Path) -> None:
    run = factories.run()
    services.execute(run.pk)
    run.refresh_from_db()
    assert (run.state, run.ending, run.verdict) == ("done", "finished", "held"), run.headline
    assert numbers(run) == list(range(1, run.events.count() + 1))
    assert run.events.last().data["phase"] == "done"
    assert [i.state for i in run.injections.all()] == ["clean"]
    assert undo.records(state) == []
    assert files.read(run.directory / "result.json") == run.result


def test_a_message_that_comes_twice_does_nothing_the_second_time() -> None:
    run = factories.run()
    calls = []

    def perform(*_: Any, **_options: Any) -> Result:
        calls.append(1)
        services.execute(run.pk, perform=perform)
        return result()

    services.execute(run.pk, perform=perform)
    services.execute(run.pk, perform=perform)
    assert calls == [1]


def test_the_verdict_is_stored_together_with_the_result() -> None:
    run = factories.run()
    seen = []

    def perform(*_: Any, emit: Callable[[list[Reported]], None], **_options: Any) -> Result:
        emit([*factories.notes(1, 2), Reported(3, 1.0, *VERDICT), Reported(4, 1.0, *DONE)])
        until(lambda: numbers(run) == [1, 2])
        seen.append(Run.objects.get(pk=run.pk).state)
        return result()

    services.execute(run.pk, perform=perform)
    run.refresh_from_db()
    assert seen == ["running"]
    assert numbers(run) == [1, 2, 3, 4]
    assert (run.state, run.headline) == ("done", "It held.")


def test_a_gap_in_the_numbers_is_a_defect_that_is_noticed() -> None:
    recording = Recorder(factories.run())
    recording(factories.notes(1, 2))
    with pytest.raises(ValueError, match="event 3 is missing"):
        recording(factories.notes(4, 4))


def test_a_database_that_is_away_for_a_while_loses_nothing(monkeypatch) -> None:
    run = services.claim(factories.run().pk)
    real, failures = transitions.store, []

    def store(*args: Any, **options: Any) -> None:
        if len(failures) < 3:
            failures.append(1)
            raise DatabaseError("away")
        real(*args, **options)

    monkeypatch.setattr(transitions, "store", store)
    monkeypatch.setattr(recorder, "BATCH_INTERVAL", 0.01)
    with Recorder(run) as recording:
        for n in range(1, 6):
            recording(factories.notes(n, n))
    assert recording.complete
    assert numbers(run) == [1, 2, 3, 4, 5]


def fault(n: int, state: str = "injecting", records: tuple[str, ...] = ()) -> Reported:
    data = {"id": "f0", "fault": "pause", "line": "pause orders-n1", "nodes": ["orders-n1"], "state": state}
    return Reported(n, 0.0, "fault", {**data, "records": list(records), "text": "", "expires_at": None})


def test_nothing_is_injected_before_the_database_knows_of_it(monkeypatch) -> None:
    run = services.claim(factories.run().pk)
    with Recorder(run) as recording:
        recording([fault(1)])
        assert run.injections.get().state == "injecting"

    def store(*_: Any, **_options: Any) -> None:
        raise DatabaseError("away")

    with monkeypatch.context() as patch:
        patch.setattr(transitions, "store", store)
        patch.setattr(recorder, "STORE_TIMEOUT", 0.05)
        patch.setattr(recorder, "CLOSE_TIMEOUT", 0.05)
        with Recorder(run, after=1) as recording, pytest.raises(Refused, match="no fault is injected"):
            recording([fault(2)])
    assert not recording.complete


def test_a_recorder_beats_while_the_engine_says_nothing(monkeypatch) -> None:
    monkeypatch.setattr(recorder, "HEARTBEAT_INTERVAL", 0.01)
    run = services.claim(factories.run().pk)
    before = run.heartbeat_at
    with Recorder(run) as recording:
        until(lambda: Run.objects.get(pk=run.pk).heartbeat_at > before)
        assert recording.stop() == ""
        services.abort(run, "ada")
        until(lambda: recording.stop() == "aborted by ada")


def test_a_run_stops_when_its_worker_is_told_to(state: Path) -> None:
    recording = Recorder(factories.run())
    assert recording.stop() == ""
    worker_shutdown.request(sig="SIGTERM")
    assert recording.stop() == "the worker was stopped"


def test_a_worker_that_was_told_to_stop_begins_nothing() -> None:
    run = factories.run()
    worker_shutdown.request()
    services.execute(run.pk, perform=lambda *_a, **_k: pytest.fail("it began"))
    run.refresh_from_db()
    assert run.state == "queued"


def test_the_halt_file_stops_a_run_at_once(state: Path) -> None:
    recording = Recorder(factories.run())
    files.write(state / "halt", {"by": "ada", "reason": "fire"})
    assert recording.stop() == "halted by ada: fire"


def test_a_run_that_could_not_begin_says_why() -> None:
    run = factories.run()

    def perform(*_: Any, **_options: Any) -> Result:
        raise Refused("n1 belongs to the board.")

    services.execute(run.pk, perform=perform)
    run.refresh_from_db()
    assert (run.state, run.ending, run.verdict) == ("done", "failed", "unknown")
    assert run.headline == "Not started: n1 belongs to the board"
    assert numbers(run) == [1, 2]


def test_a_defect_of_the_engine_ends_the_run_and_heals(state: Path, caplog: pytest.LogCaptureFixture) -> None:
    run = factories.run()

    def perform(*_: Any, directory: Path, emit: Any, **_options: Any) -> Result:
        begin(directory, emit)
        hurt(state, run)
        raise ZeroDivisionError

    services.execute(run.pk, perform=perform)
    run.refresh_from_db()
    shown = str([run.headline, run.result, *run.events.values_list("data", flat=True)])
    assert ("ZeroDivisionError" in shown, "report it with the worker's log" in shown) == (False, True)
    assert "ZeroDivisionError" in caplog.text
    assert (run.state, run.ending, run.verdict) == ("done", "failed", "unknown")
    assert undo.records(state) == []
    assert numbers(run) == list(range(1, run.events.count() + 1))


def begin(directory: Path, emit: Callable[[list[Reported]], None]) -> None:
    directory.mkdir(parents=True)
    log = Log(directory / "events.jsonl", emit)
    log.add("note", 0.0, level="info", text="begun")
    log.close()


def hurt(state: Path, run: Run) -> undo.UndoRecord:
    node = run.target.to_engine().nodes[0]
    pause = build(FAULTS.get("pause"), {}, "fault")
    return undo.inject(state, undo.prepare(state, str(run.pk), "f0", "pause", pause, node, 60))


def killed_in_the_middle(state: Path) -> tuple[Run, undo.UndoRecord]:
    """A run whose worker was killed with a node paused, two events in the database, four in the file."""
    run = services.claim(factories.run().pk)
    run.directory.mkdir(parents=True)
    record = hurt(state, run)
    log = Log(run.directory / "events.jsonl", lambda events: None)
    log.add("run", 0.0, name=run.name)
    log.add("note", 0.0, level="info", text="begun")
    for what in ("injecting", "active"):
        log.add("fault", 1.0, **fault(0, what, (record.id,)).data)
    log.close()
    with open(run.directory / "events.jsonl", "ab") as file:
        file.write(b'{"n": 5, "at": 2.0, "ki')
    stored = [Reported(1, 0.0, "run", {}), Reported(2, 0.0, "note", {"level": "info", "text": "begun"})]
    transitions.store(run, stored)
    silence(run)
    return run, record


def test_the_run_of_a_killed_worker_is_healed_judged_and_ended(state: Path) -> None:
    run, record = killed_in_the_middle(state)
    assert services.reap() == 1
    assert undo.records(state) == []
    assert undo.record_of(state, record.id).state == "clean"
    run.refresh_from_db()
    assert (run.state, run.verdict) == ("done", "unknown")
    assert run.ending in ("aborted", "failed")  # failed where there is nothing that could be judged
    assert numbers(run) == list(range(1, run.events.count() + 1))
    assert [e.data["state"] for e in run.events.filter(kind="fault")] == ["injecting", "active", "clean"]
    assert "worker stopped responding" in run.events.filter(kind="note").last().data["text"]
    assert run.events.last().data["phase"] == "done"
    assert [i.state for i in run.injections.all()] == ["clean"]
    assert services.reap() == 0


def test_a_second_reaper_does_nothing(state: Path) -> None:
    run, _ = killed_in_the_middle(state)
    stale = Run.objects.get(pk=run.pk)
    assert services.reap() == 1
    assert not transitions.take_over(stale)


@pytest.fixture
def worker(state: Path) -> Iterator[psutil.Process]:
    """Another process of this board, which says nothing to the database."""
    process = marked.launch(["sleep", "600"], state=state, log=None, cwd=state)
    yield psutil.Process(process.pid)
    process.kill()


def held_by(process: psutil.Process) -> Run:
    run = services.claim(factories.run().pk)
    Run.objects.filter(pk=run.pk).update(worker=f"worker@{socket.gethostname()}:{process.pid}:1")
    silence(run)
    return run


def test_a_worker_on_a_busy_host_keeps_its_run(worker: psutil.Process) -> None:
    run = held_by(worker)
    assert services.reap() == 0
    Run.objects.filter(pk=run.pk).update(heartbeat_at=timezone.now() - execution.BUSY_TIMEOUT)
    assert services.reap() == 1


def test_a_frozen_worker_loses_its_run_and_what_it_holds(worker: psutil.Process) -> None:
    held_by(worker)
    worker.suspend()
    until(lambda: worker.status() == psutil.STATUS_STOPPED)
    assert services.reap() == 1
    until(lambda: not marked.is_alive(worker))


def test_a_run_waits_while_another_process_holds_its_service(state: Path) -> None:
    run = factories.run()
    held = files.lock(runner.lock_file(state, run.target.name), "a frozen run")
    services.execute(run.pk, perform=lambda *_a, **_k: pytest.fail("it began"))
    run.refresh_from_db()
    assert run.state == "queued"
    assert "Another process" in services.why_waiting(run)
    held.close()
    services.execute(run.pk, perform=quiet(factories.notes(1, 2)))
    run.refresh_from_db()
    assert run.state == "done"


def test_silence_says_nothing_after_the_database_was_away(state: Path, monkeypatch) -> None:
    run = services.claim(factories.run().pk)
    silence(run)

    def away() -> None:
        raise DatabaseError("away")

    with monkeypatch.context() as patch:
        patch.setattr(services, "requeue", away)
        with pytest.raises(DatabaseError):
            services.tick()
    services.tick()
    assert Run.objects.get(pk=run.pk).state == "running"
    services.tick()
    assert Run.objects.get(pk=run.pk).state == "done"


def test_a_worker_is_told_that_its_clock_is_wrong(monkeypatch) -> None:
    monkeypatch.setattr(execution, "clock_offset", lambda: -8.0)
    told = []

    def perform(*_: Any, interventions: Any, **_options: Any) -> Result:
        told.extend(interventions())
        return result()

    services.execute(factories.run().pk, perform=perform)
    assert "is 8.0 s behind the database's clock" in told[0].text


def test_a_run_that_beats_is_left_alone() -> None:
    services.claim(factories.run().pk)
    assert services.reap() == 0


@pytest.mark.slow
@pytest.mark.parametrize("beats", [True, False])
@pytest.mark.parametrize("hours", [3, -3])
def test_a_clock_that_is_set_ends_only_a_run_that_is_silent(
    monkeypatch: pytest.MonkeyPatch, hours: int, beats: bool
) -> None:
    run = services.claim(factories.run().pk)
    Run.objects.update(heartbeat_at=timezone.now() - timedelta(hours=hours))
    monkeypatch.setattr(execution.time, "sleep", lambda seconds: beats and transitions.store(run))
    assert services.reap() == (0 if beats else 1)


def test_a_worker_that_died_before_it_wrote_anything_leaves_a_truthful_end(state: Path) -> None:
    run = services.claim(factories.run().pk)
    silence(run)
    assert services.reap() == 1
    run.refresh_from_db()
    assert (run.ending, run.verdict) == ("aborted", "unknown")
    assert "worker stopped responding" in run.headline


def test_a_result_that_was_complete_when_the_worker_died_is_kept(state: Path) -> None:
    run = services.claim(factories.run().pk)
    run.directory.mkdir(parents=True)
    log = Log(run.directory / "events.jsonl", lambda events: None)
    log.add("verdict", 1.0, verdict="held", headline="It held.", ending="finished")
    log.add(DONE[0], 1.0, **DONE[1])
    log.close()
    files.write(run.directory / "result.json", result().to_dict())
    silence(run)
    assert services.reap() == 1
    run.refresh_from_db()
    assert (run.ending, run.verdict, run.headline) == ("finished", "held", "It held.")
    assert numbers(run) == [1, 2]


def test_a_worker_that_wakes_up_late_notices_and_stops(state: Path, monkeypatch) -> None:
    monkeypatch.setattr(recorder, "HEARTBEAT_INTERVAL", 0.01)
    run = factories.run()
    said = []

    def perform(*_: Any, emit: Any, stop: Callable[[], str], **_options: Any) -> Result:
        emit(factories.notes(1, 1))
        until(lambda: numbers(run) == [1])
        silence(run)
        frozen = Run.objects.get(pk=run.pk)
        # the sign of life may come first; then it is silent again
        until(lambda: silence(run) or frozen.refresh_from_db() or transitions.take_over(frozen))
        until(stop)
        said.append(stop())
        emit(factories.notes(2, 2))
        with pytest.raises(Refused, match="taken the run over"):
            emit([fault(3)])
        return result()

    services.execute(run.pk, perform=perform)
    run.refresh_from_db()
    assert said == ["another process has taken the run over"]
    assert (run.state, run.result) == ("running", None)
    assert run.worker.startswith("reaper@")
    assert numbers(run) == [1]


def test_a_directory_of_another_database_is_put_aside(state: Path) -> None:
    run = factories.run()
    run.directory.mkdir(parents=True)
    (run.directory / "events.jsonl").write_text("of another run")
    services.execute(run.pk, perform=quiet(factories.notes(1, 2)))
    assert numbers(run) == [1, 2]
    assert not (run.directory / "events.jsonl").exists()


def test_an_abort_of_a_lost_run_is_kept_as_its_reason(state: Path) -> None:
    run = services.claim(factories.run().pk)
    services.abort(run, "ada")
    silence(run)
    services.tick()
    run.refresh_from_db()
    assert (run.ending, run.headline) == ("aborted", "Not started: aborted by ada")
    assert Event.objects.filter(run=run).count() == 2


def test_the_reaper_waits_for_six_seconds() -> None:
    assert timedelta(seconds=6) == execution.HEARTBEAT_TIMEOUT
