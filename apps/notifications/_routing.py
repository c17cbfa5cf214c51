"""Chooses the destinations of an event: those that select it, and those of the schedule behind it."""

from django.db.models import Q

from apps.notifications.event_kinds import About, Event, When
from apps.notifications.models import Route, Severity

INCIDENTS: dict[int, str] = {
    Severity.INFO: Event.RUN_OUTAGE,
    Severity.WARNING: Event.SERVICE_DEGRADED,
    Severity.CRITICAL: Event.SERVICE_DOWN,
}


def subscribed_routes(
    about: About, severity: int, target: int | None, team: int | None, is_change: bool
) -> set[Route]:
    routes = Route._base_manager.filter(
        Q(targets=None) | Q(targets=target),
        Q(environments=None) | Q(environments__targets=target, environments__targets__isnull=False),
        team=team,
        enabled=True,
    )
    events = {about.event, Event.CHANGE} if is_change else {about.event}
    return {
        route
        for route in routes
        if (route.severity <= severity if route.events is None else events.intersection(route.events))
    }


def routes_of_schedule(
    about: About, trigger: str, team: int | None, others: set[Route], is_change: bool
) -> set[Route]:
    """Returns the destinations that the schedule behind `trigger` notifies. One in `others` replaces any with its URL."""
    source, _, number = trigger.rpartition(" ")
    if not source.endswith("schedule") or not number.isdecimal():
        return set()
    applies = {When.ALWAYS: True, When.FAILURE: about.is_failure, When.CHANGE: is_change}
    routes = Route._base_manager.filter(
        schedules=int(number),
        schedules__notify_when__in=[when for when in When if applies[when]],
        team=team,  # the service may have moved since the schedule was saved
        enabled=True,
    )
    taken = {route.revealed_url() or route.pk: route for route in others}
    return {taken.setdefault(route.revealed_url() or route.pk, route) for route in routes}
