"""Follows alerts from Alertmanager to their receivers.

Alertmanager has no record of what it sent for an alert. Its routes say when a notification is due, and its counters
say whether a request of that integration succeeded then.
"""

from dataclasses import dataclass

from engine.alerts import delivery
from engine.alerts.alertmanager import Answer
from engine.alerts.delivery import Delivery
from engine.alerts.messages import Sighting, key_of
from engine.alerts.routing import Route
from engine.formats import text

MAX_REQUEST = 10.0  # seconds after the due time in which a request is still taken for this alert's
BEST_FIRST = (delivery.SENT, delivery.DUE, delivery.UNCONFIRMED, *delivery.NOT_SENT)
NO_ROUTES = "chaosboard can't read the alert's routes in Alertmanager's configuration."
NO_COUNTERS = "Alertmanager runs as a cluster, or does not show its metrics."
SHARED_COUNTER = "Alertmanager's metrics don't separate this alert's notifications from others."


@dataclass
class _Group:
    route: Route
    created: float
    earliest: float  # its first notification is due between these two times
    latest: float
    seen: float


@dataclass
class _Notification:
    """The notification for one alert on one route. It is due between `earliest` and `latest`."""

    earliest: float
    latest: float
    delay: str  # the setting that holds it back, in words
    own_from: float = 0.0  # an earlier request of its group may not have included the alert
    sent_from: float | None = None  # the period in which requests succeeded
    sent_until: float = 0.0
    has_failed: bool = False


