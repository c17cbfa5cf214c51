"""Looks for the missing test IDs of finished runs again, and corrects a run whose writes have arrived after all."""

import asyncio
import logging
from collections.abc import Callable
from datetime import datetime, timedelta

from celery import current_app
from django.utils import timezone

from apps import rights, sites
from apps.accounts.visibility import everything
from apps.runs.injections import state_directory
from apps.runs.models import Run
from apps.runs.scoring import rejudge
from engine import state as files
from engine.errors import EngineError
from engine.journeys import later_look
from engine.judge import recording

MIN_PAUSE, MAX_PAUSE = timedelta(seconds=20), timedelta(minutes=5)  # between two looks
PATIENCE = timedelta(hours=2)  # with Redis, Celery hands out the jobs of a dead worker again after one hour
ON_CORRECTION: list[Callable[[Run], None]] = []  # other apps correct what they have derived from the run

log = logging.getLogger(__name__)


def first_look_at(run: Run) -> datetime | None:
    """Returns when to search again for the missing writes of a run that ends now, or None if none is missing."""
    return timezone.now() + MIN_PAUSE if later_look.is_pending(run.directory) else None


def send_due() -> None:
    """Has workers look again for the missing test IDs of this site's runs, unless their services are in use."""
    for run in _due_runs():
        if not _is_any_service_tested(run) and (pause := _schedule_next_look(run)):
            queue, lifetime = sites.queue("runs", run.site), pause.total_seconds()
            current_app.send_task(
                "runs.look_again", args=[run.pk], queue=queue, retry=False, expires=lifetime
            )


def look_before(beginning: Run) -> None:
    """Searches for the missing writes of earlier runs on the same services, before the run `beginning` starts.

    Runs may follow each other without a gap.
    """
    for run in _due_runs():
        if _service_keys(run) & _service_keys(beginning) and _schedule_next_look(run):
            try:
                look_again(run.pk, beginning)
            except Exception:  # a bug in the analysis of an earlier run must not end this one
                log.exception("Can't look for the missing test IDs of %s", run)


def _due_runs() -> list[Run]:
    with everything():
        due = Run.objects.filter(look_again_at__lte=timezone.now(), site__in=sites.here())
        return list(due.only("site", "target", "involved", "finished_at"))


def _schedule_next_look(run: Run) -> timedelta | None:
    """Claims the run's due search for missing writes, and returns the pause until the next. None if another process has."""
    now = timezone.now()
    pause = min(max((now - (run.finished_at or now)) / 2, MIN_PAUSE), MAX_PAUSE)
    with everything():
        is_taken = Run.objects.filter(pk=run.pk, look_again_at__lte=now).update(look_again_at=now + pause)
    return pause if is_taken else None


def look_again(pk: int, beginning: Run | None = None) -> None:
    """Looks once for a run's missing test IDs, and analyzes it again if any have arrived.

    It does nothing during a halt or another run on the same services, whose figures it would change.

    The run `beginning` does not count, because it measures nothing yet.
    """
    with everything():
        run = Run.objects.exclude(look_again_at=None).filter(pk=pk).first()
        if run is None or files.current_halt(state_directory()) or _is_any_service_tested(run, beginning):
            return
        is_last = timezone.now() >= (run.finished_at or run.created_at) + PATIENCE
        try:
            if _has_found_news(run, is_last=is_last) and rejudge.judge_again(pk, "chaosboard"):
                for correct in ON_CORRECTION:
                    correct(run)
        except (EngineError, OSError) as error:
            log.warning("Can't look for the missing test IDs of run %s: %s", pk, error)
        if is_last or not later_look.is_pending(run.directory):
            Run.objects.filter(pk=pk).update(look_again_at=None)


def _has_found_news(run: Run, *, is_last: bool) -> bool:
    if not later_look.is_pending(run.directory):
        return False
    lock = files.lock(run.directory / "later-look.lock", "a later look")
    if isinstance(lock, str):  # the previous look is still reading
        return False
    with lock:
        journeys = recording.load(run.directory).experiment.journeys
        rights.refuse_unlisted([privilege for journey in journeys for privilege in journey.privileges()])
        return asyncio.run(later_look.look_again(run.directory, journeys, is_last=is_last))


def _is_any_service_tested(run: Run, beginning: Run | None = None) -> bool:
    with everything():
        running = Run.objects.filter(state=Run.State.RUNNING)
        return any(_service_keys(run) & _service_keys(other) for other in running if other != beginning)


def _service_keys(run: Run) -> set[int | None]:
    return {run.target_id, *(service["key"] for service in run.involved or ())} - {None}
