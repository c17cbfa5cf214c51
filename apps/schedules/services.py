"""Schedules and their slots. Several schedulers may tick at once: only the one that creates a slot starts it."""

import logging
from collections.abc import Mapping
from datetime import datetime, timedelta
from itertools import pairwise

from cronsim import CronSimError
from django.db import IntegrityError, transaction
from django.db.models import F, Q, QuerySet
from django.urls import reverse
from django.utils import timezone

from apps import hours, sites
from apps.assessments.lists import running
from apps.assessments.lists.models import ListedTest
from apps.assessments.models import Assessment
from apps.assessments.planning import Planned
from apps.audit.log import record
from apps.audit.models import Entry
from apps.audit.origin import acting
from apps.experiments import following, other_services, outgoing, risk
from apps.experiments.demo_experiments import needs_stopped_demo
from apps.experiments.models import Experiment
from apps.hours import cron
from apps.notifications.event_kinds import About, Event, When
from apps.notifications.models import Severity
from apps.notifications.services import notify
from apps.rights import By
from apps.runs import gate
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.models import RUN_NOW, SCHEDULE, Run, assessment_behind
from apps.runs.services import abort, request_run
from apps.schedules import _consent, _destinations, assessing, permitted, responsible, rules
from apps.schedules.models import Schedule, Slot
from apps.schedules.skipped import keep_skips
from apps.targets.names import find_row
from engine.assessment import Options
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.formats import units
from engine.formats.text import seconds

KEYS = ("experiment", "cron", "timezone", "delay", "enabled", "busy", "catch_up", "window")
MAX_DELAY = timedelta(seconds=60)  # a slot found later than this counts as missed
# A slot that lies further ahead was recorded by a clock that has been put right since. It must be more than the clocks
# of several schedulers differ, or they would start slots twice.
MAX_LEAD = timedelta(minutes=10)
PILES_UP = "An earlier run of this schedule is still queued."

log = logging.getLogger(__name__)


@transaction.atomic
def save_schedule(data: Mapping[str, object], *, by: str, instance: Schedule | None = None) -> Schedule:
    """`data`: values by the names in KEYS; `experiment` is a row or a name. Raises BadInput.

    `notify` lists destinations, as rows or names, and `notify_when` is a value of `When`.
    With `service` in place of `experiment`, the schedule starts an assessment: see `assessing.KEYS`.
    With `application`, an entry service or its name, it runs that application's list, which has only one schedule.
    """
    schedule = instance or Schedule()
    stored = Schedule.objects.filter(pk=schedule.pk).first()  # the form may have changed `instance` already
    before = _times_of(stored) if stored else None
    problems = [*_take_subject(schedule, data, by), *_take(schedule, data)]
    try:
        cron.check(schedule.cron, schedule.timezone)
        times = cron.next_times(schedule.cron, schedule.timezone, timezone.now(), 20)
        if schedule.enabled and not times:
            problems.append(Problem("cron", "This time has passed."))
        gaps = [(later - time).total_seconds() for time, later in pairwise(times)]
        if gaps and schedule.delay >= min(gaps):
            problems.append(
                Problem(
                    "delay",
                    f"The delay must be shorter than the time between two runs, which is {seconds(min(gaps))}.",
                )
            )
    except BadInput as error:
        problems += error.problems
    if problems:
        raise BadInput(problems)
    routes = (
        _destinations.find_destinations(data["notify"], schedule.experiment.target)
        if "notify" in data
        else None
    )
    if before != _times_of(schedule):
        schedule.since = timezone.now()  # slots of an earlier plan or of a pause do not count as missed
    if stored is None or _changes_runs(stored, schedule):
        responsible.assign(schedule, by)
    if schedule.enabled:
        schedule.stop_reason = ""
    schedule.save()
    if routes is not None:
        schedule.notify.set(routes)  # keeps those that the user's role does not reach
    transaction.on_commit(sites.tick_now)
    return schedule


def _times_of(schedule: Schedule) -> tuple[object, ...]:
    """What decides when its runs start."""
    return schedule.cron, schedule.timezone, schedule.delay, schedule.enabled


def _changes_runs(stored: Schedule, changed: Schedule) -> bool:
    """Returns whether an edit changes what the schedule runs, or when. Turning it off does not count."""
    names = ("experiment_id", "cron", "timezone", "delay", "window", "busy", "catch_up", "agreed")
    options = [schedule.assesses and Options.from_dict(schedule.assesses) for schedule in (stored, changed)]
    is_edited = options[0] != options[1] or any(getattr(stored, n) != getattr(changed, n) for n in names)
    return is_edited or (changed.enabled and not stored.enabled)


