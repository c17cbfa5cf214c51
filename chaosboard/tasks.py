"""The tick of the board: one task for all light work, because a message costs more than the work."""

import logging
import threading
import time
from collections.abc import Callable, Iterable
from datetime import timedelta

from celery import shared_task
from celery.worker import state as worker
from django.conf import settings
from django.utils import timezone

from apps.assessments import finding_list
from apps.assessments import services as assessments
from apps.assessments.lists import joining, run_details
from apps.assessments.models import Assessment
from apps.assessments.steps import from_terminal
from apps.experiments import validity
from apps.histories import services as histories
from apps.notifications import services as notifications
from apps.runs import services as runs
from apps.runs.models import Injection, Run
from apps.schedules import services as schedules
from apps.schedules.models import Schedule
from apps.searches import services as searches
from apps.searches.models import Search

BUSY_INTERVAL = 1.0  # seconds
# the last may have a silent run to end, which takes a while
TICKS = (
    schedules.tick,
    histories.tick,
    notifications.tick,
    searches.tick,
    assessments.tick,
    from_terminal.tick,
    finding_list.store_unread_runs,
    joining.catch_up,
    run_details.copy_missing_details,
    validity.check_oldest,
    runs.tick,
)

log = logging.getLogger(__name__)
# Ticks that hang leave the worker's other threads to the requests of other sites.
_ticking, _looking = threading.Lock(), threading.Lock()


@shared_task(name="board.tick")
def tick() -> None:
    """Ticks once, and then every second while something is under way."""
    if _ticking.acquire(blocking=False):
        try:
            _run(TICKS)
            while _is_busy() and worker.should_stop is None:
                time.sleep(BUSY_INTERVAL)
                _run(TICKS)
        finally:
            _ticking.release()


@shared_task(name="runs.look_after")
def look_after() -> None:
    """What the tick leaves to each site."""
    if _looking.acquire(blocking=False):
        _run([runs.look_after, from_terminal.tick])
        _looking.release()


def _run(ticks: Iterable[Callable[[], object]]) -> None:
    """All of them, also if one fails: it is tried again the next time."""
    for task_tick in ticks:
        try:
            task_tick()
        except Exception:
            log.exception("%s did not come to its end", task_tick.__module__)


def _is_busy() -> bool:
    soon = timezone.now() + timedelta(seconds=settings.CHAOSBOARD_TICK)
    return (
        Run.objects.filter(state__in=(Run.State.QUEUED, Run.State.RUNNING)).exists()
        or Injection.objects.filter(state__in=Injection.UNFINISHED).exists()
        or Search.objects.filter(state=Search.State.RUNNING).exists()
        or Assessment.objects.filter(state__in=Assessment.UNDER_WAY).exists()
        or notifications.is_due(soon)
        or Schedule.objects.filter(enabled=True, next_at__lte=soon).exists()
    )


@shared_task(name="board.telemetry")
def telemetry() -> None:
    """Sends the metrics, where OpenTelemetry has an endpoint for them."""
    if settings.OTLP_ENDPOINT:
        from chaosboard import telemetry  # its libraries take a while to import, and few boards need them

        telemetry.send()
