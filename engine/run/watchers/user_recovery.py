"""Tells whether users have recovered while a fault is still active. Times are monotonic ns.

It only decides when the fault may end, and in doubt lets it go on. The analysis measures the recovery time.
"""

from pathlib import Path

import numpy as np
from numpy.typing import NDArray

from engine.journeys import recorded
from engine.journeys.marks import Marks
from engine.journeys.recorded import Numbers
from engine.judge.availability.workload_flow import without_unplaced_kept
from engine.records import samples
from engine.run.live_figures.live_metrics import LiveMetrics
from engine.runtime.clock import NS, now_ns

SLACK = 2 * NS  # for the next write, and for the next reading of a data check
MIN_ARRIVED = 20  # passes in a row, since only some may go to a stalled partition
GAPS = 10  # times the usual distance of two missing passes. Fewer in a row may arrive by luck.


def has_stall_ended(arrived: NDArray[np.bool_]) -> bool:
    """Returns whether enough of the latest overdue passes (oldest first) arrived in a row. Lost ones stay missing."""
    missing = np.flatnonzero(~arrived)
    if not len(missing):
        return len(arrived) >= MIN_ARRIVED
    usual_gap = (missing[-1] - missing[0] + 1) / len(missing)
    return bool(len(arrived) - 1 - missing[-1] >= max(MIN_ARRIVED, GAPS * usual_gap))


class UserRecovery:
    """Follows one fault, which became active at `began`."""

    def __init__(self, metrics: LiveMetrics, directory: Path, began: int) -> None:
        self._metrics, self._directory, self._began = metrics, directory, began
        self._stable = metrics.experiment.recovery.stable
        self._stalled_at = began  # when writes were last seen to fail or to be late

    def is_decided(self) -> bool:
        """Returns whether users have recovered, or a recovery within the RTO would have shown by now."""
        now, limit = now_ns(), self._metrics.experiment.limits.rto
        if limit is not None and now - self._began >= (limit + self._stable) * NS:
            return True
        if not (self._has_recent_write(now) and self._has_no_late_work(now)):
            self._stalled_at = now
        return now - self._stalled_at >= self._stable * NS and self._are_requests_steady()

    def _are_requests_steady(self) -> bool:
        """Returns whether the journeys, or without them all probes, are within their tolerance."""
        users = self._metrics.journeys if self._metrics.journeys.states else self._metrics
        return self._metrics.has_measured(self._stable, self._began) and not users.steady_state_problems(
            self._stable
        )

    def _has_recent_write(self, now: int) -> bool:
        if self._metrics.experiment.workload is None:
            return True
        ops = without_unplaced_kept(samples.load(self._directory / "ops.bin"))
        writes = ops[(ops["node"] >= samples.WRITE) & (ops["status"] == samples.Outcome.OK)]
        return bool((writes["scheduled"] + writes["latency"] > max(now - SLACK, self._began)).any())

    def _has_no_late_work(self, now: int) -> bool:
        """Returns whether each data check lists the recent passes. One that is read only at the end is skipped."""
        passes = samples.load(self._directory / recorded.PASSES)
        for journey, state in enumerate(recorded.states(self._directory)):
            marks = Marks(state["prefix"], state["origin"])
            acknowledged = recorded.acknowledged_passes(passes, journey, marks)
            for effect in range(len(state["effects"])):
                arrivals = recorded.arrivals(self._directory, journey, effect)
                if len(arrivals) and not self._have_latest_arrived(acknowledged, arrivals, marks, now):
                    return False
        return True

    def _have_latest_arrived(
        self, acknowledged: Numbers, arrivals: samples.Samples, marks: Marks, now: int
    ) -> bool:
        """Returns whether the data check lists the latest passes that it would usually list by now."""
        calm = arrivals[arrivals["listed_at"] < self._began]
        usual = int((calm["absent_at"] - marks.due(calm["number"])).max(initial=0))
        began = marks.due(acknowledged)
        overdue = acknowledged[(began > self._began) & (began < now - usual - SLACK)]
        return has_stall_ended(np.isin(overdue, arrivals["number"]))
