from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.effect_signs import too_few_passes
from engine.assessment.observations import Observation
from engine.assessment.questions import Trait
from engine.assessment.rules import DATA, Found, History, NotMeasured, Outcome, Rule, _effects
from engine.judge.journey_result import DUPLICATED


class DuplicateEffect(Rule):
    """An effect lists a pass twice."""

    title = "Duplicate effect"
    harm = 90
    fix = "Send an idempotency key with each attempt, or retry only calls that are safe to repeat."
    category = DATA
    chart = kinds.MARKS

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        if wrong := _effects.under_fault(observation, DUPLICATED):
            yield _found(observation, wrong)
            return
        if why := too_few_passes(observation, observation.journeys):
            yield NotMeasured(why, "Raise the rate of the journey, or allow longer faults.")
        yield from _effects.counted(observation, DUPLICATED)


def _found(observation: Observation, wrong: list[_effects.Wrong]) -> Found:
    worst = wrong[0]
    what = worst.words.duplicated(worst.number, worst.total, max(mark.found for mark in worst.marks))
    in_background = paths.in_background(observation.plan, observation.dependency) and observation.on_nodes
    service = observation.dependency if in_background else observation.caller(worst.journey)
    depth = len(observation.chain(worst.journey) or observation.plan.services)
    return replace(
        _effects.found(service, f"{what} {observation.circumstance}", wrong),
        effects=frozenset((each.journey.name, each.effect.name) for each in wrong),
        directness=4 * depth + 2 * (not observation.on_nodes) + observation.has(Trait.LOSES_RESPONSES),
    )
