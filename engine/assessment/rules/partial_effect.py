from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.questions import Trait
from engine.assessment.rules import DATA, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared import effect_rules
from engine.assessment.signs.observations import Observation, Seen
from engine.judge.result_parts.journey_result import LOST, MAX_MARKS, PARTIAL, EffectResult


class PartialEffect(Rule):
    """A failed request leaves its work half done, such as a charge without an order.

    A pending order without a charge is acceptable. A charge is also acceptable if it is refunded before the data
    check stops waiting.

    Cause: The service updates two systems, one after the other. If the second update fails, it neither finishes the
    work nor reverses the first update.

    Example: A shop charges the card and then inserts the order. The database is down, so the customer has paid and has
    no order.
    """

    title = "Partial write"
    harm = 85
    fix = (
        "Make {service} store a pending record before it calls the other service. Complete the record afterwards, "
        "or undo the call if a later step fails, for example with a refund."
    )
    identity = ("service",)
    category = DATA
    chart = kinds.MARKS
    provoked_by = Trait.UNAVAILABLE
    needs = "a journey with a data check that requires another"

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        for journey in observation.journeys:
            for effect in (effect for effect in journey.whole.effects if effect.requires):
                if effect.partial is None:
                    reason = f"Data check {effect.name} could not be compared with {effect.requires[0]}"
                    yield NotMeasured(reason, "See the run for the cause.")
                elif not (wrong := _count_partial_passes(observation, journey, effect)).number:
                    yield Clear([journey], (effect.name,))
                elif not _is_explained_by_loss(observation, wrong):
                    yield _build_finding(observation, wrong)


def _count_partial_passes(
    observation: Observation, journey: Seen, effect: EffectResult
) -> effect_rules.Wrong:
    """Returns the journey's half-done passes under this question, and their number even if not all are listed."""
    faults = {
        under.fault: under.partial
        for under in journey.whole.faults
        if observation.step.question(under.fault) == observation.question
    }
    marks = [mark for mark in effect.marks if mark.kind == PARTIAL and mark.fault in faults]
    total = effect.partial or 0
    number = min(total, sum(faults.values())) if total > MAX_MARKS else len(marks)
    return effect_rules.Wrong(journey, effect, marks, number)


def _is_explained_by_loss(observation: Observation, wrong: effect_rules.Wrong) -> bool:
    """Returns whether a required effect lost acknowledged records. The pending ones may then be lost too."""
    lossy = [effect for effect in wrong.journey.whole.effects if effect.vanished]
    lossy += [
        each.effect for each in effect_rules.during_fault(observation, LOST) if each.journey is wrong.journey
    ]
    return any(effect.name in wrong.effect.requires for effect in lossy)


def _build_finding(observation: Observation, wrong: effect_rules.Wrong) -> Found:
    failed = paths.service(observation.plan, observation.dependency)
    service = failed.name if failed.depends_on else observation.caller(wrong.journey)
    sentence = f"{wrong.words.partial(wrong.number, wrong.effect.requires[0])}, {observation.circumstance}"
    directness = observation.has(Trait.UNAVAILABLE) + observation.has(Trait.REFUSES)
    return replace(effect_rules.finding_from_marks(service, sentence, [wrong]), directness=directness)
