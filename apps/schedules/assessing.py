"""Schedules that start an assessment, or all tests of an application's list.

Their experiment only stands for that, and gives them their name and their service.
"""

from collections.abc import Mapping
from contextlib import nullcontext, suppress
from datetime import datetime
from functools import partial

from django.contrib.auth.models import User
from django.db import transaction
from django.db.models import Q

from apps.accounts.visibility import everything
from apps.assessments import agreed_kills, findings, options, planning, services, veiled
from apps.assessments.lists import proposals, running
from apps.assessments.lists.models import ListedTest, ListOfTests
from apps.assessments.models import Assessment
from apps.assessments.planning import Planned
from apps.assessments.queries import plan_of, report_of
from apps.assessments.steps import experiments
from apps.rights import By
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.models import SCHEDULE, Run
from apps.runs.workers import turns
from apps.schedules import _consent, rules
from apps.schedules.models import Schedule, Slot
from apps.targets.documents import deleted
from apps.targets.guard_rails import why_not_at
from apps.targets.hidden import as_team_of
from apps.targets.models import Target
from apps.targets.names import find_row, find_service
from apps.targets.services import Change
from engine.assessment import Options
from engine.assessment.call_question import continuing
from engine.errors import BadInput, EngineError, Problem, Refused

OPTIONS = tuple(key for key in options.KEYS if key != "failover_command")  # an experiment can schedule that
KEYS = ("service", *OPTIONS)


class Busy(Refused):
    """Other work is active on the application, and the slot waits for its end."""


def set_assessment(schedule: Schedule, data: Mapping[str, object], by: str) -> list[Problem]:
    """Makes the schedule start an assessment of `data["service"]`, a row or a name. Returns any problems."""
    service = data.get("service") or schedule.experiment.target
    if not isinstance(service, Target):
        service = find_row(Target.objects.all(), str(service), where="service")
    if service is None:
        return [Problem("service", "Unknown service. Enter the name of an existing service.")]
    before = schedule.assesses if schedule.assesses and schedule.experiment.target == service else {}
    chosen = {key: value for key, value in {**before, **data}.items() if key in OPTIONS}
    try:
        wanted = options.options_from(chosen)
        plan, involved, _ = planning.plan_assessment(service, wanted, by, rehearse=False, preview=True)
    except BadInput as error:
        return list(error.problems)
    schedule.duration = plan.duration
    if not before:  # saving it again, as with another time, agrees to nothing new
        schedule.agreed = sorted(agreed_kills.kills_in_plan(plan, involved))
        transaction.on_commit(partial(_consent.agree_to_fallbacks, schedule))
    schedule.experiment, schedule.assesses = experiments.placeholder_for_plan(service, by), wanted.to_dict()
    schedule.test_list = None
    return []


def set_test_list(schedule: Schedule, data: Mapping[str, object], by: str) -> list[Problem]:
    """Makes the schedule run the list of `data["application"]`, and returns any problems. The list has the consent."""
    entry = data.get("application") or schedule.experiment.target
    if not isinstance(entry, Target):
        entry = find_service(str(entry), where="application")
    test_list = proposals.list_of(entry)
    ListOfTests._base_manager.select_for_update().get(pk=test_list.pk)  # so that two saves take turns
    if other := Schedule._base_manager.filter(test_list=test_list).exclude(pk=schedule.pk).first():
        return [Problem("application", f"Its tests already have schedule {other.pk}. Change that schedule.")]
    schedule.test_list, schedule.experiment = test_list, experiments.placeholder_for_list(entry, by)
    schedule.assesses, schedule.agreed, schedule.duration = None, None, _duration_of(test_list)
    why = "A list has its own settings. Change them on the application's page."
    return [Problem(key, why) for key in OPTIONS if data.get(key)]


def follow_list(test_list: ListOfTests, _by: By) -> None:
    """Updates the duration of a changed list's schedule, which status pages announce."""
    if schedules := Schedule._base_manager.filter(test_list=test_list):
        schedules.update(duration=_duration_of(test_list))


def _duration_of(test_list: ListOfTests) -> float:
    with everything():
        return running.estimate_duration(list(ListedTest.objects.listed().filter(test_list=test_list)))


@everything()  # type: ignore[untyped-decorator]  # it returns Any
def follow_change(change: Change) -> None:
    """Gives a renamed or deleted service its new name in `only`, and in the names of schedules."""
    if entries := Target.objects.filter(pk__in=Schedule.objects.values("test_list__entry")):
        for entry in entries.filter(pk__in=turns.services_in_turn_with([change.key])):
            experiments.placeholder_for_list(
                entry, change.by
            )  # the map decides what an application is called
    if change.name == change.former_name:
        return
    names = {change.former_name: change.name or deleted.mark(change.former_name)}
    for schedule in Schedule.objects.exclude(assesses=None).select_related("experiment__target"):
        stored = list(schedule.assesses.get("only", ()))
        if (only := [findings.renamed_step(word, names) for word in stored]) != stored:
            Schedule.objects.filter(pk=schedule.pk).update(assesses=schedule.assesses | {"only": only})
        if schedule.experiment.target_id == change.key:
            experiments.placeholder_for_plan(schedule.experiment.target, change.by)


