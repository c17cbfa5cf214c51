"""Advances stored assessments from run to run.

The engine's `loop.advance` decides what is next. This module stores its decisions, and queues the runs.
All state is in the database, so the tick of any host can continue an assessment.
"""

import logging
from dataclasses import replace
from datetime import timedelta

from django.db import DatabaseError, transaction
from django.db.models import Q
from django.utils import timezone

from apps.assessments import consent, findings, notices, scores
from apps.assessments.finding_states import outcomes, repeats, sources
from apps.assessments.lists import results
from apps.assessments.models import Assessment, Attempt, Source
from apps.assessments.planning import refuse_other_environment, refuse_unmarked
from apps.assessments.steps import experiments, renamed
from apps.audit.origin import acting
from apps.experiments import following
from apps.experiments.models import Experiment, ExperimentVersion
from apps.runs.models import LIST_RUN, Halt, Run, assessment_behind, schedule_of
from apps.runs.services import request_run
from apps.runs.workers import turns
from engine import state as files
from engine.assessment import Plan, Step, Try
from engine.assessment.plan_parts import CHECK
from engine.assessment.plans import continuation
from engine.assessment.progress import course, loop
from engine.assessment.reports import reporting
from engine.assessment.result import Report
from engine.errors import BadInput, EngineError, Refused
from engine.judge.result import Result
from engine.runtime import in_run

MAX_WAIT = timedelta(minutes=30)  # an assessment stops if the application stays broken for this long
_RESULT_FIELDS = ("options", "plan", "report", "state", "reason", "verdict", "steps", "steps_done", "states")
ANSWERED = "The application has answered again. Checking whether it keeps working."
ANEW = "Start a new assessment."

State = Assessment.State
log = logging.getLogger(__name__)


def tick() -> None:
    """Advances each assessment that has something to do. An error stops only the assessment that caused it."""
    unread = Attempt.objects.filter(read=False, run__state=Run.State.DONE).values("assessment")
    due = Assessment.objects.filter(Q(state__in=Assessment.ACTIVE) | Q(pk__in=unread))
    for pk in due.order_by("pk").values_list("pk", flat=True):
        try:
            if _needs_advancing(Assessment.objects.defer("plan", "report").get(pk=pk)):
                with transaction.atomic():
                    advance(lock_assessment(pk))
        except EngineError as error:
            _stop_after_error(pk, str(error))
        except DatabaseError:
            raise  # the next tick tries again
        except Exception as error:  # a bug in chaosboard must still end the assessment, with a reason
            log.exception("assessment %s broke", pk)
            _stop_after_error(pk, f"Internal error: {type(error).__name__}. See the log of the worker.")


def _needs_advancing(assessment: Assessment) -> bool:
    """Returns whether `advance` has work to do. This spares most ticks from locking the row and loading results."""
    last = _last_attempt(assessment)
    if last and last.run.done and not last.read:
        return True
    if assessment.state == State.ASKED:
        return _has_approval_expired(assessment)
    if (position := _position(assessment, last)).reason_to_stop:
        return True
    if last and not last.run.done:
        return has_answered(assessment, last.run) and assessment.reason != ANSWERED
    return assessment.state != State.WAITING or not position.time_to_check


def has_answered(assessment: Assessment, run: Run | None) -> bool:
    """Returns whether the broken application of a waiting assessment answers again in the check `run`.

    A check reaches its baseline only if all of its first requests succeed.
    """
    return assessment.state == State.WAITING and run is not None and run.phase in ("baseline", "recovery")


def _has_approval_expired(assessment: Assessment) -> bool:
    return assessment.state == State.ASKED and not (assessment.approval and assessment.approval.waiting)


def _stop_after_error(pk: int, reason: str) -> None:
    """Stops an active assessment after an error, stores its findings if it can, and sends the notification."""
    with transaction.atomic():
        if (assessment := lock_assessment(pk)).active:
            _save_state(assessment, State.STOPPED, reason)
            try:
                with transaction.atomic():
                    _store_findings_and_score(assessment)
            except Exception:  # the same bug must not keep the assessment from ending
                log.exception("the findings of assessment %s are not stored", pk)
            notices.notify_of_end(assessment)


def lock_assessment(pk: int) -> Assessment:
    """Returns the assessment with its row locked until the transaction ends, so that ticks and requests take turns."""
    assessment: Assessment = Assessment.objects.select_for_update().get(pk=pk)
    return assessment


