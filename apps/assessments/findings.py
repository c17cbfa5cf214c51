"""Findings across assessments: opened by one, accepted by a person, and closed by a run that passes their step."""

import re
from collections.abc import Mapping, Sequence
from dataclasses import replace

from django.db import transaction
from django.db.models import Q
from django.utils import timezone

from apps.assessments.finding_states import later_runs, sources
from apps.assessments.models import Assessment, Finding, FindingEvent, Source
from apps.audit.log import record
from apps.audit.models import Entry
from apps.rights import By
from apps.runs.models import Run
from apps.runs.visibility.involved import Involved
from apps.targets.models import Target
from engine.assessment import Plan, Try
from engine.assessment.plan_parts import CALLS, Case, Trial, place_lost_in
from engine.assessment.result import Finding as Found
from engine.assessment.result import Report
from engine.assessment.rules import About
from engine.assessment.runs import present_key
from engine.assessment.signs import reading
from engine.assessment.signs.proof import clean_runs, situations
from engine.errors import BadInput, Problem, Refused
from engine.formats.json_object import Json

MAX_REASON = 1000  # characters
NAMING = ("service", "dependency", "affected")  # fields that are the name of a service
# Where the name of a service stands
_IN_KEY = r"(?<=:)(?:{})(?=:|$)"  # no-timeout:web:db
_IN_STEP = r"(?:^|(?<= -> ))(?:{})(?=$|#| -> | \(| x\d)"  # web -> db (responses)#hanging
_AS_WORD = r"(?<![\w#-])(?:{})(?![\w-])"

State = Finding.State


def store_findings(assessment: Assessment, plan: Plan, tries: Sequence[Try]) -> None:
    """Opens the report's findings, and closes those whose tests have passed. Repeating it is harmless."""
    if not tries:
        return
    report, names, rows = (
        Report.from_dict(assessment.report),
        names_at_planning(assessment),
        dict[str, Finding](),
    )
    reach = sources.updatable_findings(assessment.target, assessment.involved)
    for row in reach.filter(Q(target=assessment.target_id) | Q(assessment=None)).select_for_update():
        follow_names(row, names)
        follow_key(row, {found.key: found for found in report.findings})
        if row.key not in rows or row.target_id == assessment.target_id:
            rows[row.key] = row
    known = [row.shown for row in rows.values() if row.state != State.CLOSED]
    # One step alone can show the symptom of a known finding without its cause.
    is_partial = assessment.options["only"] or plan.is_list
    explained = {key for found in known for key in found.covers} if is_partial else set()
    covered = {key for found in report.findings for key in found.covers}
    for found in report.findings:
        if found.key in rows or found.key not in explained:
            own = rows.pop(found.key, None)
            _record_found(own, _with_earlier_cases(found, own, report, names), assessment, tries)
    for row in rows.values():
        if row.key in covered and row.state == State.OPEN and row.opened_in_id == assessment.pk:
            if not (row.checks.exists() or row.sources.filter(is_assessment=False).exists()):
                row.delete()  # stored at a stop, before the run that found its cause
        elif row.state != State.CLOSED:
            _clear_passed_sources(row, assessment, report, plan, tries)


def _with_earlier_cases(found: Found, row: Finding | None, report: Report, names: Mapping[int, str]) -> Found:
    """Returns the finding with the faults that showed it in earlier assessments.

    Leaves out those that now show another finding of its kind.
    """
    earlier = [
        with_service_names(s, names)
        for s in (sources.load_sources(row) if row else ())
        if s.is_assessment and not s.cleared_at
    ]
    others = (each for each in report.findings if each.kind == found.kind and each.key != found.key)
    moved = {case.step for each in others for case in each.cases}
    cases = reading.other_cases(found, earlier)
    kept = {case.step: case for case in (*(c for c in cases if c.step not in moved), *found.other_cases)}
    return replace(found, other_cases=tuple(kept.values()))


def _clear_passed_sources(
    row: Finding, assessment: Assessment, report: Report, plan: Plan, tries: Sequence[Try]
) -> None:
    waiting = {
        s: with_service_names(s, names_at_planning(assessment))
        for s in sources.load_sources(row)
        if not s.cleared_at
    }
    waiting = {
        source: replace(found, other_cases=tuple(c for c in found.other_cases if _still_exists(c, plan)))
        for source, found in waiting.items()
    }
    passed = [source for source, found in waiting.items() if _is_fixed(source, found, report, plan, tries)]
    if passed:
        proof = next((t for t in reversed(tries) if _has_passed(waiting[passed[0]], plan, [t])), tries[-1])
        sources.clear_sources(row, passed, Run.objects.defer("result").get(pk=proof.run), assessment)


