"""The Overview as JSON and as PDF, and the links that show it to people without a login."""

from dataclasses import replace
from datetime import date, datetime
from typing import Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.dashboard import overview
from apps.dashboard.models import Period
from apps.dashboard.overview import sharing
from apps.reports.services import take_back
from chaosboard.api.answers import body
from chaosboard.api.lists import Listed, Page, page_or_all
from chaosboard.api.reports import DAYS, Link

router = Router()


class Overview(Schema):
    """Durations are in seconds, and each `url` is a path of the dashboard. Each `more_` counts rows that are left out."""

    start: datetime
    end: datetime
    headline: str
    status: str
    incidents: list[overview.IncidentRow] = Field(alias="incidents.rows")
    more_incidents: int = Field(alias="incidents.more")
    figures: overview.KeyFigures
    changes: list[overview.ChangeRow] = Field(alias="changes.rows")
    more_changes: int = Field(alias="changes.more")
    comparison: str
    applications: list[overview.ApplicationRow] = Field(alias="applications.rows")
    objectives: list[overview.ObjectiveRow]
    more_applications: int = Field(alias="applications.more")
    fix_first: list[overview.DefectRow]
    needs_attention: list[dict[str, str]] = Field(alias="needs")
    upcoming: list[overview.UpcomingRun]


class Chosen(Schema):
    period: Period = Period.WEEK
    first: str = Field(
        "", alias="from", description="the first day, such as 2026-10-01. It replaces `period`"
    )
    last: str = Field("", alias="to", description="the last day; by default today")

    def to_overview(self) -> overview.Overview:
        return overview.overview_for_period(self.period, self.first, self.last)


class OverviewLink(Link):
    period: int
    first_day: date | None
    last_day: date | None


class OverviewLinks(Listed):
    shares: list[OverviewLink]


@router.get("", response=Overview, summary="Show what is down, what changed and what to fix first")
def show(request: HttpRequest, chosen: Query[Chosen], q: str = "", page: int = 1) -> Any:
    """`q` and `page` select applications."""
    return replace(chosen.to_overview(), q=q, page=str(page))


@router.get("/report/{form}", summary="Export the Overview: pdf")
def export(request: HttpRequest, form: str, chosen: Query[Chosen], zone: str = "UTC") -> Any:
    return sharing.download(chosen.to_overview(), form, sharing.time_zone(zone))


@router.get("/shares", response=OverviewLinks, summary="List your shared links of the Overview")
def shares(request: HttpRequest, asked: Query[Page]) -> Any:
    return page_or_all(request, OverviewLinks, sharing.links_of(request.user), asked, "made_by")


@router.post("/shares", response={201: OverviewLink}, summary="Share the Overview", openapi_extra=DAYS)
def share(request: HttpRequest, chosen: Query[Chosen]) -> Any:
    return Status(201, sharing.share(request.user, chosen.to_overview(), body(request).get("days", "")))


@router.delete("/shares/{int:pk}", response=OverviewLink, summary="Revoke a shared link of the Overview")
def revoke(request: HttpRequest, pk: int) -> Any:
    link = get_object_or_404(sharing.links_of(request.user), pk=pk)
    take_back(link, request.user.get_username())
    link.refresh_from_db()
    return link
