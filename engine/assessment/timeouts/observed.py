"""Splits the run that held one call of each arrow: one part for each call that shows a defect."""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from engine.assessment import paths
from engine.assessment.plan_parts import Plan, Step
from engine.assessment.timeouts.steps import arrow_of
from engine.formats.json_object import Json
from engine.judge.calls.call_table import rows
from engine.judge.result import Fault, Result
from engine.judge.result_parts.call_result import CallsUnderFault
from engine.judge.result_parts.journey_result import FAILED, JourneyUnderFault
from engine.target import split_address

ENDLESS = 30.0  # seconds of a wait that the rollback has ended
UNTIL_DEATH = 25.0  # seconds of a wait that the death of its process has ended
SEVERAL = (
    "Several calls of {} waited at once, so their stacks can't be told apart. "
    "Verify the finding to locate the line of code that waits."
)


class HeldCall(NamedTuple):
    caller: str
    dependency: str
    fault: Fault
    calls: CallsUnderFault

    @property
    def arrow(self) -> tuple[str, str]:
        return self.caller, self.dependency

    @property
    def wait(self) -> float:
        """Returns the seconds for which the caller did not give up."""
        calls = self.calls
        return max(calls.waiting_for or 0.0, calls.longest_shared_wait or 0.0, calls.died_after or 0.0)

    @property
    def is_endless(self) -> bool:
        return not self.calls.gave_up and self.wait >= (UNTIL_DEATH if self.calls.died else ENDLESS)


class Part(NamedTuple):
    """`result` is the run as if it had had this fault alone."""

    call: HeldCall
    result: Result


def held_calls(step: Step, result: Result) -> list[HeldCall]:
    planned = dict(zip(step.questions, step.document["faults"], strict=True))
    measured = {calls.fault: calls for calls in result.calls}
    return [
        HeldCall(*arrow_of(step, planned[fault.id]), fault, measured[fault.id])
        for fault in result.faults
        if fault.id in planned and fault.id in measured and fault.state != "stuck"
    ]


def split_by_held_call(plan: Plan, step: Step, result: Result) -> Iterator[Part]:
    """Yields a part of the result for each held call that waited without end or made its caller crash."""
    held = held_calls(step, result)
    for call in held:
        of_caller = [other for other in held if other.caller == call.caller]
        waiting = [other for other in of_caller if other.wait > (other.calls.gave_up_after or 0.0)]
        if call.is_endless and (call.calls.waiting_journey or _blocks_worker(plan, call, waiting)):
            yield Part(call, _narrow_to_waiting_pass(call, result, is_alone=len(waiting) == 1))
        elif _has_caused_exit(call, of_caller, result):
            yield Part(call, _narrow_to_crash(call, result))


def _blocks_worker(plan: Plan, call: HeldCall, waiting: list[HeldCall]) -> bool:
    """Returns whether this is a worker's latest waiting call, which may have blocked the earlier ones' timers."""
    return paths.in_background(plan, call.caller) and call.wait == min(other.wait for other in waiting)


def _has_caused_exit(call: HeldCall, of_caller: list[HeldCall], result: Result) -> bool:
    """Returns whether this held call is the only one that can have made its caller crash."""
    exits = (row for row in result.measurements.get("exits", ()) if row["service"] == call.caller)
    died = [each for each in of_caller if each.calls.died]
    return any(map(rows.is_crash, exits)) and [call] == (died or [e for e in of_caller if e.calls.gave_up])


def _narrow_to_waiting_pass(call: HeldCall, result: Result, *, is_alone: bool) -> Result:
    """Narrows the result to the one pass that waited. The logs are left out, since they tell of other calls."""
    waited = JourneyUnderFault(
        call.fault.id,
        FAILED,
        passes=1,
        availability=0.0,
        p50=None,
        p99=None,
        recovered=True,
        time_to_recover_from_injected=None,
        time_to_recover_from_healed=0.0,
        lost=0,
        duplicated=0,
        probes_stayed_up=None,
        timed_out=1,
        longest=call.wait,
    )
    measured = dict(result.measurements)
    for name, kept in (
        ("logs", [row | {"new": False} for row in measured.get("logs", ())]),
        ("exits", measured.get("exits", []) if call.calls.died else []),
        ("stacks", _stacks_of_call(call, measured.get("stacks", []), is_alone=is_alone)),
    ):
        if name in measured:
            measured[name] = kept
    return replace(
        result,
        faults=(call.fault,),
        calls=(replace(call.calls, journeys=(), waiting_for=None if call.calls.died else call.wait),),
        journeys=tuple(
            replace(journey, faults=(waited,))
            for journey in result.journeys
            if journey.name == call.calls.waiting_journey
        ),
        measurements=measured,
    )


def _stacks_of_call(call: HeldCall, stacks: list[Json], *, is_alone: bool) -> list[Json]:
    """Keeps the threads that waited on a connection to the dependency."""
    if is_alone:
        return stacks

    def is_of_call(row: Json) -> bool:
        peers = row.get("peers") or filter(None, [row.get("peer")])
        return any(split_address(peer)[1] in call.calls.ports for peer in peers)

    kept = [row for row in stacks if "text" not in row or is_of_call(row)]
    return [*kept, {"service": call.caller, "missing": SEVERAL.format(call.caller)}]


def _narrow_to_crash(call: HeldCall, result: Result) -> Result:
    """Narrows the result to this call, and gives it the logs that the run counted for the last fault."""
    began = call.fault.injected_at
    logs = [
        row | {"fault": call.fault.id} if row.get("at", -1) >= began else row
        for row in result.measurements.get("logs", ())
    ]
    return replace(
        result,
        faults=(call.fault,),
        calls=(replace(call.calls, journeys=()),),
        measurements=result.measurements | {"logs": logs},
    )
