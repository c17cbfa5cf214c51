"""Computes the recovery that each probe measured, without the time that chaosboard itself waited."""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import lru_cache, partial
from itertools import product

from engine.experiment import SteadyState
from engine.experiment.journeys import JourneyState
from engine.experiment.tolerance import Comparison, Tolerance
from engine.faults import FaultTrait
from engine.formats import text
from engine.judge import result
from engine.judge.availability import recovery
from engine.judge.availability.node_recovery import had_worked
from engine.judge.availability.readings import Readings, node_readings
from engine.judge.availability.recovery import Outage, Recovery, availability, in_time, outages, steady_from
from engine.judge.expectations import NOT_RECOVERED
from engine.judge.limits import expect_of, expect_of_journey, with_service_name
from engine.judge.node_states import ended_by_restart
from engine.judge.recording import Instrument, Recording, subject
from engine.records.verdict import Judgement, Verdict
from engine.runtime.clock import NS
from engine.wire.silence import read_blind_spots

Recoveries = Mapping[str, Sequence[Recovery]]  # by the name of the probe, one for each fault
STEADY_AT_END, RESPONSIVE = "probes recovered", "responsive"
LAST_ANSWERS = 1.0  # seconds beyond the timeout in which the last checks of a run may be missing
MAX_UP = 0.1  # share of good checks of a service that counts as down for a whole fault
MIN_CHECKS = 5
MIN_SLOW = 4.9  # seconds: in a fault of less than 5 s, a circuit breaker may have no time to open


def recoveries(run: Recording) -> dict[str, list[Recovery]]:
    """Returns the recovery from each fault, by the name of the probe or journey that measured it."""
    of_probes = {state.name: _measure_instrument(run, state) for state in run.experiment.steady_state}
    return of_probes | {
        state.name: _measure_instrument(run, state, _unsettled_until(run, state, of_probes))
        for state in run.journeys
    }


def _measure_instrument(run: Recording, state: Instrument, unsettled: Sequence[int] = ()) -> list[Recovery]:
    measured = _recoveries(run, run.readings[state.name], state.tolerance, unsettled)
    spots = read_blind_spots(run.directory, state.name)
    timeout = state.timeout if isinstance(state, SteadyState) else state.journey.timeout
    return [recovery.with_blind_spots(taken, spots, int(timeout * NS)) for taken in measured]


def _unsettled_until(run: Recording, journey: JourneyState, of_probes: Recoveries) -> list[int]:
    """Returns, for each fault, until when the probes of the journey's service still failed, in monotonic ns.

    Checks that were steady for a moment don't count if the run then waited in vain for all to be steady together.
    """
    probes = [of_probes[p.name] for p in run.experiment.steady_state if p.service == journey.service]
    times = []
    for i, (injected, healed) in enumerate(run.windows):
        following = min((start for start, _ in run.windows if start >= (healed or run.end)), default=run.end)
        ends = [own[i].over or run.end for own in probes if own[i].broken]
        if ends and not run.recovered and following == run.end:
            ends = [run.end]
        times.append(min(max(ends, default=injected), following))
    return times


def _recoveries(
    run: Recording, readings: Readings, tolerance: Tolerance, unsettled: Sequence[int] = ()
) -> list[Recovery]:
    measured, unsettled = [], unsettled or [0] * len(run.windows)
    steadiness = lru_cache(maxsize=1)(partial(recovery.Steadiness, readings, tolerance))
    for window, stable, unsettled_until in zip(run.windows, run.stable_times, unsettled, strict=True):
        taken = recovery.measure_recovery(steadiness(stable), *window, unsettled_until, run.last_demotion)
        taken = recovery.after_last_rollback(taken, window, run.windows)
        measured.append(_without_own_wait(run, taken, window[0], steadiness(stable).judged))
    return measured


def _without_own_wait(run: Recording, taken: Recovery, injected: int, checks: Readings) -> Recovery:
    if taken.from_injected is None or not (
        waited := run.own_wait_in(injected, injected + taken.from_injected, checks)
    ):
        return taken
    first = taken.longest == taken.from_injected  # else the longest outage was a later one
    longest = taken.from_injected - waited if first else taken.longest
    return replace(taken, from_injected=taken.from_injected - waited, longest=longest)


