"""Keeps each change of a score, since the runs and findings behind an earlier score change or are deleted."""

from datetime import datetime

from django.db.models import OuterRef, Subquery
from django.utils import timezone

from apps.dashboard.models import PastScore
from apps.dashboard.overview.snapshots import ServiceScore, Snapshots
from apps.targets.models import Target


class PastScores:
    """The scores that these services had at one moment. It answers as `Snapshots` does for the present."""

    def __init__(self, services: set[int], moment: datetime) -> None:
        own = PastScore._base_manager.filter(target=OuterRef("pk"), since__lt=moment).order_by("-since")
        latest = Target._base_manager.values(last=Subquery(own.values("pk")[:1]))
        rows = PastScore._base_manager.filter(pk__in=latest).values_list("target", *ServiceScore._fields)
        found = {key: ServiceScore(score, tested_at) for key, score, tested_at in rows}
        self._scores = {key: found.get(key, ServiceScore(None, None)) for key in services}

    def service_scores(self) -> dict[int, ServiceScore]:
        return self._scores

    def earlier_scores(self, keys: set[int]) -> dict[int, list[int]]:
        """Returns an empty dict, since a past period has no sparklines."""
        return {}


def store_changes() -> None:
    """Stores the present score of each service whose score or last test has changed."""
    now, services = timezone.now(), set(Target.objects.values_list("pk", flat=True))
    before = PastScores(services, now).service_scores()
    present = {
        key: ServiceScore(score, tested_at and tested_at.replace(second=0, microsecond=0))
        for key, (score, tested_at) in Snapshots(services).service_scores().items()
    }
    PastScore.objects.bulk_create(
        PastScore(target_id=key, since=now, **scored._asdict())
        for key, scored in present.items()
        if scored != before[key]
    )
