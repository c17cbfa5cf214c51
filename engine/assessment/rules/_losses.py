"""Who lost an effect: a store that forgot it, a consumer that stopped, or a service that dropped it."""

from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.observations import Observation
from engine.assessment.questions import Trait
from engine.assessment.rules import Found, _effects
from engine.assessment.sign import key
from engine.judge.journey_result import LOST

AFTER_ROLLBACK = 1.0  # seconds from which on a pass has nothing to do with the fault
MIN_LATE = 2  # such passes
ALMOST_ALL = 0.97


def blamed(observation: Observation, kind: str) -> Found | None:
    """Returns the losses of the fault if they are of that kind."""
    if not (wrong := _effects.under_fault(observation, LOST)):
        return None
    worst, failed = wrong[0], paths.service(observation.plan, observation.dependency)
    what = worst.words.missing(worst.number, worst.total)
    sentence = f"{what} {observation.circumstance}, although acknowledged"
    is_store = not failed.depends_on and not failed.optional and failed.kind != "worker"
    service = observation.caller(worst.journey) if is_store else observation.step.service
    workers = [name for name in observation.step.callers if paths.in_background(observation.plan, name)]
    causes = tuple(key(kinds.NO_RECONNECT, name, failed.name) for name in workers)
    if workers and _went_on(observation, worst):
        sentence = f"{what}: {workers[0]} did no work after {failed.name} was back"
        return _effects.found(workers[0], sentence, wrong) if kind == kinds.NO_RECONNECT else None
    if is_store and observation.has(Trait.ENDS_NODE):
        own, service, directness = kinds.LOST_WRITES, failed.name, observation.has(Trait.HITS_LEADER)
    else:
        own, directness = kinds.LOST_EFFECT, observation.on_nodes
        if not paths.in_background(observation.plan, service):
            causes += (key(kinds.LOST_WRITES, failed.name, failed.name),)
    found = replace(_effects.found(service, sentence, wrong), symptom_of=causes, directness=directness)
    return found if own == kind else None


def _went_on(observation: Observation, wrong: _effects.Wrong) -> bool:
    """Whether the effect was lost up to the end of the run, also by passes that began well after the rollback."""
    back = (observation.fault.healed_at or observation.end) + AFTER_ROLLBACK
    times = [mark.at for mark in wrong.effect.marks if mark.kind == LOST]
    since_fault = wrong.journey.whole.passes * (1 - observation.fault.injected_at / observation.last_pass)
    if len(times) < (wrong.effect.lost or 0):  # only the first are listed
        return (wrong.effect.lost or 0) >= ALMOST_ALL * since_fault
    return sum(at > back for at in times) >= MIN_LATE and max(times) > observation.last_pass - AFTER_ROLLBACK
