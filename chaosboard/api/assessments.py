"""Assessments: their plans, their progress and their reports."""

from datetime import datetime
from typing import Annotated, Any

from django.db.models import F, QuerySet
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.assessments import services
from apps.assessments.models import Assessment as Row
from apps.assessments.models import AssessmentShare
from apps.assessments.options import KEYS, limit_to_changes, options_from
from apps.assessments.page_parts.files import FILES
from apps.assessments.shared_links import create_link
from apps.reports.services import take_back
from apps.runs.controls.approvals import ApprovalNeeded
from apps.targets.models import Target
from apps.targets.names import find_row
from chaosboard.api.answers import body, optional_body, request_schema, response_schema
from chaosboard.api.approvals import CONFIRM, Needed, confirmation
from chaosboard.api.lists import Listed, Page, page_or_all
from chaosboard.api.reports import DAYS, Link
from engine.assessment import Options, Plan, Step
from engine.assessment.reports import baseline
from engine.assessment.result import Report
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json, schema

router = Router()
OPTIONS = {name: part for name, part in schema(Options)["properties"].items() if name in KEYS}
DATA_LOSS = {"allow_data_loss": OPTIONS["allow_data_loss"]}
CHANGED = "test only what has changed since the latest complete assessment"
BUDGET = "with `changed`: also test unchanged calls for about this long, such as 2m"
START = OPTIONS | {
    "changed": {"type": "boolean", "description": CHANGED},
    "budget": {"type": "string", "description": BUDGET},
    "version": {"type": "string", "description": "of the application under test"},
    **CONFIRM,
}
PLAN, REPORT = response_schema(schema(Plan)), response_schema(schema(Report))
OLD_REPORT = request_schema({"findings": {"type": "array", "items": {"type": "object"}}}, ["findings"])


class Chosen(Schema):
    only: list[str] = Field([], description=OPTIONS["only"]["description"])
    tipping_point: bool = Field(False, description=OPTIONS["tipping_point"]["description"])
    restart: bool = Field(False, description=OPTIONS["restart"]["description"])
    fail_on: str = Field(Options.fail_on, description=OPTIONS["fail_on"]["description"])
    quick: bool = Field(False, description=OPTIONS["quick"]["description"])
    allow_data_loss: bool = Field(False, description=OPTIONS["allow_data_loss"]["description"])
    like: str = Field("", description=OPTIONS["like"]["description"])
    locks: bool = Field(False, description=OPTIONS["locks"]["description"])
    failover_command: str = Field("", description=OPTIONS["failover_command"]["description"])


class Previewed(Chosen):
    changed: bool = Field(False, description=CHANGED)
    budget: str = Field("", description=BUDGET)


class AssessmentSummary(Schema):
    id: int
    service: str = Field(alias="target.name")
    state: str = Field(
        description="asked (for an approval), running, waiting (for a restart), stopped or done"
    )
    reason: str = Field(description="why it waits, was stopped or ended early")
    verdict: str | None = Field(description="`held`, `violated` or `unknown`, once it is done")
    headline: str
    options: Chosen
    steps: int
    steps_done: int
    finding: int | None = Field(alias="finding_id", description="the finding whose test it repeats")
    approval: int | None = Field(alias="approval_id")
    is_list: bool = Field(description="whether it runs the tests of an application")
    target_version: str = Field(description="the version under test, if it was named")
    trigger: str
    created_by: str
    created_at: datetime
    finished_at: datetime | None

    @staticmethod
    def resolve_verdict(row: Row) -> str | None:
        return row.verdict or None


class StepProgress(Schema):
    key: str = Field(alias="step.key")
    title: str = Field(alias="step.title")
    state: str = Field(description="open, running, done or skipped")
    runs: list[int]

    @staticmethod
    def resolve_runs(progress: services.StepState) -> list[int]:
        return [run.pk for run in progress.runs]


class RemainingStep(Schema):
    key: str
    title: str
    duration: float = Field(description="seconds that it usually takes")
    warning: str = Field(description="what it kills, stops or restarts")


