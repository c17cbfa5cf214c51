"""Telling people what happened: grouped, sent by a worker, and sent again where that fails."""

from collections.abc import Iterable
from dataclasses import asdict, replace
from datetime import datetime, timedelta
from uuid import uuid4
from zoneinfo import ZoneInfo

from celery import current_app
from django.db import transaction
from django.db.models import Exists, OuterRef, Q, QuerySet
from django.utils import timezone

from apps import sites
from apps.accounts import visibility
from apps.notifications import _routing, alerts, message, sender
from apps.notifications.attempts import MAX_SENDING, Attempt, keep_claim, try_lock_route
from apps.notifications.event_kinds import About, Event
from apps.notifications.models import Closing, Delivery, Notice, Route, Severity
from engine import credentials
from engine.errors import BadInput
from engine.formats.text import count
from engine.wire.errors import quoted_bodies

GROUP_WAIT = timedelta(seconds=5)  # in which more may happen that is sent along
RETRY_AFTER = tuple(timedelta(seconds=s) for s in (10, 60, 300, 900, 3600))
KEPT = timedelta(days=30)
_TEST_TITLE = "Test message from chaosboard"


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
    about: About | None = None,
    trigger: str = "",
    schedule_only: bool = False,
    has_new_verdict: bool = False,
) -> None:
    """Tells the matching routes of the team, once for each `key`. In the transaction of what happened, if there is one.

    The end of an incident also goes to the routes that were told of it and no longer match.
    Where `trigger` names a schedule, its destinations are notified too, or with `schedule_only` just these.
    A run that `has_new_verdict` goes to the destinations that asked for changes.
    """
    service = Route.targets.rel.model._base_manager.only("name", "team").filter(pk=target).first()
    name, team = (service.label, service.team_id) if service else (None, None)
    about = about or About()
    if not about.event:
        about = replace(about, event=_routing.INCIDENTS[severity] if incident else Event.INTEGRATION)
    is_change = has_new_verdict or bool(about.change)
    chosen = set() if schedule_only else _routing.subscribed_routes(about, severity, target, team, is_change)
    scheduled = _routing.routes_of_schedule(about, trigger, team, chosen, is_change)
    # A pager resolves an information at once, which would hide the bad news that a schedule asked for.
    warned = scheduled if about.is_failure or (about.change and about.change["worse"]) else ()
    if incident and resolved:
        told = Route._base_manager.filter(notices__incident=incident)
        chosen |= {route for route in told if route.enabled or alerts.is_pager(route)}
    now = timezone.now()
    notices = [
        Notice(
            route=route,
            at=now,
            key=key,
            severity=max(severity, Severity.WARNING) if route in warned else severity,
            title=title[:200],
            text=text if incident else quoted_bodies.without_bodies(text),
            path=path,
            incident=incident,
            resolved=resolved,
            about={"service": name, **asdict(about)},
        )
        for route in chosen | scheduled
    ]
    if notices:
        Notice.objects.bulk_create(notices, ignore_conflicts=True)
        transaction.on_commit(sites.tick_now)


def has_routes() -> bool:
    """Whether anybody is told of anything."""
    return Route._base_manager.filter(enabled=True).exists()


def has_told(incidents: Iterable[int]) -> bool:
    """Whether a route was told of one of these incidents."""
    return Notice._base_manager.filter(incident__in=incidents).exists()


def told_of(incident: int) -> QuerySet[Notice]:
    """The notices of an incident that the reader may see, oldest first. One without a `delivery` still waits."""
    return Notice.objects.filter(incident=incident).select_related("route", "delivery")


@transaction.atomic
def why_not_addable(team: int | None) -> str:
    """Returns why the user may add no destination to the team, or "". A destination hears of all its environments."""
    places = visibility.current().reached
    if places is None or any(place.team == team and not place.only for place in places):
        return ""
    return (
        "Adding a destination needs the role Owner in all of the team's environments. Ask an administrator."
    )


def save_route(route: Route, url: str) -> None:
    """Stores a route. `url`: the new one, or "" to keep it. Raises BadInput."""
    if url:
        route.shown_url = sender.check(url)
        if route.pk and Route._base_manager.get(pk=route.pk).revealed_url() != url:
            _move_alerts(route)
        route.url = credentials.seal(url)
    route.save()


def _move_alerts(route: Route) -> None:
    """Resolves the open alerts at the stored URL, and has the last news of each open incident sent to the new one."""
    deliveries = list(alerts.still_open().filter(route=route))
    alerts.queue_closings(deliveries)
    notices = route.notices.filter(incident__in=[delivery.incident for delivery in deliveries])
    for notice in {notice.incident: notice for notice in notices}.values():
        if notice.delivery_id and not notice.resolved:
            notice.pk, notice.delivery, notice.at = None, None, timezone.now()
            notice.save()


