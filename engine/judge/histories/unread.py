"""Keeps a history from passing if nothing in it was read. Any order explains writes alone."""

from dataclasses import replace

from engine.history import History, Op
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import Spec
from engine.records.samples import Outcome
from engine.records.verdict import Judgement, Verdict

NO_READ = "nothing was read, so no answer could be wrong"


def require_read(judgement: Judgement, history: History, spec: str) -> Judgement:
    """Returns the judgement, or an inconclusive one if it passed without a successful read."""
    if judgement.verdict is not Verdict.HELD or spec not in SPECS:
        return judgement
    model = SPECS.get(spec)()
    if any(_shows_state(model, op) for row in range(len(history)) for op in history.at([row])):
        return judgement
    return replace(judgement, verdict=Verdict.UNKNOWN, headline=NO_READ, measured="unknown")


def _shows_state(model: Spec, op: Op) -> bool:
    """Returns whether the operation shows the stored state, as even a failed compare-and-set can."""
    if op.outcome is Outcome.OK:
        return model.shows_state(op)
    return op.outcome is Outcome.FAIL and model.failed_call(op) is not None
