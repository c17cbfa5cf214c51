"""Reads the result of each test from the coverage table, the findings and the runs of an assessment."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.assessment.lists import selection
from engine.assessment.lists.selection import PlannedTest
from engine.assessment.plan_parts import CALLS, EXPERIMENT, Place, Plan, Step, Try
from engine.assessment.questions import is_search
from engine.assessment.result import CLEAR, LEFT_OUT, CoverageRow, Finding, Report, ResultOfTest
from engine.assessment.signs import objective_figures
from engine.assessment.signs.objective_figures import Outage
from engine.assessment.signs.observations import Observation
from engine.formats import text
from engine.judge.result import Result
from engine.judge.users import writes
from engine.judge.users.limits import why_too_short
from engine.records.verdict import Verdict
from engine.target.disturbances import RESPONSE_LOST

NOT_REACHED = "The assessment has not reached this test."


def list_test_results(
    plan: Plan, report: Report, observations: Sequence[Observation], tries: Sequence[Try]
) -> Iterator[ResultOfTest]:
    """Yields a result for each test of the plan. A list also gets one for each of its tests that can't run."""
    for test in selection.tests_in(plan, plan.steps):
        yield _question_result(test, report, observations)
    for step in plan.experiments:
        yield _experiment_result(step, [one for one in tries if one.step == step.key])
    for gap in plan.not_tested if plan.is_list else ():
        place = Place(gap.service, gap.dependency, gap.question)
        title = gap.experiment or selection.title_of(selection.title_pattern(place, plan), *place[:2])
        yield ResultOfTest(*place, title, text=f"{gap.reason} {gap.remedy}".rstrip())


def add_durations(tests: Sequence[ResultOfTest], tries: Sequence[Try]) -> tuple[ResultOfTest, ...]:
    """Gives each test its share of the time that its run took."""
    seconds = {one.run: one.result.duration or 0.0 for one in tries if one.run}
    sharing = Counter(test.run for test in tests)
    return tuple(
        replace(test, duration=round(seconds.get(test.run, 0.0) / sharing[test.run], 3)) for test in tests
    )


def result_of_run(name: str, run: str, result: Result) -> ResultOfTest:
    """Turns the result of one run into the test result of the saved experiment `name`."""
    recovery, (lost, written) = result.user_recovery, writes.count(result)
    seconds, is_certain = recovery.time_to_recover_from_injected, not (recovery.in_doubt or recovery.at_least)
    if not recovery.broken and recovery.availability is not None and result.verdict is not Verdict.UNKNOWN:
        seconds = seconds or 0.0
    rto = result.limits and result.limits.rto
    if rto and (recovery.at_least or 0.0) > rto:  # a lower bound is enough to exceed it
        seconds, is_certain = recovery.at_least, True
    return ResultOfTest(
        result.target,
        result.target,
        EXPERIMENT,
        name,
        result.verdict,
        result.headline,
        run,
        is_answered=result.verdict is not Verdict.UNKNOWN,
        recovery_time=seconds if is_certain else None,
        has_recovered=recovery.in_doubt or not (recovery.broken and seconds is None),
        needed_rollback=result.needed_rollback,
        lost=lost,
        lost_for=0.0 if lost == 0 else result.lost_for,
        written=written,
    )


def with_verdict(test: ResultOfTest, report: Report) -> ResultOfTest:
    """Gives the test of a question its verdict. It fails only for the findings that count in this report."""
    if test.question == EXPERIMENT:
        return test
    own = (finding for finding in report.findings if finding.key in test.findings)
    if test.misses_rto or any(map(report.fails_on, own)):
        return replace(test, verdict=Verdict.VIOLATED)
    return replace(test, verdict=Verdict.HELD if test.is_answered else Verdict.UNKNOWN)


def _experiment_result(step: Step, tries: Sequence[Try]) -> ResultOfTest:
    place = step.service, step.dependency, EXPERIMENT
    if not tries:
        return ResultOfTest(*place, step.title, text=NOT_REACHED)
    latest = result_of_run(step.title, tries[-1].run, tries[-1].result)
    return replace(latest, service=step.service, dependency=step.dependency)


def _question_result(test: PlannedTest, report: Report, observations: Sequence[Observation]) -> ResultOfTest:
    rows = [row for row in report.coverage_table if _is_about(test, row)]
    own = [each for each in observations if _is_about(test, _row_of(each))]
    findings = [finding for finding in report.findings if _is_shown(finding, test, rows)]
    if not own and not findings and any(_is_replaced(row) for row in rows):
        return _result_from_single_calls(test, report, observations)
    gap = next((row for row in rows if row.blocks_pass), None)
    is_answered = not gap and (bool(own) if is_search(test.step) else any(row.has_result for row in rows))
    gap = gap or next((row for row in rows if row.reason), None)
    if findings:
        shown = findings[0].text
    elif is_answered:
        shown = ""
    else:
        shown = f"{gap.reason} {gap.remedy}".rstrip() if gap else NOT_REACHED
    runs = [each.run for each in own] or [row.run for row in rows if row.run]
    shown_run = next((run for run in reversed(runs) if any(run in f.runs for f in findings)), "")
    result = ResultOfTest(
        *test.place,
        selection.title_of(test.pattern, *test.place[:2]),
        text=shown,
        run=shown_run or "".join(runs[-1:]),
        findings=tuple(finding.key for finding in findings),
        is_answered=is_answered,
    )
    store_rows = report.store.rows if report.store and test.step.writes_data else ()
    if store_row := next((row for row in store_rows if row.question == test.place.question), None):
        result = replace(result, run=store_row.run)
    return _add_recovery_and_loss(result, [each for each in own if each.run == result.run and not each.part])


