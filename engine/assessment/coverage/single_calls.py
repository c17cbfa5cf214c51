"""The coverage rows of the question calls: one for each call and fault."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.assessment.call_question import continuing
from engine.assessment.plan_parts import CALLS, EACH_CALL
from engine.assessment.progress.question_answers import MIN_STALL
from engine.assessment.result import CLEAR, FOUND, LEFT_OUT, UNKNOWN, CoverageRow
from engine.judge.result import Result
from engine.judge.result_parts import traced_calls

STATES = {traced_calls.SOUND: CLEAR, traced_calls.DEFECT: FOUND, traced_calls.RISK: FOUND}  # by level
UNTRIED = (traced_calls.LEFT_OUT, traced_calls.PENDING)
MISSED = (traced_calls.NOT_HIT, traced_calls.OTHER_TRAFFIC)


def row_of(call: traced_calls.TracedCall, result: traced_calls.CallResult) -> CoverageRow:
    state = STATES.get(result.level, UNKNOWN)
    return CoverageRow(
        call.service,
        call.dependency,
        CALLS,
        state,
        journey=call.journey,
        call=call.entry(result.fault),
        step=EACH_CALL,
        reason=result.label if state == UNKNOWN else "",
    )


def single_call_rows(results: Sequence[Result]) -> Iterator[CoverageRow]:
    """Yields a coverage row for each call and fault. None blocks a pass if a call broke the application."""
    chain, calls = continuing.continued_runs(results), continuing.merged_call_table(results)
    is_broken = any(map(continuing.breaking_calls, chain))
    was_busy = any(map(_was_busy, chain[-1:]))
    for call in calls:
        for result in call.results:
            row = row_of(call, result)
            if result.result in UNTRIED and is_broken:
                yield replace(row, state=LEFT_OUT)
            else:
                may_hide = _may_hide_defect(call, result, calls, was_busy=was_busy)
                yield replace(row, blocks_pass=may_hide and not is_broken)
    arrows = {(arrow.service, arrow.dependency): arrow for result in chain for arrow in result.traced_arrows}
    for place, arrow in arrows.items():
        if not arrow.traced:
            reason = "The journey's calls were not traced."
            yield CoverageRow(*place, CALLS, UNKNOWN, reason=reason, blocks_pass=not is_broken)


def _may_hide_defect(
    call: traced_calls.TracedCall,
    result: traced_calls.CallResult,
    calls: Sequence[traced_calls.TracedCall],
    *,
    was_busy: bool,
) -> bool:
    """Returns whether more time or a quiet host might have turned this result into a new finding."""
    if result.level == traced_calls.DOUBT:
        new = [problem for problem in result.problems if not _is_confirmed(problem.kind, call, calls)]
        return any(was_busy or problem.agreeing == result.tries for problem in new)
    if result.result in MISSED:
        return was_busy and bool(call.journey)
    return result.result in (*UNTRIED, traced_calls.UNSETTLED)


def _is_confirmed(kind: str, call: traced_calls.TracedCall, calls: Sequence[traced_calls.TracedCall]) -> bool:
    """Returns whether another call between the same services has already shown this kind of finding."""
    return any(
        problem.kind == kind and problem.level != traced_calls.DOUBT
        for other in calls
        if (other.service, other.dependency) == (call.service, call.dependency)
        for result in other.results
        for problem in result.problems
    )


def _was_busy(result: Result) -> bool:
    return bool(result.doubt) or any(gap.to - gap.from_ >= MIN_STALL for gap in result.unmeasured)
