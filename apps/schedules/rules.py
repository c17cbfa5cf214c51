"""What the gate also checks of a scheduled start: the schedule itself, freeze periods, its hours and open incidents."""

from collections.abc import Sequence
from datetime import datetime, timedelta

from django.db.models import Q
from django.utils import timezone

from apps.assessments.models import Assessment
from apps.monitors.models import Incident
from apps.monitors.rollup import disturbed
from apps.runs import gate
from apps.runs.models import SCHEDULE, Run, assessment_behind
from apps.schedules import permitted
from apps.schedules.models import Freeze, FreezeCalendar, Schedule
from apps.targets.hidden import neutral
from apps.targets.models import Environment, Target
from engine.errors import Refused

CLOSING_TIME = timedelta(minutes=2)  # that the monitor gets to close the incident which a run has caused


class OpenIncident(Refused):
    """A service has trouble already, for which the run would be blamed."""


def check(request: gate.Request, services: Sequence[Target]) -> None:
    """Raises Refused if a schedule made the request, and its state, hours, a freeze period or an incident forbid a start."""
    trigger, assessment = request.trigger, assessment_behind(request.trigger)
    if assessment:  # whoever resumes it has decided anew
        unattended = Assessment.objects.filter(pk=assessment, resumed_by="")
        trigger = unattended.values_list("trigger", flat=True).first() or ""
    if not trigger.startswith(SCHEDULE):
        return
    schedule = find_schedule(trigger)
    if not assessment and not request.has_begun:  # turning a schedule off does not abort its active run
        _refuse_withdrawn(schedule, request)
    if why := why_wrong_time(schedule, request.target, timezone.now()):
        raise gate.WrongTime(why)
    only_checks_or_repairs = assessment and request.version and not request.version.document.get("faults")
    if not only_checks_or_repairs:
        _refuse_open_incident(services, is_step=bool(assessment))
    if not assessment:
        _refuse_failure_in_maintenance(services)


def find_schedule(trigger: str) -> Schedule | None:
    """Returns the schedule that the trigger names, or None if it was deleted."""
    schedule: Schedule | None = Schedule.objects.filter(pk=int(trigger.removeprefix(SCHEDULE))).first()
    return schedule


def why_wrong_time(schedule: Schedule | None, target: Target, moment: datetime) -> str:
    """Returns the freeze period or the schedule's hours that forbid a scheduled start at that moment, or ""."""
    freezes = Freeze.objects.filter(starts_at__lte=moment, ends_at__gt=moment)
    why: str = permitted.why_frozen(target.environment, moment, freezes)
    return why or (permitted.why_outside_window(schedule, moment) if schedule else "")


def _refuse_withdrawn(schedule: Schedule | None, request: gate.Request) -> None:
    if schedule is None:
        raise Refused("The schedule was deleted.")
    if not schedule.enabled:
        raise Refused("The schedule was turned off.", schedule.stop_reason)
    if request.version and request.version.experiment_id != schedule.experiment_id:
        raise Refused("The schedule now runs another experiment.")


def _refuse_open_incident(services: Sequence[Target], *, is_step: bool) -> None:
    """Raises OpenIncident if a service has an open incident that no active or just finished run has caused.

    For a step of an assessment, no incident of any run counts, since the assessment deals with those.
    """
    incidents = Incident.objects.filter(target__in=services, ended_at=None)
    if is_step:
        incidents = incidents.filter(hurt=False, run=None)
    else:
        is_recent = Q(run__state__in=Run.ACTIVE) | Q(run__finished_at__gt=timezone.now() - CLOSING_TIME)
        incidents = incidents.exclude(is_recent)
    if incident := incidents.select_related("target").first():
        name = _shown_name(incident.target, services)
        raise OpenIncident(f"{name} has had an open incident since {incident.began_at:%H:%M} UTC.")


def _refuse_failure_in_maintenance(services: Sequence[Target]) -> None:
    """Raises OpenIncident if a service in maintenance, which opens no incident, fails without a run's doing."""
    for service in services:
        if service.in_maintenance and service.state in ("warn", "bad") and service.pk not in disturbed():
            raise OpenIncident(f"{_shown_name(service, services)} is in maintenance, and fails its checks.")


def _shown_name(service: Target, services: Sequence[Target]) -> str:
    return service.name if service.team_id == services[0].team_id else neutral(service.pk)


def has_freeze_periods(environment: Environment) -> bool:
    """Returns whether the environment has a freeze calendar, or a freeze period that has not ended."""
    periods = Freeze.objects.filter(environment=environment, ends_at__gt=timezone.now())
    return bool(periods.exists() or FreezeCalendar.objects.filter(environment=environment).exists())
