"""Moves a run through its states: queued, running, done.

Each step is one conditional update in the database, so repeating a step is harmless.
"""

import os
import socket
import uuid
from collections.abc import Iterable
from contextlib import suppress
from datetime import timedelta
from typing import Any, Literal

import orjson
import psutil
from django.conf import settings
from django.db import IntegrityError, transaction
from django.db.models import QuerySet
from django.db.models.functions import Now
from django.utils import timezone

from apps import sites
from apps.live.publish import publish
from apps.runs import _notices, injections
from apps.runs.integrations import annotations
from apps.runs.models import SCHEDULE, Event, Run
from apps.runs.scoring import later_looks, metrics, outcomes
from apps.runs.visibility import involved
from apps.runs.workers import turns
from apps.runs.workers.queue import enqueue_next
from apps.targets.models import Environment
from engine.formats.json_object import Json
from engine.judge.result import Result, beyond_headline
from engine.records.ending import Early, StopReason, last_events
from engine.records.events import Event as Reported
from engine.state import OWNER

ENDINGS = ("finished", "aborted", "halted", "failed")


class Lost(RuntimeError):
    """Another process has taken the run over. The process that gets this error rolls back and stops."""


def new_claim(role: str) -> str:
    """Returns a unique token for `Run.worker`, which says which process on which host holds the run."""
    return f"{role}@{socket.gethostname()}:{os.getpid()}:{uuid.uuid4().hex[:12]}"


def local_process(claim: str) -> int | None:
    """Returns the pid in a claim token if it is another live process of this installation on this host."""
    role_at_host, _, pid_and_random = claim.partition(":")
    host, pid = role_at_host.partition("@")[2], int(pid_and_random.partition(":")[0] or 0)
    if host != socket.gethostname() or pid in (0, os.getpid()):
        return None
    with suppress(psutil.Error):
        process = psutil.Process(pid)
        is_same_installation = process.environ().get(OWNER) == str(injections.state_directory())
        return pid if is_same_installation and process.status() != psutil.STATUS_ZOMBIE else None
    return None


def claim(run_id: int, role: str = "worker") -> Run | None:
    """Marks a queued run as running in this process, and returns it.

    Returns None if the run is no longer queued for this site, or if another run affects one of its applications.
    """
    token = new_claim(role)
    try:
        with transaction.atomic():
            queued = Run.objects.filter(state=Run.State.QUEUED, stop_reason="", site__in=sites.here())
            claimed = queued.filter(pk=run_id).update(
                state=Run.State.RUNNING,
                worker=token,
                site=settings.CHAOSBOARD_SITE,
                started_at=timezone.now(),
                heartbeat_at=Now(),
                phase="preflight",
            )
            if claimed and _is_application_busy(run_id):
                transaction.set_rollback(True)
                return None
    except IntegrityError:
        return None
    return Run.objects.select_related("version__experiment", "target").get(pk=run_id) if claimed else None


def _is_application_busy(run_id: int) -> bool:
    """Returns whether another running run affects one of this run's applications.

    All claims lock the same rows first, so that the later of two simultaneous claims sees the earlier one.
    On SQLite, the claim's update has already taken the only write lock.
    """
    locking_query = Environment._base_manager.order_by("pk").select_for_update(no_key=True)
    list(locking_query.values("pk"))  # a query takes its locks only when it is evaluated
    return turns.must_wait(Run.objects.only("target", "version").get(pk=run_id))


def take_over(run: Run) -> bool:
    """Claims a run whose worker has died, and returns whether that succeeded.

    It fails if another process was faster, or if the worker has stored a heartbeat since `run` was read.
    """
    token = new_claim("reaper")
    running = Run.objects.filter(pk=run.pk, state=Run.State.RUNNING, worker=run.worker)
    # Match the heartbeat that was read, with a margin for how the database stores it.
    if heartbeat := run.heartbeat_at:  # SQLite keeps milliseconds, and compares times as texts
        # A full second is stored with ".000", which sorts after the same time without it.
        around = heartbeat - timedelta(milliseconds=1), heartbeat + timedelta(microseconds=1)
        running = running.filter(heartbeat_at__range=around)
    taken = bool(running.update(worker=token, heartbeat_at=Now()))
    if taken:
        run.worker = token
    return taken


