"""Operations on assessments and findings, for the pages, the API, schedules and commands."""

from collections.abc import Sequence
from dataclasses import replace

from django.db import IntegrityError, transaction
from django.db.models import Q
from django.utils import timezone

from apps import sites
from apps.accounts.visibility import everything
from apps.assessments import _watching, agreed_kills, consent, course, findings, planning, veiled
from apps.assessments.course import tick
from apps.assessments.findings import accept, reopen
from apps.assessments.models import Assessment, Finding
from apps.assessments.page import open_steps, remaining_steps, time_left
from apps.assessments.planning import Planned
from apps.assessments.queries import (
    StepState,
    active_of,
    current_run,
    findings_of,
    latest,
    measured_dependencies,
    open_findings,
    plan_of,
    progress_of,
    report_of,
    report_with_resolutions,
)
from apps.audit.log import record
from apps.audit.models import Entry
from apps.rights import By
from apps.runs import gate
from apps.runs.models import Approval
from apps.runs.services import abort
from apps.targets.models import Target
from engine.assessment import Options, Plan
from engine.assessment.commands import verification
from engine.assessment.plan_parts import CHECK
from engine.assessment.progress.course import OPEN, next_action
from engine.assessment.reports import reporting
from engine.errors import BadInput, Problem, Refused
from engine.host.process_tracking import host_snapshot

__all__ = [
    "StepState",
    "accept",
    "active_of",
    "begin",
    "current_run",
    "findings_of",
    "latest",
    "limit_wait",
    "measured_dependencies",
    "new_assessment",
    "open_findings",
    "plan_of",
    "prepare",
    "preview",
    "progress_of",
    "remaining_steps",
    "reopen",
    "report_of",
    "report_with_resolutions",
    "restart",
    "restartable",
    "resume",
    "run_again",
    "run_remaining",
    "stop",
    "tick",
    "time_left",
]  # fmt: skip

MAX_VERSION = 100  # characters
USUAL = Options()
State = Assessment.State


def preview(target: Target, options: Options = USUAL, *, by: By, rehearse: bool = True) -> Plan:
    """Returns the plan that `begin` would store, as the present reader may see it. Raises BadInput.

    `rehearse` also asks the live nodes what they support.
    """
    if rehearse and isinstance(by, str):  # a page watches calls in a separate request, which checks the role
        _watching.watch_calls(target)
    plan, involved, _ = planning.plan_assessment(target, options, by, rehearse=rehearse, preview=True)
    return Plan.from_dict(veiled.redact_value(plan.to_dict(), involved, Plan))


def prepare(target: Target, options: Options, by: By) -> Planned:
    """Watches the service's calls and plans its assessment, with the restarts that a person may choose later.

    This waits for the live nodes, so call it outside a transaction.
    """
    with host_snapshot.taken():
        _watching.watch_calls(target)
        return planning.plan_assessment(target, options, by, offers_restarts=True)


def begin(
    target: Target,
    options: Options = USUAL,
    *,
    by: By,
    trigger: str = "hand",
    confirmation: str = "",
    prepared: Planned | None = None,
    finding: Finding | None = None,
    target_version: str = "",
) -> Assessment:
    """Stores a new assessment and starts its first run, or asks for the approval that the environment requires.

    `confirmation` is the environment's name as the user typed it. `prepared` is a plan from `prepare`.
    `finding` is the finding whose fix the assessment verifies. Raises BadInput or Refused.
    """
    if len(target_version := target_version.strip()) > MAX_VERSION or not target_version.isprintable():
        raise BadInput([Problem("version", f"Enter one line of at most {MAX_VERSION} characters.")])
    gate.check_early(gate.Request(target, trigger=trigger))
    prepared = prepared or prepare(target, options, by)
    with everything(), transaction.atomic():
        new = new_assessment(Target.objects.get(pk=target.pk), options, prepared, by, trigger)
        new.finding, new.target_version = finding, target_version
        assessment = _reuse_or_replace_request(new) or new
        _save_unless_another_is_active(assessment)
        consent.confirm(assessment, confirmation)
        _run_or_ask_for_approval(assessment)
    return assessment