def advance(assessment: Assessment) -> None:
    """Starts the assessment's next run, waits, or ends it. Raises EngineError if the next run may not start."""
    if _has_approval_expired(assessment):
        end(assessment, State.STOPPED, "The approval has expired.")
    elif assessment.state not in Assessment.UNDER_WAY:
        _store_findings_and_score(assessment)
    else:
        loop.advance(_Keeper(assessment))


class _Keeper(loop.Keeper):
    """Keeps a locked assessment for one call of `loop.advance`."""

    def __init__(self, assessment: Assessment) -> None:
        self._assessment, self._last = assessment, _last_attempt(assessment)

    def read_position(self) -> loop.Position:
        return _position(self._assessment, self._last)

    def waits_for_run(self) -> bool:
        if self._last is None or self._last.read:
            return _waits_for_other_run(self._assessment)
        if not self._last.run.done and has_answered(self._assessment, self._last.run):
            _save_state(self._assessment, State.WAITING, ANSWERED)
        return not self._last.run.done

    def read_progress(self) -> tuple[Plan, list[Try]]:
        plan, tries = _read_new_results(self._assessment)
        may_restart = self._assessment.restart or self._assessment.options["restart"]
        return (plan if may_restart else without_restarts(plan)), tries

    def enter_state(self, state: loop.State, reason: str) -> None:
        """Saves the state or ends the assessment. A new wait also stores the findings, and notifies."""
        if state not in Assessment.UNDER_WAY:
            end(self._assessment, state, reason)
            return
        begins_to_wait = state == "waiting" and self._assessment.state != State.WAITING
        _save_state(self._assessment, state, reason)
        if begins_to_wait:
            _store_findings_and_score(self._assessment)
            notices.notify_of_wait(self._assessment)

    def start_run(self, step: Step) -> None:
        if not consent.is_given(self._assessment):
            consent.request_approval(self._assessment)
        elif not _waits_for_other_run(self._assessment):
            _start_step(self._assessment, step)


def without_restarts(plan: Plan) -> Plan:
    """Returns the plan without its restarts. A stored plan has them all, since a person may ask for one later."""
    return replace(plan, repairs=tuple(step for step in plan.repairs if step.key == CHECK))


def _last_attempt(assessment: Assessment) -> Attempt | None:
    """Returns the assessment's newest attempt with its run, but without the run's large columns."""
    return assessment.attempts.select_related("run").defer("run__result", "run__target_document").last()


def _position(assessment: Assessment, last: Attempt | None) -> loop.Position:
    """Returns the halt, last run and checks since the assessment was started or resumed. A lifted halt counts too."""
    halt = Halt.objects.filter(Q(at__gte=assessment.since) | Q(lifted_at=None)).first()
    run = last.run if last and last.run.created_at >= assessment.since else None
    max_wait = assessment.options.get("max_wait")
    return loop.Position(
        max_wait=MAX_WAIT.total_seconds() if max_wait is None else max_wait,
        halt=files.Halt(halt.at.isoformat(), halt.by, halt.reason) if halt else None,
        last_run=str(run.pk) if run else "",
        stop_reason=run.stop_reason if run else "",
        is_resumed=bool(last and not run and not assessment.restart),
        check_ages=_check_ages(assessment) if last and last.step == CHECK else (),
    )


def _check_ages(assessment: Assessment) -> list[float]:
    """Returns the seconds since each check ended, for the checks after the last other step."""
    last_other = assessment.attempts.exclude(step=CHECK).values_list("pk", flat=True).last()
    checks = assessment.attempts.filter(pk__gt=last_other or 0, run__created_at__gte=assessment.since)
    ends, now = checks.values_list("run__finished_at", flat=True), timezone.now()
    return [(now - ended).total_seconds() for ended in ends if ended]


def _waits_for_other_run(assessment: Assessment) -> bool:
    """Returns whether another run is active on the application, and saves that as the reason to wait.

    The faults of that run would otherwise be blamed on the application.
    """
    service_ids = turns.services_in_turn_with([assessment.target_id])
    other_run = (
        Run.objects.hitting(service_ids).filter(state__in=Run.ACTIVE).values_list("pk", flat=True).last()
    )
    if other_run and assessment.state == State.RUNNING:
        _save_state(assessment, State.RUNNING, f"Waiting for run {other_run} to end.")
    return other_run is not None


