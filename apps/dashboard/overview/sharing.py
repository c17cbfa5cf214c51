"""The Overview as a file, and the links that show it without a login."""

from dataclasses import replace
from datetime import UTC, tzinfo
from typing import Any
from zoneinfo import ZoneInfo

from django.db.models import QuerySet
from django.http import Http404, HttpResponse
from django.utils import timezone

from apps.dashboard.models import OverviewShare
from apps.dashboard.overview.choice import overview_for_period
from apps.dashboard.overview.content import Overview
from apps.reports.files import pdf
from apps.reports.services import expiry


def links_of(user: Any) -> QuerySet[OverviewShare]:
    """Returns the user's own links, or all for an administrator, since a link shows its maker's teams."""
    links = OverviewShare.objects.select_related("user")
    return links if user.is_superuser else links.filter(user=user)


def share(user: Any, overview: Overview, days: object) -> OverviewShare:
    """Makes a link that expires after `days`. Raises BadInput."""
    return OverviewShare.objects.create(
        user=user,
        made_by=user.get_username(),
        period=overview.period,
        first_day=overview.days.first if overview.days else None,
        last_day=overview.days.last if overview.days else None,
        ends_at=expiry(days),
    )


def overview_of(link: OverviewShare) -> Overview:
    return replace(overview_for_period(link.period, link.first_day, link.last_day), is_public=True)


def time_zone(name: str) -> tzinfo:
    """Returns the named zone, or UTC, since a browser may know newer zones than this host."""
    try:
        return ZoneInfo(name)
    except (KeyError, ValueError, OSError):
        return UTC


def download(overview: Overview, form: str, zone: tzinfo) -> HttpResponse:
    """Returns the Overview as a PDF download. Raises Refused if this host can't make one."""
    if form != "pdf":
        raise Http404
    style = (pdf.STATIC / "css/overview.css").read_text(encoding="utf-8")
    with timezone.override(zone):
        content = pdf.render_pdf("dashboard/overview/paper.html", {"overview": overview}, style)
    name = f"overview-{overview.end.astimezone(zone):%Y-%m-%d}.pdf"
    headers = {"Content-Disposition": f'attachment; filename="{name}"'}
    return HttpResponse(content, content_type="application/pdf", headers=headers)
