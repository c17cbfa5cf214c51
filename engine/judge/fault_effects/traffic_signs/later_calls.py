"""Whether a caller opens connections as it needs them, and whether it still calls once its journeys stay broken."""

from collections.abc import Sequence

from engine.judge.calls.call_log import Metered, begun_between, calls_of
from engine.judge.calls.journey_calls import MIN_PASSES, calls_per_lone_pass, typical
from engine.judge.recording import Recording
from engine.records.samples import Status

LAST_READING = 2_000_000_000  # ns before the end of a run, by which a meter that still works was read
MOST = 0.5  # share of the passes


def connects_per_pass(run: Recording, meters: Sequence[Metered]) -> bool:
    """Returns whether the caller opens a new connection for most passes, instead of reusing one.

    It must do so in both halves of the baseline: a pool that fills opens connections only at first.
    """
    start, end = run.ns(0), run.first_injection
    calling = min(
        len(begun_between(calls_of(meters), start, end)), sum(run.passes_begun(start, end).values())
    )
    opened = [sum(meter.connections(*half) for meter in meters) for half in _halves(start, end)]
    return calling >= MIN_PASSES and min(opened) > 0 and sum(opened) >= MOST * calling


def calls_per_pass_at_end(run: Recording, meters: Sequence[Metered], journey: int) -> float | None:
    """Returns the calls of a typical pass in the second half of the wait for the recovery.

    Returns None unless all those passes failed without a timeout.
    """
    if not (recovery := next((phase for phase in run.phases if phase.name == "recovery"), None)):
        return None
    start, end = _halves(run.last_rollback, run.ns(recovery.end))[1]
    is_measured = any(meter.until + meter.offset > end - LAST_READING for meter in meters)
    if not is_measured or any(meter.has_gap(start, end) for meter in meters):
        return None
    passes = run.all_passes
    own = passes[(passes["probe"] == journey) & (passes["scheduled"] >= start) & (passes["scheduled"] < end)]
    if len(own) < MIN_PASSES or not {Status.OK, Status.TIMEOUT}.isdisjoint(own["status"].tolist()):
        return None
    counts = calls_per_lone_pass(calls_of(meters), own, start, end).get(journey)
    return typical(counts) if counts else None


def _halves(start: int, end: int) -> tuple[tuple[int, int], tuple[int, int]]:
    middle = (start + end) // 2
    return (start, middle), (middle, end)
