"""How long an assessment takes. Faults end when they have their answer, so that depends on the application."""

import math
from collections.abc import Sequence

from engine.assessment.plan_parts import Step

QUICKEST = 0.4  # times the usual duration
SETBACK = (
    180.0  # seconds for one fault that leaves the application broken: recovery timeout, checks and a restart
)


def bounds(steps: Sequence[Step]) -> tuple[float, float]:
    """Returns the shortest and the longest duration. The longest allows for one setback and one repeated step."""
    limits = [max(step.longest, step.duration) for step in steps]
    longest = sum(limits) + max(limits) + SETBACK if steps else 0.0
    return round(QUICKEST * sum(step.duration for step in steps), 1), round(longest, 1)


def in_words(steps: Sequence[Step]) -> str:
    """`2 to 14 min`, `20 s to 6 min`."""
    shortest, longest = bounds(steps)
    least = f"{shortest // 60:.0f}" if shortest >= 60 else f"{shortest // 5 * 5 or shortest:.0f} s"
    return f"{least} to {math.ceil(longest / 60)} min" if steps else "0 s"
