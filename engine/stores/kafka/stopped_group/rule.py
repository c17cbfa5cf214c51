from engine.assessment import kinds, questions
from engine.assessment.rules import OUTAGE, About, Clear, Found, History, Outcome, Rule
from engine.assessment.signs.observations import Observation
from engine.stores.kafka import diagnosis
from engine.stores.kafka.group_coordinator_killed.question import GroupCoordinatorKilled


class StoppedGroup(Rule):
    """A Kafka consumer group can't commit while a broker is down, because too few replicas of its offsets are left.

    The broker must be down for longer than a failover takes. If the data checks show that the consumers went on
    working, an assessment reports a risk.

    Cause: `__consumer_offsets` has one replica, as with Kafka's sample configuration. No other broker can then
    coordinate the group.

    Example: The group's coordinator is killed. Orders are still accepted, but after 45 s none reaches the database
    until that broker is back.
    """

    title = diagnosis.STOPPED_GROUP
    harm = 60
    fix = "Give the topic `__consumer_offsets` of {dependency} three replicas, on brokers that don't fail together."
    identity = ("dependency",)
    category = OUTAGE
    chart = kinds.DELAY
    needs = "a consumer group whose coordinator can be killed"
    about = About.SETTINGS
    of_kind = diagnosis.KIND

    def check(self, observation: Observation, history: History) -> Outcome | None:
        outage = diagnosis.Outage(observation.result, observation.fault)
        if weakness := outage.lost_offsets():
            is_risk = _has_work_gone_on(observation)
            if is_risk and not isinstance(
                questions.get_question(observation.question), GroupCoordinatorKilled
            ):
                return None  # it explains no limit that a run has missed
            name = observation.dependency
            return Found(
                name, weakness.sentence, fix=weakness.fix, share=1.0, is_risk=is_risk, is_certain=True
            )
        groups = outage.without_coordinator
        is_sound = all(group["replicas"] and outage.can_commit(group) for group in groups)
        return Clear() if groups and is_sound and outage.has_quorum else None


def _has_work_gone_on(observation: Observation) -> bool:
    """Returns whether all effects of the journeys arrived in time, so the consumers kept working."""
    effects = [effect for journey in observation.journeys for effect in journey.whole.effects]
    return bool(effects) and not any(
        effect.missing or effect.longest_delay > diagnosis.FAILOVER for effect in effects
    )