class Tracker:
    def __init__(self, first: Answer) -> None:
        self._before = self._now = first
        self._routes: dict[str, list[Route]] = {}  # of each listed alert
        self._groups: dict[str, _Group] = {}
        self._notifications: dict[str, dict[str, _Notification]] = {}  # by alert and group

    def take(self, answer: Answer) -> None:
        """Updates the known alerts, their routes and their groups from Alertmanager's next answer."""
        self._before, self._now = self._now, answer
        known, self._routes = self._routes, {}
        self._notifications = {key: own for key, own in self._notifications.items() if key in known}
        for name, group in list(self._groups.items()):  # an empty group stays until its next turn
            if max(group.latest, group.seen + group.route.group_interval) < self._before.asked:
                del self._groups[name]
        for alert in answer.alerts:
            key = key_of(alert)
            self._routes[key] = known[key] if key in known else self._routes_of(alert)
            for route in self._routes[key]:
                new = _Group(route, answer.at, *self._first_due_period(alert, route), answer.at)
                self._groups.setdefault(route.group, new).seen = answer.at

    def delivery_of(self, alert: Sighting, *, is_last: bool = False) -> Delivery:
        """Returns the alert's best delivery state among its routes, such as sent, due or muted.

        Call it after each answer of Alertmanager. `is_last` says that none will follow.
        """
        now, receivers = self._now, tuple(alert.get("receivers", ()))
        if now.routing and receivers and now.routing.silent.issuperset(receivers):
            return Delivery(
                delivery.UNROUTED,
                now.at,
                receivers,
                "The receiver has no integration that notifies a person.",
            )
        routes = [route for route in self._routes_of(alert) if route.group in self._groups]
        outcomes = [self._delivery_on_route(route, alert, is_last) for route in routes if route.tells_someone]
        if not outcomes:
            return Delivery(delivery.UNCHECKED, now.at, receivers, NO_ROUTES)
        best = min(outcomes, key=lambda each: BEST_FIRST.index(each.state))
        return best._replace(
            receivers=tuple(sorted({each.receivers[0] for each in outcomes if each.state == best.state}))
        )

    def _routes_of(self, alert: Sighting) -> list[Route]:
        """Returns the alert's routes, or none if Alertmanager lists other receivers for it."""
        routes = self._now.routing.routes(alert["labels"], self._now.at) if self._now.routing else []
        return routes if {route.receiver for route in routes} == set(alert.get("receivers", ())) else []

    def _first_due_period(self, alert: Sighting, route: Route) -> tuple[float, float]:
        """Returns the earliest and latest time at which a new group's notification is due.

        The alert arrived between two answers. If it was older than `group_wait` by then, it is sent at once.
        """
        since, until, wait = self._before.asked, self._now.at, route.group_wait
        is_old_from = (alert["starts"] or until) + wait
        return since if is_old_from < until else since + wait, until if is_old_from < since else until + wait

    def _plan_notification(self, alert: Sighting, route: Route) -> _Notification:
        """Works out when the alert's notification is due, in a new group or in one that it joined."""
        group, now = self._groups[route.group], self._now.at
        if group.created == now or now < group.earliest:
            earliest = min(group.earliest, self._first_due_period(alert, route)[0])
            delay = f"The alert's route has a group_wait of {text.limit(route.group_wait, 'duration')}."
            return _Notification(earliest, group.latest, delay if route.group_wait else "")
        delay = f"The alert joined a group with a group_interval of {text.limit(route.group_interval, 'duration')}."
        latest = max(group.latest, now + route.group_interval)
        return _Notification(self._before.asked, latest, delay, own_from=now)

    def _delivery_on_route(self, route: Route, alert: Sighting, is_last: bool) -> Delivery:
        """Returns what has become of the alert on one route so far, such as sent, muted or waiting."""
        now, to, key = self._now, (route.receiver,), key_of(alert)
        notifications, is_listed = self._notifications.setdefault(key, {}), key in self._routes
        if route.muted or not (is_listed or route.group in notifications):
            return Delivery(delivery.MUTED, now.at, to, route.muted)
        if route.group not in notifications:
            notifications[route.group] = self._plan_notification(alert, route)
        own = notifications[route.group]
        if now.at >= own.earliest:
            if now.requests is None and is_listed:
                return Delivery(delivery.DUE, own.earliest, to, f"{own.delay} {NO_COUNTERS}".strip())
            if self._is_sent(own, route, is_listed):
                return Delivery(delivery.SENT, own.sent_until, to, own.delay, own.sent_from)
        if own.sent_from is not None and (is_last or not is_listed):
            return Delivery(
                delivery.UNCONFIRMED, now.at, to, f"{own.delay} {SHARED_COUNTER}".strip(), own.sent_from
            )
        if own.has_failed and own.sent_from is None:
            return Delivery(
                delivery.FAILED,
                now.at,
                to,
                f"Requests to the {' or '.join(sorted(route.integrations))} integration failed.",
            )
        return Delivery(delivery.WAITING if is_listed else delivery.ENDED, now.at, to, own.delay)

    def _is_sent(self, own: _Notification, route: Route, is_listed: bool) -> bool:
        """Returns whether a successful request must have been this alert's notification.

        It first adds the requests since the previous answer to `own`.
        """
        before, now = self._before, self._now
        if not before.requests or not now.requests:
            return False
        keys = [
            key
            for key in now.requests.total
            if key[0] in route.integrations and key[1] in ("", route.receiver)
        ]
        total, failed = (
            now.requests.total - before.requests.total,
            now.requests.failed - before.requests.failed,
        )
        own.has_failed |= any(failed[key] for key in keys)
        succeeded = [key for key in keys if total[key] > failed[key]]
        if succeeded:
            own.sent_from, own.sent_until = own.sent_from or max(before.asked, own.earliest), now.at
        rivals = {  # the receivers of other groups that raise the same counters
            other.receiver
            for other in (group.route for group in self._groups.values())
            for integration, receiver in succeeded or keys
            if other.group != route.group
            and integration in other.integrations
            and receiver in ("", other.receiver)
            if not other.muted
        }
        if own.sent_from is None:
            return False
        if succeeded and not rivals and before.asked >= own.own_from:
            return is_listed or not own.own_from  # an older group also reports that the alert has ended
        if own.has_failed and rivals - {route.receiver}:
            return False
        return is_listed and now.asked >= own.latest and own.sent_from <= own.latest + MAX_REQUEST
