"""The checks of a run as they might have been on a quiet host. Times are monotonic ns.

A check is in doubt if a gap left it out, if it timed out mostly in a gap, or if it was late on an overloaded host.
An error is never in doubt. Neither is an unbroken series of late checks that begins with a fault, while that lasts.
Afterward the checks themselves may prolong it: each timeout costs a starved server a new connection.
"""

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from functools import cached_property

import numpy as np

from engine.faults import REGISTRY as FAULTS
from engine.formats.json_object import Json
from engine.judge.availability.during_faults import Period, period_of
from engine.judge.availability.readings import Flags, Integers, Readings, readings, sort_by_time
from engine.judge.availability.workload_flow import MIN_PAUSE
from engine.judge.recording import Recording
from engine.judge.users.impact import merge_periods
from engine.records.samples import OVERLOADS_FILE, LineTail, Samples, Status
from engine.runtime.clock import NS

ANSWERED = (Status.OK, Status.STANDBY)
UNANSWERED = (Status.TIMEOUT, Status.OVERLOAD)
ONSET = 3 * NS  # after an injection, within which a series must begin
MIN_SERIES = 2 * NS  # or half of a shorter fault
MIN_DELAY = NS // 5  # by which each answer of a series must be later than nine in ten of the baseline


@dataclass(frozen=True)
class Assumed(Recording, ABC):
    """A recording in which an assumption replaces the checks that are in doubt."""

    @cached_property
    def samples(self) -> Samples:
        real, states = super().samples, self.experiment.steady_state
        lanes = [
            self._apply_assumption(
                real[(real["probe"] == probe) & (real["node"] == node)], states[probe].every
            )
            for probe, node in np.unique(real[["probe", "node"]]).tolist()
        ]
        return np.concatenate([real[:0], *lanes])

    @abstractmethod
    def _apply_assumption(self, checks: Samples, every: float) -> Samples:
        """Returns the checks of one probe at one node, or one journey's passes, with the doubtful ones replaced."""