def _still_exists(case: Case, plan: Plan) -> bool:
    """Returns whether the case's fault is still planned or listed as not tested.

    A fault that the set-up no longer has must not keep a finding open.
    """
    whole = plan.full or plan
    planned = {(step.dependency, question) for step in whole.steps for question in step.asked}
    left_out = {(gap.dependency, gap.question) for gap in (*whole.not_tested, *plan.not_tested)}
    return (case.dependency, case.question) in planned | left_out


def _is_fixed(source: Source, found: Found, report: Report, plan: Plan, tries: Sequence[Try]) -> bool:
    """Returns whether the assessment proves the fix, and records its runs as trials of the source.

    The passes of several assessments add up for a finding that depends on timing.
    """
    if again := clean_runs.find_same_loss(found, report):
        later_runs.add_failure(source, again.run, has_burst=bool(plan.verifies and plan.verifies.situation))
        return False
    if not _has_passed(found, plan, tries):
        return False
    later = [each for each in report.clean_runs if int(each.run) > int(found.run)]
    passes = clean_runs.build_proof(replace(found, trials=()), later).trials
    if (
        not passes and situations.situation_needed(found) == situations.CHANCE
    ):  # only a verification lists such runs
        passes = [Trial(t.run) for t in tries if _has_passed(replace(found, other_cases=()), plan, [t])]
    return not situations.situation_needed(found) or later_runs.add_passes(source, passes)


def _has_passed(found: Found, plan: Plan, tries: Sequence[Try]) -> bool:
    """Returns whether a run after the one that showed the finding has passed its test, even by luck.

    A resumed assessment may also have older runs.
    """
    later = [tried for tried in tries if int(tried.run) > max(map(int, (found.run, *found.runs)))]
    return bool(later) and reading.is_finding_fixed(replace(found, situation=""), plan, later)


def _record_found(row: Finding | None, found: Found, assessment: Assessment, tries: Sequence[Try]) -> None:
    """Saves the assessment as a source of the finding, unless a later run has shown or closed it."""
    run = Run.objects.defer("result").filter(pk=found.run).first()
    if run is None or (
        row and (int(row.shown.run) > run.pk or (row.closed_at and row.closed_at > run.created_at))
    ):
        return
    row = row or Finding(key=found.key)
    row.target = assessment.target  # also of one that only ordinary runs have shown so far
    faults = (fault for tried in tries if tried.run == found.run for fault in tried.result.faults)
    fault_id = (
        found.fault.partition(".")[0] if found.question == CALLS else found.fault
    )  # f0.7 is a try of f0
    source = Source(
        is_assessment=True,
        run=run,
        seen_at=sources.start_time(run),
        data=found.to_dict(),
        involved=assessment.involved,
        fault=next((fault.name for fault in faults if fault.id == fault_id), ""),
    )
    sources.add_source(row, source, assessment)


def follow_names(row: Finding, present: Mapping[int, str]) -> None:
    """Updates the finding to the `present` names of its services, which are given by key.

    A new plan and report know the finding by these names.
    """
    if not (names := changed_names(row, present)):
        return
    found = with_service_names(row, present)
    if not Finding.objects.filter(target=row.target_id, key=found.key).exclude(pk=row.pk).exists():
        row.key, row.data = found.key, found.to_dict()
        row.involved = [_with_name(s, names[s["name"]]) if s["name"] in names else s for s in row.involved]
        row.save(update_fields=["key", "data", "involved"])


def _with_name(service: Involved, name: str) -> Involved:
    """Returns the service under a new name. Keeps the former one, which must be hidden from other teams too."""
    former = dict.fromkeys([*service.get("former_names", ()), service["name"]])
    return {**service, "name": name, "former_names": list(former)}


def follow_key(row: Finding, shown: Mapping[str, Found]) -> None:
    """Updates the finding's key to the one that a test now reports. Earlier releases made other keys."""
    by_fault = [key for key, found in shown.items() if _is_same_loss(found, row.shown)]
    same = [] if row.key in shown else [*by_fault, *(k for k in shown if reading.may_be_same(k, row.key))]
    if (present := present_key(row.shown)) != row.shown.key:  # all missed limits of an experiment had one key
        same = [present]
    for key in same:
        if not Finding.objects.filter(target=row.target_id, key=key).exists():
            row.key, row.data = key, row.data | {"key": key}
            row.save(update_fields=["key", "data"])
            return


def _is_same_loss(found: Found, earlier: Found) -> bool:
    is_same_kind = (found.kind, found.service) == (earlier.kind, earlier.service)
    return is_same_kind and found.is_about(About.LOSSES) and found.step == earlier.step != ""


