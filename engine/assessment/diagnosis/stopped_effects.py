"""Effects that stopped arriving during a run, as when a consumer never reconnects. Journeys still succeed then."""

from engine.formats.json_object import Json
from engine.judge.calls.call_table import rows
from engine.judge.result import Fault, Result
from engine.judge.result_parts.journey_result import LOST, EffectResult
from engine.records.verdict import Verdict

MIN_MISSING = 2  # of the last passes of a run
RARE = 0.01  # the probability below which these are no chance
MARGIN = 1.0  # seconds after a rollback, and before the end of a run


def fault_that_stopped(effect: EffectResult, result: Result) -> Fault | None:
    """Returns the fault after which no pass of the journey had the effect any more, or None.

    If a process exited for good under a later fault, returns that fault: earlier jobs may only have waited.
    """
    if first := first_fault_without(effect, result):
        exits = [row["at"] for row in final_exits(result)]
        ending = (
            max((f for f in result.faults if f.injected_at <= at), key=_injection_time, default=first)
            for at in exits
        )
        return max([first, *ending], key=_injection_time)
    return None


def final_exits(result: Result) -> list[Json]:
    """Returns the crashes after which no restart was seen. A worker process's restart is never seen."""
    exits = result.measurements.get("exits", ())
    return [row for row in exits if row["back_at"] is None and not row.get("caused") and rows.is_crash(row)]


def _injection_time(fault: Fault) -> float:
    return fault.injected_at


def first_fault_without(effect: EffectResult, result: Result) -> Fault | None:
    """Returns the fault under which the effect went missing for the rest of the run, or None."""
    if effect.verdict is not Verdict.VIOLATED or effect.still_arriving or not result.faults:
        return None
    if _may_be_chance(effect):
        return None
    last, lost = result.faults[-1], [mark for mark in effect.marks if mark.kind == LOST]
    if effect.last_found_at is not None:
        lost = [mark for mark in lost if mark.at > effect.last_found_at]
    if effect.last_found_at is not None or effect.missing_since:
        has_stopped = bool(effect.lost) and effect.missing_since >= MIN_MISSING
    else:  # results of format 3 have only the marks
        end = next((phase.end for phase in result.phases if phase.name == "recovery"), 0.0)
        late = [mark.at for mark in lost if mark.at > (last.healed_at or end) + MARGIN]
        has_stopped = len(late) >= MIN_MISSING and max(late) > end - MARGIN
    if not has_stopped:
        return None
    return next((fault for fault in result.faults if fault.id == lost[0].fault), None) if lost else last


def _may_be_chance(effect: EffectResult) -> bool:
    """Returns whether the last writes may be missing by chance, since some are lost without a fault too."""
    if all(mark.fault for mark in effect.marks if mark.kind == LOST):
        return False
    earlier = effect.acknowledged - effect.missing_since
    share = ((effect.lost or 0) - effect.missing_since) / earlier if earlier > 0 else 1.0
    return share**effect.missing_since > RARE


def first_stopping_fault(result: Result) -> Fault | None:
    faults = (fault_that_stopped(effect, result) for journey in result.journeys for effect in journey.effects)
    return min(filter(None, faults), key=_injection_time, default=None)


def has_left_jobs_waiting(fault: Fault, result: Result) -> bool:
    """Returns whether jobs from this fault were still missing when a later fault ended a process."""
    effects = (effect for journey in result.journeys for effect in journey.effects)
    spans = ((first_fault_without(effect, result), fault_that_stopped(effect, result)) for effect in effects)
    return any(
        first and last and _injection_time(first) <= _injection_time(fault) < _injection_time(last)
        for first, last in spans
    )
