"""Stores the assessments that were made in a terminal on this host, if the dashboard has their services.

Each run passes through the same transitions as a worker's. No service is added or changed.
Why an assessment was not stored is in the audit log, and above the list of assessments.
"""

import logging
import os
import shutil
import time
from contextlib import closing
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from pathlib import Path

from django.db import Error, transaction
from django.utils import timezone

from apps import sites
from apps.accounts.models import Team
from apps.accounts.visibility import everything, is_limited
from apps.assessments import course, services
from apps.assessments.models import Assessment, Attempt
from apps.assessments.planning import Planned
from apps.assessments.steps import experiments
from apps.audit.log import record
from apps.audit.models import Entry
from apps.experiments.models import ExperimentVersion
from apps.experiments.services import normalize
from apps.runs import transitions
from apps.runs.injections import state_directory
from apps.runs.models import LIST_RUN, Run
from apps.runs.scoring import metrics
from apps.runs.visibility.involved import of_services
from apps.runs.workers import execution
from apps.targets.applications import objectives
from apps.targets.models import Target
from apps.targets.services import complete
from engine import state as files
from engine.assessment import NotTested, Plan
from engine.assessment.commands import handover
from engine.assessment.commands.handover import Handover
from engine.errors import EngineError, Refused
from engine.experiment import Experiment
from engine.experiment.objectives import Objectives
from engine.records import events

TRIGGER = "terminal"
STOPPED = "Stopped in the terminal."
RETRY_FOR = 900.0  # seconds after the first error of the database or the disk
SHOWN_FOR = timedelta(days=2)
MAX_SHOWN = 5
KIND = "terminal assessment"  # in the audit log

State = Assessment.State
log = logging.getLogger(__name__)


def tick() -> None:
    """Stores each assessment that a terminal has left in the state directory, and removes its file."""
    if not handover.list_unread_files(state := state_directory()):
        return
    if isinstance(lock := files.lock(state / handover.FOLDER / "lock", "tick"), str):
        return
    with closing(lock), everything():
        for path in handover.list_unread_files(state):
            if not _store_or_refuse(path):
                return
            files.remove(path)
            path.with_suffix(".failed").unlink(missing_ok=True)


def list_refusals() -> list[Entry]:
    """Returns the audit entries of recent terminal assessments that were not stored, or [] for a reader limited to teams."""
    recent = Entry.objects.filter(action=Entry.Action.REFUSED, kind=KIND, at__gt=timezone.now() - SHOWN_FOR)
    return [] if is_limited() else list(recent[:MAX_SHOWN])


def _store_or_refuse(path: Path) -> bool:
    """Stores the assessment in this file, or records why it can't. Returns False if a later tick must try again."""
    name, by = "an unknown service", ""
    try:
        given = Handover.from_dict(files.read(path))
        name, by = given.plan.entry, given.origin.by
        return _store_assessment(given)
    except (Error, OSError) as error:
        log.exception("Can't store the assessment in %s", path)
        if not (mark := path.with_suffix(".failed")).exists():
            mark.touch()
        if time.time() - mark.stat().st_mtime < RETRY_FOR:
            return False
        part = "disk" if isinstance(error, OSError) else "database"
        why = f"The {part} kept failing. See the worker's log."
    except EngineError as error:
        why = str(error)
    except Exception:  # one unreadable file must not keep the others out
        log.exception("Can't store the assessment in %s", path)
        why = "Its files can't be read. Use the same release for the command and the dashboard."
    record(Entry.Action.REFUSED, KIND, name, {"reason": [None, why]}, by=by)
    return True


def _store_assessment(given: Handover) -> bool:
    """Stores the runs that the dashboard lacks. Raises Refused.

    Returns False if that must wait until another run has ended.
    """
    entry = _find_entry(given)
    if entry is None:
        raise Refused(
            "No environment and team has all its services with the same names and addresses.",
            "Add them with `chaosboard apply`, and assess again.",
        )
    assessment = _find_or_add_assessment(given, entry)
    if assessment.resumed_by or assessment.active:
        raise Refused(f"The dashboard has meanwhile resumed assessment {assessment.pk}.")
    if assessment.state == State.DONE:
        if assessment.attempts.count() >= len(given.steps):  # it is stored already
            return True
        course.extend_to_full_plan(assessment)  # as `--continue` did
        assessment.before_continue = None
        assessment.save()
    stored_until = assessment.attempts.values_list("run__finished_at", flat=True).last()
    for name, step in given.steps.items():
        folder = state_directory() / "runs" / name
        if not (folder / "result.json").exists():
            continue
        is_new = stored_until is None or _written_at(folder / "result.json") > stored_until
        if is_new and not _store_run(given, assessment, step, folder):
            return False
    with transaction.atomic():
        assessment = course.lock_assessment(assessment.pk)
        if given.is_done:
            course.end(assessment, State.DONE, given.reason)
        else:
            course.end(assessment, State.STOPPED, given.reason or STOPPED)
        if ended := assessment.attempts.values_list("run__finished_at", flat=True).last():
            Assessment.objects.filter(pk=assessment.pk).update(finished_at=ended)
    return True