def new_assessment(target: Target, options: Options, prepared: Planned, by: By, trigger: str) -> Assessment:
    """Returns an assessment that has no runs yet, without saving it."""
    plan = replace(prepared.plan, restarts=options.restart)
    return Assessment(
        target=target,
        options=replace(options, known=None).to_dict(),  # `known` names calls that some teams can't see
        plan=plan.to_dict(),
        report=reporting.build_report(plan, []).to_dict(),
        involved=prepared.involved,
        steps=len(plan.all_steps),
        states=[OPEN] * len(plan.all_steps),
        is_list=plan.is_list,
        is_in_list=True,
        trigger=trigger,
        created_by=str(by),
        operator=prepared.operator,
    )


def _reuse_or_replace_request(new: Assessment) -> Assessment | None:
    """Returns the same user's identical assessment if one still waits for its approval, or else None.

    It stops that user's earlier requests for this service and finding that have another plan or have expired.
    """
    same = {"target": new.target, "finding": new.finding, "created_by": new.created_by, "attempts": None}
    for pk in Assessment.objects.filter(**same, state=State.ASKED).values_list("pk", flat=True):
        other = course.lock_assessment(pk)
        if (
            (other.plan, other.options, other.target_version) == (new.plan, new.options, new.target_version)
            and other.approval
            and other.approval.waiting
            and other.approval.scope == consent.approval_scope(new)
        ):
            return other
        stop(other, new.created_by, "A new plan has replaced it.")
    return None


def _save_unless_another_is_active(assessment: Assessment) -> None:
    """Saves the assessment. Raises Refused if another one is active for the same service and finding."""
    others = Assessment.objects.filter(state__in=Assessment.ACTIVE, target=assessment.target)
    others = others.filter(finding=assessment.finding).exclude(pk=assessment.pk)
    try:
        with transaction.atomic():
            if not others.exists():
                assessment.save()
                return
    except IntegrityError:  # another request was faster
        pass
    raise Refused(
        f"Assessment {others[0].pk} of {assessment.target} is still active.",
        "Wait for it to end, or stop it.",
    )


def _run_or_ask_for_approval(assessment: Assessment) -> None:
    """Starts or resumes the assessment and writes the audit entry, or else asks for the approval that it lacks."""
    if assessment.steps and not consent.is_given(assessment):
        consent.request_approval(assessment)
        return
    is_new = not assessment.attempts.exists()
    if assessment.restart:
        action = Entry.Action.RESTARTED
    elif is_new:
        action = Entry.Action.STARTED
    else:
        action = Entry.Action.RESUMED
    details = {
        "steps": assessment.steps,
        **{
            name: value
            for name, value in assessment.options.items()
            if value and value != getattr(USUAL, name, None)
        },
    }
    # Readers of the audit log may belong to another team.
    for private in ("calls", "verifies", "like", "failover_command"):
        details.pop(private, None)
    changes = {name: [None, value] for name, value in details.items()} if is_new else {}
    record(action, "assessment", str(assessment), changes, by=assessment.by)
    if assessment.state != State.WAITING:
        assessment.state, assessment.reason = State.RUNNING, ""
    assessment.since, assessment.finished_at, assessment.before_continue = timezone.now(), None, None
    assessment.save()
    course.advance(assessment)
    transaction.on_commit(sites.tick_now)


def follow_approval(approval: Approval) -> None:
    """Starts or ends the assessment whose approval was just decided. Raises Refused if it can't start."""
    with everything():
        pk = (
            Assessment.objects.filter(approval=approval, state=State.ASKED)
            .values_list("pk", flat=True)
            .first()
        )
        assessment = course.lock_assessment(pk) if pk else None
    if approval.state == Approval.State.REFUSED:
        if assessment:
            with everything():
                course.end(assessment, State.STOPPED, f"Refused by {approval.decided_by}.")
        return
    if assessment is None:
        raise Refused("The assessment is no longer waiting for this approval.")
    consent.refuse_without_role(assessment)
    consent.refuse_changed_scope(assessment, approval)
    trigger = "hand" if assessment.resumed_by else assessment.trigger
    gate.check_early(gate.Request(assessment.target, trigger=trigger, operator=assessment.operator))
    with veiled.redact_errors(assessment), everything():
        consent.mark_approved(assessment)
        _run_or_ask_for_approval(assessment)


