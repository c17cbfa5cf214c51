"""The health strips of many services, with the bars of `apps.monitors.uptime`."""

from collections.abc import Collection, Iterable
from datetime import datetime

from django.db.models import Case, Max, When

from apps.monitors.models import Bucket
from apps.monitors.rollup import between, floor
from apps.monitors.uptime import BARS, HOUR

STATES = ("none", "up", "hurt", "part", "failing", "down")  # the worst last


def strips(keys: Collection[int], now: datetime) -> dict[int, list[str]]:
    """The database reduces the minutes to bars, since one application may have hundreds of services."""
    width = HOUR / BARS
    first = floor(now, width.seconds) - HOUR + width
    bar = Case(*(When(start__lt=first + width * (i + 1), then=i) for i in range(BARS)))
    worst = Case(*(When(**{f"{s}__gt": 0}, then=STATES.index(s)) for s in reversed(STATES[1:])), default=0)
    minutes = Bucket.objects.filter(between(Bucket.Span.MINUTE, first - width / 2, now), target__in=keys)
    found = {key: ["none"] * BARS for key in keys}
    for key, i, state in minutes.order_by().values_list("target", bar).annotate(state=Max(worst)):
        found[key][i] = STATES[state]
    return found


def merged(strips: Iterable[list[str]]) -> list[str]:
    return [max(set(states), key=STATES.index) for states in zip(*strips, strict=True)]
