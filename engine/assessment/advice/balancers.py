"""Finds a balancer that kept users from a node that was up."""

from dataclasses import replace

from engine.assessment.advice import libraries
from engine.assessment.advice.advice import Advice
from engine.faults import FaultTrait
from engine.judge.result import Result

LATE = 1.0  # seconds after the rollback


def advise_on_skipped_nodes(result: Result) -> Advice | None:
    """Returns the fix for a balancer that logged having no node left while a node was up, or None."""
    if not (users := result.users) or not users.errors:
        return None
    for fault in result.faults:
        since = fault.injected_at
        if not fault.has(FaultTrait.STARTS_NODE) or fault.has(
            FaultTrait.LEAVES_DOWN | FaultTrait.STARTS_IN_INJECTION
        ):
            if fault.healed_at is None:
                continue
            since = fault.healed_at + LATE
        for row in result.measurements.get("logs", ()):
            is_late = row.get("new") and row.get("fault") == fault.id and row.get("last_at", 0.0) >= since
            if is_late and (advice := libraries.fix_for_skipped_nodes(row.get("text", ""))):
                return replace(advice, service=row["service"])
    return None