def prepare(schedule: Schedule) -> Planned | EngineError:
    """Returns the plan for a due start, or the error that prevents it. It plans only while no fault is active."""
    if obstacle := _find_obstacle(schedule):
        return obstacle
    user = User.objects.filter(username=schedule.created_by).first()
    try:
        with nullcontext() if user else as_team_of(schedule.experiment.target):
            planned = make_plan(schedule, user or schedule.created_by)
    except EngineError:  # its text may name the services of other teams
        remedy = "Select Run now to see why."
        return Refused("Assessment not started: chaosboard can't create its plan.", remedy)
    return _find_obstacle(schedule) or planned  # planning takes seconds


def _find_obstacle(schedule: Schedule) -> Refused | None:
    """Returns why the schedule's assessment can't begin now. It is Busy if the slot should wait."""
    if schedule.test_list_id and schedule.problem:
        return Refused(schedule.problem)
    if schedule.busy != Schedule.Busy.QUEUE:
        return None
    entry, own = schedule.experiment.target_id, Q(trigger=f"{SCHEDULE}{schedule.pk}")
    if earlier := Assessment.objects.filter(own, state__in=Assessment.UNDER_WAY).values("pk").first():
        return Refused(f"Assessment {earlier['pk']} of this schedule is still active.")
    application = turns.services_in_turn_with([entry])
    is_in_way = Q(target__in=application, state__in=Assessment.UNDER_WAY)
    is_in_way |= Q(target=entry, state=Assessment.State.ASKED) & ~own  # its own request is used again
    if other := Assessment.objects.filter(is_in_way).values("pk").last():
        return Busy(f"Waiting for assessment {other['pk']} to end.")
    if run := Run.objects.hitting(application).filter(state__in=Run.ACTIVE).values("pk").last():
        return Busy(f"Waiting for run {run['pk']} to end.")
    return None


def make_plan(schedule: Schedule, by: By) -> Planned:
    """Plans with the roles of `by`, or with those of the present reader for a name. Raises EngineError."""
    if schedule.test_list:
        return running.prepare(schedule.test_list, by)
    wanted = Options.from_dict(schedule.assesses or {})
    return _consent.with_agreed_writes(
        schedule, wanted, partial(services.prepare, schedule.experiment.target, by=by)
    )


def make_way(schedule: Schedule) -> list[int]:
    """Stops the service's active scheduled assessments if the schedule replaces them, and returns their keys."""
    if schedule.busy != Schedule.Busy.REPLACE:
        return []
    active = Assessment.objects.filter(target=schedule.experiment.target, state__in=Assessment.ACTIVE)
    earlier = list(active.filter(trigger__startswith=SCHEDULE, resumed_by=""))
    for assessment in earlier:
        services.stop(assessment, f"schedule {schedule.pk}")
    return [assessment.pk for assessment in earlier]


def _beginning_with_untried(schedule: Schedule, prepared: Planned) -> Planned:
    """Reorders the plan to begin with the single calls that the last scheduled assessment had no time for."""
    own = Assessment.objects.filter(trigger=f"schedule {schedule.pk}", target=schedule.experiment.target)
    if (earlier := own.order_by("pk").last()) is None:
        return prepared
    plan = continuing.put_tried_faults_last(prepared.plan, plan_of(earlier), report_of(earlier).calls)
    return prepared._replace(plan=plan)


def start(slot: Slot, prepared: Planned | EngineError) -> None:
    """Starts the slot's assessment. Raises EngineError if it can't, or ApprovalNeeded if it must wait."""
    if isinstance(prepared, EngineError):
        raise prepared
    schedule = slot.schedule
    try:
        slot.assessment = started = begin(schedule, prepared, schedule.created_by, f"{SCHEDULE}{schedule.pk}")
    except EngineError as error:
        with as_team_of(schedule.experiment.target):
            raise Refused(veiled.redact_value({"reason": str(error)}, prepared.involved)["reason"]) from None
    if started.state == Assessment.State.ASKED and started.approval:
        raise ApprovalNeeded(started.approval)


def begin(schedule: Schedule, planned: Planned, by: By, trigger: str, confirmation: str = "") -> Assessment:
    """Starts the plan, or asks for the approval that the environment requires. Raises EngineError."""
    if not schedule.test_list:
        planned = _beginning_with_untried(schedule, _consent.limit_to_consent(schedule, planned))
    Schedule.objects.filter(pk=schedule.pk).update(duration=planned.plan.duration)
    if schedule.test_list:
        experiments.placeholder_for_list(
            schedule.experiment.target, str(by)
        )  # a new service may have renamed it
        return running.start(
            schedule.test_list, by=by, trigger=trigger, confirmation=confirmation, prepared=planned
        )
    service, wanted = schedule.experiment.target, Options.from_dict(schedule.assesses or {})
    return services.begin(
        service, wanted, by=by, trigger=trigger, confirmation=confirmation, prepared=planned
    )


def stop_outside_of_hours(now: datetime) -> None:
    """Stops the scheduled assessments that have run into a freeze period or beyond their hours.

    One that a user has resumed goes on.
    """
    scheduled = Assessment.objects.filter(trigger__startswith=SCHEDULE, resumed_by="")
    for assessment in scheduled.filter(state__in=Assessment.UNDER_WAY).defer("plan", "report"):
        why = rules.why_wrong_time(rules.find_schedule(assessment.trigger), assessment.target, now)
        if why := why or why_not_at(now, assessment.target.environment):
            with suppress(Refused):  # it has just ended
                services.stop(assessment, assessment.trigger, why)
