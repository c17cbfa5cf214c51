"""An outage goes on until a health check notices it. Where the checks have missed one, later outages don't wait."""

from collections.abc import Sequence
from dataclasses import replace

from engine.assessment import paths
from engine.assessment.plan_parts import Plan, Step
from engine.experiment.until import Until
from engine.formats.json_object import Json
from engine.judge.result import Result
from engine.judge.result_parts.journey_result import FAILED

PROOF = 8.0  # seconds of an outage that no check has noticed


def drop_wait_for_detection(plan: Plan, step: Step, runs: Sequence[tuple[Step, Result]]) -> Step:
    """Stops the step's faults from waiting for a health check, once the checks have missed an outage.

    The wait stays where a longer fault may show more: a fallback needs time to set in, and the client of a store may give
    up or back off only after some seconds.
    """
    is_of_calls = step.service != step.dependency
    has_client_state = is_of_calls and paths.service(plan, step.dependency).kind != "http"
    chain = paths.path(plan, plan.entry, step.service) or []
    may_fall_back = any(step.dependency in service.optional for service in plan.services)
    if (
        has_client_state
        or may_fall_back
        or paths.first_optional(plan, chain)
        or not step.document.get("faults")
    ):
        return step
    if not any(_has_missed_outage(result) for _, result in runs):
        return step
    return replace(
        step, document={**step.document, "faults": list(map(_remove_until_detected, step.document["faults"]))}
    )


def _has_missed_outage(result: Result) -> bool:
    """Returns whether journeys mostly failed under a long fault while all health checks passed."""
    long = {f.id for f in result.faults if (f.healing_at or 0.0) - f.injected_at >= PROOF}
    return any(
        under.fault in long and under.impact == FAILED and under.probes_stayed_up and not under.timed_out
        for journey in result.journeys
        for under in journey.faults
        if (under.availability or 0.0) < 0.5
    )


def _remove_until_detected(fault: Json) -> Json:
    until = Until.read(fault["until"]) if "until" in fault else Until()
    return {**fault, "until": replace(until, detected=False).text()} if until.detected else fault
