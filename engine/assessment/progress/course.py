"""Decides what an assessment does next, from its plan and the runs that it has made."""

import math
from collections.abc import Collection, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from engine.assessment.aftermath import blind_checks, broken_services
from engine.assessment.call_question import continuing
from engine.assessment.call_question import steps as each_call
from engine.assessment.cluster import safer_client
from engine.assessment.coverage import planned, single_calls
from engine.assessment.diagnosis.stopped_effects import first_stopping_fault
from engine.assessment.plan_parts import CHECK, CONTINUE, Plan, Step, Try
from engine.assessment.plan_tuning import early_ends, order, quick
from engine.assessment.progress import repeats, saved_experiments
from engine.assessment.progress.course_record import MAX_FAILURES, Record, has_begun
from engine.assessment.progress.question_answers import describe_host_ban, has_exited_node, stays_broken
from engine.assessment.questions import is_search, next_search_step
from engine.assessment.result import CoverageRow
from engine.assessment.signs import reading
from engine.assessment.signs.observations import list_observations
from engine.experiment.reader import format_duration
from engine.formats import text
from engine.judge.result import Result

RUN, WAIT, DONE = "run", "wait", "done"
OPEN, SKIPPED = "open", "skipped"  # with DONE, the states of a step
ENDINGS = ("finished", "failed")  # of a run that nothing has stopped
OUT_OF_TIME = "The quick assessment ran out of time."
FIRST_CHECKS = 2  # checks that may fail before the assessment gives up on an application that never worked
UNFINISHED_SEARCH = "The search for the tipping point is not finished."


@dataclass(frozen=True)
class Action:
    """Tells an assessment to RUN `step`, to WAIT until the application works, or that it is DONE.

    After WAIT, `step` checks the application, and `services` are those that a person should restart. `text` gives the
    reason if the action departs from the plan.
    """

    kind: str
    step: Step | None = None
    text: str = ""
    services: tuple[str, ...] = ()


def next_action(plan: Plan, tries: Sequence[Try], *, after_pause: bool = False) -> Action:
    """Returns what the assessment does after these `tries`, which are in the order in which they ran.

    No fault begins until the application works again. Set `after_pause` for the first action of a resumed assessment,
    since the application may no longer need its restart.
    """
    record = Record(plan, tries)
    if stuck := _failed_rollbacks(record):
        return Action(DONE, text=f"Rollback failed: {stuck[0]}. Resolve that, then assess again.")
    if record.all_runs and (ban := describe_host_ban(record.all_runs[-1][1])):
        return Action(DONE, text=f"{ban} Then assess again.")
    # `pacing` adapts the rate of test requests to what the application can take.
    pacing = record.pacing
    if pacing.obstacle:
        return Action(DONE, text=" ".join(pacing.obstacle))
    if not record.later_runs and (control := pacing.control()):
        return Action(
            RUN,
            control,
            "Runs the same load without a fault, to distinguish a rate limit from load shedding.",
        )
    if not record.later_runs and (check := pacing.capacity_check()):
        return Action(RUN, check, f"Measures the capacity again: {pacing.slowed}.")
    action = _repair_or_next_test(plan, record)
    if action.step is None or action.step.is_experiment:
        return action
    if after_pause and is_restart(action.step):
        return Action(RUN, pacing.apply_pace(plan.step(CHECK)))
    why = pacing.sentence if pacing.has_changed and action.kind == RUN else action.text
    paced_step = pacing.apply_pace(action.step)
    # If the health checks have missed an earlier outage, a fault no longer waits for them to detect it.
    step = blind_checks.drop_wait_for_detection(plan, paced_step, record.runs)
    step = safer_client.apply_safer_options(plan, step, record.runs)
    step = quick.limit_to_time_left(plan, step, tries)
    step = step if after_pause else early_ends.allow_early_end(plan, step, record)
    return replace(action, step=_with_time_for_backlog(step, record), text=why)


