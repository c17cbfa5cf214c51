"""Reads the result of each test from the coverage table, the findings and the runs of an assessment."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.assessment.cluster.result import FailureRow
from engine.assessment.lists import selection
from engine.assessment.lists.selection import PlannedTest
from engine.assessment.plan_parts import CALLS, EXPERIMENT, Place, Plan, Step, Try
from engine.assessment.questions import is_search
from engine.assessment.result import CLEAR, LEFT_OUT, CoverageRow, Finding, Report, ResultOfTest
from engine.assessment.signs.observations import Observation
from engine.judge.result import Result
from engine.judge.users import writes
from engine.records.verdict import Verdict
from engine.target.disturbances import RESPONSE_LOST

NOT_REACHED = "The assessment has not reached this test."


def of_plan(
    plan: Plan, report: Report, observations: Sequence[Observation], tries: Sequence[Try]
) -> Iterator[ResultOfTest]:
    """Yields a result for each test of the plan. A list also gets one for each of its tests that can't run."""
    for test in selection.tests_in(plan, plan.steps):
        yield _of_question(test, report, observations)
    for step in plan.experiments:
        yield _of_experiment(step, [one for one in tries if one.step == step.key])
    for gap in plan.not_tested if plan.is_list else ():
        place = Place(gap.service, gap.dependency, gap.question)
        title = gap.experiment or selection.title_of(selection.title_pattern(place, plan), *place[:2])
        yield ResultOfTest(*place, title, text=f"{gap.reason} {gap.remedy}".rstrip())


def of_run(name: str, run: str, result: Result) -> ResultOfTest:
    """Returns what one run says about its experiment, which has this name."""
    recovery, (lost, written) = result.user_recovery, writes.count(result)
    seconds, is_certain = recovery.time_to_recover_from_injected, not (recovery.in_doubt or recovery.at_least)
    if not recovery.broken and recovery.availability is not None and result.verdict is not Verdict.UNKNOWN:
        seconds = seconds or 0.0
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
        lost=lost,
        written=written,
    )


def with_verdict(test: ResultOfTest, report: Report) -> ResultOfTest:
    """Gives the test of a question its verdict. It fails only for the findings that count in this report."""
    if test.question == EXPERIMENT:
        return test
    if any(report.fails_on(finding) for finding in report.findings if finding.key in test.findings):
        return replace(test, verdict=Verdict.VIOLATED)
    return replace(test, verdict=Verdict.HELD if test.is_answered else Verdict.UNKNOWN)


def _of_experiment(step: Step, tries: Sequence[Try]) -> ResultOfTest:
    place = step.service, step.dependency, EXPERIMENT
    if not tries:
        return ResultOfTest(*place, step.title, text=NOT_REACHED)
    latest = of_run(step.title, tries[-1].run, tries[-1].result)
    return replace(latest, service=step.service, dependency=step.dependency)


def _of_question(test: PlannedTest, report: Report, observations: Sequence[Observation]) -> ResultOfTest:
    rows = [row for row in report.coverage_table if _is_about(test, row)]
    own = [each for each in observations if _is_about(test, _row_of(each))]
    findings = [finding for finding in report.findings if _is_shown(finding, test, rows)]
    if not own and not findings and any(_is_replaced(row) for row in rows):
        return _from_single_calls(test, report, observations)
    gap = next((row for row in rows if row.blocks_pass), None)
    is_answered = not gap and (bool(own) if is_search(test.step) else any(row.has_result for row in rows))
    gap = gap or next((row for row in rows if row.reason), None)
    if findings:
        text = findings[0].text
    elif is_answered:
        text = ""
    else:
        text = f"{gap.reason} {gap.remedy}".rstrip() if gap else NOT_REACHED
    runs = [each.run for each in own] or [row.run for row in rows if row.run]
    shown_run = next((run for run in reversed(runs) if any(run in f.runs for f in findings)), "")
    result = ResultOfTest(
        *test.place,
        selection.title_of(test.pattern, *test.place[:2]),
        text=text,
        run=shown_run or "".join(runs[-1:]),
        findings=tuple(finding.key for finding in findings),
        is_answered=is_answered,
    )
    store_rows = report.store.rows if report.store and test.step.writes_data else ()
    if store_row := next((row for row in store_rows if row.question == test.place.question), None):
        return _with_figures_of_store(result, store_row)
    return _with_figures_of_journeys(
        result, [each for each in own if each.run == result.run and not each.part]
    )


def _row_of(observation: Observation) -> CoverageRow:
    return CoverageRow(observation.step.service, observation.dependency, observation.question, CLEAR)


def _is_about(test: PlannedTest, row: CoverageRow) -> bool:
    """A step that covers all calls has rows for each caller and dependency."""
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


def _from_single_calls(
    test: PlannedTest, report: Report, observations: Sequence[Observation]
) -> ResultOfTest:
    """Reads a question about lost responses from the single calls of the same two services that got this fault."""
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


def _with_figures_of_store(result: ResultOfTest, row: FailureRow) -> ResultOfTest:
    return replace(
        result,
        run=row.run,
        recovery_time=row.writes_stopped if row.resumed and not row.in_doubt else None,
        has_recovered=row.resumed,
        lost=row.lost,
        written=row.acknowledged,
    )


def _with_figures_of_journeys(result: ResultOfTest, observations: Sequence[Observation]) -> ResultOfTest:
    """Adds the longest recovery of any journey under these faults of one run, and the writes that they lost."""
    journeys = [journey for observation in observations for journey in observation.journeys]
    if not journeys:
        return result
    has_recovered = all(journey.under.recovered for journey in journeys)
    is_known = has_recovered and not any(observation.recovery_doubt for observation in observations)
    longest = max(journey.under.time_to_recover_from_injected or 0.0 for journey in journeys)
    checked = [
        journey for journey in journeys if any(effect.acknowledged for effect in journey.whole.effects)
    ]
    return replace(
        result,
        recovery_time=longest if is_known else None,
        has_recovered=has_recovered,
        lost=sum(journey.under.lost for journey in checked) if checked else None,
        written=sum(max(journey.under.passes - journey.failed, journey.under.lost) for journey in checked),
    )
