"""Counts the checks that a service and its dependents fail during its incident, in `Incident.noticed`."""

from collections.abc import Iterable, Sequence
from datetime import datetime

from django.db.models import Exists, OuterRef, Q
from django.utils import timezone

from apps import rows
from apps.journeys.models import Journey
from apps.monitors.models import Incident
from apps.targets import services
from apps.targets.models import Target
from engine.target import WORKER


def start_counting(incidents: Sequence[Incident]) -> None:
    """Sets up each incident's counters for its monitored dependents, and marks those that stand for users."""
    if not incidents:
        return
    needed_by, now = services.needed_by(), timezone.now()
    journeys = Journey.objects.filter(target=OuterRef("pk")).exclude(every=None)
    monitored = Target.objects.exclude(Q(paused=True) | Q(maintenance_until__gt=now))
    has_journeys = dict(monitored.values_list("pk", Exists(journeys)))
    workers = set(Target.objects.filter(kind=WORKER).values_list("pk", flat=True))
    for incident in incidents:
        keys = [incident.target_id, *services.dependent_keys(incident.target_id, needed_by)]
        entries = {key for key in keys if key not in workers and workers.issuperset(needed_by.get(key, ()))}
        incident.noticed = [
            {"service": key, "failed": 0, "is_entry": key in entries, "has_journeys": has_journeys[key]}
            for key in keys
            if key in has_journeys
        ]


def count_failed_checks(failures: Iterable[tuple[int, datetime, bool]]) -> None:
    """Adds failed checks to the open incidents. Each is a service, a time, and whether it only timed out."""
    by_service: dict[int, list[tuple[datetime, bool]]] = {}
    for key, at, timed_out in failures:
        by_service.setdefault(key, []).append((at, timed_out))
    if not by_service:
        return
    changed = []
    ongoing = Incident.objects.filter(ended_at=None, noticed__isnull=False).order_by("pk")
    for pk, began_at, noticed in ongoing.values_list("pk", "began_at", "noticed"):
        if failing := [row for row in noticed if row["service"] in by_service]:
            for row in failing:
                timeouts = [timed_out for at, timed_out in by_service[row["service"]] if at >= began_at]
                row["failed"] += len(timeouts)
                row["timed_out"] = row.get("timed_out", 0) + sum(timeouts)
            changed.append((noticed, pk))
    rows.update(Incident, ("noticed",), changed)