def stop(assessment: Assessment, by: By, reason: str = "") -> None:
    """Stops the assessment and aborts its active run. Raises Refused if the assessment has already ended."""
    with everything(), transaction.atomic():
        stored = course.lock_assessment(assessment.pk)
        if not stored.active:
            raise Refused(f"Assessment {stored.pk} has already ended.")
        record(
            Entry.Action.STOPPED,
            "assessment",
            str(stored),
            {"reason": [None, reason]} if reason else {},
            by=str(by),
        )
        if run := current_run(stored):
            abort(run, str(by))
        course.end(stored, State.STOPPED, reason or f"Stopped by {by}.")
        consent.withdraw_request(stored, str(by))
    assessment.refresh_from_db()


def resume(
    assessment: Assessment,
    by: By,
    confirmation: str = "",
    *,
    allow_data_loss: bool = False,
    stateless: Sequence[str] = (),
) -> None:
    """Continues a stopped assessment with its open steps, or has a waiting one check the application at once.

    The services named in `stateless` are treated as stateless until the assessment stops again.
    """
    if assessment.state == State.STOPPED and not (
        allow_data_loss or assessment.options.get("allow_data_loss")
    ):
        consent.refuse_without_role(assessment)
        with veiled.redact_errors(assessment), everything():
            planning.refuse_new_risks(
                assessment.target, Plan.from_dict(assessment.plan), open_steps(assessment), stateless
            )
    _resume_or_restart(
        assessment, by, confirmation, restart=False, allow_data_loss=allow_data_loss, stateless=stateless
    )


@transaction.atomic
def run_remaining(
    assessment: Assessment, by: By, confirmation: str = "", *, allow_data_loss: bool = False
) -> None:
    """Continues a finished assessment with the steps that a quick or partial plan left out. Raises Refused."""
    with veiled.redact_errors(assessment), everything():
        stored = course.lock_assessment(assessment.pk)
        if stored.state != State.DONE:
            raise Refused(f"Assessment {stored.pk} is not done.", "Wait for it to end, or resume it.")
        if not remaining_steps(stored):
            raise Refused(f"Assessment {stored.pk} has no remaining steps.", course.ANEW)
        course.extend_to_full_plan(stored)
        stored.save()
    resume(stored, by, confirmation, allow_data_loss=allow_data_loss)  # `resume` now checks the full plan
    assessment.refresh_from_db()


def restart(assessment: Assessment, by: By) -> None:
    """Starts a run that restarts the broken services for which the assessment waits. Raises Refused."""
    if assessment.state != State.WAITING:
        raise Refused(f"Assessment {assessment.pk} is not waiting for a restart.")
    if not restartable(assessment):
        raise Refused(
            "chaosboard can't restart a service for this assessment.", "Restart it yourself, then resume."
        )
    _resume_or_restart(assessment, by, "", restart=True)


def _resume_or_restart(
    assessment: Assessment,
    by: By,
    confirmation: str,
    *,
    restart: bool,
    allow_data_loss: bool = False,
    stateless: Sequence[str] = (),
) -> None:
    """Has a stopped or waiting assessment go on in the name of `by`, with a restart first if `restart` is set."""
    consent.refuse_without_role(assessment)
    gate.check_early(gate.Request(assessment.target))
    with veiled.redact_errors(assessment), everything(), transaction.atomic():
        stored = course.lock_assessment(assessment.pk)
        if stored.state not in (State.STOPPED, State.WAITING):
            what = "has ended" if stored.state == State.DONE else "is not stopped"
            raise Refused(f"Assessment {stored.pk} {what}.")
        if restart and (run := current_run(stored)):
            abort(run, str(by))  # the active run only checks whether the application works again
        stored.resumed_by, stored.operator, stored.restart = str(by), planning.operator_of(by), restart
        if allow_data_loss:
            stored.options = {**stored.options, "allow_data_loss": True}
        consent.confirm(stored, confirmation)
        if stored.state == State.STOPPED:
            stored.state = State.RUNNING
            stored.options = {**stored.options, "max_wait": None, "stateless": list(stateless)}
            _save_unless_another_is_active(stored)
        _run_or_ask_for_approval(stored)
    assessment.refresh_from_db()


