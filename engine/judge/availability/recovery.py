"""Computes outages, the time to detect and the recovery time from readings and the times of faults.

All functions are pure; times are nanoseconds of one monotonic clock. A reading is one scheduled check of
the service: `scheduled`, `completed` (int64) and `good` (bool), one entry each, by scheduled time.
"""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field, replace

import numpy as np
import numpy.typing as npt

from engine.experiment.tolerance import Tolerance
from engine.judge.availability.readings import Readings

Times = npt.NDArray[np.int64]
Flags = npt.NDArray[np.bool_]

MIN_RELAPSE = 3  # bad readings in a row


@dataclass(frozen=True)
class Outage:
    """From the scheduled time of the first bad reading to the completion of the next good one.

    `end_ns` is None where no good reading followed. The service may have failed at any time since the
    reading before, and answered at any time since the one before the last: `uncertainty_ns` is the
    larger of the two distances.
    """

    start_ns: int
    end_ns: int | None
    uncertainty_ns: int


@dataclass(frozen=True)
class Recovery:
    """Times to detect and recover in nanoseconds; None where it never happened.

    `broken` is False where no reading was out of tolerance between the injection and `over`, the time from which the
    service was steady after the rollback: what fails later fails by itself. A service may recover and fail again under
    one fault: `longest` is the longest that it took each time, counted from the injection or the new failure.
    """

    broken: bool
    detect: int | None
    from_injected: int | None
    from_healed: int | None
    uncertainty: int
    longest: int | None = None
    over: int | None = None
    back: int | None = field(default=None, compare=False)  # when `longest` ended
    held_back: int = 0  # the part of `uncertainty` in which checks were held back


@dataclass(frozen=True)
class Resumed:
    """When traffic passed again after a rollback; `at_ns` is None where it never did.

    `stopped` is False where traffic was passing when the rollback began: then nothing resumed. Nothing had
    passed `uncertainty_ns` before `at_ns`, and nothing was sent in between.
    """

    stopped: bool
    at_ns: int | None
    uncertainty_ns: int


def in_time(readings: Readings, tolerance: Tolerance) -> Readings:
    """Returns the readings, with those slower than the tolerance's `max` or `p99` marked as bad.

    A slow reading is known to be bad when the bound has passed, and is `completed` then.
    """
    bounds = [b for m in ("max", "p99") if (b := tolerance.bound(m)) is not None]
    if not bounds:
        return readings
    latest = readings.scheduled + int(min(bounds) * 1e9)
    good = readings.good & (readings.completed <= latest)
    completed = np.where(good, readings.completed, np.minimum(readings.completed, latest))
    return readings._replace(completed=completed, good=good)


def outages(readings: Readings) -> list[Outage]:
    """Returns every stretch of bad readings, in order and without overlaps."""
    good = readings.good
    if not len(good):
        return []
    edges = np.diff(np.concatenate(([True], good, [True])).astype(np.int8))
    starts, ends = np.flatnonzero(edges == -1), np.flatnonzero(edges == 1)
    return _merge_overlapping(_outage(readings, int(a), int(b)) for a, b in zip(starts, ends, strict=True))


def _merge_overlapping(outages: Iterable[Outage]) -> list[Outage]:
    """Merges outages that overlap. If answers are late, the next one fails before the last has ended."""
    merged: list[Outage] = []
    for outage in outages:
        last = merged[-1] if merged else None
        if last is None or last.end_ns is None or outage.start_ns > last.end_ns:
            merged.append(outage)
            continue
        end = None if outage.end_ns is None else max(last.end_ns, outage.end_ns)
        merged[-1] = Outage(last.start_ns, end, max(last.uncertainty_ns, outage.uncertainty_ns))
    return merged


def _outage(readings: Readings, first: int, after: int) -> Outage:
    scheduled, completed = readings.scheduled, readings.completed
    start = int(scheduled[first])
    before = start - int(scheduled[first - 1]) if first else 0
    if after >= len(scheduled):
        return Outage(start, None, before)
    # The first answer to arrive shows that it is back: a queue may answer a later reading earlier.
    end = int(completed[after:][readings.good[after:]][:1000].min())
    step = int(scheduled[after]) - int(scheduled[after - 1])
    return Outage(start, max(end, start), max(before, step))


def availability(readings: Readings) -> float | None:
    """Returns the share of good readings, or None without any."""
    return float(readings.good.mean()) if len(readings.good) else None