def _row_of(observation: Observation) -> CoverageRow:
    return CoverageRow(observation.step.service, observation.dependency, observation.question, CLEAR)


def _is_about(test: PlannedTest, row: CoverageRow) -> bool:
    """Returns whether a coverage row belongs to the test. A test of all calls has rows for every arrow."""
    is_same_place = (row.service, row.dependency) == test.place[:2] or selection.is_of_all_calls(
        test.step.asked[0]
    )
    return is_same_place and row.question == test.place.question


def _is_shown(finding: Finding, test: PlannedTest, rows: Sequence[CoverageRow]) -> bool:
    """Returns whether the test showed the finding, or one of its symptoms."""
    keys = {key for row in rows if row.has_result for key in row.findings}
    if not keys.isdisjoint((finding.key, *finding.covers)):
        return True
    has_own_step = not (selection.is_of_all_calls(test.step.asked[0]) or is_search(test.step))
    return any(
        case.question == test.place.question and (case.step == test.step.key or not has_own_step)
        for case in finding.cases
    )


def _is_replaced(row: CoverageRow) -> bool:
    """Returns whether the faults on single calls have answered the row's question, which then has no run."""
    return row.state == LEFT_OUT and not (row.listed or row.step or row.call)


def _result_from_single_calls(
    test: PlannedTest, report: Report, observations: Sequence[Observation]
) -> ResultOfTest:
    """Builds the result of a lost-response test from the single calls whose responses were dropped."""
    of_calls = test._replace(place=test.place._replace(question=CALLS))
    rows = [row for row in report.coverage_table if _is_about(of_calls, row)]
    entries = {row.call for row in rows if row.call.endswith(f" {RESPONSE_LOST}") and row.has_result}
    findings = [
        finding
        for finding in report.findings
        if finding.dependency == test.place.dependency and not entries.isdisjoint(finding.shown_by)
    ]
    runs = [each.run for each in observations if _is_about(of_calls, _row_of(each))]
    return ResultOfTest(
        *test.place,
        selection.title_of(test.pattern, *test.place[:2]),
        text=findings[0].text if findings else "",
        run=findings[0].run if findings else "".join(runs[-1:]),
        findings=tuple(finding.key for finding in findings),
        is_answered=bool(entries),
    )


def _add_recovery_and_loss(result: ResultOfTest, observations: Sequence[Observation]) -> ResultOfTest:
    """Adds the longest recovery time and the lost writes to a test's result, and applies the RTO."""
    if not observations:
        return result
    outages = {each.fault.id: objective_figures.outage_under(each) for each in observations}
    times = [None if outage.doubt else outage.seconds for outage in outages.values()]
    loss = objective_figures.loss_under(observations)
    for observation in observations:
        result = _apply_rto(result, observation, outages[observation.fault.id])
    is_bound = any(outage.is_lower_bound for outage in outages.values()) and not result.misses_rto
    return replace(
        result,
        recovery_time=None if is_bound or None in times else max(seconds or 0.0 for seconds in times),
        has_recovered=all(outage.has_ended for outage in outages.values()),
        needed_rollback=any(_needed_rollback(each, outages[each.fault.id]) for each in observations),
        lost=loss.writes,
        lost_for=loss.seconds,
        written=_count_written(observations),
    )


def _needed_rollback(observation: Observation, outage: Outage) -> bool:
    if observation.result.limits is None and outage.after_rollback:  # the faults of older runs are not marked
        return True
    return observation.fault.needed_rollback


def _apply_rto(result: ResultOfTest, observation: Observation, outage: Outage) -> ResultOfTest:
    """Fails a test whose users took longer than the RTO.

    If an outage lasted as long as chaosboard chose to keep a fault, only the time after its rollback counts.
    """
    rto, fault = observation.plan.objectives.rto, observation.fault
    if rto is None or outage.seconds is None or result.misses_rto:
        return result
    awaits_recovery, limit = observation.until.recovered, text.limit(rto, "duration")
    counted = outage.after_rollback if fault.needed_rollback and not awaits_recovery else outage.seconds
    was_left_down = awaits_recovery and fault.needed_rollback
    if was_left_down and fault.lasted >= rto:
        why = f"Users had not recovered after {text.seconds(fault.lasted)}, and the RTO is {limit}."
    elif counted > rto:
        why = f"Recovery took {text.seconds(outage.seconds)}, and the RTO is {limit}."
    elif was_left_down:
        why = f"{why_too_short(fault, rto)}. Allow longer faults in the guard rails."
        return replace(result, is_answered=False, text=f"{result.text} {why}".lstrip())
    else:
        return result
    if outage.doubt:
        return replace(
            result, is_answered=False, text=f"{result.text} RTO not tested: {outage.doubt}.".lstrip()
        )
    return replace(result, misses_rto=True, text=f"{why} {result.text}".rstrip())


def _count_written(observations: Sequence[Observation]) -> int:
    if operations := observations[0].step.writes_data and observations[0].result.operations:
        return (operations.acknowledged if operations.checked is None else operations.checked) or 0
    journeys = (journey for observation in observations for journey in observation.journeys)
    checked = (each for each in journeys if any(effect.acknowledged for effect in each.whole.effects))
    return sum(max(journey.under.passes - journey.failed, journey.under.lost) for journey in checked)
