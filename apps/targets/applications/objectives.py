"""How long an application may be down, and how many writes it may lose. Any of its services can hold these limits."""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from django.db.models import Q

from apps.targets.applications.service_map import in_applications_of
from apps.targets.dependencies import needed_by
from apps.targets.models import Target


class Objectives(NamedTuple):
    downtime: float | None = None  # seconds
    lost_writes: int | None = None


def stored() -> dict[int, Objectives]:
    """By the key of each visible service that has any."""
    rows = Target.objects.filter(Q(max_downtime__isnull=False) | Q(max_lost_writes__isnull=False))
    return {
        key: Objectives(*limits) for key, *limits in rows.values_list("pk", "max_downtime", "max_lost_writes")
    }


def strictest(given: Mapping[int, Objectives], services: Collection[int]) -> Objectives:
    own = [given[key] for key in services if key in given]
    return Objectives(
        min((each.downtime for each in own if each.downtime is not None), default=None),
        min((each.lost_writes for each in own if each.lost_writes is not None), default=None),
    )


def of_service(service: Target | None) -> Objectives:
    """The strictest of all applications that the service belongs to."""
    if service is None or not (given := stored()):
        return Objectives()
    return strictest(given, in_applications_of([service.pk], needed_by()))
