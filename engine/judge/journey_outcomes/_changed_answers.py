"""Finds the good answers under a fault that lack what all answers without a fault had."""

from collections.abc import Iterator
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from engine.journeys import recorded
from engine.journeys.answers import LOSSES
from engine.judge.recording import Recording
from engine.judge.result import Fault
from engine.judge.result_parts.journey_result import ChangedAnswers, FailedRequest, JourneyUnderFault
from engine.runtime.clock import NS

MIN_USUAL = 3  # answers before the first fault
MIN_CHANGED, MIN_SHARE = 2, 0.75  # of the answers under a fault
MIN_STREAK = 6  # changed answers at the end of a fault that are enough too, as after a cache has expired
INJECTING = NS // 2  # before its recorded time, in which a fault may already take effect
RECOVERING = NS  # after the first whole answer, in which other workers may still lack the dependency

Rows = NDArray[np.void]  # of `recorded.SHAPE`


class Answers:
    """The shapes of one journey's answers."""

    def __init__(self, run: Recording, journey: int) -> None:
        self._run = run
        self._examples = recorded.examples(run.directory, journey)
        rows = np.sort(recorded.shapes(run.directory, journey), order="began")
        steps = {int(step): rows[rows["step"] == step] for step in np.unique(rows["step"])}
        self._steps = {
            step: own
            for step, own in steps.items()
            if (own["ended"] < run.first_injection).sum() >= MIN_USUAL
        }
        self._varying = {
            step: _union_of_shapes(own[own["ended"] < run.first_injection - INJECTING])
            for step, own in self._steps.items()
        }

    @property
    def varying(self) -> dict[str, list[int]]:
        """Returns, for each kind of loss, the steps whose answers showed it even before the faults."""
        steps = {loss: [i for i, own in self._varying.items() if own & bits] for loss, bits in LOSSES.items()}
        return {loss: own for loss, own in steps.items() if own}

    def added_to(self, under: JourneyUnderFault, fault: Fault) -> JourneyUnderFault:
        """Returns `under` with the first step whose answers the fault changed, and an example."""
        under = replace(under, answers_compared=bool(self._steps))
        for step in self._steps:
            for changed, rows in self._changes(step, fault):
                return replace(under, changed_answers=changed, changed_answer=self._example(step, rows))
        return under

    def _changes(self, step: int, fault: Fault) -> Iterator[tuple[ChangedAnswers, Rows]]:
        """Yields what the step's answers lacked only under the fault, with those answers, the gravest first."""
        run, rows = self._run, self._steps[step]
        over = fault.healing_at or fault.healed_at
        start, end = run.ns(fault.injected_at), run.ns(over) if over else run.end
        following = min((began - INJECTING for began, _ in run.windows if began > end), default=run.end)
        during = rows[(rows["began"] >= start) & (rows["ended"] <= end)]
        after = rows[(rows["began"] > end) & (rows["ended"] < following)]
        lost_before = _union_of_shapes(rows[rows["ended"] < start - INJECTING][-1:])
        new = _union_of_shapes(during) & ~self._varying[step] & ~lost_before
        for bit in (1 << i for i in range(new.bit_length()) if new >> i & 1):
            lacks = (during["shape"] & bit) != 0
            is_usual = lacks.sum() >= MIN_CHANGED and lacks.mean() >= MIN_SHARE
            whole = after["began"][(after["shape"] & bit) == 0]
            recurs = len(whole) and _union_of_shapes(after[after["began"] > whole[0] + RECOVERING]) & bit
            if (is_usual or lacks[-MIN_STREAK:].sum() == MIN_STREAK) and not recurs:
                loss = next(loss for loss, bits in LOSSES.items() if bit & bits)
                yield ChangedAnswers(step, loss, int(lacks.sum()), len(during)), during[lacks]

    def _example(self, step: int, rows: Rows) -> FailedRequest | None:
        """Returns a recorded answer shaped like `rows`. Its pass may have begun just before the injection."""
        every = self._steps[step]
        alike = every["began"][
            np.isin(every["shape"], rows["shape"]) & (every["ended"] <= rows["ended"].max())
        ]
        for row in reversed(self._examples):
            if row["step"] == step and row["began"] in alike:
                return FailedRequest(self._run.at(row["ended"]), row["node"], row["text"], row["trace_id"])
        return None


def _union_of_shapes(rows: Rows) -> int:
    return int(np.bitwise_or.reduce(rows["shape"]))