@transaction.atomic
def limit_wait(assessment: Assessment, seconds: float) -> None:
    """Sets the seconds that the assessment waits for a broken application before it stops."""
    stored = course.lock_assessment(assessment.pk)
    stored.options = {**stored.options, "max_wait": seconds}
    stored.save(update_fields=["options"])


def restartable(assessment: Assessment) -> list[str]:
    """Returns the names of the services that `restart` would restart first.

    The list is empty if the environment requires an approval, which covers only the restarts in its plan.
    """
    if assessment.state != State.WAITING or assessment.target.environment.confirmation:
        return []
    with everything():
        plan, tries = Plan.from_dict(assessment.plan), course.tries_of(assessment)
        step = next_action(plan, tries).step
    names = [step.service] if step and step in plan.repairs and step.key != CHECK else []
    return list(veiled.redact_value(names, assessment.involved))


def _limit_to_agreed_kills(prepared: Planned, finding: Finding, question: str) -> Planned:
    """Removes from a plan the kills that the user has not agreed to in an earlier assessment.

    Verify fix starts without showing its plan, so the user can't agree to new kills.
    Raises Refused if the plan then no longer asks `question`.
    """
    remedy = "Start an assessment, which shows its plan first."
    with everything():
        runs = [case.run for case in finding.shown.other_cases]
        if earlier := Assessment.objects.filter(Q(pk=finding.assessment_id) | Q(attempts__run__in=runs)):
            plans = (agreed_kills.kills_in_plan(Plan.from_dict(each.plan), each.involved) for each in earlier)
            agreed = {token for kills in plans for token in kills}
        else:
            agreed = agreed_kills.default_tokens(prepared.involved)
    limited = agreed_kills.limit_to_agreed(prepared, agreed, remedy)
    left_out = {gap.question for gap in limited.plan.not_tested if gap.remedy == remedy}
    if not limited.plan.steps or question in left_out:
        raise Refused("Can't verify the fix: the test now needs an additional kill, stop or restart.", remedy)
    return limited


def run_again(
    row: Finding, by: By, confirmation: str = "", trigger: str = "hand", *, allow_data_loss: bool = False
) -> Assessment:
    """Handles Verify fix: starts an assessment of only the question or the calls that showed the finding `row`.

    The finding is closed if that assessment passes. Raises Refused if the test can no longer be planned.
    """
    with everything():
        as_assessed = findings.last_assessed_finding(row)
        earlier_options = Options.from_dict(row.assessment.options) if row.assessment else USUAL
        options = verification.options_for(
            as_assessed,
            replace(
                earlier_options, restart=False, allow_data_loss=allow_data_loss, max_wait=None, stateless=()
            ),
        )
    if problems := planning.problems_of_command(options.failover_command, by):
        raise Refused(f"Can't verify the fix: {problems[0].message}.")
    try:
        prepared = prepare(row.target, options, by)
    except BadInput:
        prepared = None
    if prepared:
        verification.refuse_without_consent(as_assessed, prepared.plan)
    if prepared is None or not prepared.plan.steps:
        planning.refuse_stopped([row.target, row.service, row.dependency])
        if prepared:
            verification.refuse_left_out(as_assessed, prepared.plan)
        raise Refused(
            "Can't verify the fix: its fault is no longer in the plan.",
            f"Select Assess on the page of {row.target.name} to see why, or accept the finding.",
        )
    prepared = _limit_to_agreed_kills(prepared, row, as_assessed.question)
    return begin(
        row.target, options, by=by, trigger=trigger, confirmation=confirmation, prepared=prepared, finding=row
    )
