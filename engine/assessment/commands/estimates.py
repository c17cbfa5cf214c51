"""How long an assessment takes. Faults end when they have their answer, so that depends on the application."""

import math
from collections.abc import Sequence
from dataclasses import replace
from itertools import pairwise
from typing import NamedTuple

from engine.assessment.plan_parts import CHECK, Plan, Step, Try

PREFLIGHT = 2.0  # seconds of a run that its duration leaves out
QUICKEST = 0.4  # times the usual duration
TRUST = 60.0  # seconds of runs that weigh as much as the plan, so that one step is not taken as the rule
SETBACK = (
    180.0  # seconds for one fault that leaves the application broken: recovery timeout, checks and a restart
)
OUTAGE = 90.0  # seconds that one broken application usually costs


def duration_bounds(steps: Sequence[Step]) -> tuple[float, float]:
    """Returns the shortest and the longest duration. The longest allows for one setback and one repeated step."""
    limits = [max(step.longest, step.duration) for step in steps]
    longest = sum(limits) + max(limits) + SETBACK if steps else 0.0
    return round(QUICKEST * sum(step.duration for step in steps), 1), round(longest, 1)


def with_steps(plan: Plan, steps: Sequence[Step]) -> Plan:
    """Returns the plan with these steps, and with their usual, shortest and longest duration."""
    shortest, longest = duration_bounds(steps)
    usual = round(sum(step.duration for step in steps), 1)
    return replace(plan, steps=tuple(steps), duration=usual, shortest=shortest, longest=longest)


class TimedRun(NamedTuple):
    """A run, with the seconds that it has taken."""

    step: Step
    took: float
    is_whole: bool  # it has ended, after all its faults


def time_run(step: Step, one: Try) -> TimedRun:
    result = one.result
    is_whole = result.ending == "finished" and len(result.faults) >= len(step.questions)
    return TimedRun(step, one.took or (result.duration or 0.0) + PREFLIGHT, is_whole)


def measured_pace(runs: Sequence[TimedRun]) -> float:
    """Returns the real seconds for each planned one, by the runs so far.

    A repair takes time and advances nothing, and a run that ended early has not covered its whole step.
    Checks in a row wait for a person, which says nothing about the speed.
    """
    runs = [
        *runs[:1],
        *(run for before, run in pairwise(runs) if not before.step.key == run.step.key == CHECK),
    ]
    behind = sum(
        run.step.duration if run.is_whole else min(run.step.duration, run.took)
        for run in runs
        if run.step.questions
    )
    return (sum(run.took for run in runs) + TRUST) / (behind + TRUST)


def seconds_left(ahead: float, runs: Sequence[TimedRun] = (), time_limit: float = 0.0) -> float:
    """Estimates the real seconds for `ahead` planned seconds, by the pace so far and within the time limit."""
    expected = ahead * measured_pace(runs)
    return min(expected, max(0.0, time_limit - sum(run.took for run in runs))) if time_limit else expected


def format_rounded(seconds: float) -> str:
    """Formats 47 as `50 s` and 380 as `7 min`. Runs are more often late than early, so minutes round up."""
    return f"{math.ceil(seconds / 60)} min" if seconds >= 95 else f"{round(seconds, -1):.0f} s"


def format_estimate(seconds: float) -> str:
    """Formats seconds as in `about 4 min`."""
    return f"about {format_rounded(max(seconds, 10.0))}" if seconds else "0 s"


def describe_duration(steps: Sequence[Step], time_limit: float = 0.0) -> str:
    return format_estimate(seconds_left(sum(step.duration for step in steps), time_limit=time_limit))


def explain_extra_time(space: str = " ") -> str:
    """Says what the estimated duration leaves out. `space` goes between the number and its unit."""
    return f"Each fault that leaves the application broken adds about {OUTAGE:g}{space}s."
