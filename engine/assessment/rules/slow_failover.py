from engine import managers
from engine.assessment import advice as _advice
from engine.assessment import paths, questions
from engine.assessment.cluster import measured
from engine.assessment.questions import Trait
from engine.assessment.rules import About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.single_point import can_tell_failover
from engine.assessment.signs.observations import Observation
from engine.assessment.signs.sign import name_journeys, worst_first
from engine.formats import text

SLOW = 25.0  # seconds


class SlowFailover(Rule):
    """Another node takes over, but journeys fail for 25 s or more until then.

    chaosboard reports this as a risk rather than a defect.

    Cause: The cluster waits long before it declares a node dead.

    Example: Redis Sentinel has `down-after-milliseconds 30000`. After the primary is killed, writes fail for more than
    30 s.
    """

    title = "Slow failover"
    harm = 15
    fix = "Shorten the time that {dependency} waits before a failover, or accept the outage."
    identity = ("dependency",)
    needs = "a service with several nodes that can be killed"
    about = About.SETTINGS | About.FAILED_CALLS
    of_store = "stops writes for a long time"
    key_suffix = ":in-deletion|:in-failover"  # a slow shutdown needs another fix than a slow detection

    def check_store(self, observation: Observation) -> Outcome | None:
        result, service = observation.result, paths.service(observation.plan, observation.dependency)
        fails_over = observation.traits & (Trait.NEEDS_FAILOVER | Trait.ROLLS | Trait.DELETES)
        if not (observation.has(Trait.HANDS_OVER) or (fails_over and service.nodes > 1)):
            return None
        pause = measured.longest_write_pause(result)
        if pause and observation.has(Trait.DELETES):  # the rollback of a deletion ends no pause
            pause = pause._replace(after_rollback=None)
        if pause is None or (pause.resumed and pause.duration < SLOW and pause.after_rollback is None):
            return Clear()
        if not pause.resumed or pause.after_rollback is not None:
            return None  # no failover ended the pause, which other rules report
        if pause.in_doubt:
            return NotMeasured(f"Failover time: {result.doubt}", "Assess again on a less busy host.")
        advice = _advice.advise_on_slow_failover(
            _advice.Store(result, service.kind), result.faults, pause.duration
        )
        sentence = f"Writes stopped for {text.seconds(pause.duration)} {observation.circumstance}"
        return Found(
            service.name,
            sentence,
            fix=advice.as_fix,
            is_risk=True,
            directness=round(pause.duration),
            suffix=_key_suffix(observation),
        )

    def check(self, observation: Observation, history: History) -> Outcome | None:
        service = paths.service(observation.plan, observation.dependency)
        is_sudden = observation.has(Trait.KILLS) or observation.has(Trait.FREEZES_NODE | Trait.HITS_LEADER)
        if not is_sudden or service.nodes <= 1 or not observation.has_recovered:
            return None
        if observation.has(Trait.STOPS_REPLICATION):
            return None
        outages = {j.name: j.under.time_to_recover_from_injected or 0.0 for j in observation.journeys}
        longest = max(outages.values())
        if longest >= observation.duration:  # the rollback ended the outage, and not a failover
            return (
                NotMeasured("Failover time: journeys failed until the node was back")
                if can_tell_failover(observation)
                else None
            )
        if longest < SLOW:
            return Clear()
        journeys = worst_first([journey for journey in observation.journeys if outages[journey.name] >= SLOW])
        who = text.capitalize(name_journeys(journeys))
        sentence = f"{who} failed for {text.seconds(longest)} {observation.circumstance}"
        store = _advice.Store(observation.result, service.kind, service.name, by_workload=False)
        if delay := _advice.outage.delay_under(store, observation.fault):
            sentence += f". {delay.sentence.removesuffix('.')}"
            return Found(service.name, sentence, journeys, fix=delay.advice.as_fix, is_risk=True)
        if not observation.has(Trait.KILLS):
            return None  # the journeys may have waited on old connections, and not for the failover
        fix = _advice.advise_on_slow_failover(store, [observation.fault], longest).as_fix
        is_known = service.failover_setting and not managers.is_of_one_setup(
            service.kind, service.failover_setting
        )
        if is_known and not observation.result.settings:  # as in runs of earlier releases
            fix = f"Check whether {service.failover_setting} can be lower, or accept the outage."
        return Found(service.name, f"{sentence}, until the failover", journeys, fix=fix, is_risk=True)


def _key_suffix(observation: Observation) -> str:
    """Returns the suffix that tells a slow pod deletion from a slow failover, or "" if no pod is deleted."""
    if observation.has(Trait.DELETES):
        return ":in-deletion"
    asked = (questions.get_question(name) for step in observation.plan.steps for name in step.asked)
    return ":in-failover" if any(Trait.DELETES in question.traits for question in asked) else ""
