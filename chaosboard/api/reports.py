"""Reports as files, and the links that show them to people without a login."""

from datetime import datetime
from typing import Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.reports import services
from apps.reports.files.exports import FORMATS
from apps.reports.models import Note, Share
from apps.runs.models import Run
from apps.spreadsheet import download
from chaosboard.api.answers import body, request_schema
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.errors import BadInput, Problem, Refused

router = Router()
DAYS = request_schema(
    {"days": {"type": "integer", "minimum": services.DAYS[0], "maximum": services.DAYS[1]}}, ["days"]
)
TEXT = request_schema(
    {"text": {"type": "string"}, "kind": {"type": "string", "enum": Note.Kind.values}}, ["text"]
)


class Link(Schema):
    id: int
    made_by: str
    made_at: datetime
    ends_at: datetime
    state: str = Field(alias="became")
    url: str | None

    @staticmethod
    def resolve_url(share: Share, context: dict[str, object]) -> str | None:
        return context["request"].build_absolute_uri(share.get_absolute_url()) if share.open else None


class ShareLink(Link):
    run: int = Field(alias="run_id")


class ShareLinks(Listed):
    shares: list[ShareLink]


class ReportNote(Schema):
    id: int
    run: int = Field(alias="run_id")
    kind: str
    text: str
    by: str
    at: datetime


class ReportNotes(Listed):
    notes: list[ReportNote]


def _run(pk: int) -> Run:
    return get_object_or_404(Run.objects.select_related("version__experiment", "target"), pk=pk)


@router.get(
    "/runs/{int:pk}/report/{form}",
    summary="Export the report: pdf, pdf-full, html, json, csv, intervals, junit",
)
def report(request: HttpRequest, pk: int, form: str) -> Any:
    run = _run(pk)
    if form not in FORMATS:
        raise BadInput([Problem("form", f"must be one of {', '.join(FORMATS)}")])
    if not run.done:
        raise Refused(f"Run {pk} is still active.", "Try again after it ends.")
    chosen = FORMATS[form]
    return download(chosen.filename(run), chosen.content(run), chosen.media)


@router.get("/runs/{int:pk}/shares", response=ShareLinks, summary="List shared links of a report")
def shares(request: HttpRequest, pk: int, asked: Query[Page]) -> Any:
    return page_or_all(request, ShareLinks, _run(pk).shares.all(), asked, "made_by")


@router.post(
    "/runs/{int:pk}/shares", response={201: ShareLink}, summary="Create a shared link", openapi_extra=DAYS
)
def make_share(request: HttpRequest, pk: int) -> Any:
    return Status(201, services.share(_run(pk), body(request).get("days", ""), request.user.get_username()))


@router.delete("/shares/{int:pk}", response=ShareLink, summary="Revoke a shared link")
def take_back(request: HttpRequest, pk: int) -> Any:
    share = get_object_or_404(Share, pk=pk)
    services.take_back(share, request.user.get_username())
    share.refresh_from_db()
    return share


@router.get("/runs/{int:pk}/notes", response=ReportNotes, summary="List notes on a report")
def notes(request: HttpRequest, pk: int, asked: Query[Page]) -> Any:
    return page_or_all(request, ReportNotes, _run(pk).report_notes.all(), asked, "text", "by")


@router.post(
    "/runs/{int:pk}/notes", response={201: ReportNote}, summary="Add a note or decision", openapi_extra=TEXT
)
def add_note(request: HttpRequest, pk: int) -> Any:
    run, data = _run(pk), body(request)
    return Status(
        201, services.note(run, data.get("text"), data.get("kind", "note"), request.user.get_username())
    )