def _take_subject(schedule: Schedule, data: Mapping[str, object], by: str) -> list[Problem]:
    """What it starts."""
    if data.get("service") and data.get("experiment"):
        return [Problem("service", "Select either an experiment or a service to assess.")]
    names_other = data.get("service") or data.get("experiment")
    if data.get("application") and names_other:
        return [Problem("application", "Select only one of application, experiment and service.")]
    if data.get("application") or (schedule.test_list_id and not names_other):
        return assessing.set_test_list(schedule, data, by)
    if data.get("service") or (schedule.assesses and "experiment" not in data):
        return assessing.set_assessment(schedule, data, by)
    problems = [Problem(key, "Select a service to assess.") for key in assessing.KEYS if data.get(key)]
    if "experiment" in data or not schedule.pk:
        experiment = data.get("experiment")
        if not isinstance(experiment, Experiment):
            experiment = find_row(
                Experiment.objects.filter(archived=False), str(experiment or ""), where="experiment"
            )
        if experiment is None:
            problems.append(Problem("experiment", "Select an experiment."))
        else:
            schedule.experiment, schedule.assesses, schedule.duration = experiment, None, None
            schedule.test_list = None
    if not problems and (version := schedule.experiment.current):
        try:
            if data.get("enabled", schedule.enabled):
                other_services.check_other_services(version, schedule.experiment.target)
        except Refused as error:
            problems.append(Problem("experiment", str(error)))
    return problems


def _service_keys(schedule: Schedule) -> list[int]:
    """Of its target, and of the other services that get a fault."""
    version = schedule.experiment.current
    others = (
        version.fault_services.values_list("target", flat=True) if version and version.fault_names else ()
    )
    return [schedule.experiment.target_id, *others]


def _take(schedule: Schedule, data: Mapping[str, object]) -> list[Problem]:
    keys = (*KEYS, *assessing.KEYS, "application", "notify", "notify_when")
    problems = [
        Problem(str(key), f"unknown key; there are: {', '.join(keys)}") for key in data if key not in keys
    ]
    schedule.cron = cron.to_cron_line(str(data.get("cron", schedule.cron)))
    schedule.timezone = str(data.get("timezone", schedule.timezone)).strip()
    schedule.window = " ".join(str(data.get("window", schedule.window) or "").split())
    too_long = (name for name in ("cron", "window") if len(getattr(schedule, name)) > 100)
    problems += [Problem(name, "Too long: more than 100 characters. Use fewer values.") for name in too_long]
    try:
        hours.parse_window(schedule.window)
    except BadInput as error:
        problems += error.problems
    enabled = data.get("enabled", schedule.enabled)
    if not isinstance(enabled, bool):
        problems.append(Problem("enabled", f"{enabled!r} is neither true nor false"))
    else:
        schedule.enabled = enabled
    if "delay" in data:
        try:
            schedule.delay = units.parse(data["delay"] or 0, "duration")
        except ValueError as error:
            problems.append(Problem("delay", str(error)))
    for name, choices in (
        ("catch_up", Schedule.CatchUp.values),
        ("busy", Schedule.Busy.values),
        ("notify_when", When.values),
    ):
        value = str(data.get(name, getattr(schedule, name)))
        setattr(schedule, name, value)
        if value not in choices:
            problems.append(Problem(name, f"{value!r} is not one of {', '.join(choices)}"))
    return problems


@transaction.atomic
def delete_schedule(schedule: Schedule) -> str:
    keep_skips(schedule)
    schedule.delete()
    return "Schedule deleted. Its runs are kept."


def find_risks(schedule: Schedule) -> list[risk.Risk]:
    """Returns the data at risk that a user must confirm before *Run now*. Raises EngineError."""
    experiment = schedule.experiment
    if schedule.test_list_id:
        return running.find_risks(ListedTest.objects.listed().filter(test_list=schedule.test_list_id))
    if schedule.assesses:
        return _consent.find_risks(schedule)
    if experiment.archived or experiment.current is None:  # the start is refused
        return []
    return risk.risks_to_confirm(
        outgoing.bind_services(experiment.current.to_engine(), experiment.target), experiment.target
    )


