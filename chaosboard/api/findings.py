"""Findings, which outlive the assessments and runs that found them."""

from datetime import datetime
from typing import Annotated, Any, Literal

from django.db.models import Q
from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.assessments import finding_list, services
from apps.assessments.models import Finding as Row
from apps.runs.controls.approvals import ApprovalNeeded
from apps.targets.models import Target
from apps.targets.names import find_row
from chaosboard.api.answers import body, request_schema
from chaosboard.api.approvals import CONFIRM, Needed, confirmation
from chaosboard.api.assessments import DATA_LOSS, STARTED, allows_data_loss, answer_start
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.assessment import result
from engine.formats import trace_links

router = Router()
ALL = Row.objects.select_related("target", "assignee")
REASON = request_schema(
    {"reason": {"type": "string", "description": "why the risk is acceptable"}}, ["reason"]
)
ASSIGNEE = request_schema(
    {"assignee": {"type": ["string", "null"], "description": "a user who can see the finding"}}, ["assignee"]
)


class Excerpt(Schema):
    type: str = Field(description="response, exit, log, stack or event")
    service: str
    node: str
    at: float = Field(description="seconds on the time axis of the run")
    text: str = Field(description="may have several lines; secrets are masked")
    count: int = Field(description="log lines with this pattern, or threads with this stack")
    trace_id: str = Field(description="of a response: what its request sent in `traceparent`")
    trace_url: str = Field(description="empty without CHAOSBOARD_TRACE_URL")

    @staticmethod
    def resolve_trace_url(excerpt: result.Excerpt) -> str:
        return trace_links.link(excerpt.trace_id) if excerpt.trace_id else ""


class CodeLine(Schema):
    line: int = Field(description="its number")
    text: str = Field(description="secrets are masked")


class Finding(Schema):
    id: int
    state: str = Field(description="open, accepted or closed")
    entry: str = Field(
        alias="target.name", description="the service that was assessed, or the target of the run"
    )
    key: str
    kind: str = Field(alias="data.kind")
    __annotations__["class"] = Annotated[
        str, Field(alias="shown.class_", description="defect or risk")
    ]  # a keyword
    service: str = Field(alias="data.service", description="the service whose code or setup must change")
    dependency: str = Field(alias="data.dependency")
    journey: str = Field(alias="data.journey")
    text: str = Field(alias="data.text")
    fix: str = Field(alias="data.fix")
    cause: str = Field(alias="shown.cause", description="what the evidence shows, in one sentence")
    location: str | None = Field(alias="shown.location", description="file:line in the service's own code")
    code: list[CodeLine] = Field(alias="shown.code", description="the lines around the location")
    missing: str = Field(alias="shown.missing", description="why there is no location, and how to get one")
    library: str = Field(alias="shown.library", description="the client library whose setting the fix names")
    evidence: list[Excerpt] = Field(alias="shown.evidence", description="of the services that you may see")
    severity: str = Field(alias="data.severity")
    harm: int
    run: int | None = Field(alias="run_id", description="null once it is deleted")
    assessment: int | None = Field(alias="assessment_id", description="the latest assessment that found it")
    opened_at: datetime
    seen_at: datetime
    reason: str = Field(description="why it was accepted")
    accepted_by: str
    accepted_at: datetime | None
    closed_at: datetime | None
    title: str = Field(alias="shown.title")
    experiment: int | None = Field(alias="experiment_id", description="of `run`; null for an assessment's")
    closed_by: int | None = Field(alias="closed_by_id", description="the run that verified the fix")
    assignee: str | None = Field(None, alias="assignee.username")
    situation: str | None = Field(
        alias="shown.situation",
        description="what the fault must meet, such as job; empty if timing doesn't matter",
    )
    call: str = Field(alias="shown.call", description="the single call whose fault showed it")
    shown_by: list[str] = Field(
        alias="shown.shown_by", description="each journey, call and fault that `verify` repeats"
    )


