"""Performs a run in a worker, and ends the runs of workers that have died.

A worker enters at `execute`. The tick calls `reap`, which is known as the reaper.
The engine's runner is imported where it is used, since every command loads this module. A worker has it from its start.
"""

import logging
import os
import signal
import socket
import time
from collections.abc import Callable
from dataclasses import replace
from datetime import timedelta
from functools import partial

from django.db import connection
from django.db.models import Max, Q
from django.db.models.functions import Now
from django.utils import timezone

from apps import rights, sites
from apps.accounts.models import Team
from apps.accounts.visibility import everything
from apps.experiments import other_services
from apps.journeys import surroundings
from apps.runs import gate, transitions
from apps.runs.controls import renames
from apps.runs.injections import state_directory
from apps.runs.models import Run
from apps.runs.scoring import later_looks, outcomes
from apps.runs.visibility import involved
from apps.runs.workers import last_check, turns, worker_shutdown
from apps.runs.workers.recorder import Recorder
from apps.targets import backends
from apps.targets.applications import objectives
from apps.targets.models import Target as Service
from apps.targets.models import qualified_names
from apps.targets.ownership import RunGuard, alert_filter
from engine import state as files
from engine import undo
from engine.errors import EngineError, Refused
from engine.experiment.plan import plug_ins
from engine.host import locks, reserves
from engine.judge.result import Result, beyond_headline, not_started
from engine.records.ending import ending_of, last_events
from engine.records.events import Verdict, read
from engine.runtime import extras
from engine.target import Target

HEARTBEAT_TIMEOUT = timedelta(seconds=6)  # a worker without a heartbeat for this long counts as dead
BUSY_TIMEOUT = timedelta(seconds=60)  # the longer limit for a worker whose process is alive on this host
MAX_CLOCK_OFFSET = 1.0  # seconds; a run gets a note if the worker's and the database's clocks differ more
CONFIRMATION_DELAY = 2.0  # seconds that a silent worker gets for a heartbeat, in case the clock was just set
CRASHED = "chaosboard hit an internal error. Try again, and if it recurs, report it with the worker's log."
Perform = Callable[..., Result]

log = logging.getLogger(__name__)


def execute(run_id: int, perform: Perform | None = None) -> None:
    """Claims a queued run, performs it with the engine, and stores its result.

    It does nothing if the run can't be claimed, so a message that arrives twice is harmless.
    """
    from engine.run import runner

    if worker_shutdown.requested():
        return
    waiting = Run.objects.filter(pk=run_id, state=Run.State.QUEUED).first()
    if waiting is None or _cancel_if_refused(run_id) or why_waiting(waiting):
        return  # the tick sends a waiting run again until it can begin
    run = transitions.claim(run_id)
    if run is None:
        return
    move_old_directory_aside(run)
    with worker_shutdown.listening(), Recorder(run) as recorder:
        if abs(offset := clock_offset()) > MAX_CLOCK_OFFSET:
            recorder.note(_describe_clock_offset(offset))
        try:
            result = _run_experiment(run, recorder, perform or runner.run)
        except EngineError as error:
            result = conclude(run, recorder, "failed", str(error))
        except Exception:  # a bug in chaosboard must still end the run
            log.exception("%s broke", run)
            result = conclude(run, recorder, "failed", CRASHED)
    finish(run, recorder, result)


def _cancel_if_refused(run_id: int) -> bool:
    """Ends a queued run as not started if the gate refuses it, and returns whether the gate did so."""
    try:
        gate.check(gate.Request.from_run(run_id))
    except EngineError as error:
        ending = "halted" if isinstance(error, gate.Halted) else "aborted"
        transitions.cancel(run_id, ending, not_started(str(error)), reason=str(error))
        return True
    return False


def end_expired_runs() -> None:
    """Ends the runs that have been queued for too long, also those that wait for a site which is down."""
    expired = Run.objects.filter(state=Run.State.QUEUED, created_at__lt=timezone.now() - gate.MAX_QUEUED)
    for run_id in expired.values_list("pk", flat=True):
        _cancel_if_refused(run_id)


def why_waiting(run: Run) -> str:
    """Returns why a queued run can't begin on this host, such as a locked service or a full disk, or else ""."""
    from engine.run import runner

    name, environment = run.target_document["name"], run.target.environment.name
    if runner.is_in_use(state_directory(), name, environment):
        return f"Another process is still running an experiment on {name}. Look for a hung worker, or a run in a terminal."
    with everything():  # includes the services that the user can't see
        others = run.version.fault_names
    if any(runner.is_in_use(state_directory(), other, environment) for other in others):
        return "Another experiment is active on a service that this experiment targets."
    if turns.must_wait(run):
        return "Another run is active on the same application."
    return reserves.why_state_disk_full(state_directory())


