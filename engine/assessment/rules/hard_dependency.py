from collections.abc import Iterator

from engine.assessment import kinds, paths
from engine.assessment.questions import Trait
from engine.assessment.rules import OUTAGE, About, Clear, Found, History, Outcome, Rule
from engine.assessment.rules.shared.outages import optional_call
from engine.assessment.signs.call_signs import read_timeout
from engine.assessment.signs.observations import Observation, Seen
from engine.assessment.signs.sign import describe_failures, finding_key, worst_first

SHORT_TIMEOUT = 3.5  # seconds; the fixes for libraries propose 3 s
SHORTER_TIMEOUT = (
    "Set a short timeout on the calls from {} to {}. When it expires, answer without the result."
)


class HardDependency(Rule):
    """A journey keeps failing while a dependency that is marked `optional` has a fault.

    The same applies if the fault is in a service behind the optional dependency.

    Cause: The caller passes the dependency's error on to the user, and has no fallback.

    Example: The cache is down. The product page answers with status 500, although the database has all its data.
    """

    title = "Hard dependency"
    harm = 50
    is_habit = True
    fix = "Make {service} answer without {dependency} when a call to it fails. If it is required, don't mark it optional."
    category = OUTAGE
    needs = "a dependency that is marked optional"
    about = About.FAILED_CALLS
    catching = "When the call raises `{}`, answer without the result instead of failing."
    after_borrowed_fix = "When the timeout expires, answer without the result."

    def is_tested_by(self, observation: Observation) -> bool:
        is_optional = any(optional_call(observation, journey) for journey in observation.journeys)
        return is_optional and (observation.has(Trait.UNAVAILABLE) or observation.has(Trait.ENDS_NODE))

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        by_call: dict[paths.Call, list[Seen]] = {}
        for journey in worst_first(observation.journeys):
            if observation.is_lasting(journey) and (call := optional_call(observation, journey)):
                by_call.setdefault(call, []).append(journey)
        for call, journeys in by_call.items():
            yield _build_finding(observation, call, journeys)
        if not by_call and observation.has_recovered:
            yield Clear()

    @classmethod
    def borrows_fixes_of(cls, observation: Observation) -> str:
        if not observation.has(Trait.WAITS) or _gave_up_in_time(observation):
            return ""
        # The libraries' fixes would lengthen a short timeout. They have none for a missed limit, so the rule's own stays.
        is_short = 0 < (read_timeout(observation) or 0.0) <= SHORT_TIMEOUT
        return kinds.MISSED_LIMIT if is_short else kinds.NO_TIMEOUT


def _gave_up_in_time(observation: Observation) -> bool:
    """Returns whether the caller answered before its users gave up, and so has a timeout but no fallback."""
    failing = [journey for journey in observation.journeys if journey.failed]
    return bool(failing) and not any(2 * journey.under.timed_out > journey.failed for journey in failing)


def _build_finding(observation: Observation, call: paths.Call, journeys: list[Seen]) -> Found:
    caller, optional = call
    waited = observation.has(Trait.WAITS) or all(2 * j.under.timed_out > j.failed for j in journeys)
    causes = (
        [kinds.NO_RECONNECT] if observation.on_nodes and not all(j.under.recovered for j in journeys) else []
    )
    causes += [kinds.NO_TIMEOUT, kinds.RETRY_STORM] if waited else []
    # Each reason to quote this fault outweighs all that follow it.
    reasons = {4: not waited, 2: optional == observation.dependency, 1: observation.has(Trait.REFUSES)}
    directness = sum(weight for weight, holds in reasons.items() if holds)
    calls = sorted({call, (observation.caller(journeys[0]), observation.dependency)})
    return Found(
        caller,
        f"{describe_failures(journeys)} failed {observation.circumstance}, although {optional} is marked optional",
        journeys,
        dependency=optional,
        fix=SHORTER_TIMEOUT.format(caller, optional) if waited and not _gave_up_in_time(observation) else "",
        symptom_of=tuple(finding_key(kind, *each) for kind in causes for each in calls),
        directness=directness,
    )
