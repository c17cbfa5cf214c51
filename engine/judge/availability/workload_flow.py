"""Do the writes and reads of a workload succeed as they did in the baseline? Pure.

The runner asks this to know when to go on, and the judge to give its verdict. Times are monotonic ns.
"""

import math
from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from engine.judge.availability.readings import Flags, Integers
from engine.records.calls import INSUFFICIENT, MISMATCH
from engine.records.samples import DIRECT, KEPT, WRITE, Outcome, Samples
from engine.runtime.clock import NS

SPARE = 0.02  # share of operations that may fail beyond those that did in the baseline
DEVIATIONS = 3.0  # standard deviations by which that share may differ by chance
ENOUGH = 5  # operations that must have been due before their absence means something
MIN_PAUSE = NS // 2
MIN_MISSED = 10  # operations that were due in a pause; fewer writes may only have made room for reads
KINDS = ("writes", "reads")


class Flow(NamedTuple):
    """The writes or the reads of a workload, by the time of their end. `error` is a number among the error texts."""

    ended: Integers
    good: Flags
    error: Integers

    def between(self, start: int, end: int) -> "Flow":
        first, last = np.searchsorted(self.ended, (start, end))
        return Flow(self.ended[first:last], self.good[first:last], self.error[first:last])


def flows(ops: Samples, errors: Sequence[str]) -> dict[str, Flow]:
    """Splits the operations of `ops.bin` into writes and reads, without those that the workload's rules refuse."""
    ops = without_broken_kept(without_refusals(ops, errors))
    ops = ops[np.argsort(ops["scheduled"] + ops["latency"], kind="stable")]
    writes = ops["node"] & WRITE > 0
    return {kind: _flow(ops[chosen]) for kind, chosen in zip(KINDS, (writes, ~writes), strict=True)}


def without_refusals(ops: Samples, errors: Sequence[str]) -> Samples:
    """Leaves out answers such as the mismatch of a compare-and-set, which are not failures of the service."""
    refusals = [number for number, error in enumerate(errors) if error in (MISMATCH, INSUFFICIENT)]
    return ops[~np.isin(ops["error"], refusals)]


def without_broken_kept(ops: Samples) -> Samples:
    """Leaves out the failures of kept connections. New connections tell whether the service works."""
    counted: Samples = ops[(ops["node"] & KEPT == 0) | (ops["status"] == Outcome.OK)]
    return counted


def without_unplaced_kept(ops: Samples) -> Samples:
    """Leaves out kept connections through a balancer, which may still end at a former leader."""
    placed: Samples = ops[(ops["node"] & KEPT == 0) | (ops["probe"] > 0)]
    return placed


def direct_writes_beside(ops: Samples, former: Sequence[int], injected: int) -> Integers:
    """Returns when a node other than the `former` leaders acknowledged a direct write, in monotonic ns.

    Each proves a failover, also if no test client follows it, or no node names the new leader yet.
    """
    is_elsewhere = (ops["node"] == DIRECT) & ~np.isin(ops["probe"], [0, *former])
    ops = ops[is_elsewhere & (ops["status"] == Outcome.OK) & (ops["scheduled"] > injected + NS)]
    ended: Integers = ops["scheduled"] + ops["latency"]
    return ended


def _flow(ops: Samples) -> Flow:
    return Flow(ops["scheduled"] + ops["latency"], ops["status"] == Outcome.OK, ops["error"].astype(np.int64))


class Usual(NamedTuple):
    """A flow in the baseline: its operations, how many of them failed, and the mean time between two."""

    total: int
    failed: int
    spacing: int

    @classmethod
    def of(cls, flow: Flow, start: int, end: int, rate: float) -> "Usual":
        """Summarizes a flow between `start` and `end`. `rate` is that of all the workload's operations, per second."""
        good = flow.between(start, end).good
        spacing = max((end - start) // max(len(good), 1), int(NS / rate))
        return cls(len(good), int((~good).sum()), spacing)

    @property
    def never_worked(self) -> bool:
        return 0 < self.total == self.failed

    @property
    def shortest_pause(self) -> int:
        """Returns the shortest time without a success, in ns, that counts as a pause."""
        return max(MIN_PAUSE, MIN_MISSED * self.spacing)

    def latest(self, flow: Flow, since: int, end: int, stable: int) -> Flow:
        """Returns the last operations before `end`, enough to judge by, but none that ended before `since`."""
        return flow.between(max(since, end - max(stable, ENOUGH * self.spacing)), end)

    def is_matched_by(self, flow: Flow) -> bool:
        """Returns whether these operations succeed about as often as in the baseline."""
        if not flow.good.any():
            return False
        share = self.failed / max(self.total, 1)
        chance = math.sqrt(share * (1 - share) * (1 / max(self.total, 1) + 1 / len(flow.good)))
        return float((~flow.good).mean()) <= share + SPARE + DEVIATIONS * chance


def usual_flows(found: dict[str, Flow], start: int, end: int, rate: float) -> dict[str, Usual]:
    """Returns the baseline of the writes, and of the reads if there were any."""
    usual = {kind: Usual.of(flow, start, end, rate) for kind, flow in found.items()}
    return {kind: one for kind, one in usual.items() if kind == "writes" or one.total}


def longest_pause(flow: Flow, since: int) -> tuple[int, int]:
    """Returns the start and end of the longest finished period after `since` without a success."""
    times = np.concatenate(([since], flow.ended[flow.good & (flow.ended > since)]))
    if len(times) < 2:
        return since, since
    first = int(np.diff(times).argmax())
    return int(times[first]), int(times[first + 1])
