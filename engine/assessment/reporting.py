"""The report of an assessment, finished or not."""

from collections.abc import Sequence
from dataclasses import replace

from engine.assessment import (
    _checking,
    _coverage,
    _evidence,
    _wording,
    course,
    gaps,
    matrix,
    observations,
    questions,
    reading,
    rules,
)
from engine.assessment._call_question import continuing
from engine.assessment._timeouts import known
from engine.assessment._timeouts import steps as held_calls
from engine.assessment.course_record import Record
from engine.assessment.plan_parts import CONTINUE, OF_ALL_ARROWS, NotTested, Plan, Try
from engine.assessment.result import Finding, Report
from engine.judge._call_table import traced_calls, with_call_name
from engine.verdict import Verdict


def report(plan: Plan, tries: Sequence[Try]) -> Report:
    every = _checking.FixedHistory(observations.observations(plan, tries))
    findings, unconfirmed = read = reading.read(every)
    cells = tuple(matrix.cells(plan, every))
    answered = {seen.step.whole for seen in every if not seen.is_hardly_hit}
    record = Record(plan, tries)
    replaced = record.replaced
    answered |= {step.whole for step, _ in replaced if len(step.asked) == 1}
    needless = [NotTested(step.service, step.dependency, question, "") for step, question in replaced]
    # A sound application leaves this step without an observation.
    for step in filter(held_calls.is_step, plan.steps):
        if record.of(step, step.asked[0]).is_answered:
            answered.add(step.key)
            needless.append(NotTested(step.service, step.dependency, step.asked[0], ""))
    lasting = [found for found in findings if rules.named(found.kind).category == rules.RECOVERY]
    breaking = {seen.dependency for seen in every if any(seen.run in found.runs for found in lasting)}
    pacing = record.pacing
    left_out = course.left_out(plan, tries)
    not_tested = [
        *plan.not_tested,
        *left_out,
        *gaps.unproven(plan, every, [*left_out, *needless]),
        *gaps.of_measurements(plan, every),
        *(gap for search in questions.searches() for gap in search.not_tested(pacing.plan, pacing.tries)),
    ]
    has_waiting = any((gap.reason, gap.remedy) == known.WAITS for gap in left_out)
    with_table = {seen.run for seen in every if seen.part}
    table = continuing.table(
        [one.result for one in tries if one.run in with_table and one.result.traced_arrows]
    )
    latest = _checking.last_runs(_checking.check_all(every))
    is_undecided = any(found.dependency not in breaking for found in unconfirmed) or any(
        gap.is_inconclusive for checked in latest for gap in checked.gaps
    )
    is_complete = (
        bool(answered or every) and not is_undecided and course.is_complete(plan, tries, answered, breaking)
    )
    return concluded(
        Report(
            plan.entry,
            tuple(_with_waiting_call(_evidence.explained(finding, every), table) for finding in findings),
            cells,
            tuple(dict.fromkeys(not_tested)),
            arrows=tuple(matrix.arrows(plan, cells)),
            complete=is_complete
            and not questions.next_search_step(plan, tries)
            and not _misses_all_calls(plan),
            unconfirmed=tuple(unconfirmed),
            tested=tuple(gaps.fully_measured(every)),
            pace=pacing.sentence,
            max_rate=pacing.max_rate,
            check_interval=pacing.check_interval,
            kinds=_coverage.states(read, latest, plan, has_waiting=has_waiting),
            fail_on=plan.fail_on,
            cleared=tuple(dict.fromkeys(cleared for checked in latest for cleared in checked.cleared)),
            calls=tuple(row.public() for row in table),
        )
    )


def _with_waiting_call(finding: Finding, table: Sequence[traced_calls.TracedCall]) -> Finding:
    """A hang stops a request at its first call to the dependency, so later calls did not wait."""
    arrow = finding.service, finding.dependency
    own = [row for row in table if (row.service, row.dependency) == arrow and row.journey == finding.journey]
    first = min(own, key=lambda row: row.at, default=None)
    if first and rules.named(finding.kind).fits_deadline(first.deadline):
        return replace(finding, text=with_call_name(finding.text, first))
    return finding


def _misses_all_calls(plan: Plan) -> bool:
    """Whether calls were to be tested, and only the nodes of the entry service can be."""
    impossible = (gap for gap in plan.not_tested if gap not in plan.unlisted and gap.action != CONTINUE)
    has_calls = any(gap.service != gap.dependency for gap in impossible)
    return has_calls and all(
        step.dependency == plan.entry and step.key not in OF_ALL_ARROWS for step in plan.steps
    )


def concluded(report: Report) -> Report:
    """The report with its verdict and headline. Findings that a baseline has don't count."""
    untested = f" · {len(report.not_tested):,} not tested" if report.not_tested else ""
    otherwise = Verdict.HELD if report.complete else Verdict.UNKNOWN
    verdict = Verdict.VIOLATED if any(map(report.fails_on, report.findings)) else otherwise
    return replace(report, verdict=verdict, headline=_wording.summary(report) + untested)
