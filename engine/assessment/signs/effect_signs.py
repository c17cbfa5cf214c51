"""Why a run could not count the effects of its journeys."""

from collections.abc import Sequence

from engine.assessment import paths
from engine.assessment.questions import Trait, lost_responses
from engine.assessment.signs.observations import Observation, Seen
from engine.formats import text
from engine.judge.journey_outcomes.journey_words import Fate, Writes, describe_writes
from engine.records.verdict import Verdict

CHECK_THE_EFFECT = "Check that each request saves its own entry, and that the data check finds it."
_REMEDIES = {Fate.LOST_WITHOUT_FAULT: CHECK_THE_EFFECT, Fate.QUEUED: "Lower the rate."}


def too_few_passes(seen: Observation, journeys: Sequence[Seen]) -> str:
    """Returns a sentence if so few passes met the randomly lost responses that luck may have spared them."""
    if not seen.has(Trait.LOSES_RESPONSES):
        return ""
    enough = lost_responses(paths.service(seen.plan, seen.dependency).kind).passes
    few = [journey for journey in journeys if journey.whole.effects and journey.under.passes < enough]
    if not few:
        return ""
    passes = few[0].under.passes
    return f"Duplicates: the fault hit {passes} of the {enough} requests of journey {few[0].name} needed to rule them out"


def why_effects_unread(seen: Observation) -> str:
    """Returns a sentence about the effects that the run could not count, or "" if it counted all."""
    if not (uncounted := _uncounted_writes(seen)):
        return ""
    if uncounted[0].fate in _REMEDIES:
        return uncounted[0].sentence
    names = [e.name for j in seen.journeys for e in j.whole.effects if e.verdict is Verdict.UNKNOWN]
    return f"Data check {text.join(list(dict.fromkeys(names)))} could not read all the data"


def remedy_for_unread(observation: Observation) -> str:
    return _REMEDIES.get(_uncounted_writes(observation)[0].fate, "See the run for the cause.")


def _uncounted_writes(observation: Observation) -> list[Writes]:
    return [
        describe_writes(journey.name, effect, names_journey=True)
        for journey in observation.journeys
        for effect in journey.whole.effects
        if effect.verdict is Verdict.UNKNOWN
    ]
