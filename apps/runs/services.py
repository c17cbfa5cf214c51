"""Operations on runs, for the pages, the API, tasks and commands."""

import time
from dataclasses import replace
from datetime import datetime
from functools import partial
from typing import Any

from django.db import transaction

from apps import rights, sites
from apps.accounts.visibility import everything
from apps.audit.log import record
from apps.audit.models import Entry
from apps.audit.origin import acting
from apps.experiments import following, other_services
from apps.experiments.demo_experiments import needs_stopped_demo
from apps.runs import agents, gate, injections, results, transitions
from apps.runs.controls import approvals
from apps.runs.controls.halt import halt, halted, reconcile, resume
from apps.runs.injections import active_faults
from apps.runs.models import Approval, Run, is_by_hand, service_keys
from apps.runs.scoring import later_looks, metrics
from apps.runs.transitions import claim, finish
from apps.runs.workers import lost_hosts, turns
from apps.runs.workers.execution import end_expired_runs, execute, reap, why_waiting
from apps.runs.workers.queue import enqueue, requeue
from apps.targets.models import Target
from engine.errors import Refused
from engine.experiment.privileges import privileges_needed
from engine.judge.result import not_started
from engine.records.causes import aborts
from engine.records.ending import StopReason

MAX_TICK = 3.0  # seconds; a tick that takes longer had to wait for the database
_database_answered = True  # during the last tick of this process

__all__ = [
    "abort",
    "active_faults",
    "approve",
    "claim",
    "execute",
    "finish",
    "halt",
    "halted",
    "reap",
    "request_run",
    "resume",
    "tick",
    "waits_for",
    "why_waiting",
]


def request_run(
    experiment: Any,
    *,
    by: str = "",
    trigger: str = "hand",
    target_version: str = "",
    confirmation: str = "",
    approval: Approval | None = None,
    assessed: bool = False,
    operator: str | None = None,
    asked_at: datetime | None = None,
    approved_by: str = "",
    assessment_schedule: int | None = None,
) -> Run:
    """Queues a run of the experiment's newest version. A worker begins the run when its applications are free.

    `confirmation` is the environment's name as the user typed it. `approval` is an approval that was given.
    `assessed` marks a step of an assessment, whose experiment is archived and needs no approval of its own.
    `operator` and `asked_at` are those of `gate.Request`. By default, the run needs the role of `by`.
    Raises Refused if the run may not start now, BadInput if the experiment is no longer valid, or ApprovalNeeded.
    """
    if experiment.archived and not assessed:
        raise Refused(f"{experiment.name} is archived.", "Restore it first.")
    version = experiment.current if assessed else following.follow_names(experiment)
    if version is None:
        raise Refused(f"{experiment.name} has no version.", "Save it first.")
    with everything():  # the run may involve services that the user can't see
        definition, target_document = version.to_engine(), experiment.target.to_engine().to_dict()
        if needs_stopped_demo(experiment):
            raise Refused("Run not started: the demo is off.", "Start the demo on the Overview.")
    others = other_services.check_other_services(version, experiment.target)
    if operator is None:
        operator = gate.operator_for(by, trigger)
    request = gate.Request(experiment.target, version, trigger, operator, asked_at)
    if approval:
        request = replace(gate.Request.from_approval(approval), operator=operator)
    gate.check_early(request)
    rights.refuse_unlisted([*privileges_needed(definition), *experiment.target.privileges()])
    site = _common_site(experiment.target, others)
    rights.refuse_unlisted(privilege for service in others for privilege in service.privileges())
    environment = experiment.target.environment
    covers = request.approved_as or approvals.scope(
        environment, service_keys(experiment.target_id, version.pk)
    )
    if approval is None and not assessed and approvals.is_needed(environment, confirmation):
        on_page = is_by_hand(trigger)
        raise approvals.ApprovalNeeded(
            approvals.ask(
                version, by, trigger, target_version, operator=operator, covers=covers, on_page=on_page
            )
        )
    with transaction.atomic():
        run = Run.objects.create(
            version=version,
            target=experiment.target,
            target_document=target_document,
            site=site,
            requested_by=by,
            operator=operator,
            approved_as=covers,
            approved_by=approved_by,
            trigger=trigger,
            assessment_schedule=assessment_schedule,
            target_version=target_version,
        )
        metrics.label_faults(run, definition)
        transaction.on_commit(partial(enqueue, run.pk))
    return run


