from collections.abc import Iterator

from engine.assessment import paths
from engine.assessment.questions import Trait
from engine.assessment.rules import OUTAGE, About, Clear, Found, History, Outcome, Rule
from engine.assessment.signs.call_signs import calls_of
from engine.assessment.signs.observations import Observation, Seen
from engine.judge.calls.call_table import blind_spots
from engine.judge.result_parts.journey_result import ChangedAnswers, FailedRequest


class WrongAnswer(Rule):
    """While a required dependency fails, a request reports success but returns empty, incomplete or error content.

    A fallback for an optional dependency is acceptable. Cached data, a queued write and a response marked as
    degraded are acceptable too. To detect incomplete responses, chaosboard first notes the content that appeared in
    every response before the fault. That content counts as missing if it is absent from 75% of the responses during
    the fault, or from the last 6 responses. JSON is compared up to 2 MiB, and other text up to 256 KiB. Responses
    to write requests are checked only for error messages.

    Cause: The code catches the error and answers with a default value and a good status.

    Example: The database is down, and `GET /orders` answers 200 with `[]`. Customers believe that their orders are
    gone.
    """

    title = "Wrong answer"
    harm = 60
    fix = (
        "Make {service} answer with status 503 or with cached data when {dependency} fails. "
        "If users can do without this content, mark {dependency} optional."
    )
    category = OUTAGE
    needs = "a journey, and a required dependency that fails"
    about = About.CHANGED_ANSWERS | About.SIDE_EFFECT

    def is_tested_by(self, observation: Observation) -> bool:
        is_required = any(_requires_dependency(observation, journey) for journey in observation.journeys)
        return is_required and observation.has(Trait.UNAVAILABLE)

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        clear = []
        for journey in observation.journeys:
            changed = journey.under.changed_answers
            if (
                changed
                and _requires_dependency(observation, journey)
                and _is_change_caused_by_fault(observation, journey, changed, history)
            ):
                yield _build_finding(observation, journey, changed)
            elif journey.under.answers_compared:
                clear.append(journey)
        if clear:
            yield Clear(clear)

    @classmethod
    def failed_request(cls, observation: Observation, journey: Seen) -> FailedRequest | None:
        return journey.under.changed_answer

    @classmethod
    def why_not_clear(cls, history: History) -> str:
        rows = (row for observation in history for row in observation.result.traced_calls)
        row = next(filter(blind_spots.may_use_a_part, rows), None)
        return f"Not verified for a cut response of {row.dependency}" if row else ""


def _requires_dependency(observation: Observation, journey: Seen) -> bool:
    """Returns whether the fault reaches the journey only by required calls, so that no fallback is allowed."""
    plan, chain = observation.plan, observation.chain(journey)
    if not chain or paths.first_optional(plan, chain) or any(paths.in_background(plan, c) for c, _ in chain):
        return False
    return not any(
        paths.path(plan, journey.service, caller) is not None
        and paths.path(plan, called, observation.step.service) is not None
        for caller, called in paths.calls(plan)
        if paths.is_optional(plan, (caller, called))
    )


def _is_change_caused_by_fault(
    observation: Observation, journey: Seen, changed: ChangedAnswers, history: History
) -> bool:
    def varies(each: Seen) -> bool:
        return changed.step in each.whole.varying_answers.get(changed.loss, ())

    if observation.has(Trait.ENDS_NODE) and changed.loss != "error":
        return False  # the store may have come back empty
    if (calls := calls_of(observation, journey)) and calls.usual == calls.calls == 0:
        return False
    # The judge has left out the parts that varied in this run. A short baseline may have shown none.
    others = (each for other in history for each in other.journeys if each.name == journey.name)
    return varies(journey) or not any(map(varies, others))


def _build_finding(observation: Observation, journey: Seen, changed: ChangedAnswers) -> Found:
    step = f"step {changed.step + 1} of " if len(journey.whole.steps) > 1 else ""
    answers = f"{changed.count:,} of {changed.total:,} successful answers to {step}journey {journey.name}"
    return Found(
        observation.caller(journey),
        f"{answers} had {changed.words} {observation.circumstance}",
        [journey],
        share=changed.count / changed.total,
        directness=observation.has(Trait.UNAVAILABLE) + observation.has(Trait.REFUSES),
    )
