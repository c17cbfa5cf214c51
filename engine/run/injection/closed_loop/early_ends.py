"""The runner's part: orders the closed loops, and tells when a recovery has its evidence. Times are monotonic ns."""

from collections.abc import Sequence

from engine.experiment import Experiment
from engine.faults.links import open_connections
from engine.judge.availability.readings import readings
from engine.judge.availability.recovery import in_time
from engine.records.samples import Status
from engine.run.child_processes.journey_process import JourneyProcess
from engine.run.child_processes.observers import Observers
from engine.run.injection.window import FaultWindow
from engine.run.live_figures.live_metrics import LiveMetrics
from engine.runtime.clock import NS, now_ns

GOOD_PASSES = 6  # of each journey: as many as one second has at the default rate
SPARE_PASSES = 3  # since the first ones may begin before the fault works
MIN_GAP = 0.3  # seconds between two faults, so that logs and exits can be told apart


class EarlyEnds:
    def __init__(
        self, experiment: Experiment, journeys: JourneyProcess, observers: Observers, metrics: LiveMetrics
    ) -> None:
        self.is_on = bool(experiment.pace and experiment.pace.closed_loop and experiment.journeys)
        self._experiment, self._metrics = experiment, metrics
        self._journeys, self._observers = journeys, observers
        self._looping = ""  # the id of the fault that has a closed loop
        self._rolled_back = 0  # 0 unless a recovery may still end early

    def follow(self, windows: Sequence[FaultWindow]) -> None:
        """Starts a closed loop when a fault asks for one, and ends it with that fault."""
        active = (w for w in windows if w.state == "active" and w.step.until and w.step.until.closed_loop)
        window = next(active, None) if self.is_on else None
        if (looping := window.id if window else "") == self._looping:
            return
        self._looping = looping
        if window and window.step.until:
            # After open connections were cut, the number of failures tells stale ones from a delayed reconnect.
            may_fail = not isinstance(window.step.fault, open_connections.OpenConnectionsFault)
            self._journeys.close_loop(window.step.until.passes + SPARE_PASSES, may_fail=may_fail)
        else:
            self._journeys.close_loop(0)

    def begin_recovery(self, windows: Sequence[FaultWindow], at: int) -> None:
        """Sends passes back to back to confirm the recovery sooner, unless the fault ran to its time limit."""
        last = max(windows, key=lambda window: window.injected_at or 0, default=None)
        if not (self.is_on and last and self._observers.prober) or _has_reached_limit(last):
            return
        self._rolled_back, self._looping = at, ""
        self._journeys.close_loop(GOOD_PASSES)
        self._observers.prober.tell({"check_now": True})

    def end_recovery(self) -> None:
        if self.is_on:
            self._rolled_back = 0
            self._journeys.close_loop(0)

    def good_span(self, *, is_last: bool) -> float:
        """Returns the seconds in which enough passes and checks have all succeeded since the rollback, or 0.

        The last recovery takes its stable time, because it shows late exits and stands for the next run's baseline.
        """
        if not (since := self._rolled_back):
            return 0.0
        stable, answered = self._experiment.recovery.stable, self._metrics.since(since)
        checks = [
            in_time(readings(answered, i, state.joins), state.tolerance).good
            for i, state in enumerate(self._experiment.steady_state)
        ]
        passes = [own["status"] == Status.OK for own in self._metrics.journeys.since(since)]
        if not all(good.all() for good in (*checks, *passes)):
            self._rolled_back = 0
            return 0.0
        span = stable if is_last else min(MIN_GAP, stable)
        has_enough = all(map(len, checks)) and all(len(good) >= GOOD_PASSES for good in passes)
        if not has_enough or now_ns() < since + span * NS:
            return 0.0
        journeys = self._metrics.journeys
        is_slow = journeys.has_backlog(0.0) or journeys.steady_state_problems(0.0)
        return 0.0 if is_slow else span


def _has_reached_limit(window: FaultWindow) -> bool:
    until = window.step.until
    if until is None:
        return False
    return window.active_for is None or 0 < until.at_most <= window.active_for
