"""Recovery reports, their sign-off, and the links that show them to people without a login."""

from datetime import date, datetime
from typing import Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.applications.models import RecoveryShare, SignedReport
from apps.applications.recovery import files, services
from apps.applications.recovery.report import Report
from apps.hours.periods import read_period
from apps.reports.services import take_back
from apps.targets.models import Target
from chaosboard.api.answers import body, request_schema
from chaosboard.api.lists import Listed, Page, page_or_all
from chaosboard.api.reports import DAYS, Link
from engine.formats.json_object import Json

router = Router()
SIGN = {
    "checksum": {"type": "string", "description": "of the report that you got; 409 if it has changed since"},
    "comment": {"type": "string", "maxLength": services.MAX_COMMENT},
}


class AskedPeriod(Schema):
    first: str = Field("", alias="from", description="such as 2026-10-01; default: this quarter")
    last: str = Field("", alias="to", description="the last day; default: today")


class Signature(Schema):
    id: int = Field(description="of the signed report")
    by: str
    at: str
    comment: str


class RecoveryReport(Schema):
    """Durations are in seconds. Each test and each objective is as it stood at the period's end."""

    application: str
    environment: str
    headline: str
    time_zone: str = Field(description="in which its days begin")
    is_over: bool = Field(description="whether the period had ended")
    first: str = Field(alias="from")
    last: str = Field(alias="to")
    checksum: str
    signature: Signature | None
    totals: dict[str, Any]
    objectives: list[Json]
    changes_of_objectives: list[Json]
    tests: list[Json]
    runs: list[Json]
    findings: list[Json]
    incidents: list[Json]
    skipped_runs: list[Json]
    not_covered: list[str]


class SignedSummary(Schema):
    id: int
    application: str = Field(description="its name in the report")
    application_id: int = Field(alias="entry_id")
    environment: str
    first_day: date
    last_day: date
    headline: str
    signed_by: str
    signed_at: datetime
    comment: str


class SignedFilter(Page):
    application: int | None = Field(None, ge=1, lt=2**63, description="its id")


class SignedReports(Listed):
    reports: list[SignedSummary]


class RecoveryLink(Link):
    first_day: date
    last_day: date
    signed: int | None = Field(alias="signed_id", description="the id of the signed report that it shows")


class RecoveryLinks(Listed):
    shares: list[RecoveryLink]


def _present_report(pk: int, asked: AskedPeriod) -> Report:
    return Report.from_present_figures(get_object_or_404(Target, pk=pk), read_period(asked.first, asked.last))


def _signed_report(pk: int) -> Report:
    return Report.from_signed(get_object_or_404(SignedReport, pk=pk))


def _share_report(request: HttpRequest, report: Report) -> Any:
    days = body(request, keys=["days"]).get("days", "")
    return Status(201, services.share_report(report, days, request.user.get_username()))


@router.get(
    "/{int:pk}/recovery",
    response=RecoveryReport,
    by_alias=True,
    summary="Get the recovery report of a period",
)
def get_report(request: HttpRequest, pk: int, asked: Query[AskedPeriod]) -> Any:
    return files.as_data(_present_report(pk, asked))


@router.get("/{int:pk}/recovery/report/{form}", summary="Export a recovery report: pdf, csv, json")
def export_report(request: HttpRequest, pk: int, form: str, asked: Query[AskedPeriod]) -> Any:
    return files.download_file(_present_report(pk, asked), form)


@router.post(
    "/{int:pk}/recovery/sign",
    response={201: SignedSummary},
    summary="Sign off the recovery report of a period",
    openapi_extra=request_schema(SIGN, ["checksum"]),
)
def sign_report(request: HttpRequest, pk: int, asked: Query[AskedPeriod]) -> Any:
    report, data = _present_report(pk, asked), body(request, keys=SIGN)
    by = request.user.get_username()
    return Status(201, services.sign_report(report, data.get("checksum"), data.get("comment", ""), by))


@router.get("/signed", response=SignedReports, summary="List signed recovery reports")
def list_signed(request: HttpRequest, asked: Query[SignedFilter]) -> Any:
    rows = SignedReport.objects.defer("document", "runs")
    rows = rows if asked.application is None else rows.filter(entry=asked.application)
    return page_or_all(request, SignedReports, rows, asked, "application", "signed_by", "comment")


@router.get(
    "/signed/{int:pk}", response=RecoveryReport, by_alias=True, summary="Get a signed recovery report"
)
def get_signed(request: HttpRequest, pk: int) -> Any:
    return files.as_data(_signed_report(pk))


@router.get("/signed/{int:pk}/report/{form}", summary="Export a signed recovery report: pdf, csv, json")
def export_signed(request: HttpRequest, pk: int, form: str) -> Any:
    return files.download_file(_signed_report(pk), form)


@router.get(
    "/{int:pk}/recovery/shares", response=RecoveryLinks, summary="List shared links of recovery reports"
)
def list_links(request: HttpRequest, pk: int, asked: Query[Page]) -> Any:
    rows = RecoveryShare.objects.filter(entry=get_object_or_404(Target, pk=pk))
    return page_or_all(request, RecoveryLinks, rows, asked, "made_by")


@router.post(
    "/{int:pk}/recovery/shares",
    response={201: RecoveryLink},
    summary="Share a recovery report",
    openapi_extra=DAYS,
)
def share_report(request: HttpRequest, pk: int, asked: Query[AskedPeriod]) -> Any:
    return _share_report(request, _present_report(pk, asked))


@router.post(
    "/signed/{int:pk}/shares",
    response={201: RecoveryLink},
    summary="Share a signed report",
    openapi_extra=DAYS,
)
def share_signed(request: HttpRequest, pk: int) -> Any:
    return _share_report(request, _signed_report(pk))


@router.delete("/shares/{int:pk}", response=RecoveryLink, summary="Revoke a shared link of a recovery report")
def revoke_link(request: HttpRequest, pk: int) -> Any:
    link = get_object_or_404(RecoveryShare, pk=pk)
    take_back(link, request.user.get_username())
    link.refresh_from_db()
    return link