def _start_step(assessment: Assessment, step: Step) -> None:
    """Queues a run for the step, and records it as an attempt. Raises Refused if the plan is out of date."""
    _refuse_deleted_services(assessment)
    consent.refuse_after_lost_role(assessment)
    trigger = f"{LIST_RUN}{assessment.pk}" if step.is_experiment else assessment.trigger_of_runs
    with acting(assessment.by, assessment.trigger_of_runs), in_run.mark_preparing():
        experiment = _saved_experiment(step) if step.is_experiment else _planned_experiment(assessment, step)
        refuse_other_environment(experiment.target, assessment.target)
        run = request_run(
            experiment,
            by=assessment.by,
            trigger=trigger,
            target_version=assessment.target_version,
            assessed=True,
            operator=assessment.operator,
            asked_at=assessment.since,
            approved_by=consent.approver(assessment),
            assessment_schedule=None if assessment.resumed_by else schedule_of(assessment.trigger),
        )
    Attempt.objects.create(assessment=assessment, run=run, step=step.key)
    if step.questions and assessment.restart:
        assessment.restart = False
        assessment.save(update_fields=["restart"])


def _planned_experiment(assessment: Assessment, step: Step) -> Experiment:
    """Stores and returns the experiment of a step that chaosboard has planned. Raises Refused."""
    step = renamed.with_present_names(assessment, step)
    if not assessment.options.get("allow_data_loss"):
        refuse_unmarked(assessment.target, step, assessment.options.get("stateless", ()))
    try:
        return experiments.experiment_for_step(assessment, step, assessment.by)
    except BadInput as error:  # as after a change of the guard rails
        raise Refused(f"The plan is out of date. {error.problems[0].message}", ANEW) from None


def _saved_experiment(step: Step) -> Experiment:
    """Returns the experiment of the step. Raises Refused if it has changed, since the consent covers only the plan."""
    planned = ExperimentVersion.objects.filter(pk=step.version, experiment__archived=False).first()
    current = planned and following.follow_names(planned.experiment)
    if not (planned and current and current.document_without_names == planned.document_without_names):
        raise Refused(f"“{step.title}” was changed or deleted after the tests began.", "Run the tests again.")
    experiment: Experiment = planned.experiment
    return experiment


def _refuse_deleted_services(assessment: Assessment) -> None:
    """Raises Refused if a planned service is gone. Another service may have its name by now."""
    planned = {service["name"] for service in assessment.plan["services"]}
    planned |= {journey["service"] for journey in assessment.plan["journeys"]}
    present = renamed.present_names(assessment)
    for service in assessment.involved:
        if service["name"] in planned and service["key"] and service["name"] not in present:
            raise Refused(f"{service['name']} was deleted after the plan was made.", ANEW)


def tries_of(assessment: Assessment) -> list[Try]:
    """Returns the finished runs of the assessment in the engine's form, with the plan's names for its services."""
    ended = assessment.attempts.filter(run__state=Run.State.DONE)
    columns = (
        "result",
        "ending",
        "headline",
        "created_at",
        "finished_at",
        "involved",
        "target",
        "target_document",
    )
    tries = []
    for step, run, *values in ended.values_list("step", "run", *(f"run__{name}" for name in columns)):
        result, ending, headline, start, end, involved, target, document = values
        keys = {service["name"]: service["key"] for service in involved or ()} | {
            document.get("name"): target
        }
        stored = renamed.with_planned_names(result or {}, renamed.planned_names(assessment, keys))
        read = Result.from_dict(stored or {"ending": ending, "headline": headline})
        tries.append(Try(step, str(run), read, ((end or start) - start).total_seconds()))
    return tries


def _read_new_results(assessment: Assessment) -> tuple[Plan, list[Try]]:
    """Adds the results of newly finished runs to the stored report, and returns the plan and all tries."""
    plan, tries = Plan.from_dict(assessment.plan), tries_of(assessment)
    unread = assessment.attempts.filter(read=False, run__in=[int(tried.run) for tried in tries])
    if services_of_runs := list(unread.values_list("run__involved", flat=True)):
        services = [service for of_run in services_of_runs for service in of_run or ()]
        assessment.involved = renamed.merge_involved(assessment.involved, services)
        _update_report_and_progress(assessment, plan, tries)
        assessment.save()
        unread.update(read=True)
        if assessment.active:  # so that the application's page fills while its tests run
            results.store_assessment(assessment, plan, Report.from_dict(assessment.report))
    return plan, tries


