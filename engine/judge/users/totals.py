"""Sums up the journeys or probes that stand for users. The worst one decides, and their requests are added up."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from engine.experiment import SteadyState
from engine.experiment.parts import IMPACTS
from engine.judge.availability.during_faults import Period, period_of, readings_during, restarts_node, steps
from engine.judge.availability.probe_recovery import slowest
from engine.judge.availability.readings import Integers, Readings
from engine.judge.recording import Instrument, Recording
from engine.judge.result import Fault, Recovery, Result, Users
from engine.judge.users.impact import DOWN, ERRORS, UNAFFECTED, error_periods, experience, merge_periods
from engine.runtime.clock import NS

SAME = 0.1  # share by which the two times may differ, since the first good answers after an outage are slow
MAX_APART = 0.5  # seconds, likewise


def measure_users(
    run: Recording,
    source: str,
    readings: Mapping[str, Readings],
    recoveries: Sequence[Recovery],
    result: Result,
    timeouts: Mapping[str, Integers],
) -> tuple[str, Users]:
    """Returns the impact on users and their figures, from the `readings` and `recoveries` of their probes.

    `result` has the outages of nodes, and the backlogs. `timeouts` has when the readings that timed out were due.
    """
    stable = min(run.stable_times, default=int(run.experiment.recovery.stable * NS))
    recovery = slowest(recoveries)
    after_rollback = [_after_rollback(run, own) for own in recoveries]
    longest = None if None in after_rollback else max(time or 0.0 for time in after_rollback)
    found, requests, failed = [], 0, 0
    with_failures: list[Period] = []
    with_errors: list[Period] = []
    unanswered: dict[str, int] = {}
    for name, raw in readings.items():
        errors, own = error_periods(raw, stable), run.without_own_waits(raw)
        before = own.where(own.completed < run.first_injection)
        periods = {fault.id: _period(run, fault, errors, stable, recovery, result) for fault in run.faults}
        for step in steps(run.faults):
            of_step = [periods[fault.id] for fault in step]
            if met := experience(before, own, of_step):
                found.append((met, step[0].id))
                spans = _errors_in(raw, of_step, stable) if met.impact in (ERRORS, DOWN) else []
                with_failures += spans
                with_errors += _without_waits(raw, timeouts[name], spans, stable)
        counted = readings_during(own, list(periods.values()))
        requests, failed = requests + len(counted.good), failed + int((~counted.good).sum())
        unanswered[name] = int(np.isin(counted.scheduled, timeouts[name]).sum())
    failures = merge_periods(with_failures)
    own_wait = sum(run.own_wait_in(start, end, readings[recovery.probe]) for start, end in failures)
    users = Users(
        source,
        tuple(readings),
        replace(recovery, time_to_recover_from_healed=longest),
        requests,
        failed,
        _total_seconds(failures, recovery, own_wait),
        samples=len(run.without_own_waits(readings[recovery.probe]).good),
        timed_out=sum(unanswered.values()),
        timeout=min(
            (_timeout(state) for state in run.instruments if unanswered.get(state.name)), default=None
        ),
        errors_lasted=_total_seconds(merge_periods(with_errors), recovery),
        failures_lasted=_total_seconds(failures, recovery),
    )
    if not found:
        return "", users
    found.sort(key=lambda pair: (IMPACTS.index(pair[0].impact), pair[0].slowdown or 0.0), reverse=True)
    worst, latency = found[0][0], max((met for met, _ in found), key=lambda met: met.p99_wait or 0.0)
    alike = (ERRORS, DOWN) if with_failures else {worst.impact} - {UNAFFECTED}
    slow = merge_periods([period for met, _ in found for period in met.slow])
    return worst.impact, replace(
        users,
        p99=latency.p99,
        p99_wait=latency.p99_wait,
        usual_p99=latency.usual_p99,
        slowdown=worst.slowdown,
        usual_p50=worst.usual_p50,
        slow_share=worst.slow_share,
        slow_time=round(sum(end - start for start, end in slow) / NS, 6),
        faults=tuple(dict.fromkeys(fault for met, fault in found if met.impact in alike)),
    )


def _timeout(state: Instrument) -> float:
    return state.timeout if isinstance(state, SteadyState) else state.journey.timeout


def _total_seconds(periods: Sequence[Period], recovery: Recovery, without: int = 0) -> float:
    """Returns the seconds in the periods, or the recovery time if they are one period of about that length.

    That way, one fact gets one figure.
    """
    total = (sum(end - start for start, end in periods) - without) / NS
    if (took := recovery.time_to_recover_from_injected) and len(periods) == 1:
        tolerance = min(max(2 * (recovery.uncertainty or 0), SAME * took), MAX_APART)
        if abs(took - total) <= tolerance:
            return took
    return round(total, 6)


def _without_waits(
    readings: Readings, timeouts: Integers, spans: Sequence[Period], stable: int
) -> list[Period]:
    """Returns the parts of `spans` in which requests got errors, as opposed to timeouts."""
    is_error = ~readings.good & ~np.isin(readings.scheduled, timeouts)
    ends = np.maximum(readings.completed, np.append(readings.scheduled[1:], 0))
    errors = merge_periods(
        list(zip(readings.scheduled[is_error].tolist(), ends[is_error].tolist(), strict=True)), stable
    )
    overlaps = ((max(start, since), min(end, until)) for start, end in errors for since, until in spans)
    return [(start, end) for start, end in overlaps if start < end]


def _after_rollback(run: Recording, recovery: Recovery) -> float | None:
    """Returns the seconds from the rollback to the recovery, even if requests since then only succeeded late."""
    took, back = recovery.time_to_recover_from_healed, recovery.recovered_at
    if took != 0 or back is None:
        return took
    waited = back - max((f.healed_at or back for f in run.faults if f.injected_at < back), default=back)
    return round(waited, 6) if waited > (recovery.uncertainty or 0) else took


def _absences(run: Recording, fault: Fault, nodes: Sequence[Recovery]) -> list[Period]:
    """Returns the outages of the fault's nodes: the restart is a part of a kill."""
    hit = (node for node in nodes if node.service == fault.service and node.node in fault.nodes)
    return [(run.ns(o.start), run.ns(o.end)) for node in hit for o in node.outages if o.end is not None]


def _period(
    run: Recording, fault: Fault, errors: Sequence[Period], stable: int, recovery: Recovery, result: Result
) -> Period:
    """Extends the fault's period over the errors of users and nodes that follow its rollback, up to the next fault.

    Errors also belong to the fault while its backlog drains.
    """
    start, end = period_of(run, fault)
    if fault.healed_at is None or restarts_node(fault):  # then chaosboard's own restart causes them
        return start, end
    following = min((injected for injected, _ in run.windows if injected >= end), default=run.end)
    settled = min(run.ns(fault.healed_at) + stable, following)
    if recovery.recovered_at is not None and settled < run.ns(recovery.recovered_at) <= following:
        settled = run.ns(recovery.recovered_at)  # a relapse
    drained = (run.ns(each.drained_at or each.end) for each in result.backlogs if each.fault == fault.id)
    settled = min(max([settled, *drained]), following)
    outages = [*errors, *_absences(run, fault, result.nodes)]
    return start, max([end, *(min(until, following) for since, until in outages if since < settled)])


def _errors_in(readings: Readings, periods: Sequence[Period], stable: int) -> list[Period]:
    return [
        (max(since, start), min(until, end))
        for start, end in periods
        for since, until in error_periods(readings_during(readings, [(start, end)]), stable)
    ]
