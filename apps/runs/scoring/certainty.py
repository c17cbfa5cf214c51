"""How far the downtime and the lost writes of a run can be trusted. Objectives read this from the run's figures."""

from typing import NotRequired, TypedDict

from apps.runs.models import Run
from engine.judge.journey_outcomes.journey_effects import is_of_effect
from engine.judge.result import Result
from engine.judge.result_parts.recovery_result import LATE
from engine.judge.users import UNMEASURED
from engine.records.verdict import Verdict

__all__ = ["Certainty", "certainty"]

ALL_FAULTS_RAN = ("in effect", "faults")  # names of judgements
MIN_GAPS = 1.0  # seconds; shorter stalls are common on a healthy host


class Certainty(TypedDict):
    services: list[str]  # the names of those that the run measured
    may_miss_downtime: bool
    may_miss_writes: bool
    least_downtime: float  # seconds
    least_writes: int
    is_late: NotRequired[bool]  # the delay of accepted work gives the recovery time


def certainty(run: Run, result: Result, lost_writes: int | None) -> Certainty:
    """Returns whether the run's downtime and lost writes may be too low, and how much of each is certain."""
    recovery = result.user_recovery
    has_begun = bool(result.faults) or recovery.broken or bool(lost_writes) or run.injections.exists()
    is_partial = has_begun and _is_partial(result)
    open_questions = [one for one in result.expectations if one.verdict is Verdict.UNKNOWN]
    effects = [effect for journey in result.journeys for effect in journey.effects]
    may_arrive = any(effect.stalled or (effect.still_arriving and effect.missing) for effect in effects)
    is_uncounted = may_arrive or any(one.name == "lost writes" or is_of_effect(one) for one in open_questions)
    is_lower_bound = may_arrive or bool(recovery.at_least)
    # Whatever makes a finished run inconclusive may have caused its bad figures too.
    is_trusted = result.verdict is not Verdict.UNKNOWN or (result.ending != "finished" and not result.doubt)
    is_certain = is_trusted and not recovery.in_doubt
    watched = [service["name"] for service in run.involved or () if service["probes"]]
    watched += [one.service for one in result.services] + [one.service for one in result.journeys]
    return {
        "services": sorted(set(watched)),
        "may_miss_downtime": is_partial or is_lower_bound or result.impact_basis in UNMEASURED,
        "may_miss_writes": (is_partial and _may_have_written(run, result)) or (has_begun and is_uncounted),
        "least_downtime": recovery.at_least or (_least_downtime(result) if is_certain else 0.0),
        "least_writes": (lost_writes or 0) if is_trusted else 0,
        "is_late": recovery.work == LATE,
    }


def _is_partial(result: Result) -> bool:
    """Returns whether the run ended early, was inconclusive, or has gaps in its measurements."""
    injected = min((fault.injected_at for fault in result.faults), default=0.0)
    return (
        result.ending != "finished"
        or result.verdict is Verdict.UNKNOWN
        or bool(result.doubt)
        or result.user_recovery.in_doubt
        or sum(gap.to - gap.from_ for gap in result.unmeasured if gap.to > injected) >= MIN_GAPS
        or any(one.name in ALL_FAULTS_RAN and one.verdict is Verdict.UNKNOWN for one in result.expectations)
    )


def _may_have_written(run: Run, result: Result) -> bool:
    """Whether the run may have written data. After an error, only its experiment can tell."""
    if result.operations or run.version.document.get("workload"):
        return True
    if result.journeys:
        return any(journey.effects for journey in result.journeys)
    return bool(run.version.document.get("journeys"))


def _least_downtime(result: Result) -> float:
    """Returns the recovery time, or else the longest outage up to the end of the run."""
    recovery = result.user_recovery
    if recovery.time_to_recover_from_injected is not None:
        return recovery.time_to_recover_from_injected
    lengths = ((outage.end or result.duration or 0.0) - outage.start for outage in recovery.outages)
    longest = max(max(lengths, default=0.0) - recovery.own_wait, 0.0)
    return min(longest, result.users.error_time) if result.users else longest
