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


def time_of_loss(result: Result) -> float | None:
    """Returns the longest time from the first to the last write that a workload or a data check lost for certain."""
    if not (lost := count(result).lost):
        return None if lost is None else 0.0
    spans = [e.lost_span for journey in result.journeys for e in journey.effects if e.certainly_lost]
    if result.operations and result.operations.lost:
        spans.append(result.operations.lost_span)
    return None if None in spans else max(span or 0.0 for span in spans)
