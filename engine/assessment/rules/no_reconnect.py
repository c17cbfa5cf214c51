from collections.abc import Iterator
from dataclasses import replace

from engine.assessment import kinds, paths
from engine.assessment.advice import diagnosis, lasting_errors
from engine.assessment.diagnosis import breakers
from engine.assessment.finding_evidence import logged_errors
from engine.assessment.questions import Trait
from engine.assessment.rules import RECOVERY, About, Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared import effect_rules, losses
from engine.assessment.rules.shared.losses import Cause
from engine.assessment.rules.shared.outages import (
    describe_lasting_failure,
    held_back_journeys,
    time_after_rollback,
    unrecovered_journeys,
    was_overloaded,
)
from engine.assessment.rules.slow_recovery import SLOW
from engine.assessment.signs.observations import Observation, Seen
from engine.assessment.signs.outage_signs import back_at, is_back
from engine.assessment.signs.sign import finding_key
from engine.formats import text
from engine.judge.result_parts.journey_result import FailedRequest

RESUME = (
    "Make {} reconnect to {} after an error, and renew its subscriptions and consumers. "
    "Catch errors inside each background loop."
)
AFTER_FULL_DISK = "Make {} continue after a failed write: catch the error, including inside each background loop, and try again."
AFTER_OWN_RESTART = "Keep sessions and other state of {} outside its processes, or rebuild them at startup."


class NoReconnect(Rule):
    """The dependency is back, but 60 s later a journey still fails or its data no longer arrives.

    This applies if the service's calls keep failing, or if it never reconnects. If the service can connect but
    makes no calls, the finding is `slow-recovery`. If its process has exited, the finding is `crash`.

    Cause: The service opens its connection or subscription once, and never replaces it. It may also fail to
    recreate something that the dependency loses in a restart, such as a transient exchange.

    Example: A service keeps one global database connection. After a restart of the database, each query fails until the
    service restarts too.
    """

    title = "No reconnect"
    harm = 70
    fix = "Make {service} discard broken connections to {dependency} and open new ones."
    category = RECOVERY
    provoked_by = Trait.REFUSES | Trait.ENDS_NODE
    needs = "a dependency that is down or restarts"
    about = About.CALLS | About.NO_RECOVERY | About.LOSSES

    def is_tested_by(self, observation: Observation) -> bool:
        return bool(observation.step.callers) and super().is_tested_by(observation)

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        name, by_cause = observation.dependency, losses.losses_by_cause(observation, history)
        if not is_back(observation) and not observation.has_recovered:
            yield NotMeasured(
                f"Reconnect: {name} was not back by the end of the run",
                f"See why {name} did not start.",
                is_inconclusive=True,
            )
        elif unrecovered_journeys(observation) and _is_back_too_late(observation):
            yield NotMeasured(
                f"Reconnect: {name} answered only {time_after_rollback(observation)} before the end of the run",
                f"See why {name} starts slowly.",
                is_inconclusive=True,
            )
        elif unrecovered_journeys(observation):
            if not was_overloaded(observation):
                yield _judge_lasting_failure(observation, history)
        elif loss := by_cause.get(Cause.STOPPED):
            is_worker = paths.in_background(observation.plan, loss.service)
            idle = f": {loss.service} did no work" if is_worker else ", and no more arrived"
            sentence = f"{loss.text}{idle} {observation.afterwards}"
            if lag := diagnosis.describe_lag(observation.result, observation.fault):
                sentence += f". {lag}"
            found = effect_rules.finding_from_marks(loss.service, sentence, loss.wrong)
            yield replace(found, fix=fix_after_full_disk(observation) or RESUME.format(loss.service, name))
        elif Cause.CRASHED not in by_cause:
            yield Clear()
            yield from losses.clear_unblamed(observation, by_cause)

    @classmethod
    def failed_request(cls, observation: Observation, journey: Seen) -> FailedRequest | None:
        """Returns the failed request to quote, or None if it failed while the dependency was still starting."""
        failure = super().failed_request(observation, journey)
        met_start = (
            failure and observation.end <= failure.at < back_at(observation) - logged_errors.STILL_FAILING
        )
        return None if met_start else failure

    @classmethod
    def fix_for_error(cls, error: str, service: str, dependency: str) -> str:
        return lasting_errors.fix_for_error(error, service, dependency)


def _is_back_too_late(observation: Observation) -> bool:
    """Returns whether the dependency's start used up the wait, so that a sound caller may not have retried yet."""
    back = back_at(observation)
    return observation.last_pass - back < min(SLOW, back - observation.end)


def _judge_lasting_failure(observation: Observation, history: History) -> Outcome:
    """Returns the finding for journeys that never recovered, or a gap if a new login may be all they needed."""
    journeys, sentence = unrecovered_journeys(observation), describe_lasting_failure(observation)
    logging_in = {journey.name for journey in observation.plan.journeys if journey.logs_in}
    if observation.healed_idle and all(journey.name in logging_in for journey in journeys):
        reason = f"Reconnect: {text.uncapitalize(sentence)}, but worked after a new login"
        return NotMeasured(
            reason,
            "Journeys log in again after a 401. Check which status the service returned instead.",
            is_inconclusive=True,
        )
    caller = observation.caller(journeys[0])
    sentence += ", and worked later without a restart" if observation.healed_idle else ""
    sentence += _describe_missing_calls(observation, journeys[0])
    breaker = finding_key(kinds.SLOW_RECOVERY, caller, observation.dependency)
    fix = AFTER_OWN_RESTART.format(caller) if caller == observation.dependency else ""
    return Found(
        caller,
        sentence,
        journeys,
        share=1.0,
        fix=fix_after_full_disk(observation) or fix,
        is_certain=not observation.healed_idle,
        symptom_of=(breaker,) if held_back_journeys(observation, history) else (),
    )


def _describe_missing_calls(observation: Observation, journey: Seen) -> str:
    """Returns text to append to the finding if the caller made no more calls or none could be seen, or ""."""
    caller = observation.caller(journey)
    if breakers.makes_no_call(observation, journey):
        return f". Its requests made no more calls from {caller} to {observation.dependency}"
    if not observation.calls and caller != observation.dependency and breakers.speaks_http(observation):
        return f". The calls of {caller} were not seen, so an open circuit breaker is not ruled out"
    return ""


def fix_after_full_disk(observation: Observation) -> str:
    """Returns the fix for a service that stays broken after a full disk, or "" after another fault."""
    return AFTER_FULL_DISK.format(observation.dependency) if observation.has(Trait.FILLS_DISK) else ""