def _find_entry(given: Handover) -> Target | None:
    """Returns the stored entry service, if exactly one environment has all services with their names and addresses.

    They must belong to one team. The file's journeys are not stored, so they could not be hidden from another team.
    """
    found: dict[tuple[str, int | None], dict[str, Target]] = {}
    for row in complete().filter(name__in=given.services):
        is_in_reach = row.site in sites.here() or not row.local
        if is_in_reach and handover.location(row.to_engine()) == given.services[row.name]:
            found.setdefault((row.environment.name, row.team_id), {})[row.name] = row
    entries = [
        rows[given.plan.entry]
        for (environment, _), rows in found.items()
        if rows.keys() == given.services.keys() and given.environment in ("", environment)
    ]
    return entries[0] if len(entries) == 1 else None


@transaction.atomic
def _find_or_add_assessment(given: Handover, entry: Target) -> Assessment:
    """Returns the row that an earlier command of the same assessment made, or else adds one.

    A new row counts as stopped until its runs are stored.
    """
    origin, began = given.origin, datetime.fromtimestamp(given.origin.began, UTC)
    known: Assessment | None = entry.assessments.filter(trigger=TRIGGER, created_at=began).first()
    if known:
        return known
    plan = _without_other_services(given) if Team.objects.exists() else given.plan
    involved = of_services(
        list(dict.fromkeys([entry.name, *given.services])), environment=entry.environment.name
    )
    assessment = services.new_assessment(entry, origin.options, Planned(plan, involved), origin.by, TRIGGER)
    assessment.state, assessment.reason, assessment.target_version = State.STOPPED, STOPPED, origin.version
    assessment.created_at = assessment.since = assessment.finished_at = began
    assessment.save()
    record(Entry.Action.STARTED, "assessment", str(assessment), {"trigger": [None, TRIGGER]}, by=origin.by)
    return assessment


def _without_other_services(given: Handover) -> Plan:
    """Returns the plan without the dependencies that were only seen in traffic. They may belong to another team."""

    def keep_own(gaps: tuple[NotTested, ...]) -> tuple[NotTested, ...]:
        return tuple(gap for gap in gaps if gap.dependency in given.services)

    plan = given.plan
    full = plan.full and replace(plan.full, not_tested=keep_own(plan.full.not_tested))
    return replace(plan, not_tested=keep_own(plan.not_tested), unlisted=keep_own(plan.unlisted), full=full)


@transaction.atomic
def _store_run(given: Handover, assessment: Assessment, step: str, folder: Path) -> bool:
    """Stores the run whose files are in `folder`. Returns False, and stores nothing, while another run is active."""
    recorded = Experiment.from_dict(files.read(folder / "experiment.json"))
    definition = replace(recorded, targets=(), objectives=Objectives())
    keys = {service["name"]: service["key"] for service in assessment.involved}
    target, by = Target.objects.get(pk=keys[definition.target]), assessment.created_by
    planned = Plan.from_dict(assessment.plan).step(step)
    began, ended = _written_at(folder / "experiment.json"), _written_at(folder / "result.json")
    saved = _find_saved_version(given, recorded, target) if planned.is_experiment else None
    queued = Run.objects.create(
        version=saved or experiments.store_step(assessment, planned, definition, target, by).current,
        target=target,
        target_document=files.read(folder / "target.json") | {"environment": target.environment.name},
        requested_by=by,
        trigger=f"{LIST_RUN}{assessment.pk}" if saved else assessment.trigger_of_runs,
        target_version=assessment.target_version,
        involved=assessment.involved,
        created_at=began,
    )
    if (run := transitions.claim(queued.pk, TRIGGER)) is None:
        transaction.set_rollback(True)
        return False
    metrics.label_faults(run, definition)
    execution.move_old_directory_aside(run)
    shutil.copytree(
        folder, run.directory, copy_function=os.link
    )  # the terminal's report names its own folder
    transitions.finish(run, files.read(folder / "result.json"), events.read(folder / "events.jsonl"))
    Run.objects.filter(pk=run.pk).update(started_at=began, finished_at=ended)
    Attempt.objects.create(assessment=assessment, run=run, step=step)
    return True


def _find_saved_version(given: Handover, recorded: Experiment, target: Target) -> ExperimentVersion | None:
    """Returns the saved experiment's version if it and the objectives match the file, so that its test gets the result."""
    row = target.experiments.filter(name=recorded.name, archived=False).first()
    version: ExperimentVersion | None = row.current if row else None
    is_same = version and normalize(version.present_document) == given.experiments.get(recorded.name)
    return version if is_same and recorded.objectives == objectives.of_service(target) else None


def _written_at(file: Path) -> datetime:
    return datetime.fromtimestamp(file.stat().st_mtime, UTC)