def _common_site(target: Target, others: list[Target]) -> str:
    """Returns the chaosboard host (site) whose worker can control all of these services, or "" if any site can.

    Raises Refused if no running site controls them all, since one worker injects all faults of a run.
    """
    needed = {_required_site(target), *(service.site for service in others if service.local)} - {""}
    has_no_common_site = len(needed) > 1 or (needed - {*sites.here()} and needed - {*sites.others()})
    if has_no_common_site:
        raise Refused(
            "Run not started: no single available chaosboard host controls all services in this experiment.",
            "Add the services on the same host, or use a remote driver.",
        )
    return next(iter(needed), "")


def _required_site(target: Target) -> str:
    """Returns the only chaosboard host (site) that can control the service, or "" if any can. Raises Refused if it is down."""
    site = target.site if target.local else ""
    if site not in sites.here() and site not in sites.others():
        raise Refused(
            f"Run not started: the host that controls {target.name} is not responding.",
            "Start chaosboard there, or save the service again.",
        )
    return site


@transaction.atomic
def approve(approval: Approval, by: str, typed: str = "") -> Run | None:
    """Gives the approval and returns the run that it starts, or None if the approval is for an assessment.

    `typed` is the environment's name, for an environment that requires it to be typed.
    Raises BadInput or Refused, and then leaves the approval unchanged.
    """
    approvals.check(approval, by, typed)
    approvals.decide(approval, Approval.State.GIVEN, by)
    run = None if approval.assessment_id else _request_approved_run(approval, by)
    reason = f"Approved by {by}."
    # A slot is one due time of a schedule. Those that waited for this approval now count as started.
    approval.slots.update(state="started", run=run, reason=reason)  # type: ignore[attr-defined]  # of schedules
    return run


def _request_approved_run(approval: Approval, approved_by: str) -> Run:
    """Queues the approved run in the name of the user who asked for the approval."""
    with acting(approval.requested_by, f"approval {approval.pk}"):
        run = request_run(
            approval.version.experiment,
            by=approval.requested_by,
            trigger=approval.trigger,
            target_version=approval.target_version,
            approval=approval,
            operator=approval.operator or None,
            approved_by=approved_by,
        )
    Approval.objects.filter(pk=approval.pk).update(run=run)
    return run


def waits_for(run: Run) -> Run | None:
    """Returns the running run that a queued run waits for because they share an application, or None."""
    if run.state != Run.State.QUEUED:
        return None
    return turns.rivals_of(run).filter(state=Run.State.RUNNING).first()


def abort(run: Run, by: str) -> bool:
    """Cancels a queued run, or asks a running one to roll back and end. Returns False if the run is over."""
    reason = StopReason(aborts.by_person(by))
    running = Run.objects.filter(pk=run.pk, state=Run.State.RUNNING)
    if transitions.cancel(run.pk, "aborted", not_started(reason)) or transitions.ask_to_stop(running, reason):
        record(Entry.Action.ABORTED, "run", f"{run.pk}: {run.name}", {"reason": [None, str(reason)]})
        return True
    return running.exists()


def tick() -> None:
    """Has every chaosboard host (site) do its periodic upkeep: this one at once, and the others through a task."""
    for site in sites.others():
        sites.tell(site, "runs.look_after", lifetime=MAX_TICK)
    look_after()


def look_after() -> None:
    """Does one tick of this host's periodic upkeep, such as resending queued runs and ending the runs of dead workers.

    Runs are ended only if the database answered promptly in this tick and the last one.
    While the database is down, even a healthy worker can't store its heartbeat.
    """
    global _database_answered
    answered_last_tick, _database_answered = _database_answered, False
    began = time.monotonic()
    reconcile()
    end_expired_runs()
    requeue()
    agents.enqueue_healing()
    injections.refresh()
    _database_answered = time.monotonic() - began < MAX_TICK
    if answered_last_tick and _database_answered:
        reap()
        lost_hosts.end_runs()
        results.backfill_newest_runs()
        later_looks.send_due()
