"""What an assessment says for resilience scores: one outcome for each kind of fault, however many runs it had."""

from collections.abc import Sequence
from typing import NamedTuple

from django.utils import timezone

from apps.assessments.models import Assessment, Finding
from apps.runs.models import Outcome
from apps.runs.scoring import outcomes
from apps.targets.models import Target
from engine.assessment import Plan, Try, rules
from engine.assessment.progress.question_answers import reasons_unanswered
from engine.judge.result_parts.journey_result import JourneyResult
from engine.records.verdict import Verdict


class _Injected(NamedTuple):
    """A fault that has answered its question."""

    tried: Try
    id: str


def store_outcomes(assessment: Assessment, plan: Plan, tries: Sequence[Try]) -> None:
    """Stores an outcome for each kind of fault and each service with journeys, for its score.

    A kind of fault has failed while a finding that it showed is not closed.
    """
    by_kind = _answered_faults_by_kind(plan, tries)
    keys = {service["name"]: service["key"] for service in assessment.involved}
    unclosed = list(Finding.objects.exclude(state=Finding.State.CLOSED).filter(experiment=None))
    for name in dict.fromkeys([journey.service for journey in plan.journeys] or [plan.entry]):
        if target := Target.objects.filter(pk=keys.get(name)).first():
            own = [row for row in unclosed if _scored_service_key(row) == target.pk]
            has_wrong_data = any(rules.get_rule(row.shown.kind).category == rules.DATA for row in own)
            data = (
                None if has_wrong_data else _is_data_verified(name, tries)
            )  # such a finding caps the score by itself
            # An earlier assessment may have asked `hanging` with a partition. That outcome ends with its findings.
            is_replaced = "hang" in by_kind and all(row.fault != "partition" for row in own)
            replaced = [*by_kind, "partition"] if is_replaced else by_kind
            Outcome.objects.filter(target=target, assessed__in=replaced).delete()
            outcomes.add(
                [_build_outcome(target, name, kind, faults, own, data) for kind, faults in by_kind.items()]
            )


def _scored_service_key(row: Finding) -> int | None:
    """Returns the key of the service whose score counts the finding, whichever entry was assessed."""
    keys: dict[str, int | None] = {service["name"]: service["key"] for service in row.involved}
    return keys.get(row.shown.affected, row.target_id)


def _answered_faults_by_kind(plan: Plan, tries: Sequence[Try]) -> dict[str, list[_Injected]]:
    by_kind: dict[str, list[_Injected]] = {}
    for tried in tries:
        step = plan.step(tried.step)
        if step.is_repeat or step.is_experiment:  # one has another client, and the other counts by itself
            continue
        why_unanswered = reasons_unanswered(step, tried.result)
        for fault in tried.result.faults:
            if why_unanswered.get(step.question(fault.id)) == "":
                by_kind.setdefault(fault.name, []).append(_Injected(tried, fault.id))
    return by_kind


def _journeys_of_service(service: str, tried: Try) -> list[JourneyResult]:
    return [
        journey for journey in tried.result.journeys if (journey.service or tried.result.target) == service
    ]


def _is_data_verified(service: str, tries: Sequence[Try]) -> bool | None:
    """Returns True if the service's writes were read back and none is missing, or else None."""
    journeys = (
        journey for tried in tries if tried.result.faults for journey in _journeys_of_service(service, tried)
    )
    of_workloads = (tried.result.operations for tried in tries if tried.result.target == service)
    if any(operations and operations.acknowledged and operations.lost == 0 for operations in of_workloads):
        return True
    return any(effect.verdict is Verdict.HELD for journey in journeys for effect in journey.effects) or None


def _build_outcome(
    target: Target,
    name: str,
    kind: str,
    faults: Sequence[_Injected],
    findings: Sequence[Finding],
    data: bool | None,
) -> Outcome:
    """Returns the unsaved outcome of one kind of fault. `name` is that of the service in the plan."""
    own, last = [row for row in findings if row.fault == kind], faults[-1].tried
    recovers = not any(rules.get_rule(row.shown.kind).category == rules.RECOVERY for row in own)
    times = [
        under.time_to_recover_from_injected
        for tried, fault in faults
        for journey in _journeys_of_service(name, tried)
        for under in journey.faults
        if under.fault == fault and under.time_to_recover_from_injected is not None
    ]
    return Outcome(
        target=target,
        run_id=next((row.run_id for row in own if row.run_id), int(last.run)),
        at=last.result.started_at or timezone.now(),
        verdict=(Verdict.VIOLATED if own else Verdict.HELD).value,
        recover=max(times, default=None) if recovers else None,
        evidence={"faults": [kind], "recovers": recovers, "data": data, "promised": ""},
        assessed=kind,
    )
