"""Effects that stopped arriving during a run, as when a consumer never reconnects. Journeys still succeed then."""

from engine.judge.journey_result import LOST, EffectResult
from engine.judge.result import Fault, Result
from engine.verdict import Verdict

MIN_MISSING = 2  # of the last passes of a run
MARGIN = 1.0  # seconds after a rollback, and before the end of a run


def stopped_by(effect: EffectResult, result: Result) -> Fault | None:
    """Returns the fault after which no pass had the effect any more."""
    if effect.verdict is not Verdict.VIOLATED or effect.still_arriving or not result.faults:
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


def first_stop(result: Result) -> Fault | None:
    faults = (stopped_by(effect, result) for journey in result.journeys for effect in journey.effects)
    return min(filter(None, faults), key=lambda fault: fault.injected_at, default=None)
