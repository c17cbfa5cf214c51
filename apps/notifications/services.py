"""Telling people what happened: grouped, sent by a worker, and sent again where that fails."""

from collections.abc import Iterable
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

from celery import current_app
from django.conf import settings
from django.db import transaction
from django.db.models import Exists, OuterRef, Q, QuerySet
from django.utils import timezone

from apps import sites
from apps.notifications import sender
from apps.notifications.models import Delivery, Notice, Route, Severity
from engine import credentials
from engine.text import count

GROUP_WAIT = timedelta(seconds=5)  # in which more may happen that is sent along
RETRY_AFTER = tuple(timedelta(seconds=s) for s in (10, 60, 300, 900, 3600))
KEPT = timedelta(days=30)
MAX_UNTIMED = timedelta(minutes=1)  # after which a message says when something happened
MAX_LISTED = 20  # notices in one message


def notify(
    severity: int,
    title: str,
    text: str = "",
    *,
    target: int | None,
    path: str = "",
    key: str = "",
    incident: int | None = None,
    resolved: bool = False,
) -> None:
    """Tells the matching routes of the team, once for each `key`. In the transaction of what happened, if there is one."""
    service = Route.targets.rel.model._base_manager.filter(pk=target)
    routes = Route._base_manager.filter(
        Q(targets=None) | Q(targets=target),
        Q(environments=None) | Q(environments__targets=target, environments__targets__isnull=False),
        team=service.values_list("team", flat=True).first(),
        enabled=True,
        severity__lte=severity,
    )
    now = timezone.now()
    notices = [
        Notice(
            route=route,
            at=now,
            key=key,
            severity=severity,
            title=title[:200],
            text=text,
            path=path,
            incident=incident,
            resolved=resolved,
        )
        for route in routes.distinct()
    ]
    if notices:
        Notice.objects.bulk_create(notices, ignore_conflicts=True)
        transaction.on_commit(sites.tick_now)


def has_routes() -> bool:
    """Whether anybody is told of anything."""
    return Route._base_manager.filter(enabled=True).exists()


def save_route(route: Route, url: str) -> None:
    """Stores a route. `url`: the new one, or "" to keep it. Raises BadInput."""
    if url:
        route.shown_url = sender.check(url)
        route.url = credentials.seal(url)
    route.save()


def tick(now: datetime | None = None) -> bool:
    """Has a worker send what is due, so that a slow service holds up nothing else."""
    if due := is_due(now or timezone.now()):
        current_app.send_task("notifications.send", retry=False, expires=5)
    return due


def is_due(at: datetime) -> bool:
    """Whether something is to be sent by then."""
    quiet = _quiet(at)
    return _loose(at, quiet).exists() or _due(at, quiet).exists()


def send_due(now: datetime | None = None) -> int:
    """Sends the messages that are due and returns their number. Several workers may do so at once."""
    now = now or timezone.now()
    quiet = _quiet(now)
    for route in Route.objects.filter(pk__in=_loose(now, quiet).values("route")):
        _group(route, now, Severity.CRITICAL if route.pk in quiet else Severity.INFO)
    claimed = [delivery for delivery in _due(now, quiet).select_related("route") if _claim(delivery, now)]
    for delivery in claimed:
        _send(delivery)
    return len(claimed)


def send_test(route: Route) -> Delivery:
    """Sends a test message at once; it is not repeated."""
    now = timezone.now()
    delivery = Delivery.objects.create(
        route=route,
        created_at=now,
        due_at=now + KEPT,
        severity=Severity.INFO,
        title="Test message from chaosboard",
        text=f"Route “{route.name}” works.",
        attempts=len(RETRY_AFTER) + 1,
    )
    _send(delivery)
    return delivery


def _quiet(now: datetime) -> list[int]:
    """The keys of the routes to which only critical messages are sent now."""
    return [route.pk for route in Route.objects.exclude(quiet_hours="") if route.is_quiet(now)]


def _loose(now: datetime, quiet: list[int]) -> QuerySet[Notice]:
    """Notices that have waited long enough for others."""
    loose = Notice.objects.filter(delivery=None, at__lte=now - GROUP_WAIT)
    return loose.exclude(route__in=quiet, severity__lt=Severity.CRITICAL)


def _due(now: datetime, quiet: Iterable[int] = ()) -> QuerySet[Delivery]:
    waiting = Delivery.objects.filter(state=Delivery.State.WAITING, due_at__lte=now)
    earlier = Delivery.objects.filter(
        state=Delivery.State.WAITING,
        route=OuterRef("route"),
        incident=OuterRef("incident"),
        pk__lt=OuterRef("pk"),
    )
    waiting = waiting.filter(~Exists(earlier))  # the end of an incident never overtakes its beginning
    return waiting.exclude(route__in=quiet, severity__lt=Severity.CRITICAL)


@transaction.atomic
def _group(route: Route, now: datetime, least: Severity) -> None:
    """Puts all notices of a route into one message, from the severity `least` on. A pager gets incidents one by one."""
    notices = list(route.notices.select_for_update().filter(delivery=None, severity__gte=least))
    single = [notice for notice in notices if notice.incident and route.shown_url.startswith(sender.PAGERS)]
    for notice in single:
        _deliver(route, [notice], now, notice.incident)
    if rest := [notice for notice in notices if notice not in single]:
        _deliver(route, rest, now)
    Delivery.objects.filter(route=route, created_at__lt=now - KEPT).delete()


def _deliver(route: Route, notices: list[Notice], now: datetime, incident: int | None = None) -> None:
    title = (
        notices[0].title if len(notices) == 1 else f"{count(len(notices), 'notification')} from chaosboard"
    )
    delivery = Delivery.objects.create(
        route=route,
        created_at=now,
        due_at=now,
        severity=max(notice.severity for notice in notices),
        incident=incident,
        resolved=all(notice.resolved for notice in notices),
        title=title,
        text=_text(notices, now, ZoneInfo(route.timezone)),
    )
    Notice.objects.filter(pk__in=[notice.pk for notice in notices]).update(delivery=delivery)


def _text(notices: list[Notice], now: datetime, zone: ZoneInfo) -> str:
    """With the time of each, where they have waited."""
    waited = now - notices[0].at > MAX_UNTIMED
    board = settings.CHAOSBOARD_URL.rstrip("/")
    parts = [
        "\n".join(
            filter(
                None,
                [
                    f"{notice.at.astimezone(zone):%a %H:%M %Z}" if waited else "",
                    notice.title if len(notices) > 1 else "",
                    notice.text,
                    f"{board}{notice.path}" if notice.path else "",
                ],
            )
        )
        for notice in notices[:MAX_LISTED]
    ]
    if len(notices) > MAX_LISTED:
        parts.append(f"{len(notices) - MAX_LISTED} more: {board}")
    return "\n\n".join(parts) or board


def _claim(delivery: Delivery, now: datetime) -> bool:
    """Whether this worker sends it. The time of the next attempt is stored first, should this one never end."""
    last = delivery.attempts >= len(RETRY_AFTER)
    delay = KEPT if last else RETRY_AFTER[delivery.attempts]
    claimed = _due(now).filter(pk=delivery.pk, attempts=delivery.attempts)
    delivery.attempts += 1
    return bool(claimed.update(attempts=delivery.attempts, due_at=now + delay))


def _send(delivery: Delivery) -> None:
    sent, answer = sender.send(delivery)
    delivery.answer = answer
    if sent:
        delivery.state = Delivery.State.SENT
    elif delivery.attempts > len(RETRY_AFTER):
        delivery.state = Delivery.State.FAILED
    delivery.save(update_fields=["answer", "state"])
