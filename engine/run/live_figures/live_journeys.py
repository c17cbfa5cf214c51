"""The passes of a run's journeys while it goes on: their part of each interval, and whether they are steady."""

import math
from dataclasses import replace
from pathlib import Path
from statistics import median

import numpy as np

from engine.experiment import Experiment, journeys
from engine.experiment.journeys import JourneyState
from engine.journeys import recorded
from engine.judge.availability.readings import readings
from engine.judge.availability.recovery import availability, in_time, measures
from engine.judge.expectations import out_of_bound
from engine.records import samples
from engine.records.events import IntervalFigures
from engine.records.samples import LineTail, Samples, Status, Tail
from engine.run.live_figures import interval
from engine.runtime.clock import NS, now_ns

MAX_LAG = 6.0  # seconds that the charts wait for a pass; a longer one counts in a later interval
USUAL_PASSES = 5  # the first good ones show how long a pass takes
QUEUED = 0.5  # seconds beyond twice that time, from which on a pass waits in a queue


class LiveJourneys:
    """`longest` are the most seconds that are ever asked for."""

    def __init__(self, experiment: Experiment, directory: Path, longest: float) -> None:
        self.states = journeys.journey_states(experiment)
        self.errors = [""]  # texts by number
        self._longest = longest
        self._began = 0
        self._path = directory / recorded.PASSES
        self._file, self._error_file = Tail(self._path), LineTail(directory / recorded.ERRORS)
        self._complete_before = 0  # monotonic ns; every pass that was due earlier has been read
        self._untold: Samples = np.zeros(0, samples.DTYPE)  # those that are in no interval yet
        self._recent = [self._untold for _ in self.states]  # the measured ones of each journey, in order
        self._usual: list[list[float]] = [[] for _ in self.states]  # seconds

    def read(self) -> None:
        if not self.states:
            return
        self._complete_before = samples.complete_before(self._path)
        new = self._file.read()
        self.errors += self._error_file.read()  # after the passes: a text is written before its pass
        if not len(new):
            return
        self._untold, new = np.concatenate((self._untold, new)), recorded.measured_passes(new)
        for i, state in enumerate(self.states):
            good = new["latency"][(new["probe"] == i) & (new["status"] == Status.OK)] / NS
            self._usual[i] += good[: USUAL_PASSES - len(self._usual[i])].tolist()
            own = np.concatenate((self._recent[i], new[new["probe"] == i]))
            own = own[np.argsort(own["scheduled"], kind="stable")]
            settled = int(np.searchsorted(own["scheduled"], self._complete_before))
            self._recent[i] = own[max(0, settled - _passes_in(state, self._longest)) :]

    def begin(self, at: int) -> None:
        """Leaves the passes that were due before `at` (monotonic ns) out of all intervals."""
        self._began = at

    def end_surge(self) -> None:
        self.states = tuple(replace(state, every=1 / state.journey.rate) for state in self.states)

    def is_complete(self, end: int) -> bool:
        return not self.states or self._complete_before >= end or now_ns() > end + MAX_LAG * NS

    def add_to(self, figures: IntervalFigures, end: int) -> Samples:
        """Adds the passes that were due before `end` and are in no interval yet. Returns those that failed."""
        due = self._untold["scheduled"]
        taken, self._untold = self._untold[(due >= self._began) & (due < end)], self._untold[due >= end]
        counted = recorded.measured_passes(taken)
        for i, state in enumerate(self.states):
            figures["probes"][state.name] = interval.probe_figures(
                counted, i, "any", state.tolerance, state.journey.timeout
            )
            figures.setdefault("passes", {})[state.name] = int((taken["probe"] == i).sum())
        failed: Samples = counted[counted["status"] != Status.OK]
        return failed

    def _latest_passes(self, i: int, over: float) -> Samples:
        """Returns journey `i`'s latest ended passes, as many as fit `over` seconds, even across a gap in time."""
        own = self._recent[i]
        settled: Samples = own[own["scheduled"] < self._complete_before][-_passes_in(self.states[i], over) :]
        return settled

    def measured(self, i: int, over: float) -> dict[str, float | None]:
        """Returns the availability and the latencies of journey `i` in the last `over` seconds."""
        window = readings(self._latest_passes(i, over), i)
        return {**measures(window), "availability": availability(in_time(window, self.states[i].tolerance))}

    def steady_state_problems(self, over: float) -> list[str]:
        """Returns a text for each journey that was out of tolerance in the last `over` seconds."""
        return [
            f"{state.name}: {why}"
            for i, state in enumerate(self.states)
            if (why := self._why_unsteady(i, over))
        ]

    def has_backlog(self, over: float) -> bool:
        """Returns whether the latest passes of a journey took much longer than its first ones."""
        return any(
            self._latest_passes(i, over)["latency"].max(initial=0) / NS > 2 * median(usual) + QUEUED
            for i, usual in enumerate(self._usual)
            if usual
        )

    def _why_unsteady(self, i: int, over: float) -> str:
        values = self.measured(i, over)
        limits = [out_of_bound(c, values.get(c.measure)) for c in self.states[i].tolerance.broken(values)]
        return ", ".join(limits) or ("" if values["availability"] else "no request succeeded")

    def has_errors(self, over: float) -> bool:
        """Returns whether a journey that is not steady got an error, and was not only too slow."""
        unsteady = (i for i in range(len(self.states)) if self._why_unsteady(i, over))
        return any(np.isin(self._latest_passes(i, over)["status"], samples.ERRORS).any() for i in unsteady)

    def last_error(self, over: float) -> str:
        """Returns the latest error of the first journey that is not steady as a sentence, or ""."""
        for i, state in enumerate(self.states):
            latest = self._latest_passes(i, over)
            if len(failed := latest[latest["status"] != Status.OK]) and self._why_unsteady(i, over):
                return f"Journey {state.name} fails at {self.errors[failed['error'][-1]].rstrip('.')}."
        return ""

    def since(self, moment: int) -> list[Samples]:
        """Returns the latest ended passes of each journey that were due after that moment (monotonic ns)."""
        return [
            own[(own["scheduled"] >= moment) & (own["scheduled"] < self._complete_before)]
            for own in self._recent
        ]

    def have_run_for(self, over: float, since: int) -> bool:
        """Returns whether each journey has `over` seconds of passes that were due after `since` (monotonic ns)."""
        return all(
            (self._latest_passes(i, over)["scheduled"] >= since).sum() >= _passes_in(state, over)
            for i, state in enumerate(self.states)
        )


def _passes_in(state: JourneyState, seconds: float) -> int:
    """Returns how many passes of the journey span this many seconds, from the first to the last."""
    return math.ceil(seconds / state.every - 1e-6) + 1