class FindingEvent(Schema):
    kind: str = Field(description="new, fixed, back, withdrawn, accepted, reopened, assigned or unassigned")
    at: datetime
    by: str
    note: str = Field(description="the reason for accepting, or the assignee")
    run: int | None = Field(alias="run_id")
    assessment: int | None = Field(alias="assessment_id")


class Verification(Schema):
    state: str = Field(description="waiting, running, fixed, found or unverified")
    text: str
    run: int | None = Field(None, alias="run.pk")
    assessment: int | None = Field(None, alias="assessment.pk")


class WholeFinding(Finding):
    history: list[FindingEvent] = Field(description="the newest first")
    verification: Verification | None = Field(description="the latest repeat of its test")

    @staticmethod
    def resolve_verification(row: Row) -> finding_list.Verification | None:
        return finding_list.latest_verification(row)


class Findings(Listed):
    findings: list[Finding]


class FindingFilter(Page):
    state: Literal["open", "accepted", "closed", "all"] = "open"
    entry: str = ""
    service: str = Field("", description="that must change")
    related: bool = Field(False, description="also those that only involve `service`")
    assignee: str = ""


@router.get("", response=Findings, summary="List findings, the most harmful first")
def index(request: HttpRequest, asked: Query[FindingFilter]) -> Any:
    finding_list.store_unread_runs()
    rows = ALL.all() if asked.state == "all" else ALL.filter(state=asked.state)
    if asked.entry:
        rows = rows.filter(target=find_row(Target.objects.all(), asked.entry, where="entry"))
    if asked.service:
        if found := find_row(Target.objects.all(), asked.service, where="service"):
            rows = rows.filter(finding_list.involves_service(found) if asked.related else Q(service=found))
        else:
            rows = rows.none()
    if asked.assignee:
        rows = rows.filter(assignee__username=asked.assignee.replace("\0", ""))
    return page_or_all(request, Findings, rows, asked, "target__name")


@router.get("/{int:pk}", response=WholeFinding, summary="Get a finding")
def get(request: HttpRequest, pk: int) -> Any:
    return get_object_or_404(ALL, pk=pk)


@router.post("/{int:pk}/accept", response=Finding, summary="Accept a finding", openapi_extra=REASON)
def accept(request: HttpRequest, pk: int) -> Any:
    services.accept(row := get_object_or_404(ALL, pk=pk), body(request).get("reason"), request.user)
    return row


@router.post("/{int:pk}/reopen", response=Finding, summary="Reopen an accepted finding")
def reopen(request: HttpRequest, pk: int) -> Any:
    services.reopen(row := get_object_or_404(ALL, pk=pk), request.user)
    return row


@router.post(
    "/{int:pk}/again",
    response=STARTED,
    summary="Run the step of a finding again, which closes it if it passes",
    openapi_extra=request_schema(CONFIRM | DATA_LOSS, []),
)
def again(request: HttpRequest, pk: int) -> Any:
    row = get_object_or_404(ALL, pk=pk)
    typed, allowed = confirmation(request), allows_data_loss(request)
    return answer_start(services.run_again(row, request.user, typed, trigger="api", allow_data_loss=allowed))


@router.post(
    "/{int:pk}/verify",
    response={202: WholeFinding, 409: Needed},
    summary="Verify a fix: repeat the experiment or the step that showed the finding",
    openapi_extra=request_schema(CONFIRM | DATA_LOSS, []),
)
def verify(request: HttpRequest, pk: int) -> Any:
    row = get_object_or_404(ALL, pk=pk)
    typed, allowed = confirmation(request), allows_data_loss(request)
    try:
        finding_list.verify(row, request.user, typed, trigger="api", allow_data_loss=allowed)
    except ApprovalNeeded as error:
        return Status(409, {"error": str(error), "approval": error.approval})
    return Status(202, row)


@router.post("/{int:pk}/assign", response=Finding, summary="Assign a finding", openapi_extra=ASSIGNEE)
def assign(request: HttpRequest, pk: int) -> Any:
    finding_list.assign(
        row := get_object_or_404(ALL, pk=pk), body(request).get("assignee", False), request.user
    )
    return row
