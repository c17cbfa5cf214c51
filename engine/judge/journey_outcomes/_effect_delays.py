"""Measures how long after they were sent the writes of a journey arrived. Times are monotonic ns."""

from dataclasses import replace
from typing import NamedTuple

import numpy as np

from engine import kinds
from engine.faults import FaultTrait
from engine.journeys import recorded
from engine.journeys.marks import Marks
from engine.journeys.recorded import Numbers
from engine.judge.recording import Recording
from engine.judge.result_parts.journey_result import Backlog, DelayPoint, EffectResult
from engine.records.samples import Samples
from engine.runtime.clock import NS

MAX_SPREAD = 3 * NS  # between the least and the most that the readings allow; the figure is the middle
JUST_BEFORE = NS  # a write that was due so close to a reading is not held against those that then failed
MAX_POINTS = 100  # of a chart


class _Waits(NamedTuple):
    """Each write arrived between the last reading that lacked it and the first one that had it."""

    sent: Numbers
    accepted: Numbers
    absent: Numbers
    listed: Numbers

    @property
    def least(self) -> Numbers:
        """Returns for how long each write was on its way at least."""
        return (self.absent - self.sent).clip(0)

    @property
    def queued(self) -> Numbers:
        """Returns for how long each write waited at least after its acknowledgment. Only that makes it late."""
        return (self.absent - self.accepted).clip(0)

    @property
    def most(self) -> Numbers:
        """Returns for how long each write was on its way at most."""
        return (self.listed - self.sent).clip(0)

    @property
    def likely(self) -> Numbers:
        """Returns the middle of `least` and `most` where the readings were close together, or else `least`."""
        return np.where(self.most - self.least <= MAX_SPREAD, (self.least + self.most) // 2, self.least)


def with_delays(
    run: Recording, journey: int, effect: int, marks: Marks, result: EffectResult
) -> EffectResult:
    """Returns the result with its delays, their chart, and the backlog if a fault made writes late."""
    waits = _waits(run, journey, effect, marks, result.store)
    if not len(waits.accepted):
        return result
    calm = waits.queued[waits.listed < run.first_injection]
    longest = int(waits.likely.max())
    is_blind = (waits.most - waits.least > MAX_SPREAD) & (waits.most > longest + MAX_SPREAD // 2)
    is_excused = (waits.sent - waits.absent < JUST_BEFORE) & (waits.least < calm.max(initial=0) + JUST_BEFORE)
    result = replace(
        result,
        delay=None if (is_blind & ~is_excused).any() else _seconds(longest),
        least_delay=_seconds(waits.queued.max()),
        usual_delay=_seconds(calm.max()) if len(calm) else None,
        delays=_chart(run, waits),
    )
    return replace(result, backlog=_backlog(run, waits, result))


def with_open_backlog(
    run: Recording, result: EffectResult, since: int, until: int, fault: str
) -> EffectResult:
    """Returns the result with the wait of a write that may still be queued, unless another write waited longer."""
    due = since + round((result.usual_delay or 0.0) * NS)
    backlog = Backlog(
        fault,
        start=run.at(due),
        end=run.at(until),
        own_wait=_seconds(run.own_wait_in(due, until)),
        after_rollback=_seconds(max(until - max(due, run.last_rollback), 0)),
        is_lower_bound=True,
        is_open=True,
    )
    is_longest = backlog.excess > (result.backlog.excess if result.backlog else 0.0)
    return replace(result, backlog=backlog, delay=None) if is_longest else result


def _waits(run: Recording, journey: int, effect: int, marks: Marks, store: str) -> _Waits:
    arrivals = recorded.arrivals(run.directory, journey, effect)
    passes = run.all_passes[run.all_passes["probe"] == journey]
    passes = passes[((passes["node"] & recorded.ACKNOWLEDGED) != 0) & (passes["scheduled"] >= run.ns(0))]
    _, of_pass, of_arrival = np.intersect1d(
        marks.number(passes["scheduled"]), arrivals["number"], return_indices=True
    )
    passes, arrivals = passes[of_pass], arrivals[of_arrival]
    absent, listed = arrivals["absent_at"], arrivals["listed_at"]
    # A store can't be read while it is down, but it can't take a write either.
    for start, end in (span for name in _stores(run, store) for span in _times_down(run, name)):
        absent = np.where((passes["scheduled"] > start) & (listed > end), np.maximum(absent, end), absent)
    accepted = passes["scheduled"] + passes["latency"]
    sent = np.minimum(passes["scheduled"] + _time_before_write(run, journey, passes), accepted)
    return _Waits(sent, accepted, absent, listed)


def _time_before_write(run: Recording, journey: int, passes: Samples) -> int:
    """Estimates how many ns into a pass its write is sent.

    Only whole passes are timed. So if other steps come first, it is the usual duration of a pass.
    """
    usual = passes["latency"][passes["scheduled"] < run.first_injection]
    return int(np.median(usual)) if len(usual) and run.experiment.journeys[journey].acknowledging_step else 0


def _stores(run: Recording, store: str) -> list[str]:
    """Returns the service that the data check reads. A request or a command may read any database of the run."""
    known = ((service.name, kinds.facts_of(service.kind)) for service in (run.target, *run.watched))
    databases = [name for name, kind in known if kind.stores and not (kind.in_memory or kind.is_broker)]
    return [store] if store else databases


def _times_down(run: Recording, store: str) -> list[tuple[int, int]]:
    """Returns the first and the last failed check of each outage in which a fault had taken nodes of the store away."""
    service = "" if store == run.target.name else store
    probe = next((state.name for state in run.experiment.steady_state if state.service == service), None)
    if probe is None:
        return []
    checks, times = run.readings[probe], []
    for fault in run.faults_on(service):
        failed = ~checks.good & (checks.scheduled >= run.ns(fault.injected_at))
        if fault.has(FaultTrait.ABSENT) and failed.any():
            first = int(failed.argmax())
            series = checks.scheduled[first:][np.logical_and.accumulate(failed[first:])]
            if series[0] < run.ns(fault.healing_at or fault.injected_at):
                times.append((int(series[0]), int(series[-1])))
    return times


def _backlog(run: Recording, waits: _Waits, result: EffectResult) -> Backlog | None:
    """Returns the wait of the write that a fault delayed most, or None if no write was late after one."""
    is_late = (waits.queued >= result.late_from * NS) & (waits.absent > run.first_injection)
    is_late &= ~np.array([run.may_be_late_by_host(at) for at in waits.accepted.tolist()])
    if not run.faults or not is_late.any():
        return None
    usual = round((result.usual_delay or 0.0) * NS)
    due, arrived = waits.sent[is_late] + usual, (waits.sent + waits.likely)[is_late]
    own_waits = np.array(
        [run.own_wait_in(*span) for span in zip(due.tolist(), arrived.tolist(), strict=True)]
    )
    worst = int((arrived - due - own_waits).argmax())
    faults = sorted(run.faults, key=lambda fault: fault.injected_at)
    injections = np.array([run.ns(fault.injected_at) for fault in faults])
    rollbacks = np.maximum.accumulate([run.ns(fault.healed_at or run.at(run.end)) for fault in faults])
    # The latest fault that had begun: when the slowest write became late, and when each write arrived.
    cause = max(int(np.searchsorted(injections, due[worst] + NS, side="right")) - 1, 0)
    latest = np.maximum(np.searchsorted(injections, arrived, side="right") - 1, 0)
    return Backlog(
        fault=faults[cause].id,
        start=run.at(int(due[worst])),
        end=run.at(int(arrived[worst])),
        own_wait=_seconds(own_waits[worst]),
        after_rollback=_seconds(max((arrived - np.maximum(due, rollbacks[latest])).max(), 0)),
        is_lower_bound=result.delay is None,
        drained_at=run.at(int(arrived.max())),
    )


def _chart(run: Recording, waits: _Waits) -> tuple[DelayPoint, ...]:
    """Returns the slowest write of each part of the run."""
    order, likely = np.argsort(waits.sent), waits.likely
    parts = np.array_split(order, min(len(order), MAX_POINTS))
    return tuple(
        DelayPoint(round(run.at(int(waits.sent[part[0]])), 2), _seconds(likely[part].max())) for part in parts
    )


def _seconds(ns: int) -> float:
    return round(int(ns) / NS, 3)