@transaction.atomic
def delete_route(route: Route) -> str:
    """Also resolves its open alerts. Returns the message for the user."""
    alerts.queue_closings(alerts.still_open().filter(route=route))
    route.delete()
    return f"{route.name} deleted."


def forget_target(target: int) -> None:
    """Before a service is deleted: disables the routes for that one alone, which would be for all services afterwards."""
    for route in Route._base_manager.filter(targets=target, enabled=True):
        if Route.targets.through.objects.filter(route=route).count() == 1:
            if route.schedules(manager="_base_manager").exclude(experiment__target=target).exists():
                route.events = []  # it still gets the results of these
            else:
                route.enabled = False
            route.save(update_fields=["enabled", "events"])


def tick(now: datetime | None = None) -> bool:
    """Has a worker send what is due, so that a slow service holds up nothing else."""
    if due := is_due(now or timezone.now()):
        current_app.send_task("notifications.send", retry=False, expires=5)
    return due


def is_due(at: datetime) -> bool:
    """Whether something is to be sent by then."""
    quiet = _quiet(at)
    return _loose(at, quiet).exists() or _due(at, quiet).exists() or alerts.due(at).exists()


def send_due(now: datetime | None = None) -> int:
    """Sends the messages that are due and returns their number. Several workers may do so at once."""
    now = now or timezone.now()
    sent = alerts.send_due(now)
    quiet = _quiet(now)
    for route in Route.objects.filter(pk__in=_loose(now, quiet).values("route")):
        _group(route, now, quiet)
    for delivery in _due(now, quiet).select_related("route").order_by("pk"):
        # Each is claimed when its turn comes: a claim that waits runs out, and another worker sends it too.
        at = max(now, timezone.now())
        with try_lock_route(delivery.route_id) as is_free:
            if is_free and _claim(delivery, at):
                _send(delivery, at)
                sent += 1
    return sent


def send_test(route: Route) -> Delivery:
    """Sends a test message at once; it is not repeated. The alert that it opens at a pager is resolved."""
    now = timezone.now()
    delivery = Delivery.objects.create(
        route=route,
        created_at=now,
        due_at=now + KEPT,
        severity=Severity.INFO,
        title=_TEST_TITLE,
        text=f"Destination “{route.name}” works.",
        attempts=len(RETRY_AFTER) + 1,
    )
    _send(delivery, now)
    return delivery


def try_url(url: str) -> tuple[bool, str]:
    """As `send_test`, for an address that is not saved yet. Returns whether it was sent, and the answer."""
    try:
        route = Route(url=credentials.seal(url), shown_url=sender.check(url))
    except BadInput as error:
        return False, error.problems[0].message
    alert, now = f"chaosboard-test-{uuid4().hex}", timezone.now()
    delivery = Delivery(
        route=route, severity=Severity.INFO, title=_TEST_TITLE, text="This destination works."
    )
    if not alerts.is_pager(route):
        return sender.send(delivery)
    closing = Closing.objects.create(url=route.url, key=alert, due_at=now + MAX_SENDING)
    sent, answer = sender.send(delivery, alert)
    if sent:
        alerts.send_closing(closing, now)
    elif 400 <= sender.status_in(answer) < 500:  # no alert was opened
        closing.delete()
    return sent, answer


def _quiet(now: datetime) -> list[int]:
    """The keys of the routes to which only critical messages are sent now."""
    return [route.pk for route in Route.objects.exclude(quiet_hours="") if route.is_quiet(now)]


def _loose(now: datetime, quiet: list[int]) -> QuerySet[Notice]:
    """Notices that have waited long enough for others."""
    return _unmuted(quiet).filter(at__lte=now - GROUP_WAIT)


def _unmuted(quiet: list[int]) -> QuerySet[Notice]:
    """Notices that are in no message yet. Quiet hours let critical ones through, and the end of an alert."""
    paged = Delivery.objects.filter(route=OuterRef("route"), incident=OuterRef("incident"))
    urgent = Q(severity=Severity.CRITICAL) | Q(Exists(paged), resolved=True)
    return Notice.objects.filter(~Q(route__in=quiet) | urgent, delivery=None)


def _due(now: datetime, quiet: Iterable[int] = ()) -> QuerySet[Delivery]:
    waiting = Delivery.objects.filter(state=Delivery.State.WAITING, due_at__lte=now)
    same = Delivery.objects.filter(
        state=Delivery.State.WAITING, route=OuterRef("route"), incident=OuterRef("incident")
    )
    earlier, later = same.filter(pk__lt=OuterRef("pk")), same.filter(pk__gt=OuterRef("pk"))
    waiting = waiting.filter(~Exists(earlier))  # the end of an incident never overtakes its beginning
    urgent = Q(severity=Severity.CRITICAL) | Q(resolved=True, incident__isnull=False) | Exists(later)
    return waiting.filter(~Q(route__in=quiet) | urgent)


