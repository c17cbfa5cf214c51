"""The times of buckets."""

from datetime import datetime, timedelta

from django.db.models import Q

from apps.monitors.models import Bucket

RETENTION = {Bucket.Span.MINUTE: timedelta(days=2), Bucket.Span.HOUR: timedelta(days=400)}


def between(span: int, after: datetime, until: datetime) -> Q:
    """The buckets that begin after one moment, up to another. Each start is named, so that the index finds a service."""
    first, step = floor(after, span), timedelta(seconds=span)
    return Q(span=span, start__in=[first + step * n for n in range(1, (until - first) // step + 1)])


def floor(moment: datetime, span: int) -> datetime:
    """The start of the `span` seconds that contain `moment`, counted in UTC."""
    return datetime.fromtimestamp(moment.timestamp() // span * span, moment.tzinfo)