def run_now(schedule: Schedule, by: By, confirmation: str = "") -> Run | Assessment:
    """Starts what the schedule runs, as the user's own request. Only the schedule's destinations apply to it.

    Raises EngineError. An experiment that needs an approval raises ApprovalNeeded, and an assessment waits for it.
    """
    trigger = f"{RUN_NOW}{schedule.pk}"
    if schedule.is_assessment:
        gate.check_early(gate.Request(schedule.experiment.target, trigger=trigger))  # planning sends requests
        started = assessing.begin(schedule, assessing.make_plan(schedule, by), by, trigger, confirmation)
    else:
        started = request_run(schedule.experiment, by=str(by), trigger=trigger, confirmation=confirmation)
    if isinstance(started, Run) or started.state != Assessment.State.ASKED:
        record(Entry.Action.STARTED, "schedule", str(schedule), by=str(by))
    return started


def tick(now: datetime | None = None) -> list[Slot]:
    """Starts the runs that are due and records missed slots. Returns the slots that this call created."""
    now = now or timezone.now()
    made: list[Slot] = []
    responsible.stop_schedules_without_user()
    assessing.stop_outside_of_hours(now)
    for slot in Slot.objects.filter(waiting_since__isnull=False).order_by("waiting_since", "pk"):
        _start(slot, now)
    for schedule in _due(now).select_related("experiment__target__environment"):
        try:
            made += _tick(schedule, now)
            _plan_next(schedule, now)
        except (CronSimError, LookupError, ValueError, OverflowError) as error:
            log.warning("schedule %s cannot be worked out: %r", schedule.pk, error)
    return made


def _due(now: datetime) -> QuerySet[Schedule]:
    """The schedules to look at now: their time has come, they were changed, or the clock was put back."""
    changed = Q(planned_at=None) | Q(since__gt=F("planned_at"))
    return Schedule.objects.filter(Q(next_at__lte=now) | Q(planned_at__gt=now) | changed, enabled=True)


def _plan_next(schedule: Schedule, now: datetime) -> None:
    times = cron.next_times(schedule.cron, schedule.timezone, now, 1, schedule.random_delay)
    next_at = times[0] if times else now + timedelta(days=1)  # it never comes again: a look a day is enough
    Schedule.objects.filter(pk=schedule.pk).update(next_at=next_at, planned_at=now)


def _forget_future(schedule: Schedule, now: datetime) -> None:
    """After the clock was put back: forgets the slots whose times are still to come, so that they start then."""
    if schedule.since > now:
        schedule.since = now
        schedule.save(update_fields=["since"])
    if schedule.slots.filter(fire_time__gt=now + MAX_LEAD).exists():
        count, _ = schedule.slots.filter(fire_time__gt=now).delete()
        log.warning("schedule %s: the clock was ahead; %s slots will come again", schedule.pk, count)


def _tick(schedule: Schedule, now: datetime) -> list[Slot]:
    _forget_future(schedule, now)
    last = schedule.slots.order_by("-fire_time").values_list("fire_time", flat=True).first()
    start = max(last, schedule.since) if last else schedule.since
    due = cron.times_between(schedule.cron, schedule.timezone, start, now, schedule.random_delay)
    if not due.times:
        return []
    *older, newest = due.times
    if needs_stopped_demo(schedule.experiment):  # this is expected, so no notification is sent
        skipped = {"state": Slot.State.SKIPPED, "reason": "The demo is off."}
        slot, is_new = schedule.slots.get_or_create(fire_time=newest, defaults=skipped)
        return [slot] if is_new else []
    missed = [_missed_slot(schedule, time, now) for time in older]
    if now - newest <= MAX_DELAY or schedule.catch_up == Schedule.CatchUp.NEWEST:
        made = _start(Slot(schedule=schedule, fire_time=newest), now)
    else:
        missed.append(_missed_slot(schedule, newest, now))
        made = None
    if missed and due.more:
        missed[0].reason += " Earlier missed runs are not listed."
    Slot.objects.bulk_create(missed, ignore_conflicts=True)
    if missed:
        _tell(missed[-1])
    return [*missed, *([made] if made else [])]


def _missed_slot(schedule: Schedule, time: datetime, now: datetime) -> Slot:
    late = seconds((now - time).total_seconds())
    reason = f"chaosboard was not running (detected {late} later)."
    return Slot(schedule=schedule, fire_time=time, state=Slot.State.MISSED, reason=reason)


def _start(slot: Slot, now: datetime) -> Slot | None:
    """Stores a new or waiting slot and its run in one transaction; None if another scheduler was faster."""
    prepared = assessing.prepare(slot.schedule) if slot.schedule.is_assessment else None
    with transaction.atomic():
        if not _claim(slot):
            return None
        _start_claimed(slot, prepared, now)
    return slot