def ask_to_stop(runs: QuerySet[Run], reason: StopReason) -> int:
    """Stores a stop reason with each running run that has none yet, and returns the number of those runs."""
    running = runs.filter(state=Run.State.RUNNING, stop_reason="")
    return running.update(stop_reason=str(reason), stop_ending=reason.ending)


def stop_reason(text: str, ending: Early | Literal[""]) -> str:
    """Rebuilds the reason that `ask_to_stop` stored. Earlier releases stored only the text, without an ending."""
    return StopReason(text, ending) if ending else text


def store(run: Run, events: Iterable[Reported] = (), **row: Any) -> None:
    """Stores a batch of events, the faults in them and a heartbeat in one transaction.

    `row` has further fields of the run to update. Raises Lost if another process has taken the run over.
    """
    events = list(events)
    phases = [e.data["phase"] for e in events if e.kind == "phase"]
    if phases:
        row.setdefault("phase", phases[-1])
    # The run's first event names its services. They are stored with the run as `involved`.
    if summary := next((e.data for e in events if e.kind == "run"), None):
        known_names = [service["name"] for service in run.involved or ()]
        row["involved"] = run.involved = involved.involved_in_run(
            run.target_document, summary, run.directory, known_names
        )
    with transaction.atomic():
        own_row = Run.objects.filter(pk=run.pk, worker=run.worker, state=Run.State.RUNNING)
        if not own_row.update(heartbeat_at=Now(), **row):
            raise Lost(f"another process has {run}")
        Event.objects.bulk_create(
            [Event(run_id=run.pk, n=e.n, at=e.at, kind=e.kind, data=e.data) for e in events], batch_size=500
        )
        for event in events:
            if event.kind == "fault":
                injections.record(run, event.data)


def publish_events(run: Run, events: Iterable[Reported]) -> bool:
    """Sends stored events to the browsers, and returns whether that succeeded."""
    events = list(events)
    payload = orjson.dumps([e.to_dict() for e in events])
    return publish(run.channel, events[0].n, payload) if events else True


def publish_hint(run: Run, following: int) -> bool:
    """Tells the browsers that all events before number `following` are stored, so that they fetch any gaps."""
    empty_batch = b"[]"
    return publish(run.channel, following, empty_batch)


def finish(run: Run, result: Json, events: Iterable[Reported] = ()) -> None:
    """Marks the run as done with its result and last events, and sends the next waiting runs to the workers.

    Raises Lost if another process has taken the run over.
    """
    ending = result.get("ending")
    events = list(events)
    with transaction.atomic():
        store(
            run,
            events,
            state=Run.State.DONE,
            phase="done",
            verdict=result.get("verdict", "unknown"),
            impact=result.get("impact"),
            impact_basis=result.get("impact_basis", ""),
            ending=ending if ending in ENDINGS else "finished",
            headline=result.get("headline", ""),
            result=result,
            finished_at=timezone.now(),
            annotate_at=timezone.now() if annotations.wanted(result) else None,
            look_again_at=later_looks.first_look_at(run),
        )
        metrics.store(run, Result.from_dict(result))
        outcomes.announce_verdict(run.pk)
        _notices.notify_of_end(run, result)
    publish_events(run, events)
    enqueue_next(run)


def cancel(run_id: int, ending: str, headline: str, reason: str = "") -> bool:
    """Ends a run before it has begun. Returns False if the run is no longer queued.

    `reason` is the whole text, of which the headline has only the beginning.
    """
    result = {"verdict": "unknown", "headline": headline, "ending": ending}
    if details := beyond_headline(headline, reason):
        result["details"] = details
    events = last_events(after=0, at=0.0, verdict=result)
    with transaction.atomic():
        queued = Run.objects.filter(pk=run_id, state=Run.State.QUEUED)
        if not queued.update(
            state=Run.State.DONE,
            phase="done",
            verdict="unknown",
            impact="",
            ending=ending,
            headline=headline,
            stop_reason=reason or headline,
            involved=[],
            finished_at=timezone.now(),
        ):
            return False
        Event.objects.bulk_create(
            [Event(run_id=run_id, n=e.n, at=e.at, kind=e.kind, data=e.data) for e in events]
        )
        if scheduled := Run.objects.filter(pk=run_id, trigger__contains=SCHEDULE).first():
            _notices.notify_of_end(scheduled, {**result, "started": False}, schedule_only=True)
    publish_events(Run(pk=run_id), events)
    return True
