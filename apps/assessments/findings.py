"""Findings across assessments: opened by one, accepted by a person, and closed by a run that passes their step."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace

from django.db import transaction
from django.utils import timezone

from apps.assessments.models import Assessment, Finding
from apps.audit.log import record
from apps.audit.models import Entry
from apps.rights import By
from apps.runs.models import Run
from apps.targets.models import Target
from engine.assessment import Plan, Try, reading
from engine.assessment.result import Finding as Found
from engine.assessment.result import Report
from engine.errors import BadInput, Problem, Refused
from engine.json_object import Json

MAX_REASON = 1000  # characters
NAMING = ("key", "step", "service", "dependency", "affected", "text", "fix")  # fields with names of services

State = Finding.State


def store(assessment: Assessment, plan: Plan, tries: Sequence[Try]) -> None:
    """Opens what the report has, and closes what its runs have passed. Repeating it changes nothing."""
    if not tries:
        return
    report, stored = Report.from_dict(assessment.report), Finding.objects.filter(target=assessment.target_id)
    rows = {}
    for row in stored.select_for_update():
        follow_names(row, names_in(assessment))
        rows[row.key] = row
    known = [row.shown for row in rows.values() if row.state != State.CLOSED]
    # One step alone can show the symptom of a known finding without its cause.
    explained = {key for found in known for key in found.covers} if assessment.options["only"] else set()
    covered = {key for found in report.findings for key in found.covers}
    for found in report.findings:
        if found.key in rows or found.key not in explained:
            _seen(rows.pop(found.key, None), found, assessment, tries)
    for row in rows.values():
        if row.key in covered and row.state == State.OPEN and row.opened_in_id == assessment.pk:
            if not row.checks.exists():
                row.delete()  # stored at a stop, before the run that found its cause
        elif row.state != State.CLOSED and _has_passed(row.shown, plan, tries):
            row.state, row.closed_in, row.closed_at = State.CLOSED, assessment, timezone.now()
            row.save()


def _has_passed(found: Found, plan: Plan, tries: Sequence[Try]) -> bool:
    """A resumed assessment may have runs that are older than the one which showed the finding."""
    later = [tried for tried in tries if int(tried.run) > max(map(int, (found.run, *found.runs)))]
    return bool(later) and reading.passed(found, plan, later)


def _seen(row: Finding | None, found: Found, assessment: Assessment, tries: Sequence[Try]) -> None:
    run = Run.objects.defer("result").filter(pk=found.run).first()
    if run is None or (
        row and (int(row.shown.run) > run.pk or (row.closed_at and row.closed_at > run.created_at))
    ):
        return
    if row is None or row.state == State.CLOSED:
        row = row or Finding(target_id=assessment.target_id, key=found.key)
        row.state, row.opened_in, row.opened_at = State.OPEN, assessment, timezone.now()
        row.closed_in = row.closed_at = None
        row.reason, row.accepted_by, row.accepted_at = "", "", None
    keys = {service["name"]: service["key"] for service in assessment.involved}
    services = Target.objects.in_bulk([keys.get(found.service), keys.get(found.dependency)])
    row.service, row.dependency = (services.get(keys.get(name)) for name in (found.service, found.dependency))
    faults = (fault for tried in tries if tried.run == found.run for fault in tried.result.faults)
    row.fault = next((fault.name for fault in faults if fault.id == found.fault), "")
    row.data, row.harm, row.involved = found.to_dict(), found.harm, assessment.involved
    row.assessment, row.run, row.seen_at = assessment, run, run.finished_at or timezone.now()
    row.save()


def follow_names(row: Finding, present: Mapping[int, str]) -> None:
    """Gives the finding the names of renamed services, by which a new plan and report know it. `present` is by key."""
    if not (names := other_names(row, present)):
        return
    found = row.shown
    texts: Json = {name: renamed(found[name], names) for name in NAMING}
    # The service of an excerpt decides who may read it.
    texts["evidence"] = tuple(replace(e, service=names.get(e.service, e.service)) for e in found.evidence)
    found = replace(found, covers=tuple(renamed(key, names) for key in found.covers), **texts)
    if not Finding.objects.filter(target=row.target_id, key=found.key).exclude(pk=row.pk).exists():
        row.key, row.data = found.key, found.to_dict()
        row.involved = [{**s, "name": names.get(s["name"], s["name"])} for s in row.involved]
        row.save(update_fields=["key", "data", "involved"])


def names_in(assessment: Assessment) -> dict[int, str]:
    """By the key of each service, the name that it had then."""
    return {service["key"]: service["name"] for service in assessment.involved if service["key"]}


def other_names(row: Finding, names: Mapping[int, str]) -> dict[str, str]:
    """Those of `names` that differ from the finding's, by these."""
    return {s["name"]: names[s["key"]] for s in row.involved if names.get(s["key"], s["name"]) != s["name"]}


def renamed(text: str, names: Mapping[str, str]) -> str:
    words = "|".join(map(re.escape, sorted(names, key=len, reverse=True)))
    return re.sub(rf"(?<![\w#-])(?:{words})(?![\w-])", lambda old: names[old[0]], text) if names else text


@transaction.atomic
def accept(row: Finding, reason: object, by: By) -> None:
    """Takes the finding off the open ones, until a person reopens it. Raises BadInput or Refused."""
    if not isinstance(reason, str) or not (reason := reason.strip()):
        raise BadInput([Problem("reason", "Enter why this finding is acceptable.")])
    if len(reason) > MAX_REASON or "\0" in reason:
        raise BadInput([Problem("reason", f"Enter a text of at most {MAX_REASON:,} characters.")])
    unclosed = Finding.objects.filter(pk=row.pk).exclude(state=State.CLOSED)
    if not unclosed.update(
        state=State.ACCEPTED, reason=reason, accepted_by=str(by), accepted_at=timezone.now()
    ):
        raise Refused("The finding is closed: a later run has passed its step.")
    record(Entry.Action.ACCEPTED, "finding", str(row), {"reason": [None, reason]}, by=str(by))
    row.refresh_from_db()


@transaction.atomic
def reopen(row: Finding, by: By) -> None:
    """Raises Refused unless the finding is accepted."""
    accepted = Finding.objects.filter(pk=row.pk, state=State.ACCEPTED)
    if not accepted.update(state=State.OPEN, reason="", accepted_by="", accepted_at=None):
        raise Refused("Only an accepted finding can be reopened.")
    record(Entry.Action.REOPENED, "finding", str(row), {"reason": [row.reason, None]}, by=str(by))
    row.refresh_from_db()
