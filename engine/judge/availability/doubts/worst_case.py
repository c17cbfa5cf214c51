"""The checks of a run as they might have been if its gaps had hidden an outage. Times are monotonic ns."""

from dataclasses import dataclass
from functools import cached_property

import numpy as np

from engine.judge.availability.doubts.best_case import ANSWERED, Assumed, missing_checks
from engine.judge.availability.during_faults import period_of
from engine.judge.availability.readings import sort_by_time
from engine.records.samples import Samples, Status
from engine.runtime.clock import NS

MIN_GAP = 1.0  # seconds; shorter stalls are common on a healthy host


@dataclass(frozen=True)
class WorstCase(Assumed):
    """Each check that a gap left out has failed, if a fault was active or the check before the gap had failed."""

    @cached_property
    def long_gaps(self) -> list[tuple[int, int]]:
        periods = (
            (self.ns(gap.from_), self.ns(gap.to)) for gap in self.gaps if gap.to - gap.from_ >= MIN_GAP
        )
        return [(start, end) for start, end in periods if end > self.first_injection]

    @cached_property
    def passes(self) -> Samples:
        real = super().passes
        lanes = (
            self._apply_assumption(real[real["probe"] == i], state.every)
            for i, state in enumerate(self.journeys)
        )
        return np.concatenate([real[:0], *lanes])

    def _apply_assumption(self, checks: Samples, every: float) -> Samples:
        if not len(checks):
            return checks
        checks = sort_by_time(checks)
        times = missing_checks(checks["scheduled"], self.long_gaps, round(every * NS))
        added = checks[np.maximum(np.searchsorted(checks["scheduled"], times) - 1, 0)]
        is_suspect = ~np.isin(added["status"], ANSWERED)
        for start, end in (period_of(self, fault) for fault in self.faults):
            # An outage that began in the gap may have lasted until its end.
            until = max([end, *(to for since, to in self.long_gaps if since < end)])
            is_suspect |= (times >= start) & (times < until)
        added["scheduled"], added["status"] = times, Status.CONNECTION
        return sort_by_time(np.concatenate((checks, added[is_suspect])))
