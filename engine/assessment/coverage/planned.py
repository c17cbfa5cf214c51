"""The coverage rows of the faults that a plan leaves out, and of its questions without an answer."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from engine.assessment.coverage.table import row_of
from engine.assessment.plan_parts import CONTINUE, OF_ALL_ARROWS, NotTested, Plan, Step
from engine.assessment.progress.course_record import Record
from engine.assessment.questions import is_search
from engine.assessment.result import LEFT_OUT, UNKNOWN, CoverageRow
from engine.assessment.signs.observations import Observation

NOT_REACHED = "The assessment has not reached these faults.", "Resume the assessment.", CONTINUE
UNPROVEN = (
    "The fault had no measured effect, or it was not rolled back.",
    "Open the run to see why, then run it again.",
)


def left_out_rows(plan: Plan) -> Iterator[CoverageRow]:
    """Yields a row for each fault that can't be tested here, or that the options have excluded."""
    chosen = {(step.whole, question) for step in plan.steps for question in step.asked}
    excluded = {
        (step.service, step.dependency, question): step.only([question]).key
        for step in (plan.full.steps if plan.full else ())
        for question in step.asked
        if (step.whole, question) not in chosen
    }
    for gap in plan.not_tested:
        key = excluded.pop((gap.service, gap.dependency, gap.question), "")
        yield replace(row_of(gap, LEFT_OUT), step=key)
    for place, key in excluded.items():
        yield CoverageRow(*place, LEFT_OUT, step=key, reason="Not selected.")
    if not plan.is_list and _misses_all_calls(plan):
        yield obstacle_row(plan, "There are no calls to dependencies that can be tested.")
    if plan.store and plan.steps and not (plan.full or any(step.document["faults"] for step in plan.steps)):
        yield obstacle_row(plan, "No failure can be tested.")


def _misses_all_calls(plan: Plan) -> bool:
    """Returns whether calls were to be tested, but only the nodes of the entry service can be."""
    impossible = (gap for gap in plan.not_tested if gap not in plan.unlisted and gap.action != CONTINUE)
    has_calls = any(gap.service != gap.dependency for gap in impossible)
    return has_calls and all(
        step.dependency == plan.entry and step.key not in OF_ALL_ARROWS for step in plan.steps
    )


def obstacle_row(plan: Plan, reason: str) -> CoverageRow:
    """Returns a row about the whole assessment that keeps it from passing."""
    return CoverageRow(plan.entry, plan.entry, "", UNKNOWN, reason=reason, blocks_pass=True)


def unanswered_rows(
    plan: Plan, record: Record, why: tuple[str, str, str], proven: Collection[str], breaking: Collection[str]
) -> Iterator[CoverageRow]:
    """Yields a row for each planned question without an answer, and for each unfinished step.

    `why` has the reason, remedy and action for questions that no run has reached. `proven` are the keys of the steps that
    proved something. `breaking` are the dependencies with a finding that the application stays broken, which stands for
    their other faults.
    """
    for step in (step for step in plan.steps if not is_search(step)):
        is_excused = step.dependency in breaking and record.breaks(step)
        rows = [
            _unanswered_row(record, step, question, why, is_excused=is_excused)
            for question in step.asked
            if not record.of(step, question).is_answered
        ]
        yield from rows
        is_done = is_excused or (step.whole in proven and not record.open_part(step))
        if not is_done and not any(row.blocks_pass for row in rows):
            reason = (
                "The step is not finished."
                if step.whole in proven
                else "No fault affected enough calls to give a result."
            )
            yield CoverageRow(step.service, step.dependency, "", UNKNOWN, reason=reason, blocks_pass=True)


def _unanswered_row(
    record: Record, step: Step, question: str, why: tuple[str, str, str], *, is_excused: bool
) -> CoverageRow:
    gap = NotTested(step.service, step.dependency, question, *(record.why_unanswered(step, question) or why))
    if is_excused or record.timeouts.waits(step, question):
        row = row_of(gap, LEFT_OUT)
    else:
        row = row_of(gap, UNKNOWN, blocks_pass=not record.is_settled(step, question))
    return replace(row, step=step.only([question]).key)


def unproven_rows(
    plan: Plan,
    history: Sequence[Observation],
    explained: Collection[tuple[str, str, str]],
    breaking: Collection[str] = (),
) -> Iterator[CoverageRow]:
    """Yields a row for each planned question without an observation, unless its place is in `explained`."""
    observed = {(observation.step.whole, observation.question) for observation in history}
    for step in (step for step in plan.steps if not is_search(step)):
        for question in step.asked:
            place = step.service, step.dependency, question
            if (step.whole, question) not in observed and place not in explained:
                row = row_of(
                    NotTested(*place, *UNPROVEN), UNKNOWN, blocks_pass=step.dependency not in breaking
                )
                yield replace(row, step=step.only([question]).key)
