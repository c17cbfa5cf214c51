"""What pages and the API read of assessments and findings, as the present reader may see it."""

from collections.abc import Collection
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from django.db.models import Exists, OuterRef, QuerySet, Subquery
from django.db.models.functions import Coalesce
from django.urls import reverse

from apps import links
from apps.assessments import course, findings, veiled
from apps.assessments.finding_states import outcomes
from apps.assessments.models import Assessment, Finding, FindingEvent
from apps.runs.models import Run
from apps.targets.models import Target
from engine.assessment import Plan, Step
from engine.assessment.progress.course import OPEN
from engine.assessment.result import Finding as Found
from engine.assessment.result import Report, ResultOfTest
from engine.assessment.signs.reading import may_be_same
from engine.formats.text import count


class StepState(NamedTuple):
    """A step with its runs. `state` is open, running, done or skipped."""

    step: Step
    state: str
    runs: list[Run]


def _stored_plan(assessment: Assessment) -> Plan:
    """Returns the stored plan, cached on the row, since a page asks often and a large plan is slow to read."""
    known: tuple[object, Plan] | None = vars(assessment).get("_read_plan")
    if known is None or known[0] is not assessment.plan:
        known = vars(assessment)["_read_plan"] = assessment.plan, Plan.from_dict(assessment.plan)
    return known[1]


def plan_of(assessment: Assessment) -> Plan:
    plan = _stored_plan(assessment)
    return plan if assessment.options.get("restart") else course.without_restarts(plan)


def report_of(assessment: Assessment) -> Report:
    return Report.from_dict(assessment.report)


def current_run(assessment: Assessment) -> Run | None:
    active = Run.objects.filter(attempt__assessment=assessment, state__in=Run.ACTIVE)
    run: Run | None = active.select_related("version__experiment", "target").first()
    return run


def progress_of(assessment: Assessment) -> list[StepState]:
    """Returns the state of each step, with those of its runs that the reader may see."""
    plan, runs = _stored_plan(assessment), dict[str, list[Run]]()
    attempts = assessment.attempts.filter(run__in=Run.objects.all()).select_related("run")
    for attempt in attempts.defer("run__result", "run__target_document"):
        with suppress(KeyError):
            step = plan.step(attempt.step)
            runs.setdefault(step.repeats if step.is_repeat else step.whole, []).append(attempt.run)
    found = []
    for step, state in zip(plan.all_steps, assessment.states or [OPEN] * len(plan.all_steps), strict=True):
        own = runs.get(step.whole, [])
        found.append(StepState(step, "running" if own and not own[-1].done else state, own))
    return found


def progress_in_words(assessment: Assessment) -> str:
    """Returns “1 of 4 tests done” for a list, whose page shows tests. Other assessments count their steps."""
    if not assessment.is_list:
        return f"{assessment.steps_done:,} of {count(assessment.steps, 'step')} done"
    tests, waiting = set[tuple[object, ...]](), set[tuple[object, ...]]()
    for step, state in zip(_stored_plan(assessment).all_steps, assessment.states, strict=True):
        subject = step.version or (step.service, step.dependency)
        own = {(subject, question) for question in step.asked}
        tests |= own
        if state == OPEN:
            waiting |= own
    return f"{len(tests - waiting):,} of {count(len(tests), 'test')} done"


def findings_of(assessment: Assessment) -> list[tuple[Found, Finding | None]]:
    """Returns the report's findings with their rows. A new one has no row until the assessment ends or waits."""
    then, stored = findings.names_at_planning(assessment), Finding.objects.filter(target=assessment.target_id)
    came_back = FindingEvent.objects.filter(kind=FindingEvent.Kind.BACK, assessment=assessment.pk)
    stored = stored.annotate(is_back=Exists(came_back.filter(finding=OuterRef("pk"))))
    # A row follows renamed services and a report does not. The newer row may be about a namesake.
    rows = {
        findings.renamed_key(row.shown, names)
        if (names := findings.changed_names(row, then))
        else row.key: row
        for row in stored.order_by("-pk")
    }

    def row_of(key: str) -> Finding | None:
        return rows.get(key) or next((row for own, row in rows.items() if may_be_same(own, key)), None)

    return [(found, row_of(found.key)) for found in report_of(assessment).findings]


def report_with_resolutions(assessment: Assessment) -> Report:
    """Returns the stored report, with the assessment's state and which findings are accepted or fixed."""
    found = findings_of(assessment)
    report = replace(
        outcomes.with_verification_verdict(assessment, report_of(assessment)),
        state=assessment.state,
        target_version=assessment.target_version,
        findings=tuple(replace(each, resolution=row.resolution if row else None) for each, row in found),
        fixed=tuple(
            replace(row.shown, resolution=row.resolution) for row in assessment.closed_findings.all()
        ),
    )
    if report.is_list:
        report = replace(report, tests=tuple(map(_with_link, report.tests)))
    return Report.from_dict(veiled.public_report(report.to_dict())) if assessment.is_public else report


def _with_link(test: ResultOfTest) -> ResultOfTest:
    return replace(test, link=links.absolute(reverse("runs:report", args=[test.run]))) if test.run else test


def latest(target: Target) -> Assessment | None:
    """Returns the service's newest assessment that is not the verification of a fix."""
    newest: Assessment | None = Assessment.objects.filter(target=target, finding=None).first()
    return newest


def active_of(target: Target) -> Assessment | None:
    """Returns the service's active assessment, or None. One that only verifies a fix does not count."""
    rows = Assessment.objects.filter(target=target, finding=None, state__in=Assessment.ACTIVE)
    active: Assessment | None = rows.defer("plan", "report").first()
    return active


def open_findings() -> QuerySet[Finding]:
    """Returns the open findings, the most harmful first."""
    rows: QuerySet[Finding] = Finding.objects.filter(state=Finding.State.OPEN).select_related("target")
    return rows


def measured_dependencies(entries: Collection[int]) -> dict[tuple[int, int], str]:
    """Returns `hard` or `optional` as last measured, by the keys of a caller and its dependency."""
    whole = Assessment.objects.filter(
        target=OuterRef("pk"), state=Assessment.State.DONE, report__complete=True
    )
    newest = Subquery(whole.filter(options__only=[], is_list=False).values("pk")[:1])
    first_keys = dict(Target.objects.filter(pk__in=entries).values_list("pk", Coalesce(newest, 0)))
    begun = Assessment.objects.filter(target__in=first_keys, steps_done__gt=0).values_list("pk", "target")
    rows = Assessment.objects.filter(pk__in=[pk for pk, entry in begun if pk >= first_keys[entry]]).order_by(
        "pk"
    )
    measured = {}
    for involved, of_report in rows.values_list("involved", "report__arrows"):
        keys = {service["name"]: service["key"] for service in involved}
        for arrow in (arrow for arrow in of_report or () if arrow["measured"]):
            measured[keys[arrow["service"]], keys[arrow["dependency"]]] = arrow["measured"]
    return measured
