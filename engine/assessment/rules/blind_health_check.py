import re
from collections.abc import Iterator

from engine.assessment import paths
from engine.assessment.aftermath.blind_checks import PROOF
from engine.assessment.questions import REFUSING, Trait
from engine.assessment.rules import Clear, Found, History, NotMeasured, Outcome, Rule
from engine.assessment.rules.shared.outages import optional_call
from engine.assessment.signs.observations import Observation, Seen, probes_of
from engine.assessment.signs.sign import describe_failures, worst_first
from engine.formats import text
from engine.journeys.expiry import names_login
from engine.judge.result import Recovery

_LIVENESS = re.compile(r"(?<![a-z])(is)?a?live(z|ness)?(?![a-z])", re.IGNORECASE)
BLIND_SHARE = 0.9  # of a journey's passes must fail
BLIND_TIME = 2.0  # seconds that a health check gets to notice, after the first call has failed


class BlindHealthCheck(Rule):
    """The health page reports success, although a required dependency is failing and 90% of a journey's passes fail.

    chaosboard reports this as a risk rather than a defect. The health page is the page at `connection.path`.
    Liveness pages, such as `/livez`, and login pages are exempt.

    Cause: The health page answers without using the dependency, so monitoring that reads only this page misses the
    outage.

    Example: The database is down and every order gets status 500, but `/health` still answers 200.
    """

    title = "Blind health check"
    harm = 10
    fix = (
        "Add an alert for failing user requests or for the error rate of {service}. "
        "Keep {dependency} out of its readiness and liveness "
        "checks. Otherwise one outage takes all replicas out of service."
    )
    identity = ("service",)
    charts_health = True
    provoked_by = Trait.UNAVAILABLE | Trait.ENDS_NODE
    needs = "a health page, and a dependency that is down"

    def is_tested_by(self, observation: Observation) -> bool:
        if (
            observation.has(Trait.BRIEF)
            or not observation.step.callers
            or not _had_time_to_notice(observation)
        ):
            return False
        is_outage = observation.has(Trait.UNAVAILABLE) or bool(failing_for_health(observation))
        return is_outage and super().is_tested_by(observation)

    def check(self, observation: Observation, history: History) -> Iterator[Outcome]:
        if observation.traits & REFUSING:  # no health page is expected to notice these
            return
        for name in dict.fromkeys(journey.service for journey in observation.plan.journeys):
            service = paths.service(observation.plan, name)
            if not _is_health_page(service.health_page):
                page = "the login page" if names_login(service.health_page) else "GET /"
                why = (
                    f"only {page} is checked on {name}"
                    if service.kind == "http"
                    else f"{name} has no health page"
                )
                remedy = "Enter a health check path, such as /health, in the service's connection settings."
                yield NotMeasured(f"Health check: {why}", remedy, place=(name, name, ""))
        if journeys := [
            j
            for j in failing_for_health(observation)
            if j.under.probes_stayed_up and not _is_liveness(observation, j.service)
        ]:
            if not observation.has(Trait.BRIEF):
                yield _build_finding(observation, journeys)
        elif checked := [j for j in observation.journeys if health_pages(observation, j.service)]:
            yield Clear(checked)


def _is_liveness(observation: Observation, service: str) -> bool:
    """Returns whether the service's health page is a liveness page, which is meant to ignore dependencies."""
    return bool(_LIVENESS.search(paths.service(observation.plan, service).health_page))


def _build_finding(observation: Observation, journeys: list[Seen]) -> Found:
    caller, start = observation.caller(journeys[0]), observation.fault.injected_at
    own = health_pages(observation, caller)
    outages = (outage for page in own for outage in page.outages)
    stayed_up = not any(o.start < observation.end and (o.end is None or o.end > start) for o in outages)
    service = caller if own and stayed_up and not _is_liveness(observation, caller) else journeys[0].service
    page = health_pages(observation, service)[0].request
    sentence = (
        f"{page} of {service} stayed healthy for {text.seconds(observation.duration)} "
        f"{observation.circumstance}, although {describe_failures(journeys)} failed"
    )
    directness = observation.has(Trait.REFUSES) + 2 * (observation.duration >= PROOF)
    return Found(service, sentence, journeys, is_risk=True, directness=directness)


def _had_time_to_notice(observation: Observation) -> bool:
    waited = (observation.calls and observation.calls.longest_wait) or 0.0
    return not observation.has(Trait.WAITS) and observation.duration >= BLIND_TIME + waited


def failing_for_health(seen: Observation) -> list[Seen]:
    """Returns the journeys whose failure a health page had time to notice, unless the dependency is optional."""
    if not _had_time_to_notice(seen):
        return []
    return [
        journey
        for journey in worst_first(seen.journeys)
        if seen.is_lasting(journey)
        and journey.failed_share >= BLIND_SHARE
        and not optional_call(seen, journey)
        and journey.under.probes_stayed_up is not None
        and health_pages(seen, journey.service)
    ]


def health_pages(seen: Observation, service: str) -> list[Recovery]:
    has_page = _is_health_page(paths.service(seen.plan, service).health_page)
    return probes_of(seen.result, service) if has_page else []


def _is_health_page(path: str) -> bool:
    """Returns whether the path claims to show health, which the start page and a login page don't."""
    return bool(path.strip("/")) and ("health" in path or not names_login(path))
