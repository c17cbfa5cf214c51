"""The runner's side of a burst: it postpones a fault until work is in progress."""

from collections.abc import Sequence
from pathlib import Path

from engine.experiment import Experiment
from engine.journeys.passes import burst_log
from engine.records.samples import LineTail
from engine.run.child_processes.journey_process import JourneyProcess
from engine.run.injection.window import FaultWindow
from engine.runtime.clock import NS, now_ns

LOOK_AHEAD = 0.1  # seconds; longer than one turn of the runner
MAX_WAIT = 5 * NS  # after which the fault begins anyway


class Bursts:
    """Does nothing in an experiment without `burst`."""

    def __init__(self, experiment: Experiment, journeys: JourneyProcess, directory: Path) -> None:
        self._kind, self._journeys = experiment.burst, journeys
        self._names = {j.name for j in experiment.journeys if j.effects or self._kind == burst_log.REQUESTS}
        self._samples = LineTail(directory / burst_log.FILE)
        self._window: FaultWindow | None = None  # that the current burst is for
        self._since = 0  # monotonic ns
        self._ready: set[str] = set()  # journeys

    def follow(self, windows: Sequence[FaultWindow], began: int) -> None:
        """Starts a burst for the next fault, and postpones that fault until work is in progress. Call it before each tick
        of the injector. `began` is the start of the fault phase, in monotonic ns.
        """
        if not (self._kind and self._names):
            return
        soon = (now_ns() - began) / NS + LOOK_AHEAD
        planned = [w for w in windows if w.state == "planned" and not (w.held or w.left_out)]
        if self._window and self._window not in planned and self._window.state != "injecting":
            self.stop()
        if not self._window and all(window.state not in ("injecting", "healing") for window in windows):
            self._start_if_due(planned, soon)
        if self._window and self._window in planned and not self._is_ready():
            wait = soon - self._window.start - self._window.delay
            for window in planned:
                window.start += wait

    def stop(self) -> None:
        if self._window:
            self._window = None
            self._journeys.burst("")

    def _start_if_due(self, planned: Sequence[FaultWindow], soon: float) -> None:
        if due := next((window for window in planned if window.start + window.delay <= soon), None):
            self._window, self._since, self._ready = due, now_ns(), set()
            self._journeys.burst(self._kind)

    def _is_ready(self) -> bool:
        samples: list[burst_log.Sample] = self._samples.read()
        self._ready |= {each["journey"] for each in samples if each["is_ready"] and each["at"] > self._since}
        return self._ready >= self._names or now_ns() > self._since + MAX_WAIT
