"""Alerts at pagers that no message will resolve: those of tests, and of routes that were deleted or changed."""

import logging
from collections.abc import Collection, Iterable
from datetime import datetime, timedelta

from django.db import transaction
from django.db.models import Exists, OuterRef, Q, QuerySet
from django.utils import timezone

from apps import sites
from apps.notifications import sender
from apps.notifications.attempts import MAX_SENDING, Attempt, keep_claim
from apps.notifications.models import Closing, Delivery, Notice, Route, Severity

FIRST_RETRY = timedelta(seconds=10)  # doubles up to MAX_RETRY
MAX_RETRY = timedelta(hours=1)
MAX_ATTEMPTS = 80  # about three days
PAGES = Q(*[("route__shown_url__startswith", pager) for pager in sender.PAGERS], _connector=Q.OR)

log = logging.getLogger(__name__)


def is_pager(route: Route) -> bool:
    return route.shown_url.startswith(sender.PAGERS)


def still_open() -> QuerySet[Delivery]:
    """Returns the messages to pagers that opened an alert whose end has not been sent."""
    ended = Delivery._base_manager.filter(
        route=OuterRef("route"), incident=OuterRef("incident"), resolved=True, state=Delivery.State.SENT
    )
    lasting = Q(incident__isnull=False) | Q(notices__key__gt="")
    found = Delivery._base_manager.filter(PAGES, lasting, ~Exists(ended), resolved=False, closed=False)
    return found.select_related("route").distinct()


def queue_closings(deliveries: Iterable[Delivery], at: datetime | None = None) -> None:
    """Queues the resolution of these messages' alerts, at the URL that their routes have now."""
    deliveries = list(deliveries)
    if deliveries:
        keys = {(delivery.route.url, sender.alert_key(delivery)) for delivery in deliveries}
        Closing.objects.bulk_create(
            Closing(url=url, key=key, due_at=at or timezone.now()) for url, key in keys
        )
        Delivery._base_manager.filter(pk__in=[delivery.pk for delivery in deliveries]).update(closed=True)
        transaction.on_commit(sites.tick_now)


def resolve(subject: str, but: Collection[str] = ()) -> None:
    """Resolves the pager alerts whose key is `subject` or begins with that word, except the keys in `but`."""
    about = Q(key=subject) | Q(key__startswith=f"{subject} ")
    notices = Notice._base_manager.filter(PAGES, about).exclude(key__in=but)
    notices.filter(delivery=None).update(severity=Severity.INFO)  # which is resolved as soon as it is sent
    queue_closings(still_open().filter(pk__in=notices.values("delivery")))


def due(now: datetime) -> QuerySet[Closing]:
    return Closing.objects.filter(due_at__lte=now)


def send_due(now: datetime) -> int:
    closings = list(due(now))
    for closing in closings:
        send_closing(closing, now)
    return len(closings)


def send_closing(closing: Closing, now: datetime) -> None:
    """Resolves one alert at its pager, unless another worker is doing so. Retries with growing delays.

    The time of the next attempt is stored first, in case this one never ends.
    """
    row = Closing.objects.filter(pk=closing.pk)
    until = max(now, timezone.now()) + MAX_SENDING
    if not row.filter(attempts=closing.attempts).update(attempts=closing.attempts + 1, due_at=until):
        return
    attempt = Attempt()
    with keep_claim(row):
        sent, answer = sender.close(closing.url, closing.key, attempt)
    if not sent:
        delay = min(FIRST_RETRY * 2 ** min(closing.attempts, 10), MAX_RETRY)
        row.update(due_at=max(now, timezone.now()) + max(delay, attempt.wait))
        log.warning("Alert %s was not resolved: %s", closing.key, answer)
    if sent or closing.attempts + 1 >= MAX_ATTEMPTS:
        row.delete()
