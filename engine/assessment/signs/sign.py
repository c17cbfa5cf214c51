"""A sign is what one fault of one run shows of a weakness. `reading` joins signs into findings."""

from collections.abc import Sequence
from typing import NamedTuple

from engine.assessment import kinds, paths, rules
from engine.assessment.result import Finding
from engine.assessment.signs.observations import CHECKS, Observation, Seen
from engine.assessment.signs.proof import roles
from engine.formats import text

MAX_NAMED = 3  # journeys in one sentence
MAX_EXTRA_HARM = 9


class Sign(NamedTuple):
    finding: Finding
    is_certain: bool = False  # no busy machine can cause it, so it needs no second run
    symptom_of: tuple[str, ...] = ()  # keys of the findings that would explain it
    directness: int = 0  # of several signs of one weakness, the most direct one is shown


def finding_key(kind: str, service: str, dependency: str, *, is_in_doubt: bool = False) -> str:
    """Returns a finding's key, which is the same whichever fault shows the weakness.

    `is_in_doubt` gives a call's risk a key of its own, so that it neither hides a defect nor keeps one open.
    """
    parts = {"service": service, "dependency": dependency}
    identity = ":".join(parts[name] for name in rules.get_rule(kind).identity)
    return f"{kind}:{identity or service}{':risk' if is_in_doubt else ''}"


def build_finding(
    kind: str,
    seen: Observation,
    service: str,
    journeys: Sequence[Seen],
    sentence: str,
    *,
    dependency: str = "",
    share: float | None = None,
) -> Finding:
    """Builds the finding of a rule under one fault. `journeys` begin with the one that suffered most. `share` is the part
    of all passes that were hit, by default the failed ones.
    """
    dependency, known = dependency or seen.dependency, rules.REGISTRY.get(kind)
    if share is None:
        share = sum(j.failed for j in journeys) / max(1, sum(j.under.passes for j in seen.journeys))
    harm = known.harm + round(MAX_EXTRA_HARM * min(share, 1.0))
    role = roles.role_to_repeat(seen.roles, seen.fault, paths.service(seen.plan, seen.dependency).nodes)
    return Finding(
        kind=kind,
        service=service,
        dependency=dependency,
        journey=journeys[0].name if journeys else "",
        text=f"{sentence}.",
        run=seen.run,
        key=finding_key(kind, service, dependency),
        step=seen.again,
        fault=seen.fault.id,
        question=seen.question,
        affected=journeys[0].service if journeys else seen.plan.entry,
        fix=known.fix.format(service=service, dependency=dependency),
        harm=harm,
        severity=kinds.severity(harm),
        chart=known.chart,
        journeys=tuple(journey.name for journey in journeys),
        runs=(seen.run,),
        fault_duration=seen.needed,
        may_lose_data=seen.step.may_lose_data,
        role=role,
        node=seen.fault.nodes[0] if role else "",
    )


def worst_first(journeys: Sequence[Seen]) -> list[Seen]:
    return sorted(journeys, key=lambda journey: -round(journey.failed_share, 1))


def name_journeys(journeys: Sequence[Seen]) -> str:
    """Returns words such as `journey order`, `journeys browse and order` or `7 journeys`."""
    if journeys[0].name == CHECKS and not journeys[0].whole.passes:
        return f"the {CHECKS} of {journeys[0].service}"
    if len(journeys) > MAX_NAMED:
        return text.count(len(journeys), "journey")
    return f"journey{'s' if len(journeys) > 1 else ''} {text.join([journey.name for journey in journeys])}"


def describe_failures(journeys: Sequence[Seen]) -> str:
    """Returns words such as `24 of 25 requests of journey order`."""
    failed, passes = sum(j.failed for j in journeys), sum(j.under.passes for j in journeys)
    return f"{failed:,} of {text.count(passes, 'request')} of {name_journeys(journeys)}"