class Assessment(AssessmentSummary):
    run: int | None = Field(description="the run that is queued or active")
    run_state: str | None = Field(description="of that run: queued or running")
    progress: list[StepProgress]
    findings: list[int] = Field(description="the findings of its report, once it has ended or is waiting")
    new_findings: list[int] = Field(description="findings that were not open or accepted before")
    closed_findings: list[int]
    time_left: float | None = Field(description="estimated seconds; null unless it is running")
    remaining: list[RemainingStep] = Field(
        description="the steps that `continue` would run, once the assessment is done"
    )

    @staticmethod
    def resolve_time_left(row: Row) -> float | None:
        return services.time_left(row)

    @staticmethod
    def resolve_remaining(row: Row) -> list[Step]:
        return services.remaining_steps(row)

    @staticmethod
    def resolve_run(row: Row) -> int | None:
        run = services.current_run(row)
        return run.pk if run else None

    @staticmethod
    def resolve_run_state(row: Row) -> str | None:
        run = services.current_run(row)
        return run.state if run else None

    @staticmethod
    def resolve_progress(row: Row) -> list[services.StepState]:
        return services.progress_of(row)

    @staticmethod
    def resolve_findings(row: Row) -> list[int]:
        return [stored.pk for _, stored in services.findings_of(row) if stored]

    @staticmethod
    def resolve_new_findings(row: Row) -> list[int]:
        return list(row.new_findings.values_list("pk", flat=True))

    @staticmethod
    def resolve_closed_findings(row: Row) -> list[int]:
        return list(row.closed_findings.values_list("pk", flat=True))


class AssessmentFilter(Page):
    service: str = ""


class Assessments(Listed):
    assessments: list[AssessmentSummary]


class AssessmentLink(Link):
    assessment: int = Field(alias="assessment_id")


class AssessmentLinks(Listed):
    shares: list[AssessmentLink]


STARTED = {202: Assessment, 409: Needed}


def answer_start(row: Row) -> Status[Any]:
    """Answers 202 with the started assessment, or 409 while it waits for an approval."""
    row = _get(row.pk)
    if row.state == Row.State.ASKED and row.approval:
        return Status(409, {"error": str(ApprovalNeeded(row.approval)), "approval": row.approval})
    return Status(202, row)


def allows_data_loss(request: HttpRequest) -> bool:
    """Returns the option `allow_data_loss` of the request's body. Raises BadInput unless it is a boolean."""
    asked = body(request) if request.content_type == "application/json" and request.body else {}
    return options_from({key: asked[key] for key in DATA_LOSS if key in asked}).allow_data_loss


def _read_options(asked: Json, target: Target) -> Options:
    """Returns an assessment's options from a request, including `changed` and `budget`. Raises BadInput."""
    changed, budget = asked.pop("changed", False), asked.pop("budget", "")
    if not isinstance(changed, bool):
        raise BadInput([Problem("changed", "Send true or false.")])
    if budget and not changed:
        raise BadInput([Problem("budget", "Add `changed`. Without it, all calls are tested anyway.")])
    options = options_from(asked)
    return limit_to_changes(options, target, budget) if changed else options


def _all() -> QuerySet[Row]:
    rows: QuerySet[Row] = Row.objects.select_related("target").annotate(headline=F("report__headline"))
    return rows


def _get(pk: int) -> Row:
    return get_object_or_404(_all(), pk=pk)


@router.get("/services/{int:pk}/assess", summary="Preview the plan of an assessment", openapi_extra=PLAN)
def preview(request: HttpRequest, pk: int, chosen: Query[Previewed]) -> Any:
    target = get_object_or_404(Target, pk=pk)
    return services.preview(target, _read_options(chosen.model_dump(), target), by=request.user).to_dict()


@router.post(
    "/services/{int:pk}/assess",
    response=STARTED,
    summary="Assess a service with all that it depends on",
    openapi_extra=request_schema(START, []),
)
def begin(request: HttpRequest, pk: int) -> Any:
    target, typed = get_object_or_404(Target, pk=pk), confirmation(request)
    asked = {key: value for key, value in optional_body(request).items() if key != "confirm"}
    if not isinstance(version := asked.pop("version", ""), str):
        raise BadInput([Problem("version", "Send a string.")])
    options = _read_options(asked, target)
    return answer_start(
        services.begin(
            target, options, by=request.user, trigger="api", confirmation=typed, target_version=version
        )
    )


@router.get("/assessments", response=Assessments, summary="List assessments, newest first")
def index(request: HttpRequest, asked: Query[AssessmentFilter]) -> Any:
    rows = _all().defer("plan", "report")
    if asked.service:
        rows = rows.filter(target=find_row(Target.objects.all(), asked.service, where="service"))
    return page_or_all(
        request, Assessments, rows, asked, "target__name", "target__environment__name", "created_by"
    )


