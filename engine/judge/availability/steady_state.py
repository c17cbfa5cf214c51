"""Judges whether the service was in steady state whenever no fault could explain a failure."""

from collections.abc import Sequence

import numpy as np

from engine.experiment.tolerance import Tolerance
from engine.formats import text
from engine.judge.availability.readings import Flags, Readings
from engine.judge.availability.recovery import Recovery, in_time, measures
from engine.judge.expectations import out_of_bound, sentence
from engine.records.verdict import Judgement, Verdict

NAME = "steady state"
JITTER = 25_000_000  # ns by which a busy machine may delay a check
Window = tuple[int, int | None]  # injected, rolled back: monotonic ns


def steady_state(
    readings: Readings, tolerance: Tolerance, windows: Sequence[Window], recoveries: Sequence[Recovery]
) -> Judgement:
    """Judges the tolerance over all checks, except those from an injection until the recovery from it.

    `recoveries` are those of `windows`, one by one. Without a fault all checks of the run count.
    """
    expected = text.join([text.bound(limit) for limit in tolerance.texts()])
    calm = without_faults(readings, windows, recoveries)
    if not len(calm.good):
        why = "Steady state not tested: no checks without a fault"
        return Judgement(NAME, Verdict.UNKNOWN, why, expected, "not tested")
    values = measures(calm) | {"availability": float(in_time(calm, tolerance).good.mean())}
    broken = tolerance.broken(values)
    measured = text.join(
        [f"{c.measure} {text.quantity(values[c.measure], c.unit)}" for c in broken or tolerance.comparisons]
    )
    measured += " outside faults" if windows else ""
    if not broken:
        return Judgement(NAME, Verdict.HELD, "Stayed in steady state without a fault", expected, measured)
    limits = text.join([out_of_bound(c, values[c.measure]) for c in broken])
    when = " without an active fault" if windows else ""
    return Judgement(NAME, Verdict.VIOLATED, f"{sentence(limits)}{when}", expected, measured)


def without_faults(readings: Readings, windows: Sequence[Window], recoveries: Sequence[Recovery]) -> Readings:
    """Returns the readings that no fault explains: those before an injection, or after the recovery from it."""
    scheduled = readings.scheduled
    explained = np.zeros(len(scheduled), dtype=bool)
    for (injected, healed), recovery in zip(windows, recoveries, strict=True):
        ends = [injected if healed is None else healed, recovery.over or 0]
        if recovery.from_injected is not None:
            ends.append(injected + recovery.from_injected)
        lasts = healed is None or (recovery.broken and recovery.from_injected is None)
        explained |= (scheduled >= injected) & (np.True_ if lasts else scheduled <= max(ends))
    return readings.where(~(explained | _on_their_way(readings, [injected for injected, _ in windows])))


def _on_their_way(readings: Readings, injections: Sequence[int]) -> Flags:
    """Marks the readings that were waiting for a node at an injection, and were not late yet.

    Late is twice the slowest answer before the first fault, plus JITTER: a short baseline has few answers.
    """
    scheduled, answers = readings.scheduled, readings.good_answers()
    arrived = answers.scheduled + answers.latency
    usual = 2 * answers.latency[arrived < min(injections, default=0)].max(initial=0) + JITTER
    last = readings.completed.copy()
    np.maximum.at(last, np.searchsorted(scheduled, answers.scheduled), arrived)
    met = np.zeros(len(scheduled), dtype=bool)
    for injected in injections:
        met |= (injected - usual <= scheduled) & (scheduled < injected) & (last > injected)
    return met