def _with_time_for_backlog(step: Step, record: Record) -> Step:
    """Extends the recovery time of a health check step if the last fault has stopped a background worker.

    The worker must first do the jobs that piled up, presumably at least as fast as they arrived.
    Other steps stay as they are.
    """
    fault_runs = [i for i, (earlier, result) in enumerate(record.runs) if earlier.questions and result.faults]
    if step.key != CHECK or not fault_runs:
        return step
    _, fault_result = record.runs[fault_runs[-1]]
    has_later_run = fault_runs[-1] < len(record.runs) - 1
    may_work_again = has_later_run or has_exited_node(fault_result)
    if not (may_work_again and (stop := first_stopping_fault(fault_result))):
        return step
    backlog_seconds = (fault_result.duration or stop.injected_at) - fault_result.faults[0].injected_at
    recovery = {
        **step.document.get("recovery", {}),
        "redelivery": format_duration(math.ceil(backlog_seconds)),
    }
    return replace(step, document={**step.document, "recovery": recovery})


def _repair_or_next_test(plan: Plan, record: Record) -> Action:
    """Returns the repair that the application needs, or else the next test. It waits only if tests are left."""
    upcoming = _within_time_limit(plan, record, _next_test(plan, record))
    repair = _needed_repair(plan, record)
    if repair and repair.kind == WAIT and upcoming.kind == DONE:
        return Action(DONE, text=repair.text, services=repair.services)
    return repair or upcoming


def _within_time_limit(plan: Plan, record: Record, upcoming: Action) -> Action:
    """Cuts the action's step down to the faults that fit into a quick assessment's time. Returns DONE if none fits."""
    if upcoming.step is None:
        return upcoming
    part = quick.fitting_part(plan, upcoming.step, record.pacing.all_tries)
    return replace(upcoming, step=part) if part else Action(DONE, text=OUT_OF_TIME)


def _is_out_of_time(plan: Plan, record: Record) -> bool:
    """Returns whether a test is left, but no longer fits into the plan's time limit."""
    upcoming = _next_test(plan, record)
    return bool(upcoming.step) and not _within_time_limit(plan, record, upcoming).step


def _has_defect(plan: Plan, record: Record) -> bool:
    """Returns whether the runs so far have found a defect. A risk, which only follows from the set-up, does not count."""
    return any(
        not found.is_risk for found in reading.derive_findings(list_observations(plan, record.tries)).findings
    )


def _failed_rollbacks(record: Record) -> list[str]:
    """Returns the description of each fault whose rollback has failed."""
    return [fault.line for _, result in record.all_runs for fault in result.faults if fault.state == "stuck"]


def _next_test(plan: Plan, record: Record) -> Action:
    """Returns the next question, then the next saved experiment, and at last DONE."""
    action = Action(DONE) if record.later_runs else _next_question(plan, record)
    if action.kind == DONE and (experiment := saved_experiments.next_step(plan, record.later_runs)):
        return Action(RUN, experiment)
    return action


def _next_question(plan: Plan, record: Record) -> Action:
    """Returns the next step with an open question, then repeats and searches, and at last DONE.

    Repeats come after all other faults, since one of those often confirms the same finding.
    """
    # First, a test may be repeated with safer client options. `breaks` says that a step would break the application again.
    if (safer_step := safer_client.next_repeat_step(plan, record.runs)) and not record.breaks(safer_step):
        return Action(RUN, safer_step)
    turns = (
        order.widest_turns_first(plan.steps, record.timeouts)
        if plan.widest_first
        else order.turns_as_planned(plan.steps)
    )
    for step, questions in turns:
        if part := record.open_part(step, questions):
            first_question = next(iter(part.questions.values()))
            failures = record.of(part, first_question).failures
            return Action(RUN, part, f"Again. {failures[-1]}" if failures else "")
    for key in reading.steps_to_confirm(plan, record.tries):
        with suppress(KeyError):  # a quick plan may lack the hang that confirms a held call
            if record.may_repeat(step := plan.step(key)) and not record.breaks(step):
                return Action(RUN, step, "Repeats the test to confirm a surprising result.")
    if repeat := repeats.next_repeat(plan, record):
        return Action(RUN, *repeat)
    calls = _step_for_undecided_calls(plan, record)
    if calls and (plan.has_baseline or not _has_defect(plan, record)):
        return Action(RUN, calls, "Tests the single calls that have no result yet.")
    return Action(RUN, load) if (load := _next_search_step(plan, record)) else Action(DONE)


