"""What the rules about lost and duplicated effects share."""

import math
from collections.abc import Callable, Iterator
from typing import NamedTuple

from engine.assessment import kinds
from engine.assessment.questions import Trait
from engine.assessment.rules import Clear, Found, History, NotMeasured, Outcome
from engine.assessment.signs.effect_signs import remedy_for_unread, too_few_passes, why_effects_unread
from engine.assessment.signs.observations import Observation, Seen
from engine.formats import text
from engine.judge.journey_outcomes.journey_effects import Words
from engine.judge.result_parts import journey_result
from engine.judge.result_parts.journey_result import LOST, EffectResult, WrongMark
from engine.records.verdict import Verdict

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
        """Returns the passes that could have gone wrong. An unacknowledged one can be duplicated, but not lost."""
        found = 0 if self.marks[0].kind == LOST else self.effect.found or 0
        return max(self.effect.acknowledged, found, self.number)


def _select_wrong_passes(
    observation: Observation, kind: str, is_own: Callable[[WrongMark], bool]
) -> list[Wrong]:
    """Returns the lost or duplicated passes that `is_own` selects, by effect, the largest group first."""
    selected = []
    reports_allowed = kind == LOST and observation.plan.objectives.limits_loss  # as a risk
    for journey in observation.journeys:
        for effect in journey.whole.effects:
            listed = [mark for mark in effect.marks if mark.kind == kind]
            own = list(filter(is_own, listed))
            is_open = kind == LOST and (effect.still_arriving or effect.lost is None)
            is_allowed = reports_allowed and effect.verdict is Verdict.HELD
            if own and (effect.verdict is Verdict.VIOLATED or is_allowed) and not is_open:
                total = (effect.lost if kind == LOST else effect.duplicated) or 0
                selected.append(Wrong(journey, effect, own, total if len(own) == len(listed) else len(own)))
    return sorted(selected, key=lambda wrong: -wrong.number)


def during_fault(observation: Observation, kind: str) -> list[Wrong]:
    """Returns the passes that were lost or duplicated under this fault, with all its pulses together."""
    return _select_wrong_passes(
        observation, kind, lambda mark: observation.step.question(mark.fault) == observation.question
    )


def without_fault(observation: Observation, kind: str) -> list[Wrong]:
    """Returns the passes lost or duplicated before any fault. Only the run's first fault reports them."""
    first = observation.result.faults[0]
    stands_for_it = (
        observation.has(Trait.DEPLOYS) and observation.step.question(first.id) == observation.question
    )
    is_first = observation.first_fault == first or stands_for_it
    return _select_wrong_passes(observation, kind, lambda mark: not mark.fault) if is_first else []


def caused_by_fault(observation: Observation, kind: str, history: History) -> list[Wrong]:
    """Returns the wrong passes under the fault, where they exceed what the application does without one."""
    return [
        wrong
        for wrong in during_fault(observation, kind)
        if wrong.number > _most_by_chance(observation, wrong, kind, history)
    ]


def _most_by_chance(observation: Observation, wrong: Wrong, kind: str, history: History) -> float:
    """Returns how many wrong passes chance explains: the mean without faults plus three standard deviations."""
    names = wrong.journey.name, wrong.effect.name
    earlier = sum(
        each.number
        for other in history
        for each in without_fault(other, kind)
        if (each.journey.name, each.effect.name) == names
    )
    if not earlier:
        return 0.0
    baselines = {other.run: other.result.faults[0].injected_at for other in history}
    faults = observation.result.faults
    start = min(f.injected_at for f in faults if observation.step.question(f.id) == observation.question)
    later = (
        f.injected_at
        for f in faults
        if f.injected_at > start and observation.step.question(f.id) != observation.question
    )
    mean = earlier / sum(baselines.values()) * (min(later, default=observation.last_pass) - start)
    return mean + 3 * math.sqrt(mean)


def finding_from_marks(service: str, sentence: str, wrong: list[Wrong]) -> Found:
    worst = wrong[0]
    in_run = max((getattr(worst.effect, mark.kind, 0) or 0 for mark in worst.marks), default=0)
    if in_run > worst.number:
        # Of marks beyond those that the effect lists, the time is unknown.
        when = " at other times" if in_run <= journey_result.MAX_MARKS else ""
        sentence += f". The same run had {text.count(in_run - worst.number, 'more such case')}{when}"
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


def clear_counted_effects(
    observation: Observation, kind: str, *, blamed_elsewhere: bool = False
) -> Iterator[Outcome]:
    """Yields Clear for the effects that were counted in enough passes and had no wrong pass of this `kind`."""
    if why := why_effects_unread(observation):
        yield NotMeasured(why, remedy_for_unread(observation), is_inconclusive=True)
        return
    wrong = [] if blamed_elsewhere else [*during_fault(observation, kind), *without_fault(observation, kind)]
    for journey in observation.journeys:
        names = []
        for effect in journey.whole.effects:
            if kind == LOST and effect.still_arriving:
                reason = f"Data check {effect.name} was still finding new data when it timed out"
                yield NotMeasured(
                    reason,
                    "Wait longer for the data (`within`), or lower the journey's rate.",
                    is_inconclusive=True,
                )
            elif (effect.lost if kind == LOST else effect.duplicated) is not None and all(
                each.effect is not effect for each in wrong
            ):
                names.append(effect.name)
        if names and not too_few_passes(observation, [journey]):
            yield Clear([journey], tuple(names))
