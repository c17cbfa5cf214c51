"""What the runs so far say of each arrow's timeout, and which silent faults must wait for a missing one."""

from collections import Counter
from collections.abc import Sequence

from engine.assessment import kinds, paths
from engine.assessment.diagnosis import rule_checks
from engine.assessment.plan_parts import HANGING, Plan, Step, Try
from engine.assessment.questions import Trait, get_question
from engine.assessment.signs.observations import list_observations
from engine.assessment.timeouts import observed, steps
from engine.judge.result_parts.call_result import CallsUnderFault
from engine.records.causes import Cause, Reason

WAITS = (
    Reason("Making more calls hang would only show the same missing timeout.", Cause.NO_TIMEOUT),
    "Set the timeout, and assess again.",
)
CONFIRMING = 2  # runs


class Timeouts:
    """`runs` are the tries, each with its step."""

    def __init__(self, plan: Plan, runs: Sequence[tuple[Step, Try]]) -> None:
        self.missing = _arrows_without_timeout(
            plan, [one for step, one in runs if steps.is_timeouts_step(step) or HANGING in step.asked]
        )
        held = [
            call
            for step, one in runs
            if steps.is_timeouts_step(step) and one.result.ending == "finished"
            for call in observed.held_calls(step, one.result)
        ]
        self.given_up = {call.arrow for call in held if call.calls.gave_up}
        # The calls of one program share its threads, so one arrow stands for the others.
        self._may_cascade = {
            call.caller: call.dependency
            for call in reversed(held)
            if call.arrow in self.missing and _has_bystander(plan, call.caller, call.calls)
        }

    def needless_hangs(self, plan: Plan) -> list[tuple[Step, str]]:
        """Returns the steps of `plan.fallbacks` that a held call has made needless."""
        hangs = (s for s in plan.steps if HANGING in s.asked and s.only([HANGING]).key in plan.fallbacks)
        return [
            (step, HANGING)
            for step in hangs
            if (step.service, step.dependency) in self.given_up | self.missing
        ]

    def waits(self, step: Step, question: str) -> bool:
        """Returns whether to postpone a fault that makes calls hang, since no caller has a timeout yet."""
        is_silent = get_question(question).traits & (Trait.SILENT | Trait.SILENCES_OPEN)
        if not is_silent or steps.is_timeouts_step(step) or not step.callers:
            return False
        if question == HANGING and self._may_cascade.get(step.service) == step.dependency:
            return False
        return all((caller, step.dependency) in self.missing for caller in step.callers)


def _arrows_without_timeout(plan: Plan, hangs: Sequence[Try]) -> set[paths.Call]:
    history = [each for each in list_observations(plan, hangs) if not each.has(Trait.BLOCKS_CONNECTS)]
    shown: Counter[paths.Call] = Counter()
    for observation in history:
        for sign in rule_checks.check(observation, history, kinds.NO_TIMEOUT).signs:
            shown[sign.finding.service, sign.finding.dependency] += CONFIRMING if sign.is_certain else 1
    return {arrow for arrow, runs in shown.items() if runs >= CONFIRMING}


def _has_bystander(plan: Plan, caller: str, calls: CallsUnderFault) -> bool:
    """Returns whether some journey may never make these calls. Only such a journey can show a cascade."""
    if len(plan.journeys) < 2 or paths.in_background(plan, caller):
        return False
    return not (calls.journeys and all(own.usual for own in calls.journeys))
