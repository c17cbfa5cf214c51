"""Counts the acknowledged writes of a run, and those that it lost."""

from typing import NamedTuple

from engine.judge.result import Result


class Writes(NamedTuple):
    lost: int | None  # None if the run did not count them
    acknowledged: int


def count(result: Result) -> Writes:
    """Returns the figures of the workload or the data check that has lost the most writes for certain."""
    effects = (effect for journey in result.journeys for effect in journey.effects)
    counts = [Writes(effect.certainly_lost, effect.acknowledged) for effect in effects]
    if operations := result.operations:
        counts.append(Writes(operations.lost, operations.acknowledged or 0))
    known = (writes for writes in counts if writes.acknowledged and writes.lost is not None)
    return max(known, default=Writes(None, 0))
