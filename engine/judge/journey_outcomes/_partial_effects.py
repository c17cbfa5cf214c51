"""Which failed passes left an effect without the one that it requires."""

from collections.abc import Sequence

import numpy as np

from engine.journeys import recorded
from engine.journeys.recorded import EffectState, Numbers
from engine.judge.journey_outcomes._effect_causes import PAGE_SIZES
from engine.judge.recording import Recording
from engine.judge.result_parts.journey_result import EffectResult
from engine.records.verdict import Verdict


def partial_passes(
    run: Recording,
    journey: int,
    effect: int,
    failed: Numbers,
    states: Sequence[EffectState],
    results: Sequence[EffectResult],
) -> Numbers | None:
    """Returns the failed passes that left this effect without the one that it requires.

    Returns None if a list may be incomplete, or the run did not wait for a refund or a late entry.
    """

    def read_marks(i: int) -> Numbers:
        return np.fromfile(recorded.effect_file(run.directory, journey, i), "<i8")

    required = states[effect]["requires"]
    if any(results[i].found is None for i in (effect, *required)):
        return None
    alone = recorded.alone(failed, read_marks(effect), [read_marks(i) for i in required])
    if not len(alone):
        return alone

    def is_whole(i: int) -> bool:
        state = states[i]
        may_go_on = state.get("page") in PAGE_SIZES and alone[0] > read_marks(i).max(initial=-1)
        is_cut = may_go_on or state.get("has_more") or state.get("capped") or state.get("arriving")
        return not is_cut and results[i].verdict is not Verdict.UNKNOWN

    return alone if states[effect].get("settled") and all(map(is_whole, required)) else None