def figures(run: Recording, state: Instrument, measured: Sequence[Recovery]) -> result.Recovery:
    """Returns the recovery figures of one probe or journey for the result."""
    return _figures(run, state, run.readings[state.name], measured)


def of_nodes(run: Recording, faults: Sequence[result.Fault]) -> Iterator[result.Recovery]:
    """Yields the figures of each node that had a fault or an outage, by the probe that saw it worst."""
    hit = {(fault.service, node) for fault in faults for node in fault.nodes}
    by_node: dict[tuple[str, str], list[result.Recovery]] = {}
    for lane in run.lanes if faults else ():
        state, checks = (
            run.experiment.steady_state[lane.probe],
            node_readings(run.samples, lane.node, lane.probe),
        )
        key = state.service, lane.node_name
        if (key in hit or not checks.good.all()) and had_worked(
            checks.good[checks.completed < run.first_injection]
        ):
            measured = ended_by_restart.without_recovery(_recoveries(run, checks, state.tolerance), faults)
            by_node.setdefault(key, []).append(_figures(run, state, checks, measured))
    for key, seen in by_node.items():
        if (worst := slowest(seen)).broken or key in hit:
            yield replace(worst, node=key[1], entry="")


def slowest(every: Iterable[result.Recovery]) -> result.Recovery:
    """Returns the recovery that took longest. In a tie, the one with the lowest availability wins."""

    def severity(own: result.Recovery) -> tuple[float, float]:
        took = own.time_to_recover_from_injected
        never = math.inf if own.broken else 0.0
        return never if took is None else took, -math.inf if own.availability is None else -own.availability

    return max(every, key=severity)


def _figures(
    run: Recording, state: Instrument, readings: Readings, measured: Sequence[Recovery]
) -> result.Recovery:
    judged = in_time(readings, state.tolerance)
    spans = outages(judged)
    all_outages = tuple(_outage(run, outage) for outage in spans)
    durations = [outage.duration for outage in all_outages if outage.duration is not None]
    seen = result.Recovery(
        service=state.service,
        probe=state.name,
        request=run.requests.get(state.name, ""),
        availability=availability(run.without_own_waits(judged)),
        outages=all_outages,
        worst_outage=max(durations, default=None) if len(durations) == len(all_outages) else None,
        uncertainty=state.every,
        own_wait=sum(run.own_wait_in(span.start_ns, span.end_ns or run.end, judged) for span in spans) / NS,
        journey=isinstance(state, JourneyState),
        entry=run.entries.get(state.name, ""),
    )
    if (worst := _worst(measured)) is None:
        return seen
    after_rollback = max(taken.from_healed or 0 for taken in measured)
    return replace(
        seen,
        broken=worst.broken,
        time_to_detect=_seconds(worst.detect),
        time_to_recover_from_injected=_seconds(worst.longest),
        time_to_recover_from_healed=None if worst.from_healed is None else _seconds(after_rollback),
        recovered_at=None if worst.back is None else run.at(worst.back),
        uncertainty=_seconds(worst.uncertainty),
        held_back=round(worst.held_back / NS, 6),
    )


def _worst(measured: Sequence[Recovery]) -> Recovery | None:
    """Returns the recovery that took longest. Never recovering is longer than any time."""
    broken = [r for r in measured if r.broken]
    longest = max(broken, key=lambda r: float("inf") if r.longest is None else r.longest, default=None)
    return longest or (measured[0] if measured else None)


def _outage(run: Recording, outage: Outage) -> result.Outage:
    start = run.at(outage.start_ns)
    end = None if outage.end_ns is None else run.at(outage.end_ns)
    return result.Outage(
        start=start,
        end=end,
        duration=None if end is None else round(end - start, 6),
        uncertainty=outage.uncertainty_ns / NS,
    )


def _seconds(ns: int | None) -> float | None:
    return None if ns is None else round(ns / NS, 6)


