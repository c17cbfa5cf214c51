"""The tick of the board: one task per second for all light work, because a message costs more than the work."""

import logging
import threading
from collections.abc import Callable, Iterable

from celery import shared_task
from django.conf import settings

from apps.histories import services as histories
from apps.notifications import services as notifications
from apps.runs import services as runs
from apps.schedules import services as schedules
from apps.searches import services as searches

TICKS = (
    schedules.tick,
    histories.tick,
    notifications.tick,
    searches.tick,
    runs.tick,
)  # the last may have a silent run to end, which takes a while

log = logging.getLogger(__name__)
_ticking = threading.Semaphore(
    2
)  # slow ticks leave the worker's other threads to the requests of other sites


@shared_task(name="board.tick")
def tick() -> None:
    """Runs all ticks, also if one fails: the next task runs it again."""
    _run(TICKS)


@shared_task(name="runs.look_after")
def look_after() -> None:
    """What the tick leaves to each site."""
    _run([runs.look_after])


def _run(ticks: Iterable[Callable[[], object]]) -> None:
    if not _ticking.acquire(blocking=False):
        return
    for task_tick in ticks:
        try:
            task_tick()
        except Exception:
            log.exception("%s did not come to its end", task_tick.__module__)
    _ticking.release()


@shared_task(name="board.telemetry")
def telemetry() -> None:
    """Sends the metrics, where OpenTelemetry has an endpoint for them."""
    if settings.OTLP_ENDPOINT:
        from chaosboard import telemetry  # its libraries take a while to import, and few boards need them

        telemetry.send()
