"""What the charts show beside their lines: the roles in a cluster, its failovers, and runs."""

from collections import defaultdict
from collections.abc import Iterator
from datetime import UTC, datetime
from itertools import pairwise
from typing import NamedTuple

from django.db.models import Q
from django.urls import reverse

from apps.monitors.charts.series import Series
from apps.monitors.models import RoleChange
from apps.runs.models import Injection, Run
from apps.targets.models import Target
from engine.judge.result_parts.timeline_result import Period

MAX_RUNS = 200  # the latest ones
MAX_CHANGES = 2000  # of roles, likewise


class RunMark(NamedTuple):
    id: int
    name: str
    url: str
    start: float  # epoch seconds, as is `end`
    end: float


def run_marks(target: Target, series: Series) -> list[RunMark]:
    """Returns the runs in the charts' time that were on the service, had a fault on it or made it fail."""
    start, end = _time_range(series)
    concerned = Q(target=target) | Q(pk__in=Injection.objects.filter(service=target).values("run"))
    concerned |= Q(pk__in=target.incidents.values("run"))
    rows = Run.objects.filter(concerned, started_at__lt=end).exclude(finished_at__lt=start).order_by("-pk")
    columns = ("pk", "version__experiment__name", "started_at", "finished_at")
    return [
        RunMark(pk, name, reverse("runs:detail", args=[pk]), began.timestamp(), (ended or end).timestamp())
        for pk, name, began, ended in rows.values_list(*columns)[:MAX_RUNS]
    ]


def role_changes(target: Target, series: Series) -> list[RoleChange]:
    """Returns the role changes in the charts' time, oldest first, beginning with the last one before it."""
    start, end = _time_range(series)
    latest_first = RoleChange.objects.filter(target=target, at__lte=end).order_by("-at", "-pk")
    changes = list(latest_first.filter(at__gte=start)[:MAX_CHANGES])
    if len(changes) < MAX_CHANGES:
        changes += latest_first.filter(at__lt=start)[:1]
    return changes[::-1]


def failovers(changes: list[RoleChange], series: Series) -> list[RoleChange]:
    """Returns the failovers in the charts' time, the latest first."""
    return [one for one in reversed(changes) if one.is_failover and one.at.timestamp() >= series["start"]]


def role_periods(changes: list[RoleChange], series: Series) -> dict[str, list[Period]]:
    """Returns each node's roles over time, in epoch seconds. There is no role while no check was made."""
    periods: dict[str, list[Period]] = defaultdict(list)
    if not any(change.leader or "leader" in change.roles.values() for change in changes):
        return periods  # all nodes take writes, as in Galera, or they only watch a leader, as Sentinels do
    times = [*(change.at.timestamp() for change in changes), series["end"]]
    for change, (since, until) in zip(changes, pairwise(times), strict=True):
        for start, end in _checked_spans(series, max(since, series["start"]), until):
            for node, role in change.roles.items():
                own = periods[node]
                continues = bool(own) and (own[-1].state, own[-1].end) == (role or "up", start)
                own.append(Period(role or "up", own.pop().start if continues else start, end))
    return periods


def _checked_spans(series: Series, since: float, until: float) -> Iterator[tuple[float, float]]:
    for first, last in series["checked"]:
        if (start := max(since, first)) < (end := min(until, last)):
            yield start, end


def _time_range(series: Series) -> tuple[datetime, datetime]:
    return datetime.fromtimestamp(series["start"], UTC), datetime.fromtimestamp(series["end"], UTC)