def _run_experiment(run: Run, recorder: Recorder, perform: Perform) -> Result:
    """Collects the run's experiment and services, installs missing clients, and calls the engine's runner."""
    renames.refuse_former_names(run.version)
    if run.target_document.get("environment", run.target.environment.name) != run.target.environment.name:
        raise Refused(
            f"{run.target.name} was moved to {run.target.environment} meanwhile.", "Start a new run."
        )
    with everything():  # another team's service may hold the objectives
        limits = objectives.of_service(run.target)
    experiment = replace(run.version.to_engine(), objectives=limits)
    for adjust in outcomes.BEFORE_RUN:
        experiment = adjust(run, experiment)
    others = other_services.check_other_services(run.version, run.target)
    for service in others:  # a service may have changed while the run was queued
        rights.refuse_unlisted(service.privileges())
    target = replace(Target.from_dict(run.target_document), max_down=run.target.environment.max_down)
    services = surroundings.services_for_run(experiment, target, run.target)
    # Store the involved services now, since an error may name them before the run has its first event.
    run.involved = involved.involved_in_run(
        run.target_document, summary={}, directory=run.directory, watched=services.names
    )
    Run.objects.filter(pk=run.pk).update(involved=run.involved)
    rights.refuse_unlisted(services.privileges())  # a journey may have changed since the run was requested
    for label in extras.install(plug_ins(experiment, services.target, *services.watched, *services.others)):
        recorder.note(f"Installed {label}.")
    for service in (run.target, *others):
        backends.remember(service)
    later_looks.look_before(run)
    return perform(
        experiment,
        services.target,
        directory=run.directory,
        state=state_directory(),
        emit=recorder,
        stop=recorder.stop,
        run_id=str(run.pk),
        interventions=recorder.interventions,
        watched=services.watched,
        services=services.others,
        permit_start=partial(last_check.permit_start, run.pk),
        **_team_guards(run),
    )


def _team_guards(run: Run) -> dict[str, object]:
    """Returns the runner's arguments that keep a run away from the nodes and alerts of other teams and namesakes."""
    if not Team._base_manager.exists():
        return {"permit_alert": alert_filter(run.target)} if qualified_names(Service) else {}
    guard = RunGuard(run.target, run.target_document["name"])
    return {
        "permit_fault": guard.permit_fault,
        "permit_reading": guard.permit_reading,
        "permit_alert": alert_filter(run.target),
    }


def move_old_directory_aside(run: Run) -> None:
    """Renames the run's directory if it exists already, as it does after a change of database."""
    if run.directory.exists():
        new_name = f"{run.pk}.until-{timezone.now():%Y%m%dT%H%M%S.%f}"
        run.directory.rename(run.directory.with_name(new_name))


def finish(run: Run, recorder: Recorder, result: Result) -> None:
    """Stores the result of a run. If some of its events could not be stored, `reap` finishes the run later instead."""
    if not recorder.complete:
        log.error("%s: what is missing in the database is left to the reaper", run)
        return
    if connection.connection and not connection.is_usable():  # the database was restarted during the run
        connection.close()
    try:
        transitions.finish(run, result.to_dict(), recorder.held_back)
    except transitions.Lost:
        log.error("%s was taken over before it ended", run)


def conclude(run: Run, recorder: Recorder, ending: str, reason: str) -> Result:
    """Ends a run that the engine did not finish: rolls back its faults, and computes a result from its files.

    A run without files has never begun. If another process has taken the run over, the result is empty.
    """
    from engine.run import conclusion

    if recorder.lost:
        undo.heal_all(state_directory(), run=str(run.pk))
        return Result()
    if (run.directory / "events.jsonl").exists():
        _drop_incomplete_event(run)
        return conclusion.conclude(
            run.directory,
            state_directory(),
            str(run.pk),
            ending=ending,
            reason=reason,
            emit=recorder,
            after=recorder.last,
        )
    undo.heal_all(state_directory(), run=str(run.pk))
    return end_without_files(run, recorder, ending, reason, not_started(reason))


