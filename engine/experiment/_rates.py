"""How often a watched service without a probe of its own is checked."""

from collections.abc import Collection, Sequence

from engine.experiment.parts import Step
from engine.target import WORKER, Target

LOW = 0.5  # seconds between two checks
MIN_CHECKS = 4  # at that rate, in the baseline, in each fault and in the stable time


def is_entry(service: Target, callers: Collection[str], services: Sequence[Target]) -> bool:
    """Returns whether the service's checks may stand for users: it takes requests, and no caller does."""
    answering = {other.name for other in services if other.kind != WORKER}
    return service.name in answering and answering.isdisjoint(callers)


def is_too_short(faults: Sequence[Step], baseline: float, stable: float) -> bool:
    """Returns whether a part of the run could fall between two checks at the low rate."""
    shortest = min(baseline, stable, *(step.duration for step in faults))
    return shortest < MIN_CHECKS * LOW or any(step.rhythm for step in faults)