def measures(readings: Readings) -> dict[str, float | None]:
    """Returns every measure of `engine.experiment.tolerance`. Latencies are seconds from the scheduled times.

    They are those of the good answers of all nodes: a refused connection is fast, and no merit.
    """
    latency = readings.good_answers().latency
    names, quantiles = ("p50", "p99", "max"), (50, 99, 100)
    values: dict[str, float | None] = {"availability": availability(readings), **dict.fromkeys(names)}
    if len(latency):
        seconds = np.percentile(latency, quantiles) / 1e9
        values.update({name: round(float(value), 6) for name, value in zip(names, seconds, strict=True)})
    return values


def _between(times: Times, start: int | None, end: int | None) -> Flags:
    chosen = np.ones(len(times), dtype=bool)
    if start is not None:
        chosen &= times >= start
    if end is not None:
        chosen &= times < end
    return chosen


def steady_from(readings: Readings, tolerance: Tolerance, stable: int) -> Flags:
    """Marks each reading that is good, and from which on the tolerance holds for `stable` ns.

    Readings later than `stable` before the last one are False: the end of their window was not recorded.
    A quantile's bound is held as a share: p99 <= b means that at most 1 % are slower than b.
    """
    scheduled = readings.scheduled
    if not len(scheduled):
        return np.zeros(0, dtype=bool)
    ends = np.searchsorted(scheduled, scheduled + stable)
    counts = ends - np.arange(len(scheduled))
    good = in_time(readings, tolerance).good
    result = good & (scheduled + stable <= scheduled[-1] + _interval(scheduled))
    answers = readings.good_answers()
    first, last = (np.searchsorted(answers.scheduled, times) for times in (scheduled, scheduled + stable))
    shares = {"p50": 0.5, "p99": 0.01, "max": 0.0}
    for comparison in tolerance.comparisons:
        if comparison.measure == "availability":
            total = np.concatenate(([0], np.cumsum(~good)))
            result &= total[ends] - total[:-1] <= (1 - comparison.bound) * counts + 1e-9
        else:
            slow = np.concatenate(([0], np.cumsum(answers.latency > comparison.bound * 1e9)))
            result &= slow[last] - slow[first] <= shares[comparison.measure] * (last - first) + 1e-9
    return np.asarray(result, dtype=bool)


def _interval(scheduled: Times) -> int:
    return int(np.median(np.diff(scheduled))) if len(scheduled) > 1 else 0


class Steadiness:
    """Holds what the readings show under a tolerance that must hold for `stable` ns. It is the same for all faults."""

    def __init__(self, readings: Readings, tolerance: Tolerance, stable: int) -> None:
        self.judged = in_time(readings, tolerance)
        self.steady = steady_from(readings, tolerance, stable)
        self.slow = _slow(readings, tolerance)
        self.interval = _interval(readings.scheduled)


def measure_recovery(
    steadiness: Steadiness, injected: int, healed: int | None, unsettled_until: int = 0, demoted: int = 0
) -> Recovery:
    """Measures detection and recovery for a fault injected at `injected` and rolled back at `healed`, if ever.

    Before `unsettled_until`, other checks show that the service has not got over the fault. So a relapse counts.
    Failures also count if they begin only when the former leader is `demoted`, long after the rollback.
    """
    judged, steady, uncertainty = steadiness.judged, steadiness.steady, steadiness.interval
    scheduled, completed = judged.scheduled, judged.completed
    if healed is not None and (relapse := _last_relapse(judged, healed, unsettled_until)):
        steady = steady & ((completed < healed) | (scheduled > relapse))
    settled = steady & (scheduled >= healed) if healed is not None else np.zeros(len(steady), bool)
    if (settled & (scheduled >= demoted)).any():
        settled &= scheduled >= demoted
    over = int(scheduled[settled.argmax()]) if settled.any() else None
    out_of_tolerance = ~judged.good | (~steady & steadiness.slow)
    bad = np.flatnonzero(_between(scheduled, injected, over) & out_of_tolerance)
    if not len(bad):
        return Recovery(
            broken=False,
            detect=None,
            from_injected=None,
            from_healed=None if healed is None else 0,
            uncertainty=uncertainty,
            longest=None,
            over=over,
        )
    spans = _recovery_spans(judged, steady, bad, injected)
    times = [None if end is None else end - start for start, end in spans]
    longest = None if None in times else max(time for time in times if time is not None)
    return Recovery(
        broken=True,
        detect=int(completed[bad].min()) - injected,
        from_injected=times[0],
        from_healed=_from_healed(judged, steady, healed),
        uncertainty=uncertainty,
        longest=longest,
        over=over,
        back=spans[times.index(longest)][1],
    )