@router.get("/assessments/{int:pk}", response=Assessment, summary="Get an assessment with its progress")
def get(request: HttpRequest, pk: int) -> Any:
    return _get(pk)


@router.get("/assessments/{int:pk}/plan", summary="Get the plan of an assessment", openapi_extra=PLAN)
def plan(request: HttpRequest, pk: int) -> Any:
    return services.plan_of(_get(pk)).to_dict()


@router.post(
    "/assessments/{int:pk}/stop", response={202: Assessment}, summary="Stop an assessment and its run"
)
def stop(request: HttpRequest, pk: int) -> Any:
    services.stop(_get(pk), request.user)
    return Status(202, _get(pk))


@router.post(
    "/assessments/{int:pk}/resume",
    response=STARTED,
    summary="Resume an assessment that was stopped, or waits for a restart",
    openapi_extra=request_schema(CONFIRM | DATA_LOSS, []),
)
def resume(request: HttpRequest, pk: int) -> Any:
    allowed = allows_data_loss(request)
    services.resume(row := _get(pk), request.user, confirmation(request), allow_data_loss=allowed)
    return answer_start(row)


@router.post(
    "/assessments/{int:pk}/continue",
    response=STARTED,
    summary="Continue with the steps that `quick` or `only` has left out",
    openapi_extra=request_schema(CONFIRM | DATA_LOSS, []),
)
def run_remaining(request: HttpRequest, pk: int) -> Any:
    allowed = allows_data_loss(request)
    services.run_remaining(row := _get(pk), request.user, confirmation(request), allow_data_loss=allowed)
    return answer_start(row)


@router.post(
    "/assessments/{int:pk}/restart",
    response=STARTED,
    summary="Restart the service for which an assessment waits",
)
def restart(request: HttpRequest, pk: int) -> Any:
    services.restart(row := _get(pk), request.user)
    return answer_start(row)


@router.get(
    "/assessments/{int:pk}/report/{form}",
    summary="Export the report so far: json, junit, markdown, sarif, pdf",
    openapi_extra=REPORT,
)
def report(
    request: HttpRequest,
    pk: int,
    form: str,
    against: Annotated[
        int | None, Query(alias="baseline", ge=1, lt=2**63, description="an earlier assessment")
    ] = None,
) -> Any:
    row = _get(pk)
    old = Row.objects.filter(pk=against, target=row.target).first() if against else None
    if against and old is None:
        raise BadInput([Problem("baseline", f"{row.target} has no assessment {against}.")])
    return _export_report(row, form, services.report_of(old) if old else None)


@router.post(
    "/assessments/{int:pk}/report/{form}",
    summary="Export the report, compared with the earlier JSON report in the body",
    openapi_extra=REPORT | OLD_REPORT,
)
def compared(request: HttpRequest, pk: int, form: str) -> Any:
    row = _get(pk)
    body(request)  # refuses a form, and what is no JSON object
    return _export_report(row, form, baseline.parse_baseline(request.body, "in the body"))


def _export_report(row: Row, form: str, old: Report | None) -> HttpResponse:
    file = FILES.get(form)
    if file and old is None:
        return HttpResponse(file.content(row), content_type=file.media)
    if file and file.write and old:
        report = baseline.compare_with_baseline(services.report_with_resolutions(row), old)
        return HttpResponse(file.write(report), content_type=file.media)
    raise BadInput(
        [Problem("form", "must be one of json, junit, markdown, sarif, or pdf without a baseline")]
    )


@router.get(
    "/assessments/{int:pk}/shares", response=AssessmentLinks, summary="List shared links of an assessment"
)
def list_links(request: HttpRequest, pk: int, asked: Query[Page]) -> Any:
    return page_or_all(request, AssessmentLinks, _get(pk).shares.all(), asked, "made_by")


@router.post(
    "/assessments/{int:pk}/shares",
    response={201: AssessmentLink},
    summary="Share an assessment",
    openapi_extra=DAYS,
)
def share(request: HttpRequest, pk: int) -> Any:
    return Status(201, create_link(_get(pk), body(request).get("days", ""), request.user.get_username()))


@router.delete(
    "/assessments/shares/{int:pk}", response=AssessmentLink, summary="Revoke a link to an assessment"
)
def revoke_link(request: HttpRequest, pk: int) -> Any:
    link = get_object_or_404(AssessmentShare, pk=pk)
    take_back(link, request.user.get_username())
    link.refresh_from_db()
    return link