def _update_report_and_progress(assessment: Assessment, plan: Plan, tries: list[Try]) -> None:
    """Computes the assessment's report and the state of each step, without saving them."""
    assessment.report = reporting.build_report(plan, tries).to_dict()
    assessment.states = list(course.progress(plan, tries).values())
    assessment.steps_done = sum(state != course.OPEN for state in assessment.states)


def extend_to_full_plan(assessment: Assessment) -> None:
    """Replaces the plan of a quick or partial assessment with the full plan, without saving. Raises Refused.

    No earlier approval covers the full plan. The earlier result is kept, in case a new approval is not given.
    """
    plan, tries = continuation.extend_to_full_plan(Plan.from_dict(assessment.plan)), tries_of(assessment)
    if list(course.progress(Plan.from_dict(assessment.plan), tries).values()).count(course.DONE) < (
        assessment.states.count(course.DONE)
    ):
        raise Refused(f"Can't continue assessment {assessment.pk}: some of its runs were deleted.", ANEW)
    if (action := course.next_action(plan, tries)).kind == course.DONE:
        why = action.text or "The remaining steps would break the application again. Fix that defect first."
        raise Refused(f"Can't continue assessment {assessment.pk}.", why)
    earlier_result = {name: getattr(assessment, name) for name in _RESULT_FIELDS}
    assessment.before_continue = earlier_result | {
        "finished_at": (assessment.finished_at or timezone.now()).isoformat()
    }
    only = assessment.options["only"] if assessment.options.get("quick") else []
    assessment.options = {**assessment.options, "quick": False, "only": only}
    assessment.plan, assessment.steps = plan.to_dict(), len(plan.steps)
    assessment.state, assessment.verdict, assessment.approved_until = State.STOPPED, "", None
    _update_report_and_progress(assessment, plan, tries)


def _store_findings_and_score(assessment: Assessment) -> None:
    """Stores the assessment's findings and score, when it ends or begins to wait.

    They are not stored after each run, since a later run may explain what an earlier one showed.
    """
    plan, tries = _read_new_results(assessment)
    findings.store_findings(assessment, plan, tries)
    scores.store_outcomes(assessment, plan, tries)
    if tries:
        results.store_assessment(assessment, plan, Report.from_dict(assessment.report))


def follow_correction(run: Run) -> None:
    """Reads a run again whose missing writes have arrived, and withdraws the findings that it no longer shows."""
    with transaction.atomic():
        assessment = Assessment.objects.select_for_update().filter(pk=assessment_behind(run.trigger)).first()
        if assessment is None:
            return
        assessment.attempts.filter(run=run).update(read=False)
        if assessment.state in Assessment.UNDER_WAY:  # its next step reads the run
            return
        shown = {found["key"] for found in assessment.report["findings"]}
        _store_findings_and_score(assessment)
        gone = shown - {found["key"] for found in assessment.report["findings"]}
        for source in Source.objects.filter(run=run, is_assessment=True, cleared_at=None):
            if source.data["key"] in gone:
                sources.withdraw_source(source.finding, source, run)
        if assessment.state == State.DONE:
            _save_verdict(assessment)


def end(assessment: Assessment, state: str, reason: str) -> None:
    """Ends the assessment as done or stopped, stores its findings and score, and sends the notification."""
    was_asked = assessment.state == State.ASKED
    if was_asked and assessment.before_continue:  # Continue was not approved, so the earlier result stands
        Assessment.objects.filter(pk=assessment.pk).update(**assessment.before_continue, before_continue=None)
        assessment.refresh_from_db()
        return
    _save_state(assessment, state, reason)
    _store_findings_and_score(assessment)
    if state == State.DONE:
        _save_verdict(assessment)
        repeats.follow_assessment(assessment)
    if not was_asked or assessment.attempts.exists():
        notices.notify_of_end(assessment)


def _save_verdict(assessment: Assessment) -> None:
    """Saves the verdict of a finished assessment. That of a verification depends on what became of its finding."""
    if assessment.finding_id:
        assessment.report = outcomes.with_verification_verdict(
            assessment, Report.from_dict(assessment.report)
        ).to_dict()
    assessment.verdict = assessment.report["verdict"]
    assessment.save(update_fields=["report", "verdict"])


def _save_state(assessment: Assessment, state: str, reason: str) -> None:
    """Saves the assessment's state and the reason for it, if either has changed."""
    if (assessment.state, assessment.reason) != (state, reason):
        assessment.state, assessment.reason = state, reason
        assessment.finished_at = None if assessment.active else timezone.now()
        assessment.save(update_fields=["state", "reason", "finished_at"])
