"""Uptime and heartbeat bars of services. Periods without checks are unknown and do not count as uptime."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from typing import NamedTuple, TypedDict

from django.db import DatabaseError, transaction
from django.db.models import Case, DateField, IntegerField, Max, Q, QuerySet, Sum, TextField, Value, When
from django.db.models.functions import Cast, Substr
from django.utils import timezone

from apps.monitors._spans import TIMES
from apps.monitors.models import Bucket, PastDays
from apps.monitors.rollup import buckets_between, floor
from apps.rows import upsert
from apps.targets.models import Target

BARS = 30  # for the last hour
HOUR, DAY, MONTH = timedelta(hours=1), timedelta(days=1), timedelta(days=30)
FULL_COVERAGE = 0.95  # below this share of checked time, the window says how much was checked
GOOD_DAY, FAIR_DAY = 0.999, 0.99  # the uptime of a day that counts as up, and as degraded
STATES = ("none", "up", "hurt", "part", "failing", "down")  # of a bar, the worst last
DaySums = dict[str, Sequence[float]]  # see `PastDays`
NO_CHECKS = (0.0, 0.0, 0)
SUMS = {
    "uptime": Sum(TIMES["uptime"]),
    "downtime": Sum(TIMES["downtime"]),
    "covered": Sum("seconds"),
}
WORDS = {
    "up": "up",
    "part": "degraded",
    "failing": "down",
    "down": "down",
    "hurt": "experiment running",
    "none": "no data",
}


@dataclass(frozen=True)
class Uptime:
    """The uptime in one window. `share`: of the checked time, None without checks; the time of an
    experiment does not count. `checked`: seconds covered by checks."""

    window: timedelta
    share: float | None
    checked: float

    @property
    def whole(self) -> bool:
        return self.checked >= FULL_COVERAGE * self.window.total_seconds()

    @property
    def coverage(self) -> str:
        """How much of the window was checked; "" if nearly all of it, or nothing."""
        return "" if self.whole or self.share is None else f"{_duration(self.checked)} of data"


@dataclass(frozen=True)
class UptimeSummary:
    """`bars`: the worst status in each two minutes of the last hour, oldest first."""

    bars: list[str]
    hour: Uptime
    day: Uptime
    month: Uptime

    @property
    def text(self) -> str:
        return bars_in_words(self.bars)


def bars_in_words(bars: Iterable[str]) -> str:
    counts = Counter(WORDS[bar] for bar in bars)
    words = dict.fromkeys(WORDS.values())  # in this order
    return "Last hour: " + ", ".join(
        f"{word} {counts[word] * 60 // BARS} min" for word in words if counts[word]
    )


class DailyUptime(NamedTuple):
    """`bars`: one a day, oldest first. `share`: of all days, None without checks."""

    bars: list[str]
    share: float | None


class _Sums(TypedDict):
    """The seconds of one service in a window."""

    target: int
    uptime: float
    downtime: float
    covered: float


def summaries(targets: Iterable[Target], now: datetime | None = None) -> dict[int, UptimeSummary]:
    """The uptime of each target, by its key."""
    now = now or timezone.now()
    keys = [target.pk for target in targets]
    bars, sums = strips(keys, now), _sums(keys, now)
    return {
        pk: UptimeSummary(
            bars[pk], *(_uptime(window, sums.get((pk, window.days))) for window in (HOUR, DAY, MONTH))
        )
        for pk in keys
    }


def strips(keys: Collection[int], now: datetime) -> dict[int, list[str]]:
    """Returns the worst status in each bar of the last hour. The database reduces the minutes of hundreds of services."""
    width = HOUR / BARS
    first = floor(now, width.seconds) - HOUR + width
    # Connections are in UTC. For ExtractMinute, SQLite would call Python with each row.
    minute = Cast(Substr(Cast("start", TextField()), len("YYYY-MM-DD hh:") + 1, 2), IntegerField())
    bar = (minute + 60 - first.minute) % 60 / (60 // BARS)
    worst = Case(*(When(**{f"{s}__gt": 0}, then=STATES.index(s)) for s in reversed(STATES[1:])), default=0)
    minutes = Bucket.objects.filter(
        buckets_between(Bucket.Span.MINUTE, first - width / 2, now), target__in=keys
    )
    found = {key: ["none"] * BARS for key in keys}
    for key, i, state in minutes.order_by().values_list("target", bar).annotate(state=Max(worst)):
        found[key][i] = STATES[state]
    return found


def merge_strips(of_services: Iterable[list[str]]) -> list[str]:
    return [max(set(states), key=STATES.index) for states in zip(*of_services, strict=True)]


def last_day(targets: Iterable[Target]) -> dict[int, Uptime]:
    """The `day` of `summaries` alone."""
    keys = [target.pk for target in targets]
    sums = {row["target"]: row for row in _summed(_last_day(keys, timezone.now()), DAY)}
    return {pk: _uptime(DAY, sums.get(pk)) for pk in keys}


def daily(targets: Iterable[Target], count: int, now: datetime | None = None) -> dict[int, DailyUptime]:
    """The uptime of each target in the last `count` days in UTC, by its key."""
    now = now or timezone.now()
    today, keys = floor(now, 86400), [target.pk for target in targets]
    starts = [today - DAY * i for i in reversed(range(count))]
    days = [f"{start:%F}" for start in starts]
    past, recent = _past_days(keys, days[:-2]), _sums_by_day(keys, today - DAY, now)
    uptimes = {}
    for key in keys:
        known = past[key] | recent[key]
        found = [known.get(day, NO_CHECKS) for day in days]
        uptimes[key] = DailyUptime(
            [_day(*sums) for sums in found], share_of([(up, down) for up, down, _ in found])
        )
    return uptimes


def _past_days(keys: list[int], days: list[str]) -> dict[int, DaySums]:
    """Returns the sums of days that no longer change. It adds up only those that are not stored yet."""
    known: dict[int, DaySums] = {key: {} for key in keys}
    known |= PastDays.objects.filter(target__in=keys).values_list("target", "sums")
    by_first_missing = defaultdict(list)
    for key, sums in known.items():
        if missing := next((day for day in days if day not in sums), None):
            by_first_missing[missing].append(key)
    for missing, lacking in by_first_missing.items():
        first, last = (datetime.fromisoformat(day).replace(tzinfo=UTC) for day in (missing, days[-1]))
        for key, added in _sums_by_day(lacking, first, last + DAY - HOUR).items():
            known[key] = {day: added.get(day) or known[key].get(day, NO_CHECKS) for day in days}
        with suppress(DatabaseError), transaction.atomic():  # else they are added up again the next time
            upsert(PastDays, ("target",), ("sums",), [(key, known[key]) for key in lacking])
    return known


def _sums_by_day(keys: list[int], first: datetime, last: datetime) -> dict[int, DaySums]:
    """Sums the hours that begin from `first` to `last`, by service and day."""
    hours = Bucket.objects.filter(buckets_between(Bucket.Span.HOUR, first - HOUR, last), target__in=keys)
    # Django's connections are in UTC. For TruncDate, SQLite would call Python with each row.
    by_day = hours.order_by().values_list("target", Cast("start", DateField()))
    found: dict[int, DaySums] = {key: {} for key in keys}
    for key, day, *sums in by_day.annotate(good=SUMS["uptime"], bad=SUMS["downtime"], hurts=Sum("hurt")):
        found[key][day.isoformat()] = sums
    return found


def _day(uptime: float, downtime: float, hurts: float) -> str:
    if not uptime + downtime:
        return "hurt" if hurts else "none"
    share = uptime / (uptime + downtime)
    return "up" if share >= GOOD_DAY else "part" if share >= FAIR_DAY else "down"


def _duration(seconds: float) -> str:
    """`seconds` in the largest unit: 40 s, 10 min, 5 h, 12 d."""
    units = (("d", 86400), ("h", 3600), ("min", 60))
    unit, size = next(((u, s) for u, s in units if seconds >= s), ("s", 1))
    return f"{seconds // size:.0f} {unit}"


def _sums(keys: list[int], now: datetime) -> dict[tuple[int, int], _Sums]:
    """Of the last hour, day and month; by target and number of whole days."""
    hour = buckets_between(Bucket.Span.MINUTE, now - HOUR, now) & Q(target__in=keys)
    month = buckets_between(Bucket.Span.HOUR, now - MONTH, now) & Q(target__in=keys)
    sums = _summed(_last_day(keys, now), DAY).union(_summed(hour, HOUR), _summed(month, MONTH), all=True)
    return {(row["target"], row["days"]): row for row in sums}


def _last_day(keys: list[int], now: datetime) -> Q:
    """Its buckets: minutes until its first whole hour, then hours."""
    first_hour = floor(now - DAY, 3600) + HOUR
    minutes = buckets_between(Bucket.Span.MINUTE, now - DAY, first_hour - timedelta(minutes=1))
    hours = buckets_between(Bucket.Span.HOUR, first_hour - HOUR, now)
    return minutes & Q(target__in=keys) | hours & Q(target__in=keys)


def _summed(buckets: Q, window: timedelta) -> QuerySet:
    return (
        Bucket.objects.filter(buckets).order_by().values("target").annotate(**SUMS, days=Value(window.days))
    )


def _uptime(window: timedelta, row: _Sums | None) -> Uptime:
    if row is None:
        return Uptime(window, None, 0.0)
    return Uptime(window, share_of([(row["uptime"], row["downtime"])]), row["covered"])


def share_of(times: Collection[tuple[float, float]]) -> float | None:
    """Returns the share of uptime in these pairs of uptime and downtime, or None if they have no time."""
    up, down = sum(up for up, _ in times), sum(down for _, down in times)
    return up / (up + down) if up + down else None
