"""The response times of services: histograms in the buckets of checks, and what a chart shows of them.

The bins of a histogram grow by 9 %, so that any number of checks merges into a few dozen counts.
"""

import math
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from datetime import datetime, timedelta

from django.utils import timezone

from apps import axis
from apps.monitors._spans import between, floor
from apps.monitors.models import Bucket
from apps.targets.models import Target

PERIODS = {  # its length, the span of its buckets, and the seconds for each point
    "hour": (timedelta(hours=1), Bucket.Span.MINUTE, 60),
    "day": (timedelta(days=1), Bucket.Span.MINUTE, 900),
    "month": (timedelta(days=30), Bucket.Span.HOUR, 21600),
    "year": (timedelta(days=365), Bucket.Span.HOUR, 259200),
}
NAMES = {"hour": "Last hour", "day": "24 hours", "month": "30 days", "year": "Year"}


@dataclass(frozen=True)
class Chart:
    """Lines as the points of SVG in a square of 100. `top`: the seconds at its upper edge."""

    period: str
    start: datetime
    median: float | None
    p99: float | None
    medians: str
    p99s: str
    top: float


def quantile(histogram: Mapping[int, int], share: float) -> float | None:
    """The response time in seconds that this share of the checks did not exceed; None without checks."""
    wanted, seen = share * sum(histogram.values()), 0
    for bin in sorted(histogram):
        seen += histogram[bin]
        if seen >= wanted:
            return Bucket.seconds_of(bin)
    return None


def chart(target: Target, period: str, now: datetime | None = None) -> Chart:
    """For programs that use it. The pages draw the lines of `_charts`."""
    now = now or timezone.now()
    length, span, width = PERIODS[period]
    rows = Bucket.objects.filter(between(span, now - length, now), target=target)
    whole: Counter[int] = Counter()
    points: dict[datetime, Counter[int]] = {}
    for start, latencies in rows.values_list("start", "latencies"):
        counted = {int(bin): number for bin, number in latencies.items()}
        whole.update(counted)
        points.setdefault(floor(start, width), Counter()).update(counted)
    lines = {
        share: [(start, value) for start, point in points.items() if (value := quantile(point, share))]
        for share in (0.5, 0.99)
    }
    highest = max((value for _, value in lines[0.99]), default=0.001)
    top = math.ceil(highest / axis.nice(highest / 4)) * axis.nice(highest / 4)

    def drawn(values: Iterable[tuple[datetime, float]]) -> str:
        return " ".join(
            f"{100 - 100 * (now - start) / length:.1f},{100 - 100 * value / top:.1f}"
            for start, value in values
        )

    return Chart(
        period=period,
        start=now - length,
        median=quantile(whole, 0.5),
        p99=quantile(whole, 0.99),
        medians=drawn(lines[0.5]),
        p99s=drawn(lines[0.99]),
        top=top,
    )
