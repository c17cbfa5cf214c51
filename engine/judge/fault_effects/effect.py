"""Judges whether each fault took effect, by its own measurement or else by what probes and clients saw."""

from collections.abc import Iterator, Sequence

import numpy as np

from engine.formats import text
from engine.judge.availability.readings import Readings, node_readings
from engine.judge.expectations import in_effect
from engine.judge.recording import Recording
from engine.judge.result import Fault
from engine.records.verdict import Judgement, Verdict

NAME = "in effect"
EXPECTED = "faults in effect until their end"
NOT_MEASURED = "effect not measured"
MIN_CHANGED = 3  # checks or operations
MIN_SHARE = 0.2  # of those during the fault, beyond the share that failed before
SLOWER = 3.0  # times the p99 latency before the faults, for the median during one
MIN_SLOWER = 20_000_000  # ns; a busy machine adds less than that to most checks


def effects(run: Recording, faults: Sequence[Fault]) -> list[Judgement]:
    return [_judge_effect(run, fault) for fault in faults]


def _judge_effect(run: Recording, fault: Fault) -> Judgement:
    if fault.untested:
        return in_effect(fault)
    if not (figure := fault.effect):
        if not (witness := _witness(run, fault)):
            why = (
                f"{text.capitalize(fault.name)} not tested: {NOT_MEASURED}, and no probe or workload saw one"
            )
            return Judgement(NAME, Verdict.UNKNOWN, why, EXPECTED, NOT_MEASURED)
        figure = f"{NOT_MEASURED}, but seen by {witness}"
    several = len({other.name for other in run.faults}) > 1
    return Judgement(
        NAME,
        Verdict.HELD,
        f"{fault.line}: {figure}",
        EXPECTED,
        f"{fault.name}: {figure}" if several else figure,
    )


def _witness(run: Recording, fault: Fault) -> str:
    """Returns the first probe or workload that failed or slowed down during the fault, or "" if none did."""
    start = run.ns(fault.injected_at)
    end = run.end if fault.healing_at is None else run.ns(fault.healing_at)
    for name, seen in _observers(run):
        during = seen.where((seen.scheduled >= start) & (seen.scheduled < end))
        if _differs(seen.where(seen.completed < run.first_injection), during):
            return name
    return ""


def _observers(run: Recording) -> Iterator[tuple[str, Readings]]:
    for lane in run.lanes:
        yield f"the checks of {lane.name}", node_readings(run.samples, lane.node, lane.probe)
    for state in run.journeys:
        yield f"the journey {state.name}", run.readings[state.name]
    if (operations := run.flows.get("operations")) is not None and run.history is not None:
        yield "the workload", operations


def _differs(before: Readings, during: Readings) -> bool:
    if not before.good.any() or len(during.good) < MIN_CHANGED:
        return False
    failed = ~during.good
    if failed.sum() >= MIN_CHANGED and failed.mean() >= (~before.good).mean() + MIN_SHARE:
        return True
    usual, now = float(np.percentile(before.good_answers().latency, 99)), during.good_answers().latency
    return len(now) >= MIN_CHANGED and float(np.median(now)) > max(SLOWER * usual, usual + MIN_SLOWER)
