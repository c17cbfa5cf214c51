import math

from engine.assessment import paths
from engine.assessment.questions import Trait
from engine.assessment.rules import OUTAGE, Clear, Found, History, Outcome, Rule
from engine.assessment.signs.call_signs import calls_of
from engine.assessment.signs.observations import MIN_FAILED, Observation, Seen
from engine.assessment.signs.sign import describe_failures, worst_first
from engine.journeys import SAFE_METHODS
from engine.judge.result_parts.journey_result import FAILED

SATURATED = 0.5  # calls for each pass of the journeys that usually make one or more


class Cascade(Rule):
    """A hanging dependency or a locked table also breaks a journey that does not need it.

    Cause: Calls that wait for the dependency have taken all threads or pooled connections, or they block the event
    loop.

    Example: A shop has 8 threads. All of them wait for a hanging payment provider, so the product list fails too.
    """

    title = "Cascading failure"
    harm = 55
    is_habit = True
    fix = (
        "Limit how many requests of {service} may wait for {dependency} at once. Shorten their timeout. "
        "Don't hold a lock or pooled connection during the call."
    )
    category = OUTAGE
    needs = "a journey that calls a hanging dependency, and one that does not"

    def check(self, observation: Observation, history: History) -> Outcome | None:
        if observation.has(Trait.LOCKS):
            return _check_readers_under_lock(observation)
        if not (observation.has(Trait.SILENT) and observation.has(Trait.UNAVAILABLE)):
            return None
        bystanders = [j for j in observation.journeys if _never_calls(observation, j, history)]
        if not bystanders:
            return None
        failed = worst_first([j for j in bystanders if j.under.impact == FAILED and j.failed >= MIN_FAILED])
        if not failed:
            return Clear(bystanders)
        if not _is_saturated(observation, bystanders, failed[0]):
            return None
        never = "it never calls" if len(failed) == 1 else "they never call"
        return Found(
            observation.caller(failed[0]),
            f"{describe_failures(failed)} failed {observation.circumstance}, which {never}",
            failed,
            is_certain=observation.is_lasting(failed[0]) and failed[0].failed >= 10 * MIN_FAILED,
            directness=not observation.has(Trait.BLOCKS_CONNECTS),
        )


def _check_readers_under_lock(observation: Observation) -> Outcome | None:
    """Reports read-only journeys that failed under a write lock. One that failed at once may write after all."""
    readers = [
        j for j in observation.journeys if all(step.split()[0] in SAFE_METHODS for step in j.whole.steps)
    ]
    if all(j in readers or j.under.impact != FAILED for j in observation.journeys):
        return None
    rates = {journey.name: journey.rate for journey in observation.plan.journeys}
    failed = [j for j in readers if j.under.impact == FAILED and j.failed >= MIN_FAILED]
    began = observation.fault.injected_at
    later = [
        j
        for j in failed
        if not any(o.start < began + 2 / rates[j.name] < (o.end or math.inf) for o in j.outages)
    ]
    if not later:
        return Clear(readers) if readers and not failed else None
    sentence = f"{describe_failures(later)} failed {observation.circumstance}, although they only read"
    return Found(
        observation.caller(later[0]),
        sentence,
        worst_first(later),
        is_certain=later[0].failed >= 10 * MIN_FAILED,
    )


def _is_saturated(observation: Observation, bystanders: list[Seen], failed: Seen) -> bool:
    """Returns whether passes queued up without making their call. If not, a cache miss may explain the failure."""
    if not observation.calls:
        return 2 * failed.under.timed_out > failed.failed
    passes = sum(journey.under.passes for journey in observation.journeys if journey not in bystanders)
    return observation.calls.calls < SATURATED * passes


def _never_calls(observation: Observation, journey: Seen, history: History) -> bool:
    """Returns whether the journey never calls the dependency, while another journey does."""
    if not observation.on_nodes and paths.in_background(observation.plan, observation.step.service):
        return False
    refused = {
        each.name: each.under.impact == FAILED
        for other in history
        if other.step.whole == observation.step.whole and other.has(Trait.REFUSES | Trait.UNAVAILABLE)
        for each in other.journeys
    }
    usual = {j.name: own.usual for j in observation.journeys if (own := calls_of(observation, j))}
    if usual.get(journey.name) is not None:
        return usual[journey.name] == 0 and any(usual.values()) and not refused.get(journey.name)
    return refused.get(journey.name) is False and any(refused.values())
