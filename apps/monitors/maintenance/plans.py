"""Stores plans, and starts their maintenance. `Target.maintenance_until` alone says whether maintenance is active."""

from datetime import datetime

from django.db import transaction
from django.db.models import Max
from django.utils import timezone

from apps.monitors.maintenance import periods
from apps.monitors.models import PlannedMaintenance
from apps.targets.models import Target

MAX_PER_SERVICE = 20


def set_end(target: Target, until: datetime | None) -> None:
    target.maintenance_until = until
    target.save(update_fields=["maintenance_until", "updated_at"])


@transaction.atomic
def add(target: Target, when: str, zone: str) -> None:
    """Adds a plan unless the service has it already, and starts its maintenance if that is due. Raises BadInput."""
    now = timezone.now()
    plan = periods.read_plan(when, zone, now)
    plan = target.planned_maintenance.filter(when=plan.when, timezone=zone).first() or plan
    if not plan.pk and target.planned_maintenance.count() >= MAX_PER_SERVICE:
        raise periods.bad_period(
            f"A service can have {MAX_PER_SERVICE} plans for maintenance. Delete one first."
        )
    plan.target = target
    _advance(plan, now)


@transaction.atomic
def delete(plan: PlannedMaintenance) -> str:
    """Deletes the plan, and ends the maintenance that it has started. Returns the message for the user."""
    target, now = plan.target, timezone.now()
    plan.delete()
    if plan.until and target.maintenance_until == plan.until:
        others = target.planned_maintenance.filter(until__gt=now)
        set_end(target, others.aggregate(until=Max("until"))["until"])
    return "Planned maintenance deleted."


def make_due_if_active(plan: PlannedMaintenance) -> None:
    """Makes an active plan due again, without saving, so that undoing its deletion restarts the maintenance."""
    now = timezone.now()
    if plan.until and now < plan.until == plan.target.maintenance_until:
        plan.next_at = periods.latest_start(plan, now) or plan.next_at


def start_due(now: datetime) -> dict[int, datetime]:
    """Starts the maintenance that is due, and returns its end by the key of each service."""
    ends = {}
    for key in PlannedMaintenance.objects.filter(next_at__lte=now).values_list("pk", flat=True):
        with (
            transaction.atomic()
        ):  # the monitor of another host may do the same, or a user may delete the plan
            for plan in PlannedMaintenance.objects.select_for_update().filter(pk=key, next_at__lte=now):
                _advance(plan, now)
                if until := plan.target.maintenance_until:
                    ends[plan.target_id] = until
    return ends


def _advance(plan: PlannedMaintenance, now: datetime) -> None:
    """Starts the plan's maintenance if it is due now, and stores its next start. Deletes a plan that has none."""
    if start := periods.latest_start(plan, now):
        plan.until = periods.end_of(plan, start)
        if plan.until > max(now, plan.target.maintenance_until or now):
            set_end(plan.target, plan.until)
    if next_at := periods.next_start(plan, now):
        plan.next_at = next_at
        plan.save()
    elif plan.pk:
        plan.delete()
