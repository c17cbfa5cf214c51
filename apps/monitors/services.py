"""What people decide about monitoring: whether it is on, and when a service is in maintenance."""

from django.db import transaction
from django.utils import timezone

from apps.monitors import clusters, incidents
from apps.monitors.maintenance import periods, plans
from apps.targets.models import Target
from engine.formats import units


@transaction.atomic
def set_paused(target: Target, paused: bool) -> None:
    """Turns monitoring off or on. While it is off, the state of the service is unknown, and it has no incident."""
    target.paused = paused
    target.save(update_fields=["paused", "updated_at"])
    if paused:
        target.nodes.update(up=None, failing=False, leads=None, seen_at=None, answer="")
        Target.objects.filter(pk=target.pk).update(problem="")
        clusters.forget_roles(target)
        incidents.end(target)


def set_maintenance(target: Target, when: object, zone: str = "UTC") -> None:
    """Starts maintenance for a duration such as `2h`, plans it for a period, or ends it with None. Raises BadInput."""
    if when is None:
        plans.set_end(target, None)
    elif _is_duration(when):
        plans.set_end(target, timezone.now() + periods.read_length(when))
    else:
        plans.add(target, str(when), zone)


def _is_duration(value: object) -> bool:
    try:
        units.parse(value, "duration")
    except ValueError:
        return False
    return True