def _step_for_undecided_calls(plan: Plan, record: Record) -> Step | None:
    """Returns a step for the outgoing calls that are still untested, or None.

    One step of the plan fails each call of a request in turn. Its earlier runs may have had no time for some calls.
    """
    step, results = next(filter(each_call.is_call_step, plan.steps), None), record.call_results
    if not (step and results):
        return None
    failed_attempts = record.of(step, step.asked[0]).failures
    if len(failed_attempts) >= MAX_FAILURES:
        return None
    run_count = sum(earlier.key == step.key for earlier, _ in record.runs)
    if run_count >= continuing.MAX_FURTHER_RUNS:
        return None
    untested_part = continuing.narrow_to_undecided(step, results, single_calls.single_call_rows(results))
    return untested_part and quick.fitting_part(plan, untested_part, record.pacing.all_tries)


def _next_search_step(plan: Plan, record: Record) -> Step | None:
    """Returns the next step of a search, such as for the load at which recovery fails. A stopped run is made again."""
    step = next_search_step(plan, [attempt for attempt in record.tries if attempt.result.ending in ENDINGS])
    return step if step and record.may_repeat(step) else None


def _needed_repair(plan: Plan, record: Record) -> Action | None:
    """Returns the check, restart or wait that must come first because the application may be broken.

    Returns None if the application works, and DONE if it fails even without faults.
    """
    runs = [(step, result) for step, result in record.all_runs if result.ending in ENDINGS]
    working = [i for i, (step, result) in enumerate(runs) if _shows_working_application(step, result)]
    last_working = runs[working[-1]] if working else None
    later_runs = runs[working[-1] + 1 :] if working else runs
    checks = [result for step, result in later_runs if step.key == CHECK]
    check = next((step for step in plan.repairs if step.key == CHECK), None)
    if check is None:
        return None
    if not later_runs:  # the application worked at the start of the latest run, if there is any
        return _repair_after_run(plan, record, check, *last_working) if last_working else None
    if not checks:
        return Action(RUN, check)
    if is_restart(later_runs[-1][0]):
        return Action(RUN, check)
    restarted = {step.service for step, _ in later_runs if is_restart(step)}
    if last_working is None:  # the application has not worked in any run yet
        exited = [name for name in checks[-1].not_running if name not in restarted]
        if restart := _allowed_restart(plan, record, check, exited):
            return Action(RUN, restart, f"{restart.service} is not running.")
        if len(checks) < FIRST_CHECKS:
            return Action(RUN, check)
        first = later_runs[0][1]
        if first.own_load and first.own_load.reset and first.own_load.failed_after_reset:
            return Action(DONE, text=first.ending_reason)
        reason = checks[-1].ending_reason or checks[-1].headline
        return Action(DONE, text=f"{plan.entry} does not work without faults. {reason}")
    # The application has worked before and now fails its check, so the latest fault is the suspect.
    cause, cause_result = next(
        ((step, result) for step, result in reversed(runs) if step.questions and result.faults),
        (check, checks[-1]),
    )
    if checks[-1].doubt and not (checks[-1].not_running or broken_services.crashed_services(cause_result)):
        return Action(WAIT, check, f"Can't tell whether the application works: {checks[-1].doubt}.")
    suspects, why = broken_services.find_broken_now(plan, cause, cause_result, later_runs, restarted)
    if restart := _allowed_restart(plan, record, cause, [name for name in suspects if name not in restarted]):
        return Action(RUN, restart, f"{why}.")
    starts = [record.failed_starts[name] for name in suspects if name in record.failed_starts]
    return Action(WAIT, check, " ".join([f"{why}.", *starts, f"Restart {text.join(suspects)}."]), suspects)


def _repair_after_run(plan: Plan, record: Record, check: Step, step: Step, result: Result) -> Action | None:
    """Returns the restart of a service that crashed in this run, or the step `check` if the application may still be broken."""
    crashed = broken_services.crashed_services(result) if stays_broken(result) else []
    if restart := _allowed_restart(plan, record, step, crashed):
        return Action(
            RUN, restart, f"{broken_services.find_broken_after(plan, step, result, set()).sentence}."
        )
    # The application may have recovered since the run ended, such as from a backlog.
    return Action(RUN, check) if _may_be_broken(result) else None