def with_service_names(row: Finding | Source, wanted: Mapping[int, str]) -> Found:
    """Returns the row's finding with the `wanted` service names in its fields.

    Its sentences stay as they are, since `redis` may be a library there.
    """
    found, names = Found.from_dict(row.data), changed_names(row, wanted)
    present = {field: getattr(found, field) for field in NAMING}
    services: Json = {field: names.get(name, name) for field, name in present.items()}
    return replace(
        found,
        key=renamed_key(found, names),
        covers=tuple(replace_names(key, names, _IN_KEY) for key in found.covers),
        step=renamed_step(found.step, names),
        other_cases=tuple(
            replace(c, step=renamed_step(c.step, names), dependency=names.get(c.dependency, c.dependency))
            for c in found.other_cases
        ),
        # The service of an excerpt decides who may read it.
        evidence=tuple(replace(e, service=names.get(e.service, e.service)) for e in found.evidence),
        **services,
    )


def last_assessed_finding(row: Finding) -> Found:
    """Returns what an assessment last showed of the finding, under today's names. Raises Refused if none did."""
    present = dict(Target.objects.values_list("pk", "name"))
    follow_names(row, present)
    if source := row.sources.filter(is_assessment=True).first():
        found = with_service_names(source, present) if row.shown.experiment else row.shown
        return replace(found, trials=tuple(later_runs.proof_of_fix(source).trials))
    if not row.shown.experiment:
        return row.shown
    raise Refused(
        f"Finding {row.pk} comes from an experiment, so it has no assessment step to repeat.",
        f"Use POST /api/v1/findings/{row.pk}/verify.",
    )


def names_at_planning(assessment: Assessment) -> dict[int, str]:
    return names_by_key(assessment.involved)


def names_by_key(involved: Sequence[Involved]) -> dict[int, str]:
    return {service["key"]: service["name"] for service in involved if service["key"]}


def changed_names(row: Finding | Source, names: Mapping[int, str]) -> dict[str, str]:
    """Returns a map from the finding's service names to those in `names`, where they differ."""
    return {s["name"]: names[s["key"]] for s in row.involved if names.get(s["key"], s["name"]) != s["name"]}


def renamed_key(found: Found, names: Mapping[str, str]) -> str:
    """Returns the finding's key with new service names. A suffix for a risk or a lost zone or host stays."""
    stem = found.key.removesuffix(":risk") if found.question == CALLS and found.is_risk else found.key
    if place := place_lost_in(found.question):
        stem = stem.removesuffix(f":{place.word}")
    return replace_names(stem, names, _IN_KEY) + found.key.removeprefix(stem)


def renamed_step(key: str, names: Mapping[str, str]) -> str:
    return replace_names(key, names, _IN_STEP)


def replace_names(text: str, names: Mapping[str, str], place: str = _AS_WORD) -> str:
    words = "|".join(map(re.escape, sorted(names, key=len, reverse=True)))
    return re.sub(place.format(words), lambda old: names[old[0]], text) if names else text


@transaction.atomic
def accept(row: Finding, reason: object, by: By) -> None:
    """Marks the finding as accepted, until a person reopens it. Raises BadInput or Refused."""
    if not isinstance(reason, str) or not (reason := reason.strip()):
        raise BadInput([Problem("reason", "Enter why this finding is acceptable.")])
    if len(reason) > MAX_REASON or "\0" in reason:
        raise BadInput([Problem("reason", f"Enter a text of at most {MAX_REASON:,} characters.")])
    unclosed = Finding.objects.filter(pk=row.pk).exclude(state=State.CLOSED)
    if not unclosed.update(
        state=State.ACCEPTED, reason=reason, accepted_by=str(by), accepted_at=timezone.now()
    ):
        raise Refused("The finding is closed: a later run has passed its test.")
    row.history.create(kind=FindingEvent.Kind.ACCEPTED, by=str(by), note=reason)
    record(Entry.Action.ACCEPTED, "finding", str(row), {"reason": [None, reason]}, by=str(by))
    row.refresh_from_db()


@transaction.atomic
def reopen(row: Finding, by: By) -> None:
    """Reopens an accepted finding. Raises Refused in any other state."""
    accepted = Finding.objects.filter(pk=row.pk, state=State.ACCEPTED)
    if not accepted.update(state=State.OPEN, reason="", accepted_by="", accepted_at=None):
        raise Refused("Only an accepted finding can be reopened.")
    row.history.create(kind=FindingEvent.Kind.REOPENED, by=str(by))
    record(Entry.Action.REOPENED, "finding", str(row), {"reason": [row.reason, None]}, by=str(by))
    row.refresh_from_db()
