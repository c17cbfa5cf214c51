"""Proves a proposed journey by playing it."""

from collections.abc import Sequence
from dataclasses import dataclass

from engine.errors import Problem
from engine.exchange.journeys import proposal
from engine.exchange.journeys.calls import Paste
from engine.experiment import journeys
from engine.journeys.trial import Trial, perform
from engine.json_object import Json
from engine.target import Target


@dataclass(frozen=True)
class Proof:
    """The corrected journey. `trials` are all passes that were sent, and `ok` says that the last two were good."""

    document: Json
    notes: tuple[Problem, ...]
    trials: tuple[Trial, ...]
    ok: bool


async def prove(paste: Paste, service: Target, others: Sequence[Target] = ()) -> Proof:
    """Sends all calls of `paste` at least twice, which changes data. Raises BadInput or Refused."""
    proposed = proposal.propose(paste, service, others)
    document, notes, trials = proposed.document, proposed.notes, list[Trial]()
    for _ in range(2):
        trials.append(await perform(journeys.read(document), [service, *others]))
        corrected = proposal.narrowed(document, trials[-1])
        document, notes = corrected.document, (*notes, *corrected.notes)
    return Proof(document, notes, tuple(trials), all(trial.ok for trial in trials))
