"""Sends queued runs to the workers. The database is the real queue, so a lost message is simply sent again."""

import logging
from datetime import datetime, timedelta

from celery import current_app
from django.conf import settings
from django.db.models import Q
from django.utils import timezone
from kombu.exceptions import KombuError, OperationalError

from apps import sites
from apps.live.publish import reachable
from apps.runs.models import Run
from apps.runs.workers import turns

OVERDUE = timedelta(seconds=3)  # age at which the message of a waiting run is sent again
RESEND_INTERVAL = timedelta(seconds=10)  # between two messages for one run
MESSAGE_LIFETIME = 30  # seconds until a message that no worker took is dropped

log = logging.getLogger(__name__)


def enqueue(run_id: int) -> bool:
    """Sends a run to the workers, and returns whether the broker took it. If not, a later tick sends it again."""
    Run.objects.filter(pk=run_id, state=Run.State.QUEUED).update(enqueued_at=timezone.now())
    if settings.REDIS_URL and not reachable():  # Celery would try for six seconds
        log.warning("run %s waits in the database, the broker is away", run_id)
        return False
    site = Run.objects.filter(pk=run_id).values_list("site", flat=True).first()
    queue = sites.queue("runs", site) if site else "runs"
    try:
        current_app.send_task(
            "runs.execute", args=[run_id], queue=queue, retry=False, expires=MESSAGE_LIFETIME
        )
    except (OperationalError, KombuError, OSError) as error:
        log.warning("run %s waits in the database, the broker is away: %s", run_id, error)
        return False
    return True


def enqueue_next(ended: Run) -> None:
    """Sends the oldest runs that have waited for this one to the workers, as far as they can all begin."""
    if not Run.objects.filter(state=Run.State.QUEUED).exists():
        return
    taken: set[int] = set()
    waiting = turns.rivals_of(ended).filter(turns.has_free_services(), state=Run.State.QUEUED)
    for run in waiting.only("target", "version").order_by("pk"):
        if taken.isdisjoint(keys := run.service_keys):
            taken |= turns.services_in_turn_with(keys)
            enqueue(run.pk)


def _was_long_ago(field: str, now: datetime, interval: timedelta) -> Q:
    """Returns a filter for rows whose time in `field` is more than `interval` ago.

    A time as far in the future matches too, since the clock has then been set back.
    """
    return Q(**{f"{field}__lt": now - interval}) | Q(**{f"{field}__gt": now + interval})


def requeue() -> None:
    """Sends overdue queued runs to the workers again, if their services are free."""
    now = timezone.now()
    waiting = Run.objects.filter(
        Q(enqueued_at=None) | _was_long_ago("enqueued_at", now, RESEND_INTERVAL),
        _was_long_ago("created_at", now, OVERDUE),
        state=Run.State.QUEUED,
    )
    if not waiting.exists():  # spares most ticks from reading the map
        return
    for run_id in waiting.filter(turns.has_free_services()).order_by("pk").values_list("pk", flat=True)[:100]:
        if not enqueue(run_id):
            return
