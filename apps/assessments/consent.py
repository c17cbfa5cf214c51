"""One confirmation or approval covers all runs of one plan, for as long as the request for it would have lasted."""

from django.utils import timezone

from apps.accounts.visibility import everything
from apps.assessments.models import Assessment
from apps.assessments.steps import experiments
from apps.runs import gate
from apps.runs.controls import approvals
from apps.runs.models import Approval, is_by_hand
from apps.targets.models import Target
from engine.assessment import Step
from engine.errors import Refused


def is_given(assessment: Assessment) -> bool:
    """Returns whether the plan needs no approval, or has one that still covers it."""
    if not assessment.target.environment.confirmation:
        return True
    until = assessment.approved_until
    return (
        until is not None and until > timezone.now() and assessment.approved_as == approval_scope(assessment)
    )


def mark_approved(assessment: Assessment) -> None:
    assessment.approved_as = approval_scope(assessment)
    assessment.approved_until = timezone.now() + approvals.LIFETIME


def approver(assessment: Assessment) -> str:
    """Returns the user whose approval covers the runs that start now, or "" if they need none."""
    if not assessment.target.environment.confirmation:
        return ""
    given = Approval.objects.filter(pk=assessment.approval_id, state=Approval.State.GIVEN)
    return str(given.values_list("decided_by", flat=True).first() or "")


def approval_scope(assessment: Assessment) -> str:
    """Returns what an approval of the plan would cover now."""
    covered: str = approvals.scope(assessment.target.environment, _keys_with_faults(assessment))
    return covered


def refuse_changed_scope(assessment: Assessment, approval: Approval) -> None:
    """Raises Refused if the plan's nodes are no longer those for which the approval was asked."""
    if approval.scope:
        approvals.refuse_unapproved(
            approval.scope, assessment.target.environment, _keys_with_faults(assessment)
        )


def confirm(assessment: Assessment, typed: str) -> None:
    """Approves the plan if the environment asks users to type its name, and `typed` is that name."""
    environment = assessment.target.environment
    if environment.typed and typed.strip() == environment.name:
        mark_approved(assessment)
        asked = Approval.objects.filter(pk=assessment.approval_id, state=Approval.State.ASKED)
        if not asked.update(state=Approval.State.GIVEN, decided_by=assessment.by, decided_at=timezone.now()):
            assessment.approval = None  # an earlier one does not cover the runs that follow


def request_approval(assessment: Assessment) -> None:
    stand_in = experiments.placeholder_for_list if assessment.is_list else experiments.placeholder_for_plan
    version = stand_in(assessment.target, assessment.by).current
    assert version is not None
    on_page = is_by_hand(assessment.trigger) and not assessment.attempts.exists()
    assessment.approval = approvals.ask(
        version,
        assessment.by,
        assessment.trigger_of_runs,
        operator=assessment.operator,
        covers=approval_scope(assessment),
        on_page=on_page,
    )
    assessment.state, assessment.reason = Assessment.State.ASKED, ""
    assessment.save()


def withdraw_request(assessment: Assessment, by: str) -> None:
    if assessment.approval and assessment.approval.waiting:
        approvals.refuse(assessment.approval, by)


def refuse_without_role(assessment: Assessment) -> None:
    """Raises Refused unless the present request may start runs on each service that the plan has a fault for."""
    keys = _keys_with_faults(assessment)
    if Target.objects.filter(pk__in=keys).count() < Target._base_manager.filter(pk__in=keys).count():
        raise Refused(
            "The plan injects faults into a service for which you don't have the role Operator.",
            "Ask an administrator, or start a new assessment.",
        )


def refuse_after_lost_role(assessment: Assessment) -> None:
    """Raises Refused if the user who started or resumed the assessment has lost the role Operator."""
    if gate.why_not_permitted(assessment.operator, _keys_with_faults(assessment)):
        raise Refused(
            f"{assessment.operator} no longer has the role Operator for all services of the plan.",
            "Ask an operator to resume the assessment.",
        )


def _keys_with_faults(assessment: Assessment) -> list[int]:
    """Returns the keys of the services on which the plan has faults or repairs."""
    with everything():
        steps = [
            *assessment.plan["steps"],
            *assessment.plan["repairs"],
            *assessment.plan.get("experiments", ()),
        ]
        names = {part.get("service") for step in steps for part in (step, *Step.from_dict(step).faults)}
        return [service["key"] for service in assessment.involved if service["name"] in names]
