"""The step that fails each call, and the questions that its run makes needless."""

from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import replace

from engine.assessment.plan_parts import EACH_CALL, LOST_RESPONSE, Plan, Step, Try, active_limit
from engine.formats.json_object import Json
from engine.judge.result import Result
from engine.judge.result_parts import traced_calls
from engine.target.disturbances import RESPONSE_LOST

FAULT = "fail-call"
RECOVERY_TIMEOUT = "20s"  # the tries have waited for a broken application themselves


def is_call_step(step: Step) -> bool:
    return step.key == EACH_CALL


def arrow_of(step: Step, fault: Json) -> tuple[str, str]:
    """Returns the caller and the dependency whose calls the fault hits."""
    return fault.get("service", step.service), fault[FAULT]["to"]


def share_time_limits(step: Step, recovery: float) -> Step:
    """Shortens the step, whose faults run together and share one limit and one `recovery` wait in seconds."""
    duration = round(step.duration - (len(step.questions) - 2) * recovery, 1)
    return replace(
        step,
        document={**step.document, "recovery": {**step.document["recovery"], "timeout": RECOVERY_TIMEOUT}},
        duration=duration,
        longest=round(duration + max(map(active_limit, step.document["faults"])), 1),
    )


def narrow_step(step: Step, services: Collection[str], entries: Sequence[str] = ()) -> Step | None:
    """Returns the step with only the faults on calls from or to `services` (all if empty), or None.

    With `entries`, only those calls are tried.
    """
    faults = [
        {**fault, FAULT: {**fault[FAULT], "only": [*entries]}} if entries else fault
        for fault in step.document["faults"]
        if not services or {*arrow_of(step, fault)} & {*services}
    ]
    return with_faults(step, faults)


def with_faults(step: Step, faults: list[Json]) -> Step | None:
    """Returns the step with only these faults and their share of its duration, or None without any."""
    share = (len(faults) + 2) / (len(step.questions) + 2)
    part = replace(
        step,
        questions={f"f{i}": step.asked[0] for i in range(len(faults))},
        document={**step.document, "faults": faults},
        callers=tuple(dict.fromkeys(arrow_of(step, fault)[0] for fault in faults)),
        duration=round(step.duration * share, 1),
    )
    return part if faults else None


def rows_of(arrow: traced_calls.CallArrow, result: Result) -> list[traced_calls.TracedCall]:
    return [
        row
        for row in result.traced_calls
        if (row.service, row.dependency) == (arrow.service, arrow.dependency)
    ]


def replaces_lost_response(arrow: traced_calls.CallArrow, rows: Sequence[traced_calls.TracedCall]) -> bool:
    """Returns whether the call table makes the lost-response question needless: the passes agree, and each response that
    may confirm a write was lost with a clear result.
    """
    own = [row for row in rows if row.journey]
    results = (each for row in own if row.writes or not row.protocol for each in row.results)
    is_decided = all(
        each.level not in (traced_calls.DOUBT, traced_calls.UNTESTED)
        for each in results
        if each.fault == RESPONSE_LOST
    )
    return bool(own) and arrow.steady and not arrow.narrowed and is_decided


def replaced_questions(plan: Plan, tries: Iterable[Try]) -> Iterator[tuple[Step, str]]:
    """Yields each step with the question that the call table has answered, so that it needs no run."""
    arrows = {
        (arrow.service, arrow.dependency)
        for one in tries
        if one.result.ending == "finished"
        for arrow in one.result.traced_arrows
        if replaces_lost_response(arrow, rows_of(arrow, one.result))
    }
    steps = (step for step in plan.steps if (step.service, step.dependency) in arrows)
    return ((step, LOST_RESPONSE) for step in steps if LOST_RESPONSE in step.asked)


def callers_left_broken(result: Result) -> tuple[str, ...]:
    """Returns the callers that stayed broken after a failed call, which ended the tries."""
    rows = (row for row in result.traced_calls for each in row.results for p in each.problems if p.is_lasting)
    return tuple(dict.fromkeys(row.service for row in rows))
