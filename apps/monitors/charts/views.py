"""The part of a page that has the charts. `service-charts.js` loads it, and again after each zoom."""

from dataclasses import replace
from datetime import UTC, datetime

from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, render
from django.utils import timezone
from django.views.decorators.http import require_safe

from apps.monitors import charts
from apps.monitors._spans import RETENTION
from apps.monitors.charts import marks
from apps.monitors.models import Bucket, Incident
from apps.reports.page import Scale, StateStrip, state_strip
from apps.targets.models import Target
from engine.formats.text import seconds
from engine.judge.result_parts.timeline_result import Period
from engine.target import WORKER

MAX_FAILOVERS = 10  # in the list


def show_service_charts(request: HttpRequest, target: Target) -> HttpResponse:
    period = asked if (asked := request.GET.get("period", "")) in charts.PERIODS else "day"
    zoom = _read_zoom(request)
    series = charts.series_for_range(target, *zoom) if zoom else charts.series_for_period(target, period)
    return _render(request, target, series, None, {"period": period, "periods": charts.PERIODS})


@require_safe
def show_incident_charts(request: HttpRequest, pk: int) -> HttpResponse:
    incident = get_object_or_404(Incident.objects.select_related("target").defer("logs"), pk=pk)
    series = charts.series_for_incident(incident)
    if zoom := _read_zoom(request):  # its lines already have the finest resolution
        series["start"], series["end"] = zoom[0].timestamp(), zoom[1].timestamp()
    return _render(request, incident.target, series, incident, {})


def _read_zoom(request: HttpRequest) -> tuple[datetime, datetime] | None:
    """Returns the range that the query's `from` and `to` give in epoch seconds, or None."""
    now = timezone.now()
    try:
        start, end = (datetime.fromtimestamp(float(request.GET[key]), UTC) for key in ("from", "to"))
    except (KeyError, ValueError, OverflowError, OSError):
        return None
    start, end = max(start, now - RETENTION[Bucket.Span.HOUR]), min(end, now)
    return (start, end) if start < end else None


def _render(
    request: HttpRequest,
    target: Target,
    series: charts.Series,
    incident: Incident | None,
    more: dict[str, object],
) -> HttpResponse:
    changes = marks.role_changes(target, series)
    roles, failovers = marks.role_periods(changes, series), marks.failovers(changes, series)
    data = {
        **series,
        "has_response_time": target.kind != WORKER,
        "runs": [run._asdict() for run in marks.run_marks(target, series)],
        "incident": incident and incident.began_at.timestamp(),
    }
    context = {
        "target": target,
        "series": series,
        "data": data,
        "strips": [_role_strip(node, roles[node], series) for node in series["nodes"] if roles.get(node)],
        "failovers": failovers[:MAX_FAILOVERS],
        "more_failovers": len(failovers[MAX_FAILOVERS:]),
    }
    return render(request, "monitors/_charts.html", context | more)


def _role_strip(node: str, periods: list[Period], series: charts.Series) -> StateStrip:
    start = series["start"]
    shifted = [replace(one, start=one.start - start, end=one.end - start) for one in periods]
    return state_strip(
        node, "", shifted, Scale(series["end"] - start), lambda one: seconds(one.end - one.start)
    )
