"""Builds the whole coverage table of an assessment from its plan, its runs and their observations."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.assessment import questions, rules
from engine.assessment.commands import changes
from engine.assessment.coverage import observed, planned, single_calls
from engine.assessment.coverage.table import Table, row_of
from engine.assessment.plan_parts import HANGING, NotTested, Plan
from engine.assessment.progress import course
from engine.assessment.progress.course_record import Record
from engine.assessment.progress.question_answers import reasons_unanswered
from engine.assessment.result import CLEAR, LEFT_OUT, UNKNOWN, CoverageRow
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.reading import Reading
from engine.assessment.timeouts import steps as held_calls
from engine.judge.result_parts.journey_result import LOST


def build_table(plan: Plan, record: Record, history: Sequence[Observation], reading: Reading) -> Table:
    lasting = [found for found in reading.findings if rules.get_rule(found.kind).category == rules.RECOVERY]
    breaking = {each.dependency for each in history if any(each.run in found.runs for found in lasting)}
    held = [s for s in plan.steps if held_calls.is_timeouts_step(s) and record.of(s, s.asked[0]).is_answered]
    # These questions are answered without an observation of their own.
    indirect = [*record.replaced, *((step, step.asked[0]) for step in held)]
    proven = {each.step.whole for each in history if not each.is_hardly_hit}
    proven |= {step.whole for step in plan.steps if all((step, name) in indirect for name in step.asked)}

    unanswered = course.open_rows(plan, record, proven, breaking)
    explained = {(row.service, row.dependency, row.question) for row in unanswered}
    explained |= {(step.service, step.dependency, question) for step, question in indirect}
    measured = observed.build_observed_table(history, reading.unconfirmed, breaking)
    rows = [
        *planned.left_out_rows(plan),
        *unanswered,
        *planned.unproven_rows(plan, history, explained, breaking),
        *single_calls.single_call_rows(record.call_results),
        *(CoverageRow(*arrow, s.asked[0], CLEAR) for s in held for arrow in sorted(record.timeouts.given_up)),
        *_replaced_question_rows(record),
        *measured.rows,
        *_search_gap_rows(plan, record),
        *_discarded_loss_rows(record, reading),
    ]
    if not (proven or history) and (plan.steps or not plan.experiments):
        rows.append(planned.obstacle_row(plan, "No fault produced a result."))
    return Table(rows, measured.checks)


def _replaced_question_rows(record: Record) -> Iterator[CoverageRow]:
    """Yields a row for each question that another one made needless. A held call shows only the timeout, so the hang that
    it replaces is listed as not tested.
    """
    for step, question in record.replaced:
        place = step.service, step.dependency, question
        if record.of(step, question).runs:
            continue  # it ran before it became needless
        if question == HANGING:
            row = row_of(NotTested(*place, changes.LEFT_OUT, changes.REMEDY), LEFT_OUT)
            yield replace(row, step=step.only([question]).key)
        else:
            yield CoverageRow(*place, LEFT_OUT, reason="This was already tested by failing single calls.")


def _discarded_loss_rows(record: Record, reading: Reading) -> Iterator[CoverageRow]:
    """Yields a row that blocks a pass for each run that lost data on a busy host.

    Such a run gives no finding, but its clean repeat may be luck.
    """
    if any(finding.is_about(rules.About.LOSSES) for finding in reading.findings):
        return
    reason = "A run lost data while this host was busy. A repeat lost nothing, which may be luck."
    for step, result in record.runs:
        if not (result.unmeasured or result.doubt):
            continue
        marks = (mark for journey in result.journeys for effect in journey.effects for mark in effect.marks)
        lossy = {step.question(mark.fault) for mark in marks if mark.kind == LOST and mark.fault}
        for question, why_spoiled in reasons_unanswered(step, result).items():
            if why_spoiled and question in lossy and record.of(step, question).is_answered:
                gap = NotTested(
                    step.service, step.dependency, question, reason, "Assess again on a less busy host."
                )
                yield row_of(gap, UNKNOWN, blocks_pass=True)


def _search_gap_rows(plan: Plan, record: Record) -> Iterator[CoverageRow]:
    pacing = record.pacing
    for search in questions.searches():
        yield from (row_of(gap, UNKNOWN) for gap in search.not_tested(pacing.plan, pacing.tries))
    if questions.next_search_step(plan, pacing.all_tries):
        yield planned.obstacle_row(plan, course.UNFINISHED_SEARCH)
