"""The lines of the charts, at a resolution that fits the time for which a service has data."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Mapping
from datetime import datetime, timedelta
from typing import NamedTuple, TypedDict

from django.db.models import Min, Q
from django.utils import timezone

from apps.monitors import latency
from apps.monitors import nodes as _nodes
from apps.monitors._spans import RETENTION, buckets_between, floor
from apps.monitors.models import Bucket, Incident, IncidentSeries, NodeBucket
from apps.targets.models import Target

MINUTE, HOUR = Bucket.Span.MINUTE, Bucket.Span.HOUR
MAX_POINTS = 400  # of a line
MAX_NODES = 20  # with lines; the present nodes come before those that a selector has replaced
# Seconds that a point may stand for
WIDTHS = (10, 20, 30, 60, 120, 300, 600, 3600, 7200, 21600, 43200, 86400)
UNWRITTEN = 180.0  # seconds for which the latest checks may not be in a bucket yet
GAP = 2.5  # intervals without a value that interrupt a line
BEFORE, DURING, AFTER = timedelta(minutes=15), timedelta(minutes=30), timedelta(minutes=3)  # of an incident

Line = list[tuple[int, float | None]]  # epoch seconds and value; None begins a time without data


class Period(NamedTuple):
    name: str
    length: timedelta


PERIODS = {
    "hour": Period("Last hour", timedelta(hours=1)),
    "day": Period("24 hours", timedelta(days=1)),
    "month": Period("30 days", timedelta(days=30)),
    "quarter": Period("90 days", timedelta(days=90)),
    "year": Period("Year", timedelta(days=365)),
}


class NodeLines(TypedDict):
    cpu: Line  # cores, on average
    memory: Line  # bytes, the highest, as is `lag`
    lag: Line
    cpu_limit: Line
    memory_limit: Line
    restarts: Line  # only the points that have any


class Series(TypedDict):
    start: float  # epoch seconds, as is `end`
    end: float
    width: int  # seconds that a point of a node stands for; one of the response time stands for a minute at least
    median: float | None  # of all response times, in seconds
    p99: float | None
    medians: Line
    p99s: Line
    checked: list[tuple[float, float]]  # the times in which the service was checked
    nodes: dict[str, NodeLines]
    more_nodes: int  # that have no lines


def series_for_period(target: Target, period: str) -> Series:
    """Returns the service's lines for the period, beginning with its first data."""
    now = timezone.now()
    start = now - PERIODS[period].length
    hour = timedelta(hours=1)
    first = (
        _first_bucket_start(target, HOUR, start, start)
        or _first_bucket_start(target, HOUR, start, now)
        or start
    )
    if _span_for(start := max(start, first)) == MINUTE:
        start = max(start, _first_bucket_start(target, MINUTE, start, min(start + hour, now)) or start)
    return series_for_range(target, start, now)


def series_for_incident(incident: Incident) -> Series:
    kept = IncidentSeries.objects.filter(incident=incident).values_list("series", flat=True).first()
    if kept:
        series: Series = kept
        return series
    last = min(incident.ended_at or timezone.now(), incident.began_at + DURING)
    start, end = incident.began_at - BEFORE, min(last + AFTER, timezone.now())
    if first := _first_bucket_start(incident.target, MINUTE, start, end):
        start = min(max(start, first), incident.began_at)
    return series_for_range(incident.target, start, end, MINUTE if first else None)


def keep_for_incidents(deleted_before: datetime) -> None:
    """Saves the chart data of each real incident whose per-minute buckets are about to be deleted."""
    oldest = Bucket.objects.filter(span=MINUTE).aggregate(start=Min("start"))["start"]
    if oldest and oldest < deleted_before:
        due = Incident.objects.filter(
            hurt=False, series=None, began_at__range=(oldest, deleted_before + BEFORE)
        )
        for incident in due.select_related("target").defer("logs"):
            IncidentSeries.objects.get_or_create(
                incident=incident, defaults={"series": series_for_incident(incident)}
            )