def end_without_files(run: Run, recorder: Recorder, ending: str, reason: str, headline: str) -> Result:
    """Emits the final events of a run that has recorded nothing, and returns an inconclusive result."""
    details = beyond_headline(headline, reason)
    verdict: Verdict = {"verdict": "unknown", "headline": headline, "details": details, "ending": ending}
    recorder(last_events(after=recorder.last, at=0.0, verdict=verdict))
    return Result(
        headline=headline, ending=ending, ending_reason=reason, name=run.name, target=run.target.name
    )


def _drop_incomplete_event(run: Run) -> None:
    """Removes a half-written last line from the run's event file, so that more events can be appended."""
    with open(run.directory / "events.jsonl", "r+b") as file:
        content = file.read()
        file.truncate(content.rfind(b"\n") + 1)


def reap() -> int:
    """Ends this site's runs whose workers have died, and returns their number.

    It rolls back their faults, and analyzes what they recorded.
    Heartbeats use the database's clock, so the clocks of the workers don't matter.
    """
    running = Run.objects.filter(state=Run.State.RUNNING, site__in=sites.here())
    is_silent = Q(heartbeat_at__lt=Now() - HEARTBEAT_TIMEOUT) | Q(heartbeat_at__gt=Now() + HEARTBEAT_TIMEOUT)
    if not running.filter(is_silent).exists():
        return 0
    running = running.select_related("version__experiment", "target")
    within_busy_timeout = running.filter(
        heartbeat_at__range=(Now() - BUSY_TIMEOUT, Now() + HEARTBEAT_TIMEOUT)
    ).in_bulk()
    if silent := list(running.filter(is_silent)):
        time.sleep(CONFIRMATION_DELAY)  # `take_over` skips a run that stores a heartbeat meanwhile
    taken_over = []
    for run in silent:
        pid = transitions.local_process(run.worker)
        is_frozen = pid is not None and locks.is_stopped(pid)
        if pid and not is_frozen and run.pk in within_busy_timeout:
            continue  # the worker is alive, and the host is probably too busy for its heartbeat
        if transitions.take_over(run):
            taken_over.append(run)
            if pid and is_frozen:
                os.kill(pid, signal.SIGKILL)  # a frozen worker keeps the service locked; Celery replaces it
    for run in taken_over:
        try:
            _end_abandoned_run(run)
        except (EngineError, OSError, transitions.Lost):
            log.exception("%s could not be ended; it is tried again", run)
    return len(taken_over)


def clock_offset() -> float:
    """Returns how many seconds this host's clock is ahead of the database's clock."""
    if connection.vendor == "sqlite":
        return 0.0  # SQLite uses this host's clock
    with connection.cursor() as cursor:
        before = time.time()
        cursor.execute("SELECT EXTRACT(EPOCH FROM clock_timestamp())")
        return (before + time.time()) / 2 - float(cursor.fetchone()[0])


def _describe_clock_offset(offset: float) -> str:
    direction = "ahead of" if offset > 0 else "behind"
    return (
        f"The clock of the worker's host {socket.gethostname()} is {abs(offset):.1f} s {direction} the "
        "database's clock. This shifts the timestamps of this run, but not its measurements. "
        "Synchronize the clocks."
    )


def _end_abandoned_run(run: Run) -> None:
    """Stores the result of a run that was taken over from a dead worker. It concludes the run if necessary."""
    last_stored = run.events.aggregate(last=Max("n"))["last"] or 0
    with Recorder(run, after=last_stored) as recorder:
        result = _recover_finished_result(run, recorder) or conclude(run, recorder, *_ending_and_reason(run))
    finish(run, recorder, result)


def _ending_and_reason(run: Run) -> tuple[str, str]:
    """Returns how and why an abandoned run ended: by a request to stop if it had one, or else by its dead worker."""
    if reason := transitions.stop_reason(run.stop_reason, run.stop_ending):
        return ending_of(reason), str(reason)
    return "aborted", f"worker stopped responding for {HEARTBEAT_TIMEOUT.seconds} s"


def _recover_finished_result(run: Run, recorder: Recorder) -> Result | None:
    """Returns the result from the run's files if the engine had finished before the worker died, or else None.

    It also passes the events that the database lacks to the recorder.
    """
    events = read(run.directory / "events.jsonl")
    result = files.read(run.directory / "result.json")
    if not result or not events or events[-1].kind != "phase" or events[-1].data.get("phase") != "done":
        return None
    recorder([e for e in events if e.n > recorder.last])
    return Result.from_dict(result)