def _allowed_restart(plan: Plan, record: Record, cause: Step, services: Sequence[str]) -> Step | None:
    """Returns the step that restarts the first of these services that may be restarted after the step `cause`, or None.

    A service that has failed to start is not tried again.
    """
    restarts = {
        s.service: s for s in filter(is_restart, plan.repairs) if s.service not in record.failed_starts
    }
    steps = (restarts[name] for name in services if name in restarts)
    cause_key = cause.whole  # of the planned step, even if only a part of it ran
    return next((step for step in steps if not step.only_after or cause_key in step.only_after), None)


def restarts_might_help(plan: Plan, tries: Sequence[Try], services: Collection[str]) -> bool:
    """Returns whether the plan forbids restarts, although chaosboard could restart one of these services."""
    # These services can't be restarted anyway: planning found no way to, or a start has already failed.
    excluded = {gap.service for gap in plan.refused_restarts} | Record(plan, tries).failed_starts.keys()
    return not plan.restarts and not excluded.issuperset(services)


def _shows_working_application(step: Step, result: Result) -> bool:
    """Returns whether the run shows that the application worked when it began.

    A run that only checks the application must also end well, since it may work after each pause and break under load.
    """
    return has_begun(result) and not is_restart(step) and not (step.key == CHECK and stays_broken(result))


def _may_be_broken(result: Result) -> bool:
    """Returns whether the run ended without a recovery, with a stopped worker or without a verified rollback."""
    return (
        stays_broken(result)
        or bool(first_stopping_fault(result))
        or any(fault.state != "clean" for fault in result.faults)
    )


def is_restart(step: Step) -> bool:
    """Returns whether the step restarts a service as a repair. Only restarts and the health check ask no questions."""
    return not step.questions and step.key != CHECK


def progress(plan: Plan, tries: Sequence[Try]) -> dict[str, str]:
    """Maps each step's key to OPEN, DONE or SKIPPED. A skipped step has no answer, and won't be tried again."""
    record = Record(plan, tries)
    is_searching = _next_search_step(plan, record) is not None

    def state(step: Step) -> str:
        is_answered = any(record.of(step, question).is_answered for question in step.asked)
        is_open = (is_searching and not is_answered) if is_search(step) else bool(record.open_part(step))
        if is_open:
            return OPEN
        return DONE if is_answered else SKIPPED

    def state_of_experiment(step: Step) -> str:
        if saved_experiments.is_open(step, record.later_runs):
            return OPEN
        results = (result for own, result in record.later_runs if own.key == step.key)
        return DONE if any(map(saved_experiments.has_ended_by_itself, results)) else SKIPPED

    of_questions = {step.key: state(step) for step in plan.steps}
    return of_questions | {step.key: state_of_experiment(step) for step in plan.experiments}


def open_rows(
    plan: Plan, record: Record, proven: Collection[str], breaking: Collection[str]
) -> list[CoverageRow]:
    """Returns a row of the coverage table for each thing still missing: a test's result, a rollback, or the end of a search."""
    rows = list(planned.unanswered_rows(plan, record, _why_not_reached(plan, record), proven, breaking))
    if _failed_rollbacks(record):
        rows.append(planned.obstacle_row(plan, "A rollback failed."))
    if _next_search_step(plan, record):
        rows.append(planned.obstacle_row(plan, UNFINISHED_SEARCH))
    return rows


def _why_not_reached(plan: Plan, record: Record) -> tuple[str, str, str]:
    """Explains why the assessment has not reached its remaining steps, as a reason, a remedy and a button's action."""
    why, tries = planned.NOT_REACHED, record.pacing.all_tries
    if (repair := _needed_repair(plan, record)) and repair.kind == WAIT:
        option = (
            ", or allow it to restart services" if restarts_might_help(plan, tries, repair.services) else ""
        )
        remedy = f"Restart {text.join(repair.services)} and resume the assessment{option}."
        broken = "An earlier fault has left the application broken.", remedy, ""
        why = broken if repair.services else (repair.text, *why[1:])
    elif repair and repair.kind == DONE:
        why = "The application failed before any fault.", "Fix that, and assess again.", ""
    elif plan.time_limit and _is_out_of_time(plan, record):
        why = OUT_OF_TIME, quick.REMEDY, CONTINUE
    return why