@dataclass(frozen=True)
class BestCase(Assumed):
    """Each check in doubt has succeeded in the usual time, unless the next certain one failed."""

    @cached_property
    def _recorded_overloads(self) -> list[Json]:
        return list(LineTail(self.directory / OVERLOADS_FILE).read())

    @cached_property
    def _was_overloaded_before(self) -> bool:
        start, end = np.array([self.zero or 0]), np.array([self.first_injection])
        overloaded = _overlap(start, end, _periods(self._recorded_overloads))
        return bool(2 * overloaded[0] > (end - start)[0])

    @cached_property
    def overloads(self) -> list[Json]:
        """Returns the overloads that no fault caused: the baseline had one too, or other programs made the load."""
        during = [each for each in self._recorded_overloads if each["end"] > (self.zero or self.end)]
        if self._was_overloaded_before:
            return during
        takes_resources = any(
            fault.name in FAULTS and FAULTS.get(fault.name).breaks == "Resources" for fault in self.faults
        )
        return [each for each in during if each["by_others"] and not takes_resources]

    @cached_property
    def own_waits(self) -> list[Period]:
        """Returns chaosboard's own waits. On an overloaded host, they include its time to start a node again."""
        starts = [
            (self.ns(fault.healing_at), self.ns(fault.ended_at))
            for fault in (self.faults if self.overloads else ())
            if fault.started_by_rollback and fault.healing_at and fault.ended_at
        ]
        return merge_periods([*super().own_waits, *starts])

    def may_be_late_by_host(self, since: int) -> bool:
        """Returns whether an overloaded host may explain a backlog, because that did not begin during a fault."""
        during = (start - ONSET <= since <= (end or self.end) for start, end in self.windows)
        return bool(self.overloads) and not any(during)

    @cached_property
    def readings(self) -> dict[str, Readings]:
        """Returns the readings as if the doubtful checks had succeeded. `passes` stay as measured, for data checks."""
        found = super().readings
        for i, state in enumerate(self.journeys):
            found[state.name] = readings(
                self._apply_assumption(self.passes[self.passes["probe"] == i], state.every), i
            )
        return found

    @cached_property
    def client_calls(self) -> dict[str, Samples]:
        every = self.usual_operations["writes"].spacing / NS
        return {kind: self._apply_assumption(calls, every) for kind, calls in super().client_calls.items()}

    @cached_property
    def write_pauses(self) -> list[Period]:
        """Returns the pauses in writes without their gaps, and without those that an overload may explain.

        Under an overload, a pause in which no write got an error may be the host's.
        """
        failed = self.operations["writes"].ended[~self.operations["writes"].good]
        certain = []
        for start, end in super().write_pauses:
            is_overloaded = any(since < end and start < until for since, until in _periods(self.overloads))
            follows_fault = any(0 <= start - injected <= ONSET for injected, _ in self.windows)
            is_explained = (follows_fault and end - start >= MIN_SERIES) or (
                (failed > start) & (failed < end)
            ).any()
            measured_from = start + self.gaps_in(start, end)
            if end - measured_from > MIN_PAUSE and (is_explained or not is_overloaded):
                certain.append((measured_from, end))
        return certain

    def _apply_assumption(self, checks: Samples, every: float) -> Samples:
        checks = sort_by_time(checks)
        due, ended = checks["scheduled"], checks["scheduled"] + checks["latency"]
        answered, unanswered = np.isin(checks["status"], ANSWERED), np.isin(checks["status"], UNANSWERED)
        before = checks[answered & (ended < self.first_injection)]
        if not len(before):
            return checks
        usual = before[np.argsort(before["latency"], kind="stable")[len(before) // 2]]
        gaps = [(self.ns(gap.from_), self.ns(gap.to)) for gap in self.gaps]
        is_late = checks["latency"] > self._late_above(before["latency"])
        by_host = _overlap(due, ended, _periods(self.overloads)) > 0
        by_host &= ~self._in_series(due, ~answered | is_late)
        in_gap = 2 * _overlap(due, ended, gaps) > np.minimum(ended, self.end) - due
        in_doubt = unanswered & (by_host | in_gap)
        checks["latency"][answered & by_host & (checks["latency"] > usual["latency"])] = usual["latency"]

        times = np.concatenate((due[in_doubt], missing_checks(due, gaps, round(every * NS))))
        next_succeeded = np.append(answered[~in_doubt], True)[np.searchsorted(due[~in_doubt], times)]
        succeeded = np.full(next_succeeded.sum(), usual)
        succeeded["scheduled"] = times[next_succeeded]
        kept = checks[~np.isin(due, succeeded["scheduled"])]
        return sort_by_time(np.concatenate((kept, succeeded)))

    def _late_above(self, baseline: Integers) -> float:
        """Returns the latency in ns above which an answer is late. Infinite unless the baseline was overloaded."""
        slow = float(np.quantile(baseline, 0.9))
        return max(2 * slow, slow + MIN_DELAY) if self._was_overloaded_before else np.inf

    def _in_series(self, due: Integers, bad: Flags) -> Flags:
        """Marks the bad checks in an unbroken series that begins with a fault, for as long as that lasts."""
        found = np.zeros(len(due), dtype=bool)
        edges = np.diff(np.concatenate(([0], bad, [0])))
        series = list(zip(np.flatnonzero(edges == 1), np.flatnonzero(edges == -1), strict=True))
        for start, end in (period_of(self, fault) for fault in self.faults):
            for first, after in series:
                lasted = due[after - 1] - max(due[first], start)
                if due[first] <= start + ONSET and lasted >= min(MIN_SERIES, (end - start) // 2):
                    found[first:after] |= due[first:after] < end
        return found


def _periods(overloads: Sequence[Json]) -> list[Period]:
    return [(overload["start"], overload["end"]) for overload in overloads]


def _overlap(starts: Integers, ends: Integers, periods: Sequence[Period]) -> Integers:
    """Returns how much of each span lies in the periods, which are in order and don't overlap each other."""
    if not periods:
        return np.zeros(len(starts), np.int64)
    edges = np.array(periods, np.int64).ravel()
    lengths = np.diff(edges, prepend=edges[0]) * (np.arange(len(edges)) % 2)
    total = np.cumsum(lengths)
    return np.rint(np.interp(ends, edges, total) - np.interp(starts, edges, total)).astype(np.int64)


def missing_checks(due: Integers, gaps: Sequence[Period], every: int) -> Integers:
    """Returns when checks would have been due in the gaps. Another process may have gone on checking."""
    times = np.concatenate([due[:0], *(np.arange(start, end, every) for start, end in gaps)])
    is_free = np.searchsorted(due, times - every) == np.searchsorted(due, times + every)
    missing: Integers = times[is_free]
    return missing
