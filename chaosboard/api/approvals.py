"""Approvals: runs that wait for a person's word."""

from datetime import datetime
from typing import Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.runs import services
from apps.runs.controls import approvals
from apps.runs.models import Approval
from apps.runs.pages.approval_views import SEARCHED
from chaosboard.api.answers import body, request_schema
from chaosboard.api.lists import Listed, Page, page_or_all
from chaosboard.api.runs import RunSummary
from engine.errors import BadInput, Problem

router = Router()
ALL = Approval.objects.select_related("version__experiment__target__environment")
CONFIRM = {
    "confirm": {"type": "string", "description": "the environment's name, if it requires confirmation"}
}


class ApprovalInfo(Schema):
    id: int
    state: str = Field(description="asked, given, refused or expired")
    experiment: str = Field(alias="version.experiment.name")
    version: int = Field(alias="version.number")
    environment: str = Field(alias="environment.name")
    confirmation: str = Field(alias="environment.confirmation")
    requested_by: str
    created_at: datetime
    ends_at: datetime
    decided_by: str
    run: int | None = Field(alias="run_id")
    assessment: int | None = Field(
        alias="assessment_id", description="the assessment whose whole plan needs approval"
    )

    @staticmethod
    def resolve_state(approval: Approval) -> str:
        expired = approval.state == Approval.State.ASKED and not approval.waiting
        return "expired" if expired else approval.state


class Approvals(Listed):
    approvals: list[ApprovalInfo]


class Needed(Schema):
    """Why a run was not started; `approval` is what it waits for, if it can start later."""

    error: str
    problems: list[dict[str, Any]] = []
    approval: ApprovalInfo | None = None


def confirmation(request: HttpRequest) -> str:
    """What the optional JSON body confirms. Raises BadInput."""
    name = (
        body(request).get("confirm", "")
        if request.content_type == "application/json" and request.body
        else ""
    )
    if not isinstance(name, str):
        raise BadInput([Problem("confirm", "must be a string")])
    return name


@router.get("", response=Approvals, summary="List approvals, newest first")
def index(request: HttpRequest, asked: Query[Page]) -> Any:
    return page_or_all(request, Approvals, ALL.all(), asked, *SEARCHED)


@router.get("/{int:pk}", response=ApprovalInfo, summary="Get an approval")
def get(request: HttpRequest, pk: int) -> Any:
    return get_object_or_404(ALL, pk=pk)


@router.post(
    "/{int:pk}/approve",
    response={202: RunSummary, 200: ApprovalInfo},
    summary="Approve a run or an assessment, and start it",
    openapi_extra=request_schema(CONFIRM, []),
)
def approve(request: HttpRequest, pk: int) -> Any:
    approval = get_object_or_404(ALL, pk=pk)
    run = services.approve(approval, request.user.get_username(), confirmation(request))
    return Status(202, run) if run else Status(200, ALL.get(pk=pk))


@router.post("/{int:pk}/refuse", response=ApprovalInfo, summary="Refuse a run or an assessment")
def refuse(request: HttpRequest, pk: int) -> Any:
    approvals.refuse(get_object_or_404(ALL, pk=pk), request.user.get_username())
    return ALL.get(pk=pk)
