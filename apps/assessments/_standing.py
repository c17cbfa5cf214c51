"""What assessments say about each service. Most services that they test get no verdict and no score."""

from collections import defaultdict
from collections.abc import Collection
from dataclasses import dataclass

from django.db.models import Max, Q

from apps.assessments.models import Assessment, Finding


@dataclass
class Standing:
    """The findings that name a service as their entry, as their dependency, or as the one to change."""

    open: int = 0
    accepted: int = 0
    must_change: bool = False


def of(keys: Collection[int]) -> dict[int, Standing]:
    """Has those of the services that an assessment has tested, by key."""
    standings = defaultdict(Standing, {key: Standing() for key in _measured()})
    rows = Finding.objects.filter(Q(target__in=keys) | Q(service__in=keys) | Q(dependency__in=keys))
    for state, entry, service, dependency in rows.values_list("state", "target", "service", "dependency"):
        for key in {entry, service, dependency}:
            standings[key].open += state == Finding.State.OPEN
            standings[key].accepted += state == Finding.State.ACCEPTED
        standings[service].must_change |= state == Finding.State.OPEN
    return {key: standings[key] for key in keys if key in standings}


def _measured() -> set[int]:
    """Both ends of each call that the last assessment of an entry service has measured."""
    done = Assessment.objects.filter(state=Assessment.State.DONE, finding=None).order_by()
    newest = Assessment.objects.filter(pk__in=done.values("target").annotate(last=Max("pk")).values("last"))
    keys: set[int] = set()
    for involved, arrows in newest.values_list("involved", "report__arrows"):
        names = {
            arrow[end] for arrow in arrows or () if arrow["measured"] for end in ("service", "dependency")
        }
        keys |= {service["key"] for service in involved if service["name"] in names}
    return keys
