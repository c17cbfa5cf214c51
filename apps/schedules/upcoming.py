"""The next runs of many schedules, for the Overview, the weekly summary and status pages."""

from datetime import datetime
from operator import attrgetter
from typing import NamedTuple

from django.db.models import Case, F, Q, QuerySet, When

from apps.schedules import permitted
from apps.schedules.models import Schedule, with_has_tests


class Start(NamedTuple):
    at: datetime
    schedule: Schedule


def next_starts(schedules: QuerySet[Schedule], now: datetime, limit: int) -> list[Start]:
    """Returns the next start of each of the `limit` schedules that start first.

    A schedule starts no run before its `next_at`, unless that has a random delay or is older than an edit.
    So the schedules that come after the last start need no calculation.
    """
    is_uncertain = Q(delay__gt=0) | Q(since__gt=F("planned_at"))
    rows = (
        with_has_tests(schedules)
        .filter(Q(test_list=None) | Q(has_tests=True), enabled=True)
        .exclude(experiment__target__demo="off")
        .filter(experiment__problem="")
        .select_related("experiment__target__environment")
        .annotate(earliest=Case(When(is_uncertain, then=None), default=F("next_at")))
        .order_by(F("earliest").asc(nulls_first=True), "pk")
    )
    freezes = permitted.freezes()
    starts: list[Start] = []
    for schedule in rows.iterator():
        if len(starts) == limit and schedule.earliest and schedule.earliest >= starts[-1].at:
            break
        own = [Start(at, schedule) for at in permitted.upcoming(schedule, now, 1, freezes)]
        starts = sorted([*starts, *own], key=attrgetter("at"))[:limit]
    return starts
