"""Runs that wait for a person's word, because their environment asks for one before a run starts."""

import hashlib
import json
from collections.abc import Callable, Iterable
from dataclasses import asdict
from datetime import timedelta

from django.db import transaction
from django.utils import timezone

from apps.accounts.visibility import everything
from apps.audit.log import record
from apps.audit.models import Entry
from apps.experiments.models import ExperimentVersion
from apps.notifications.event_kinds import About, Event
from apps.notifications.models import Severity
from apps.notifications.services import notify
from apps.runs.models import Approval
from apps.targets.models import Environment, Target
from engine.errors import BadInput, Problem, Refused

LIFETIME = timedelta(hours=4)
State = Approval.State
# Called in the transaction that gives or refuses the approval of an assessment. An EngineError undoes the decision.
ON_ASSESSMENT: list[Callable[[Approval], None]] = []


class ApprovalNeeded(Refused):
    """The run was not started; `approval` is what it waits for."""

    def __init__(self, approval: Approval) -> None:
        environment, until = approval.environment, f"{approval.ends_at:%H:%M} UTC"
        needs = environment.get_confirmation_display().lower()
        where = f"{approval.get_absolute_url()} until {until}"
        remedy = (
            f"Type {environment} at {where}."
            if environment.typed
            else f"Another user must approve it at {where}."
        )
        what = "Run" if approval.assessment_id is None else "Assessment"
        super().__init__(f"{what} not started: environment {environment} needs a {needs}.", remedy)
        self.approval = approval


def is_needed(environment: Environment, confirmation: str) -> bool:
    return bool(environment.confirmation) and not (environment.typed and confirmation == environment.name)


@everything()
def scope(environment: Environment, keys: Iterable[int]) -> str:
    """Returns what an approval for faults on these services covers: the environment's rule, and a hash of their nodes.

    A selector stands for the nodes that it finds, since those come and go. Names don't count, since a rename
    changes no fault.
    """
    if not environment.confirmation:
        return ""
    services = Target.objects.filter(pk__in=keys).order_by("pk").prefetch_related("nodes")
    nodes = {
        service.pk: service.selector
        or {node.pk: asdict(node.to_engine()) | {"name": ""} for node in service.nodes.all()}
        for service in services
    }
    for service in services:  # a corrected zone changes which of the selector's nodes a fault hits
        if service.selector and (
            zones := {n.name: n.zone for n in service.nodes.all() if n.is_zone_corrected}
        ):
            nodes[service.pk] = {**service.selector, "zones": zones}
    digest = hashlib.sha256(json.dumps(nodes, sort_keys=True).encode()).hexdigest()
    return f"{environment.pk} {environment.confirmation} {digest}"


def refuse_unapproved(approved_as: str, environment: Environment, keys: Iterable[int]) -> None:
    """Raises Refused if the environment asks for an approval, and `approved_as` is not its present scope."""
    if not environment.confirmation or approved_as == scope(environment, keys):
        return
    if approved_as:
        raise Refused("Its nodes or its environment have changed since the request.", "Start it again.")
    needs = environment.get_confirmation_display().lower()
    raise Refused(f"Environment {environment} now needs a {needs}.", "Start it again.")


@transaction.atomic
def ask(
    version: ExperimentVersion,
    by: str,
    trigger: str,
    target_version: str = "",
    *,
    operator: str,
    covers: str,
    on_page: bool,
) -> Approval:
    """A new approval, or the one that was asked for already. `covers` is its scope. `on_page`: `by` is led to its page."""
    now = timezone.now()
    wanted = {"version": version, "requested_by": by, "trigger": trigger, "target_version": target_version}
    wanted |= {"operator": operator, "scope": covers}
    if waiting := Approval.objects.filter(**wanted, state=State.ASKED, ends_at__gt=now).first():
        return waiting
    approval = Approval.objects.create(**wanted, ends_at=now + LIFETIME)
    record(Entry.Action.ASKED, "approval", str(approval), by=by)
    if not (approval.environment.typed and on_page):
        target = version.experiment.target
        what = "a run on" if approval.assessment_id is None else "an assessment of"
        notify(
            Severity.WARNING,
            f"Approval needed: {version.experiment}",
            f"{by} wants to start {what} {target} in {target.environment}.",
            target=target.pk,
            path=approval.get_absolute_url(),
            about=About(Event.APPROVAL, version.experiment.name),
            trigger=trigger,
        )
    return approval


def check(approval: Approval, by: str, typed: str) -> None:
    """Raises BadInput or Refused where `by` can't give this approval."""
    environment, what = approval.environment, "run" if approval.assessment_id is None else "assessment"
    if environment.typed and typed.strip() != environment.name:
        raise BadInput([Problem("confirm", f"Type {environment} to start the {what}.")])
    if environment.confirmation == Environment.Confirmation.APPROVAL and by == approval.requested_by:
        raise Refused(f"You requested this {what}, so you can't approve it.", "Another user must approve it.")
    if approval.assessment_id is None and approval.version != approval.version.experiment.current:
        raise Refused(
            "The experiment has a newer version than the one that was submitted for approval.",
            "Start it again.",
        )


def decide(approval: Approval, state: str, by: str) -> None:
    """Closes the approval, once. Raises Refused where it is closed or has expired."""
    waiting = Approval.objects.filter(pk=approval.pk, state=State.ASKED, ends_at__gt=timezone.now())
    if not waiting.update(state=state, decided_by=by, decided_at=timezone.now()):
        raise Refused("This approval is closed or has expired.", "Start the experiment again.")
    record(
        Entry.Action.APPROVED if state == State.GIVEN else Entry.Action.REFUSED,
        "approval",
        str(approval),
        by=by,
    )
    for follow in ON_ASSESSMENT if approval.assessment_id else ():
        follow(Approval.objects.get(pk=approval.pk))


@transaction.atomic
def refuse(approval: Approval, by: str) -> None:
    """Raises Refused where the approval is closed or has expired."""
    decide(approval, State.REFUSED, by)