@transaction.atomic
def _group(route: Route, now: datetime, quiet: list[int]) -> None:
    """Puts the notices of a route into one message. A pager gets those one by one whose alert can be resolved."""
    loose = list(route.notices.select_for_update().filter(delivery=None))
    unmuted = set(_unmuted(quiet).filter(route=route).values_list("pk", flat=True))
    webhook = _takes_single_events(route)
    apart = webhook or alerts.is_pager(route)
    # What quiet hours held back goes first. Sent later, it would open the alert again.
    paged = {notice.incident for notice in loose if apart and notice.incident and notice.pk in unmuted}
    rest = []
    for notice in loose:
        if notice.incident in paged or (apart and (webhook or notice.key) and notice.pk in unmuted):
            _deliver(route, [notice], now, notice.incident)
        elif notice.pk in unmuted:
            rest.append(notice)
    if rest:
        _deliver(route, rest, now)
    _delete_old(route, now)


def _takes_single_events(route: Route) -> bool:
    """A webhook's JSON describes one event. Those set up with a minimum severity keep their grouped messages."""
    is_webhook = route.shown_url.startswith(("http://", "https://", "json://", "jsons://"))
    return is_webhook and (route.events is not None or route.schedules.exists())


def _delete_old(route: Route, now: datetime) -> None:
    """Except the beginning of an incident whose end is still to be told."""
    about = Notice.objects.filter(route=route, incident__isnull=False)
    ended = about.filter(resolved=True).values("incident")
    ongoing = about.filter(delivery__isnull=False).exclude(incident__in=ended).values("delivery")
    Delivery.objects.filter(route=route, created_at__lt=now - KEPT).exclude(pk__in=ongoing).delete()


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
        text=message.Message(title, message.entries(notices, now, ZoneInfo(route.timezone))).text(),
    )
    Notice.objects.filter(pk__in=[notice.pk for notice in notices]).update(delivery=delivery)


def _claim(delivery: Delivery, now: datetime) -> bool:
    """Whether this worker sends it. The time of the next attempt is stored first, should this one never end."""
    is_extra = delivery.attempts > len(RETRY_AFTER)  # the worker of the last regular attempt has died
    delay = KEPT if is_extra else MAX_SENDING
    claimed = _due(now).filter(pk=delivery.pk, attempts=delivery.attempts)
    delivery.attempts += 1
    return bool(claimed.update(attempts=delivery.attempts, due_at=now + delay))


def _send(delivery: Delivery, now: datetime) -> None:
    pager = alerts.is_pager(delivery.route)
    # Nothing ends an information or a test, so its alert is resolved at once. That is stored first, like an undo record.
    passing = pager and not delivery.incident and delivery.severity == Severity.INFO
    if passing:
        alerts.queue_closings([delivery], now + MAX_SENDING)
    sent, status = _attempt(delivery, now)
    closings = Closing.objects.filter(key=sender.alert_key(delivery), attempts=0)
    if passing and sent:
        for closing in closings:
            alerts.send_closing(closing, now)
    elif passing and 400 <= status < 500:  # no alert was opened
        closings.delete()
    elif pager and _outlives_end(delivery):
        alerts.queue_closings([delivery], now)


def _attempt(delivery: Delivery, now: datetime) -> tuple[bool, int]:
    """Sends, and stores the outcome. Returns whether the message was sent, and the HTTP status of a failure."""
    row = Delivery.objects.filter(pk=delivery.pk)  # its route may be deleted meanwhile
    attempt = Attempt(frozenset(delivery.reached or ()))
    with keep_claim(row):
        sent, delivery.answer = sender.send(delivery, attempt=attempt)
    ended = max(now, timezone.now())
    if sent:
        delivery.state = Delivery.State.SENT
    elif delivery.attempts > len(RETRY_AFTER):
        delivery.state = Delivery.State.FAILED
    else:
        delivery.due_at = ended + max(RETRY_AFTER[delivery.attempts - 1], attempt.wait)
        delivery.reached = sorted(attempt.earlier | attempt.reached)
    status = 0 if sent else sender.status_in(delivery.answer)
    delivery.refusals += status in sender.REFUSALS
    row.update(
        **{name: getattr(delivery, name) for name in ("answer", "state", "refusals", "due_at", "reached")}
    )
    if attempt.wait:  # it holds for the destination's other messages too
        waiting = Delivery.objects.filter(route=delivery.route_id, state=Delivery.State.WAITING)
        waiting.filter(due_at__lt=ended + attempt.wait).update(due_at=ended + attempt.wait)
    return sent, status


def _outlives_end(delivery: Delivery) -> bool:
    """Whether its alert may be open although its cause has ended."""
    if delivery.resolved:
        return delivery.state == Delivery.State.FAILED
    return delivery.closed and not delivery.incident and delivery.state == Delivery.State.SENT
