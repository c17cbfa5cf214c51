"""The search for the weakest point of a service: which faults of an experiment break what is expected, and how few suffice.

First, random schedules of the faults are tried. As soon as one fails, faults are left out and shortened for as long as
it still fails. This is the greedy form of delta debugging (A. Zeller and R. Hildebrandt, Simplifying and Isolating
Failure-Inducing Input, 2002).
"""

import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace

from engine.experiment import Step, losses
from engine.experiment.reader import format_duration
from engine.formats.text import count, join
from engine.records.verdict import Verdict, worst
from engine.target import Target

Schedule = tuple[Step, ...]
MAX_DRAWS = 1000  # random schedules that are looked at for one that is new and possible
SHORTEST = 1.0  # seconds; a fault is not made shorter than this


@dataclass(frozen=True)
class Try:
    schedule: Schedule
    verdict: Verdict


def why_not_searchable(faults: Schedule) -> str:
    if any(step.during for step in faults):
        return "A search reorders and removes faults, so it does not support `during`. Use `at` to make the faults overlap."
    if any(step.loss or losses.is_open(step) for step in faults):
        return "A search reorders and removes faults, so it does not support a lost zone or host. Use `kill` instead."
    return ""


def next_schedule(
    faults: Schedule, tries: Sequence[Try], seed: str, possible: Callable[[Schedule], bool]
) -> Schedule | None:
    """Returns the schedule to try after `tries`, which begin with the oldest, or None if nothing is left.

    `faults` are those of the experiment. The same `seed` and the same outcomes lead to the same schedules.
    """
    smallest = weakest(tries)
    options = _smaller_schedules(smallest) if smallest else _draw_schedules(faults, random.Random(seed))
    tried = [one.schedule for one in tries]
    return next((schedule for schedule in options if schedule not in tried and possible(schedule)), None)


def weakest(tries: Sequence[Try]) -> Schedule | None:
    """Returns the smallest schedule that failed, or None. That is the latest, since schedules only shrink."""
    return next((one.schedule for one in reversed(tries) if one.verdict is Verdict.VIOLATED), None)


def verdict_of(tries: Sequence[Try]) -> Verdict:
    """Returns the worst verdict of the runs, since an inconclusive one may hide the weakness."""
    return worst(one.verdict for one in tries)


def is_smallest(tries: Sequence[Try]) -> bool:
    """Returns whether a schedule failed, while each variant with one fault removed or halved passed."""
    return verdict_of(tries) is Verdict.VIOLATED and set(_verdicts_of_smaller(tries)) <= {Verdict.HELD}


def conclusion(tries: Sequence[Try], max_runs: int) -> str:
    """Returns the closing message of a finished search."""
    runs, verdict = count(len(tries), "run"), verdict_of(tries)
    if verdict is Verdict.HELD:
        return f"None of {runs} failed."
    if not tries:
        return "Inconclusive: no combination of these faults could run. Check the experiment's plan."
    if verdict is Verdict.UNKNOWN:
        unknown = sum(one.verdict is Verdict.UNKNOWN for one in tries)
        return f"Inconclusive: {unknown} of {runs} gave no verdict. Fix the cause that they name, and search again."
    if is_smallest(tries):
        return f"The smallest set of faults that causes a failure, found in {runs}."
    if None not in _verdicts_of_smaller(tries):
        why = "a run with fewer or shorter faults was inconclusive"
    elif len(tries) >= max_runs:
        why = f"the search reached its limit of {runs} before it had tried them"
    else:
        why = "not all of them could run"
    return f"These faults cause a failure. Smaller ones may too: {why}."


def _verdicts_of_smaller(tries: Sequence[Try]) -> list[Verdict | None]:
    """Returns the verdict of each schedule that is one step smaller than the weakest, or None if it was not tried."""
    return [
        next((one.verdict for one in tries if one.schedule == smaller), None)
        for smaller in _smaller_schedules(weakest(tries) or ())
    ]


def in_words(schedule: Schedule, target: Target) -> str:
    """Returns words such as `kill api1 for 5s and pause api2 for 3s after 2s`."""
    return join([f"{step.announced(target)} {_describe_times(step)}" for step in schedule])


def _describe_times(step: Step) -> str:
    return f"for {format_duration(step.duration)}{f' after {format_duration(step.at)}' if step.at else ''}"


def _draw_schedules(faults: Schedule, dice: random.Random) -> Iterator[Schedule]:
    """Yields random subsets of `faults`, shortened and moved in time. They often start together, to harm most."""
    end = max((step.at + step.duration for step in faults), default=0.0)
    for _ in range(MAX_DRAWS if faults else 0):
        steps = dice.sample(faults, dice.randint(1, len(faults)))
        shortened = [_with_duration(step, step.duration * dice.choice((0.5, 1.0, 1.0))) for step in steps]
        starts = [min(dice.choice((0.0, 0.0, 0.25, 0.5)) * end, end - step.duration) for step in shortened]
        yield _order_from_zero(
            replace(step, at=round(start, 1)) for step, start in zip(shortened, starts, strict=True)
        )


def _smaller_schedules(schedule: Schedule) -> Iterator[Schedule]:
    """Yields the schedule without each of its faults, and then with each lasting half as long."""
    for i in range(len(schedule) if len(schedule) > 1 else 0):
        yield _order_from_zero(schedule[:i] + schedule[i + 1 :])
    for i, step in enumerate(schedule):
        if (shorter := _with_duration(step, step.duration / 2)) != step:
            yield _order_from_zero((*schedule[:i], shorter, *schedule[i + 1 :]))


def _with_duration(step: Step, seconds: float) -> Step:
    """Returns the step with this duration. A repeating step is unchanged, since its periods have to fit."""
    if step.rhythm or step.duration <= SHORTEST:
        return step
    return replace(step, duration=round(max(seconds, SHORTEST), 1))


def _order_from_zero(steps: Iterable[Step]) -> Schedule:
    """Sorts the steps by their start, and shifts them so that the first begins at once."""
    by_start = sorted(steps, key=lambda step: step.at)
    return tuple(replace(step, at=round(step.at - by_start[0].at, 1)) for step in by_start)
