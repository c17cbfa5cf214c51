"""How long an assessment takes. Faults end when they have their answer, so that depends on the application."""

import math
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from typing import NamedTuple

from engine.assessment.plan_parts import CHECK, Plan, Step

QUICKEST = 0.4  # times the usual duration
TRUST = (
    120.0  # seconds of runs that weigh as much as the plan, so that one slow step is not taken as the rule
)
SETBACK = (
    180.0  # seconds for one fault that leaves the application broken: recovery timeout, checks and a restart
)
SLOWEST = 6.0  # times the planned duration, for an application that stays broken after many faults
MARGIN = 1.5  # times the measured duration, since later steps may meet timeouts that earlier ones did not
OUTAGE = 90.0  # seconds that one broken application usually costs
SOUND = 1.3  # times the planned duration, for an application without defects


def bounds(steps: Sequence[Step]) -> tuple[float, float]:
    """Returns the shortest and the longest duration. The longest allows for one setback and one repeated step."""
    limits = [max(step.longest, step.duration) for step in steps]
    longest = sum(limits) + max(limits) + SETBACK if steps else 0.0
    return round(QUICKEST * sum(step.duration for step in steps), 1), round(longest, 1)


def with_steps(plan: Plan, steps: Sequence[Step]) -> Plan:
    shortest, longest = bounds(steps)
    usual = round(sum(step.duration for step in steps), 1)
    return replace(plan, steps=tuple(steps), duration=usual, shortest=shortest, longest=longest)


class Estimate(NamedTuple):
    """Seconds. Nearly all assessments end between `least` and `most`."""

    least: float
    likely: float
    most: float

    @property
    def about(self) -> str:
        """`about 4 min`."""
        return f"about {rounded(max(self.likely, 10.0))}"

    def __str__(self) -> str:
        """`2 to 7 min`, or `up to 3 min`."""
        least, most = int(self.least // 60), math.ceil(self.most / 60)
        return f"{least or 'up'} to {most} min" if most else "0 s"


def left(ahead: float, runs: Sequence[tuple[Step, float]] = (), time_limit: float = 0.0) -> Estimate:
    """For the planned seconds `ahead`, at the speed of the `runs` so far. Each has the seconds that it took.

    A repair takes time and advances nothing, and a run that ended early has not covered its whole step.
    Checks in a row wait for a person, which says nothing about the speed.
    """
    runs = [*runs[:1], *(run for before, run in pairwise(runs) if not before[0].key == run[0].key == CHECK)]
    spent = sum(took for _, took in runs)
    behind = sum(min(step.duration, took) for step, took in runs if step.questions)
    least, likely = ahead, ahead * (spent + TRUST) / (behind + TRUST)
    most = ahead * (MARGIN * spent + SLOWEST * TRUST) / (behind + TRUST)
    if time_limit:  # a run that begins just before the limit may end long after it
        rest = max(0.0, time_limit - spent)
        least, most = min(least, rest), min(most, max(likely, rest) + OUTAGE)
    return Estimate(least, likely, most + OUTAGE if ahead > 0 else most)


def rounded(seconds: float) -> str:
    """47 -> `50 s`, 380 -> `7 min`. Runs are late more often than early, so minutes round up."""
    return f"{math.ceil(seconds / 60)} min" if seconds >= 95 else f"{round(seconds, -1):.0f} s"


def in_words(steps: Sequence[Step], time_limit: float = 0.0) -> str:
    return str(left(sum(step.duration for step in steps), time_limit=time_limit))


def explanation(steps: Sequence[Step], space: str = " ") -> str:
    """Says where in the range of `in_words` an assessment ends. `space` stands before each unit."""
    sound = rounded(SOUND * sum(step.duration for step in steps)).replace(" ", space)
    return (
        f"Without defects, the assessment takes about {sound}. "
        f"Each fault that leaves the application broken adds about {OUTAGE:g}{space}s."
    )
