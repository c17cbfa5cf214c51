"""The visible services and their present state, as plain rows: hundreds of model instances are too slow."""

from collections import Counter, defaultdict
from collections.abc import Collection
from datetime import datetime, timedelta
from typing import NamedTuple

from apps.monitors.models import Watch
from apps.status.contents import MAX_SILENCE
from apps.targets.models import Node, Target
from engine.formats.text import count

UP, UNHEALTHY, UNCHECKED = "up", "unhealthy", "without recent checks"
IN_MAINTENANCE, PAUSED = "in maintenance", "not monitored"
STATES = (UP, UNHEALTHY, UNCHECKED, IN_MAINTENANCE, PAUSED)


class Service(NamedTuple):
    pk: int
    name: str
    kind: str
    state: str
    nodes: list[bool | None]  # whether each is up

    def status(self, *, is_under_test: bool) -> tuple[str, bool]:
        """Returns the service's health in a few words, and whether that is a real outage."""
        if self.state != UNHEALTHY:
            return {UP: "", UNCHECKED: "no recent checks"}.get(self.state, self.state), False
        up, total = sum(map(bool, self.nodes)), len(self.nodes)
        if 0 < up < total:
            words = f"{up} of {total} up"
        elif up:
            words = "degraded"
        else:
            words = "down"
        return (f"{words} during a run", False) if is_under_test else (words, True)


def visible_services(now: datetime) -> dict[int, Service]:
    nodes = defaultdict(list)
    for key, is_up in Node.objects.order_by().values_list("target", "up"):
        nodes[key].append(is_up)
    services, stale = {}, _services_without_recent_checks(now)
    rows = Target.objects.values_list(
        "pk", "name", "kind", "paused", "maintenance_until", "entry_error", "problem"
    )
    for key, name, kind, is_paused, maintenance_until, entry_error, problem in rows:
        checks = set(nodes[key])
        if is_paused:
            state = PAUSED
        elif maintenance_until and maintenance_until > now:
            state = IN_MAINTENANCE
        elif not checks or None in checks or key in stale:
            state = UNCHECKED
        else:
            state = UNHEALTHY if entry_error or problem or False in checks else UP
        services[key] = Service(key, name, kind, state, nodes[key])
    return services


def _services_without_recent_checks(now: datetime) -> set[int]:
    """Returns the services whose monitoring has stopped, by the rule of status pages."""
    late = Watch.objects.filter(looked_at__lt=now - MAX_SILENCE)
    rows = late.values_list("target", "looked_at", "target__look_every")
    return {key for key, at, every in rows if now - at > MAX_SILENCE + timedelta(seconds=every)}


def status_line(services: Collection[Service]) -> str:
    """Returns `All 12 services are up.`, or how many are in each state."""
    numbers, total = Counter(service.state for service in services), len(services)
    if numbers[UP] == total > 1:
        return f"All {total:,} services are up."
    parts = (f"{numbers[state]:,} {state}" for state in STATES if state in numbers)
    return f"{count(total, 'service')}: {', '.join(parts)}." if total else ""