def name_slowest_probes(run: Recording, stated: Sequence[Judgement], measured: Recoveries) -> list[Judgement]:
    """Adds the name of the probe that took longest to each failed recovery.

    The only probe of a service is named where it asks for a path, and never recovered.
    """
    longest: dict[str, tuple[float, str]] = {}
    for state in run.experiment.steady_state:
        name = f"{state.service}: recovers" if state.service else "recovers"
        times = (math.inf if r.longest is None else r.longest for r in measured[state.name] if r.broken)
        took = max(times, default=0.0)
        several = sum(other.service == state.service for other in run.experiment.steady_state) > 1
        if took > longest.get(name, (0.0, ""))[0] and (
            several or (took == math.inf and state.kind == "http")
        ):
            longest[name] = took, run.label(state.name) or state.name
    return [
        replace(j, headline=f"{j.headline} on {longest[j.name][1]}")
        if j.verdict is Verdict.VIOLATED and j.name in longest
        else j
        for j in stated
    ]


def steady_at_end(run: Recording, measured: Recoveries) -> list[Judgement]:
    """Returns a failure for each probe that recovered from the faults, but failed again before the run ended."""
    stable, failing = int(run.experiment.recovery.stable * NS), []
    for state in () if run.recovered else run.instruments:
        readings = run.readings[state.name]
        unanswered = state.timeout if isinstance(state, SteadyState) else 0.0  # a run awaits its last passes
        since = run.end - stable - int((state.every + unanswered + LAST_ANSWERS) * NS)
        late = readings.scheduled >= since
        told = any(r.broken and r.longest is None for r in measured[state.name])  # by `recovers`
        if told or readings.good[late].all() or steady_from(readings, state.tolerance, stable)[late].any():
            continue
        why = f"Not in steady state at the end on {run.label(state.name) or state.name}"
        judgement = Judgement(STEADY_AT_END, Verdict.VIOLATED, why, "steady state", NOT_RECOVERED)
        failing.append(with_service_name(subject(state), judgement))
    return failing


def brought_down(run: Recording) -> list[Judgement]:
    """Returns a failure for each watched service that was down throughout a fault that only slows the target.

    Such a service turns a slow dependency into an outage, which `recover_within` would pass: the rollback ends it.
    """
    if run.experiment.has_user_limits:  # these say what may happen
        return []
    found: dict[str, Judgement] = {}
    watched = [state for state in run.instruments if _must_answer(run, state)]
    slowing = [fault for fault in run.faults if fault.has(FaultTrait.SLOWS)]
    for fault, state in product(slowing, watched):
        start, end = run.ns(fault.injected_at), run.ns(fault.healing_at or fault.injected_at)
        elsewhere = (w for f, w in zip(run.faults, run.windows, strict=True) if f.service != fault.service)
        if state.service == fault.service or any(a < end and (b or run.end) > start for a, b in elsewhere):
            continue  # the outage need not come from a slow dependency
        readings, slow = run.readings[state.name], fault.service or run.target.name
        good = readings.good[(readings.scheduled >= start) & (readings.scheduled < end)]
        if end - start >= MIN_SLOW * NS and len(good) >= MIN_CHECKS and good.mean() <= MAX_UP:
            lasted = text.seconds((end - start) / NS)
            why = f"Down for all {lasted} in which {slow} was slow"
            expected = f"answers while {slow} is slow"
            judgement = Judgement(RESPONSIVE, Verdict.VIOLATED, why, expected, f"down for {lasted}")
            found.setdefault(subject(state), with_service_name(subject(state), judgement))
    return list(found.values())


def _must_answer(run: Recording, state: Instrument) -> bool:
    """Returns whether this probe or journey checks a watched service without its own availability or recovery limit."""
    service = state.service
    own, expect = (
        run.experiment.own_limits(service, (run.target, *run.watched)),
        expect_of(run.experiment, service),
    )
    if isinstance(state, JourneyState):
        own, expect = state.expect.with_limits(own), expect_of_journey(run.experiment, state)
    limits = vars(expect).values()
    limited = any(isinstance(limit, Comparison) and limit.measure == "availability" for limit in limits)
    return bool(service) and not limited and not (own and own.recover_within is not None)