def _last_relapse(readings: Readings, since: int, until: int) -> int | None:
    """Returns when the last bad check was due of the outages that began in this period, ignoring brief ones."""
    edges = np.diff(np.concatenate(([0], ~readings.good, [0])))
    first, after = np.flatnonzero(edges == 1), np.flatnonzero(edges == -1)
    relapses = _between(readings.scheduled[first], since, until) & (after - first >= MIN_RELAPSE)
    return int(readings.scheduled[after[relapses][-1] - 1]) if relapses.any() else None


def _slow(readings: Readings, tolerance: Tolerance) -> Flags:
    """Marks the readings in which a node answered later than a limit, even if another one was in time."""
    limits = [limit for measure in ("max", "p99") if (limit := tolerance.bound(measure)) is not None]
    answers = readings.good_answers()
    late = answers.latency > min(limits, default=np.inf) * 1e9
    return np.isin(readings.scheduled, answers.scheduled[late])


def after_last_rollback(
    recovery: Recovery, window: tuple[int, int | None], windows: Sequence[tuple[int, int | None]]
) -> Recovery:
    """Returns the recovery with `from_healed` counted from the last rollback of any fault before steady state.

    `window` (injected, rolled back) is that of this recovery, `windows` are those of all faults of the run.
    """
    healed = window[1]
    if healed is None or not recovery.from_healed:
        return recovery
    steady = healed + recovery.from_healed
    last = max(end for _, end in windows if end is not None and end <= steady)
    return replace(recovery, from_healed=steady - last)


def with_blind_spots(recovery: Recovery, spots: Sequence[tuple[int, int]], timeout: int) -> Recovery:
    """Widens the uncertainty if the service recovered between two checks that were far apart."""
    back = recovery.back or 0
    widths = [end - start for start, end in spots if end <= back <= end + timeout]
    more = max([0, *(width - recovery.uncertainty for width in widths)])
    return replace(recovery, uncertainty=recovery.uncertainty + more, held_back=more)


def _recovery_spans(
    readings: Readings, steady: Flags, bad: npt.NDArray[np.intp], start: int
) -> list[tuple[int, int | None]]:
    """Returns when the service failed and when it was steady again (None: never). The first begins at `start`."""
    spans: list[tuple[int, int | None]] = []
    back = np.flatnonzero(steady)
    while len(bad):
        if spans:
            start = int(readings.scheduled[bad[0]])
        later = back[np.searchsorted(back, bad[0]) :]
        spans.append((start, _first_answer(readings, later) if len(later) else None))
        bad = bad[np.searchsorted(bad, later[0]) :] if len(later) else bad[:0]
    return spans


def _from_healed(readings: Readings, steady: Flags, healed: int | None) -> int | None:
    """Returns the ns from the rollback to steady state: 0 if it was steady already, and None if never."""
    if healed is None:
        return None
    after = np.flatnonzero(readings.scheduled >= healed)
    if not len(after):
        return None
    if steady[after[0]]:
        return 0
    back = after[steady[after]]
    return _first_answer(readings, back) - healed if len(back) else None


def _first_answer(readings: Readings, steady: npt.NDArray[np.intp]) -> int:
    """Returns when the first of these readings was answered. A backlog may answer a later request first."""
    return int(readings.completed[steady].min())


def measure_resumption(traffic: Readings, injected: int, healing: int) -> Resumed:
    """Returns when traffic that was stopped at `injected` passed again. The rollback began at `healing`.

    The first good answer that arrives shows it, also one to a request sent during the fault: after a partition
    a TCP connection goes on at its sender's next retransmission, later than the rule is gone.
    """
    scheduled, completed, good, _ = traffic
    if not _was_stopped(traffic, injected, healing):
        return Resumed(False, None, 0)
    first = np.flatnonzero(good & (completed >= healing))
    at = first[np.argmin(completed[first])] if len(first) else None
    if at is None:
        return Resumed(True, None, 0)
    end = int(completed[at])
    others = scheduled[(scheduled < end) & (np.arange(len(scheduled)) != at)]
    unanswered = max(int(others.max()) if len(others) else injected, healing)
    return Resumed(True, end, max(end - unanswered, 0))


def _was_stopped(traffic: Readings, injected: int, healing: int) -> bool:
    """Returns whether a request since the last good answer before `healing` failed, or waits unusually long."""
    scheduled, completed, good, _ = traffic
    last = completed[good & (completed < healing)].max(initial=injected)
    waiting = (scheduled >= last) & (scheduled < healing)
    if not waiting.any():
        return False
    if not good[waiting].all():
        return True
    latency = completed - scheduled
    usual = latency[good & (scheduled < injected)]
    slow = max(2 * int(np.percentile(usual, 99)) if len(usual) else 0, _interval(scheduled))
    return bool((latency[waiting] > slow).any())
