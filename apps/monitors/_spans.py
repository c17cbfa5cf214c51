"""The times of buckets, and the uptime and downtime in them."""

import time
from datetime import datetime, timedelta

from django.db.models import Expression, F, FloatField, Q
from django.db.models.expressions import Combinable, RawSQL
from django.db.models.functions import Coalesce, Greatest, NullIf

from apps.monitors.models import Bucket

MIN_INTERVAL = 1.0  # seconds between two checks
RETENTION = {Bucket.Span.MINUTE: timedelta(days=2), Bucket.Span.HOUR: timedelta(days=400)}


def _seconds_of(column: str, checks: Combinable) -> Expression:
    """Returns an SQL expression for the column's seconds, estimated from the `checks` in old buckets.

    A bucket of an earlier release has only counts, so each of its checks gets an equal share of its time.
    """
    all_checks = NullIf(F("up") + F("part") + F("failing") + F("down") + F("hurt"), 0)
    each = Greatest(F("seconds") / all_checks, MIN_INTERVAL, output_field=FloatField())
    return Coalesce(column, each * checks, 0.0, output_field=FloatField())


TIMES = {
    "uptime": _seconds_of("up_seconds", F("up") + F("part")),
    "downtime": _seconds_of("down_seconds", F("failing") + F("down")),
}


def buckets_between(span: int, after: datetime, until: datetime) -> Q:
    """Returns a filter for the buckets that begin in this time. It lists each start, to use the index."""
    seconds = range(int(floor(after, span).timestamp()) + span, int(until.timestamp()) + 1, span)
    # Connections are in UTC. Django would take longer to prepare a year of times than the database takes to find them.
    starts = [time.strftime("%Y-%m-%d %H:%M:%S", time.gmtime(second)) for second in seconds]
    return Q(span=span, start__in=RawSQL(", ".join(["%s"] * len(starts)), starts) if starts else [])  # noqa: S611 - only placeholders


def floor(moment: datetime, span: int) -> datetime:
    """Returns the start of the `span` seconds that contain `moment`, counted in UTC."""
    return datetime.fromtimestamp(moment.timestamp() // span * span, moment.tzinfo)
