"""Availability and latency while faults are active, against their limits."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from engine.experiment import Expect
from engine.experiment.journeys import JourneyState
from engine.experiment.tolerance import Comparison, Tolerance
from engine.faults import REGISTRY as FAULTS
from engine.faults import FaultTrait
from engine.formats import text
from engine.judge.availability.node_recovery import had_worked
from engine.judge.availability.readings import Readings, node_readings
from engine.judge.availability.recovery import in_time
from engine.judge.expectations import not_tested, sentence
from engine.judge.recording import Recording
from engine.judge.result import Fault
from engine.records.verdict import Judgement, Verdict

RESTARTING = ("Clocks", "DNS", "Disks and files")  # to inject these, chaosboard may restart the node
Period = tuple[int, int]  # monotonic ns


class Checks(NamedTuple):
    """What one probe saw of a service or of one of its nodes during one step. `place` names them in a headline."""

    place: str
    readings: Readings
    tolerance: Tolerance
    faulty: bool = False  # of a node that had the fault


def limits_during_faults(run: Recording, service: str, expect: Expect) -> list[Judgement]:
    """Judges each limit during faults by the worst step, probe and node, so that nothing good makes up for it.

    A service of several nodes must answer as a whole, and so must each node that has no fault and worked before.
    """
    bounds = (
        ("availability during faults", expect.availability_during_faults, False),
        ("p99 during faults", expect.p99_during_faults, False),
        ("faulty node availability", expect.faulty_node_availability, True),
    )
    if not any(bound for _, bound, _ in bounds):
        return []
    every = [checks for step in steps(run.faults) for checks in _checks(run, service, step)]
    return [
        _judge_limit(name, bound, [checks for checks in every if checks.faulty == faulty])
        for name, bound, faulty in bounds
        if bound
    ]


def limits_of_journey(run: Recording, state: JourneyState, expect: Expect) -> list[Judgement]:
    """Judges a journey's limits during faults, each by the worst step."""
    periods = ([period_of(run, fault) for fault in step] for step in steps(run.faults))
    every = [
        Checks("", readings_during(run.readings[state.name], of_step), state.tolerance) for of_step in periods
    ]
    bounds = {"availability": expect.availability_during_faults, "p99": expect.p99_during_faults}
    return [
        _judge_limit(f"{name} during faults", bound, every, "requests")
        for name, bound in bounds.items()
        if bound
    ]


def restarts_node(fault: Fault) -> bool:
    """Returns whether chaosboard may restart the node to inject the fault, and again to roll it back."""
    if fault.name not in FAULTS or fault.has(FaultTrait.LEAVES_DOWN):  # then the node's end is the fault
        return False
    return FAULTS.get(fault.name).breaks in RESTARTING


def period_of(run: Recording, fault: Fault) -> Period:
    """Returns a fault's period: from the injection, or the end of chaosboard's restart, to the rollback's start."""
    events = (e.data for e in run.events if e.kind == "fault" and e.data["id"] == fault.id)
    in_place = [data["active_at"] for data in events if data.get("active_at")] if restarts_node(fault) else []
    end = fault.healing_at or fault.healed_at
    return run.ns(min(in_place, default=fault.injected_at)), run.end if end is None else run.ns(end)


def steps(faults: Sequence[Fault]) -> list[list[Fault]]:
    """Groups the faults by their step. One with a pulse has the faults `f0.1`, `f0.2` and so on."""
    steps: dict[str, list[Fault]] = {}
    for fault in faults:
        steps.setdefault(fault.id.partition(".")[0], []).append(fault)
    return list(steps.values())


def _checks(run: Recording, service: str, step: Sequence[Fault]) -> Iterator[Checks]:
    states = [(i, s) for i, s in enumerate(run.experiment.steady_state) if s.service == service]
    nodes = next((s.nodes for s in run.watched if s.name == service), ()) if service else run.target.nodes
    periods = [period_of(run, fault) for fault in step]
    began = run.ns(min(fault.injected_at for fault in run.faults))
    for i, state in states:
        probe = f" of {state.name}" if len(states) > 1 else ""
        yield Checks(probe, readings_during(run.readings[state.name], periods), state.tolerance)
        for n, node in enumerate(nodes):
            own, place = node_readings(run.samples, n, i), f"{probe} on {node.name}"
            if not had_worked(own.good[own.completed < began]):
                continue
            hits = [fault for fault in run.faults_on(service) if node.name in fault.nodes]
            if faulty := [period_of(run, fault) for fault in hits if fault in step]:
                yield Checks(place, readings_during(own, faulty), state.tolerance, faulty=True)
            elif not hits and len(nodes) > 1:
                yield Checks(place, readings_during(own, periods), state.tolerance)


def readings_during(readings: Readings, periods: Sequence[Period]) -> Readings:
    """Returns the readings that were open in one of the periods."""
    inside = np.zeros(len(readings.good), dtype=bool)
    for start, end in periods:
        inside |= (readings.completed >= start) & (readings.scheduled < end)
    return readings.where(inside)


def _value(checks: Checks, bound: Comparison) -> float | None:
    """Returns the checks' availability or p99. A failed check counts for p99 only if it exceeded the limit."""
    scheduled, completed, good, _ = checks.readings
    if bound.measure == "availability":
        return float(in_time(checks.readings, checks.tolerance).good.mean()) if len(good) else None
    took = (completed - scheduled) / 1e9
    counted = took[good | (took > bound.bound)]
    return float(np.percentile(counted, 99)) if len(counted) else None


def _judge_limit(
    name: str, bound: Comparison, every: Sequence[Checks], noun: str = "health checks"
) -> Judgement:
    known = [(value, checks.place) for checks in every if (value := _value(checks, bound)) is not None]
    if not every or (len(known) < len(every) and all(bound.holds(value) for value, _ in known)):
        return not_tested(name, "nothing was measured", bound.text())
    at_least = bound.sign in (">=", ">")
    value, place = (min if at_least else max)(known, key=lambda found: found[0])
    measured = text.quantity(value, bound.unit)
    what = "p99 latency" if bound.measure == "p99" else "availability"
    if bound.holds(value):
        return Judgement(
            name, Verdict.HELD, f"{sentence(what)} {measured} during faults", bound.text(), measured
        )
    limit = f"{'min' if at_least else 'limit'} {text.limit(bound.bound, bound.unit)}"
    line = f"{sentence(what)}{place} {measured} during faults ({limit})"
    if bound.measure == "availability" and at_least:
        has_time_limit = any(
            checks.tolerance.bound(measure) for checks in every for measure in ("p99", "max")
        )
        failed = "failed or were slow" if has_time_limit else "failed"
        allowed = (
            "none may"
            if bound.bound == 1
            else f"only {text.limit(round(1 - bound.bound, 9), bound.unit)} may"
        )
        line = f"{text.share(1 - value)} of {noun}{place} {failed} during faults ({allowed} fail)"
    return Judgement(name, Verdict.VIOLATED, line, bound.text(), measured)
