"""What the rules about lost and duplicated effects share."""

from collections.abc import Iterator
from typing import NamedTuple

from engine.assessment import kinds
from engine.assessment.effect_signs import too_few_passes, unread
from engine.assessment.observations import Observation, Seen
from engine.assessment.rules import Clear, Found, NotMeasured, Outcome
from engine.judge.journey_effects import Words
from engine.judge.journey_result import LOST, EffectResult, WrongMark
from engine.verdict import Verdict

MAX_MARKS = 5  # in a finding


class Wrong(NamedTuple):
    """The passes of one journey that lost or duplicated one effect under the fault."""

    journey: Seen
    effect: EffectResult
    marks: list[WrongMark]
    number: int

    @property
    def words(self) -> Words:
        return Words(self.journey.name, self.effect.name)

    @property
    def total(self) -> int:
        return max(self.effect.acknowledged, self.effect.found or 0, self.number)


def under_fault(observation: Observation, kind: str) -> list[Wrong]:
    """The effect with the most comes first. The pulses of a fault count together."""
    found = []
    for journey in observation.journeys:
        for effect in journey.whole.effects:
            listed = [mark for mark in effect.marks if mark.kind == kind]
            own = [mark for mark in listed if observation.step.question(mark.fault) == observation.question]
            if own and effect.verdict is Verdict.VIOLATED:
                every = (effect.lost if kind == LOST else effect.duplicated) or 0
                found.append(Wrong(journey, effect, own, every if len(own) == len(listed) else len(own)))
    return sorted(found, key=lambda wrong: -wrong.number)


def found(service: str, sentence: str, wrong: list[Wrong]) -> Found:
    worst = wrong[0]
    return Found(
        service,
        sentence,
        list({each.journey.name: each.journey for each in wrong}.values()),
        share=worst.number / worst.total,
        chart=kinds.MARKS,
        effect=worst.effect.name,
        marks=tuple(mark.mark for mark in worst.marks[:MAX_MARKS]),
        is_certain=True,
    )


def counted(observation: Observation, kind: str) -> Iterator[Outcome]:
    """Clears each effect whose marks of that kind were counted in enough passes."""
    if why := unread(observation):
        yield NotMeasured(why, "See the run for the cause.", is_inconclusive=True)
        return
    for journey in observation.journeys:
        names = [
            e.name for e in journey.whole.effects if (e.lost if kind == LOST else e.duplicated) is not None
        ]
        if names and not too_few_passes(observation, [journey]):
            yield Clear([journey], tuple(names))
