from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.questions import Trait
from engine.assessment.rules import DATA, About, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared import effect_rules
from engine.assessment.rules.shared.directness import directness_by
from engine.assessment.signs.effect_signs import too_few_passes
from engine.assessment.signs.observations import Observation
from engine.judge.result_parts.journey_result import DUPLICATED

WITHOUT_FAULT = (
    "Reject the second write, for example with a unique constraint. "
    "Search your logs for the test IDs to find that write."
)


class DuplicateEffect(Rule):
    """One user action takes effect twice, such as two charges for one order.

    Cause: A caller retries a request whose response was lost, or a queue delivers a job again. The receiver does the
    work both times.

    Example: A shop sends `POST /charges`, and the connection breaks before the response. The shop retries, and the
    customer pays twice.
    """

    title = "Duplicate write"
    harm = 90
    fix = "Send an idempotency key with each attempt, or retry only calls that are safe to repeat."
    category = DATA
    chart = kinds.MARKS
    provoked_by = (
        Trait.LOSES_RESPONSES | Trait.SILENT | Trait.KILLS | Trait.INTERRUPTS_JOBS | Trait.LOSES_PLACE
    )
    needs = "a journey with a data check, and lost responses"
    about = About.DUPLICATES

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        if wrong := effect_rules.without_fault(observation, DUPLICATED):
            found = effect_rules.finding_from_marks(
                wrong[0].journey.service, f"{_describe_duplicates(wrong[0])} without any fault", wrong
            )
            yield replace(found, dependency="", fix=WITHOUT_FAULT)
        if wrong := effect_rules.caused_by_fault(observation, DUPLICATED, history):
            yield _build_finding(observation, wrong)
            return
        if why := too_few_passes(observation, observation.journeys):
            yield NotMeasured(
                why,
                f"{observation.more_passes}, or allow longer faults.",
                is_inconclusive=bool(observation.cut_after),
            )
        yield from effect_rules.clear_counted_effects(observation, DUPLICATED)


def _describe_duplicates(wrong: effect_rules.Wrong) -> str:
    return wrong.words.repeated(wrong.number, max(mark.found for mark in wrong.marks))


def _build_finding(observation: Observation, wrong: list[effect_rules.Wrong]) -> Found:
    in_background = paths.in_background(observation.plan, observation.dependency) and observation.on_nodes
    service = observation.dependency if in_background else observation.caller(wrong[0].journey)
    found = effect_rules.finding_from_marks(
        service, f"{_describe_duplicates(wrong[0])} {observation.circumstance}", wrong
    )
    return replace(
        found, directness=directness_by(not observation.on_nodes, observation.has(Trait.LOSES_RESPONSES))
    )
