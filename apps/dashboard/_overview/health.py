"""The health of many services: in one line, and as strips with the bars of `apps.monitors.uptime`."""

from collections.abc import Collection, Iterable
from datetime import datetime, timedelta

from django.db.models import Case, Count, Exists, IntegerField, Max, OuterRef, Q, TextField, Value, When
from django.db.models.functions import Cast, Substr

from apps.monitors.models import Bucket, Watch
from apps.monitors.rollup import between, floor
from apps.monitors.uptime import BARS, HOUR
from apps.status.contents import MAX_SILENCE
from apps.targets.models import Node, Target
from engine.text import count

STATES = ("none", "up", "hurt", "part", "failing", "down")  # the worst last


def stale(now: datetime) -> set[int]:
    """Returns the services whose monitoring has stopped, by the rule of status pages."""
    late = Watch.objects.filter(looked_at__lt=now - MAX_SILENCE)
    rows = late.values_list("target", "looked_at", "target__look_every")
    return {key for key, at, every in rows if now - at > MAX_SILENCE + timedelta(seconds=every)}


def status_line(now: datetime) -> str:
    """`All 12 services are up.`, or how many are not and why."""
    nodes = Node._base_manager.filter(target=OuterRef("pk"))
    conditions = {
        "not monitored": Q(paused=True),
        "in maintenance": Q(maintenance_until__gt=now),
        "without recent checks": ~Exists(nodes) | Exists(nodes.filter(up=None)) | Q(pk__in=stale(now)),
        "unhealthy": Q(entry_error__gt="") | Exists(nodes.filter(up=False)),
    }
    state = Case(*(When(holds, then=Value(word)) for word, holds in conditions.items()), default=Value("up"))
    numbers = dict(Target.objects.order_by().values_list(state).annotate(number=Count("pk")))
    total = sum(numbers.values())
    if numbers.get("up") == total > 1:
        return f"All {total:,} services are up."
    parts = (f"{numbers[word]:,} {word}" for word in ("up", *reversed(conditions)) if word in numbers)
    return f"{count(total, 'service')}: {', '.join(parts)}." if total else ""


def strips(keys: Collection[int], now: datetime) -> dict[int, list[str]]:
    """The database reduces the minutes to bars, since one application may have hundreds of services."""
    width = HOUR / BARS
    first = floor(now, width.seconds) - HOUR + width
    # Connections are in UTC. For ExtractMinute, SQLite would call Python with each row.
    minute = Cast(Substr(Cast("start", TextField()), len("YYYY-MM-DD hh:") + 1, 2), IntegerField())
    bar = (minute + 60 - first.minute) % 60 / (60 // BARS)
    worst = Case(*(When(**{f"{s}__gt": 0}, then=STATES.index(s)) for s in reversed(STATES[1:])), default=0)
    minutes = Bucket.objects.filter(between(Bucket.Span.MINUTE, first - width / 2, now), target__in=keys)
    found = {key: ["none"] * BARS for key in keys}
    for key, i, state in minutes.order_by().values_list("target", bar).annotate(state=Max(worst)):
        found[key][i] = STATES[state]
    return found


def merged(strips: Iterable[list[str]]) -> list[str]:
    return [max(set(states), key=STATES.index) for states in zip(*strips, strict=True)]
