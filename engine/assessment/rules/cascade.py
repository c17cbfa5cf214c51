from engine.assessment import paths
from engine.assessment.call_signs import calls_of
from engine.assessment.observations import MIN_FAILED, Observation, Seen
from engine.assessment.questions import Trait
from engine.assessment.rules import OUTAGE, Clear, Found, History, Outcome, Rule
from engine.assessment.sign import failures, worst_first
from engine.judge.journey_result import FAILED


class Cascade(Rule):
    """A journey fails while a dependency hangs that it never calls: waiting calls have taken all threads or connections."""

    title = "Cascading failure"
    harm = 55
    fix = (
        "Limit how many requests of {service} may wait for {dependency} at once, and shorten their timeout. "
        "Hold no lock or pooled connection during the call."
    )
    category = OUTAGE
    needs = "a journey that calls a hanging dependency, and one that does not"

    def check(self, observation: Observation, history: History) -> Outcome | None:
        if not (observation.has(Trait.SILENT) and observation.has(Trait.UNAVAILABLE)):
            return None
        bystanders = [j for j in observation.journeys if _never_calls(observation, j, history)]
        if not bystanders:
            return None
        failed = worst_first([j for j in bystanders if j.under.impact == FAILED and j.failed >= MIN_FAILED])
        if not failed:
            return Clear(bystanders)
        never = "it never calls" if len(failed) == 1 else "they never call"
        return Found(
            observation.caller(failed[0]),
            f"{failures(failed)} failed {observation.circumstance}, which {never}",
            failed,
            is_certain=observation.is_lasting(failed[0]) and failed[0].failed >= 10 * MIN_FAILED,
            directness=not observation.has(Trait.BLOCKS_CONNECTS),
        )


def _never_calls(observation: Observation, journey: Seen, history: History) -> bool:
    """Another journey must call the dependency: if none seems to, a cache may hide the calls of all."""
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
