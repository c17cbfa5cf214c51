"""Keeps what is too slow to compute for hundreds of services on each request: their scores and their uptime.

A service that had a run or a finding since its snapshot is scored again on reading. Small dashboards have no snapshots.
"""

from collections.abc import Iterable
from contextlib import suppress
from datetime import datetime, timedelta
from functools import cached_property
from typing import NamedTuple

from django.db import DatabaseError
from django.db.models import Min
from django.utils import timezone

from apps.accounts.visibility import everything
from apps.assessments import finding_list
from apps.assessments.models import FindingEvent
from apps.dashboard.models import Period, Snapshot
from apps.dashboard.overview.score_history import earlier_scores
from apps.monitors import story
from apps.runs.models import Run
from apps.targets.models import Target

MAX_AGE = timedelta(minutes=15)  # a task takes them every 10 minutes
USUAL_RUN = timedelta(days=1)  # the result of a longer run shows with the next snapshot
BATCH = 100  # services whose runs are read at once


class ServiceScore(NamedTuple):
    score: int | None
    tested_at: datetime | None


class Snapshots:
    """The recent snapshots of the given services. It computes what has changed since."""

    def __init__(self, services: set[int]) -> None:
        self._services = services
        self._at = _taken_at()
        if not self._at and len(services) >= Snapshot.MIN_SERVICES:
            with suppress(DatabaseError), everything():  # the page is only slower without them
                take_snapshots()
            self._at = _taken_at()
        rows = Snapshot.objects.values_list("pk", *ServiceScore._fields) if self._at else ()
        self._stored = {
            key: ServiceScore(score, tested_at) for key, score, tested_at in rows if key in services
        }
        self._unchanged = self._stored.keys() - _changed_since(self._at) if self._at else set()

    @cached_property
    def _changed(self) -> list[Target]:
        return list(Target.objects.filter(pk__in=self._services - self._unchanged).only("updated_at"))

    def earlier_scores(self, keys: set[int]) -> dict[int, list[int]]:
        known = _stored_scores(self._unchanged & keys)
        others = [service for service in self._changed if service.pk in keys]
        return known | earlier_scores(others) if others else known

    def service_scores(self) -> dict[int, ServiceScore]:
        untested = dict.fromkeys(self._services, ServiceScore(None, None))  # one may just have been deleted
        known = untested | {key: self._stored[key] for key in self._unchanged}
        return known | _service_scores(self._changed) if self._changed else known

    def times(self, period: Period, end: datetime) -> list[tuple[float, float]] | None:
        """Returns each service's uptime and downtime in the period, or None if no snapshot is from about `end`."""
        if not self._at or abs(self._at - end) > MAX_AGE:
            return None
        return [checks[str(period)] for checks in Snapshot.objects.values_list("checks", flat=True)]


def take_snapshots() -> None:
    now, services, before = timezone.now(), Target.objects.in_bulk(), _taken_at()
    service_scores = _service_scores(services.values())
    scores = _stored_scores(services.keys() - _changed_since(before)) if before else {}
    changed = [service for key, service in services.items() if key not in scores]
    for i in range(0, len(changed), BATCH):
        scores |= earlier_scores(changed[i : i + BATCH])
    checks = {str(period): story.uptime_by_service(now - timedelta(days=period), now) for period in Period}
    rows = [
        Snapshot(
            target_id=key,
            at=now,
            earlier_scores=scores[key],
            checks={period: sums.get(key, (0, 0)) for period, sums in checks.items()},
            **scored._asdict(),
        )
        for key, scored in service_scores.items()
    ]
    columns = ["at", "score", "earlier_scores", "tested_at", "checks"]
    Snapshot.objects.bulk_create(rows, update_conflicts=True, unique_fields=["target"], update_fields=columns)


def _stored_scores(keys: set[int]) -> dict[int, list[int]]:
    rows = Snapshot.objects.filter(pk__in=keys, earlier_scores__isnull=False)
    return dict(rows.values_list("pk", "earlier_scores"))


def _taken_at() -> datetime | None:
    at: datetime | None = Snapshot.objects.aggregate(oldest=Min("at"))["oldest"]
    return at if at and timedelta(0) <= timezone.now() - at < MAX_AGE else None


def _service_scores(services: Iterable[Target]) -> dict[int, ServiceScore]:
    with everything():  # a score is the same for each reader
        found = finding_list.service_scores(services)
    return {key: ServiceScore(one.score.total, one.tested_at) for key, one in found.items()}


def _changed_since(at: datetime) -> set[int]:
    with everything():  # a run of another team may change a score
        runs = Run.objects.filter(created_at__gt=at - USUAL_RUN, finished_at__gte=at).order_by()
        events = FindingEvent.objects.filter(at__gte=at).order_by()
        rows = (
            *runs.values_list("target", "outcomes__target"),
            *events.values_list("finding__target", "finding__service", "finding__affected"),
        )
    return {key for row in rows for key in row}