def series_for_range(target: Target, start: datetime, end: datetime, span: int | None = None) -> Series:
    span = span or _span_for(start)
    shortest = max((end - start).total_seconds() / MAX_POINTS, HOUR if span == HOUR else 0)
    width = next((width for width in WIDTHS if width >= shortest), WIDTHS[-1])
    buckets = _overlapping_buckets(target, span, start, end)
    histograms, checked = _read_checks(buckets, max(width, span), span + target.look_every)
    if checked and not target.paused and timezone.now().timestamp() - checked[-1][1] < UNWRITTEN:
        checked[-1] = checked[-1][0], max(checked[-1][1], end.timestamp())
    whole: Counter[int] = Counter()
    for histogram in histograms.values():
        whole.update(histogram)

    def quantiles(share: float) -> Line:
        values = {at: latency.quantile(histogram, share) for at, histogram in histograms.items()}
        rounded = {at: value and round(value, 6) for at, value in values.items()}
        return _line_with_gaps(rounded, max(width, span), target.look_every)

    slots = _read_node_slots(buckets, width)
    present = [node.name for node in target.nodes.all()]
    replaced = sorted(slots.keys() - set(present), key=lambda name: -max(slots[name]))
    names = [*present, *replaced]
    return {
        "start": start.timestamp(),
        "end": end.timestamp(),
        "width": width,
        "median": latency.quantile(whole, 0.5),
        "p99": latency.quantile(whole, 0.99),
        "medians": quantiles(0.5),
        "p99s": quantiles(0.99),
        "checked": checked,
        "nodes": {
            name: _build_node_lines(slots.get(name, {}), width, target.look_every)
            for name in names[:MAX_NODES]
        },
        "more_nodes": len(names[MAX_NODES:]),
    }


def _span_for(start: datetime) -> int:
    return MINUTE if start > timezone.now() - RETENTION[MINUTE] else HOUR


def _overlapping_buckets(target: Target, span: int, start: datetime, end: datetime) -> Q:
    return buckets_between(span, floor(start, span) - timedelta(seconds=span), end) & Q(target=target)


def _first_bucket_start(target: Target, span: int, start: datetime, end: datetime) -> datetime | None:
    buckets = _overlapping_buckets(target, span, start, end)
    starts = (
        model.objects.filter(buckets).aggregate(at=Min("start"))["at"] for model in (Bucket, NodeBucket)
    )
    return min(filter(None, starts), default=None)


def _read_checks(
    buckets: Q, width: int, reach: float
) -> tuple[dict[int, Counter[int]], list[tuple[float, float]]]:
    """Returns a latency histogram for each point, and the spans with checks. A bucket covers `reach` seconds."""
    histograms: dict[int, Counter[int]] = defaultdict(Counter)
    checked: list[tuple[float, float]] = []
    for start, latencies in Bucket.objects.filter(buckets).values_list("start", "latencies"):
        at = int(start.timestamp())
        histograms[at // width * width].update({int(bin): number for bin, number in latencies.items()})
        begin = checked.pop()[0] if checked and checked[-1][1] >= at else at
        checked.append((begin, at + reach))
    return histograms, checked


def _read_node_slots(buckets: Q, width: int) -> dict[str, dict[int, _nodes.Slot]]:
    slots: dict[str, dict[int, _nodes.Slot]] = defaultdict(dict)
    for _, node, at, slot in _nodes.read(buckets, width):
        slots[node][int(at)] = slot
    return slots


def _build_node_lines(slots: Mapping[int, _nodes.Slot], width: int, look_every: float) -> NodeLines:
    def line(figure: str, interval: float = _nodes.interval_of(look_every)) -> Line:
        return _line_with_gaps({at: getattr(slot, figure) for at, slot in slots.items()}, width, interval)

    return {
        "cpu": line("cpu"),
        "memory": line("memory"),
        "lag": line("lag", look_every),
        "cpu_limit": line("cpu_limit"),
        "memory_limit": line("memory_limit"),
        "restarts": [(at, slot.restarts) for at, slot in slots.items() if slot.restarts],
    }


def _line_with_gaps(values: Mapping[int, float | None], width: int, interval: float) -> Line:
    """Returns the points, with a None wherever measurements are missing. `interval` is their usual spacing."""
    known: Iterable[tuple[int, float | None]] = (point for point in values.items() if point[1] is not None)
    line: Line = []
    for at, value in known:
        if line and at - line[-1][0] > max(width, GAP * interval):
            line.append((line[-1][0] + width, None))
        line.append((at, value))
    return line