def _claim(slot: Slot) -> bool:
    if slot.pk:
        return bool(Slot.objects.filter(pk=slot.pk).exclude(waiting_since=None).update(waiting_since=None))
    try:
        with transaction.atomic():
            slot.save()
    except IntegrityError:
        return False
    return True


def _start_claimed(slot: Slot, prepared: Planned | EngineError | None, now: datetime) -> None:
    """`prepared` is the plan of an assessment, or why there is none."""
    schedule, time, since = slot.schedule, slot.fire_time, slot.waiting_since or now
    target, trigger = schedule.experiment.target, f"{SCHEDULE}{schedule.pk}"
    slot.waiting_since, slot.reason = None, ""
    try:
        if why := permitted.why_not(schedule, time, permitted.freezes()):  # such a time is never caught up
            raise gate.WrongTime(why)
        if schedule.slots.filter(waiting_since__isnull=False, fire_time__lt=time).exists():
            raise Refused(PILES_UP)
        if isinstance(prepared, assessing.Busy) and schedule.enabled and now - since <= gate.MAX_QUEUED:
            raise prepared
        version = None if prepared else following.follow_names(schedule.experiment)
        if schedule.enabled and Schedule.objects.filter(pk=schedule.pk, enabled=False).exists():
            raise Refused("The schedule was stopped, since nodes have moved.")
        gate.check(
            gate.Request(target, version, trigger, asked_at=time, queued_for=now - since)
        )  # before other runs are aborted for it
        _make_way(schedule)
        with acting(schedule.created_by, trigger):
            if prepared:
                assessing.start(slot, prepared)
            else:
                slot.run = request_run(schedule.experiment, by=schedule.created_by, trigger=trigger)
            slot.state = Slot.State.STARTED
    except assessing.Busy as error:
        slot.waiting_since, slot.reason = since, error.message
    except gate.WrongTime as error:  # this is planned, so no notification is sent
        slot.state, slot.reason = Slot.State.SKIPPED, error.message
    except rules.OpenIncident as error:
        slot.state, slot.reason = Slot.State.SKIPPED, error.message
        _tell(slot)
    except ApprovalNeeded as error:  # of which people are told by itself
        slot.state, slot.reason, slot.approval = Slot.State.REFUSED, str(error), error.approval
    except EngineError as error:
        slot.state, slot.reason = Slot.State.REFUSED, str(error)
        _tell(slot)
    slot.save()


def _tell(slot: Slot) -> None:
    """Tells people of a slot that did not start, once, also with several schedulers."""
    experiment = slot.schedule.experiment
    notify(
        Severity.WARNING,
        f"Scheduled run did not start: {experiment.name}",
        slot.reason,
        target=experiment.target_id,
        path=reverse("schedules:list"),
        key=f"slot {slot.schedule_id} {slot.fire_time.isoformat()}",
        about=About(Event.RUN_FAILED, experiment.name),
        trigger=f"schedule {slot.schedule_id}",
        schedule_only=slot.state == Slot.State.SKIPPED,
    )


def _make_way(schedule: Schedule) -> None:
    """Raises Refused where the run should not wait for the other runs of its service."""
    if schedule.busy == Schedule.Busy.QUEUE:
        if Run.objects.filter(trigger=f"{SCHEDULE}{schedule.pk}", state=Run.State.QUEUED).exists():
            raise Refused(PILES_UP)
        return
    target = schedule.experiment.target
    others = list(Run.objects.hitting(_service_keys(schedule)).filter(state__in=Run.ACTIVE).order_by("pk"))
    if schedule.is_assessment:
        replaced = assessing.make_way(schedule)
        others = [run for run in others if assessment_behind(run.trigger) not in replaced]
    own = [run for run in others if run.target_id == target.pk or run.target.team_id == target.team_id]
    scheduled = [run for run in own if run.trigger.startswith(SCHEDULE)]
    if schedule.busy == Schedule.Busy.REPLACE and len(scheduled) == len(others):
        for run in others:
            abort(run, f"schedule {schedule.pk}")
    elif others:
        run = others[0]
        what = "is active" if run.state == Run.State.RUNNING else "is queued"
        service = target.name if target.pk in run.service_keys else "A service with a fault"
        raise Refused(
            f"{service} is in use: run {run.pk} ({run.name if run in own else 'of another team'}) {what}."
        )
