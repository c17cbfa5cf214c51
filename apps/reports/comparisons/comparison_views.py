"""Runs held against each other, and over time."""

from datetime import UTC, datetime
from typing import Any

from django.contrib import messages
from django.http import Http404, HttpRequest, HttpResponse
from django.shortcuts import redirect, render
from django.utils import timezone
from django.views.decorators.http import require_GET

from apps.reports.comparisons import comparison_page, trend
from apps.runs import changes as _changes
from apps.runs.models import Figures, Run
from apps.runs.pages.filters import numbers
from engine.formats import text
from engine.judge.result import Recovery

ALL = Run.objects.select_related("version__experiment", "target")
LISTED = 200
NAMED = 10  # of the runs that a comparison leaves out


@require_GET
def compare(request: HttpRequest) -> HttpResponse:
    """`/runs/compare/?runs=1,2`: the first is the one that the others are held against."""
    wanted = numbers(request.GET.get("runs", "").split(","))
    wanted = list(dict.fromkeys(wanted))
    completed = set(Run.objects.filter(pk__in=wanted, state=Run.State.DONE).values_list("pk", flat=True))
    usable = [pk for pk in wanted if pk in completed]
    shown, too_many = usable[: comparison_page.MAX_RUNS], usable[comparison_page.MAX_RUNS :]
    by_pk = ALL.in_bulk(shown)
    runs = [by_pk[pk] for pk in shown if pk in by_pk]
    if len(runs) < 2:
        messages.error(request, "Select two completed runs to compare.")
        return redirect("runs:list")
    if too_many:
        messages.warning(request, f"{_left_out(too_many)}: a comparison shows at most {len(shown)} runs.")
    if unusable := [pk for pk in wanted if pk not in completed]:
        messages.warning(request, f"{_left_out(unusable)}: not found or not completed.")
    return render(request, "reports/compare.html", comparison_page.context(runs))


def _left_out(runs: list[int]) -> str:
    named = [*map(str, runs[:NAMED]), *([f"{len(runs) - NAMED:,} more"] if runs[NAMED:] else [])]
    return f"Runs {text.join(named)} are left out" if len(runs) > 1 else f"Run {runs[0]} is left out"


@require_GET
def experiment_trend(request: HttpRequest, pk: int) -> HttpResponse:
    return _trend(request, "experiment", pk)


@require_GET
def service_trend(request: HttpRequest, pk: int) -> HttpResponse:
    return _trend(request, "target", pk)


def _trend(request: HttpRequest, of: str, pk: int) -> HttpResponse:
    subject = Figures._meta.get_field(of).related_model.objects.filter(pk=pk).first()
    if subject is None:
        raise Http404
    page: dict[str, Any] = {"of": of, "subject": subject, **context(of, pk)}
    changes = _changes.changes_between(datetime.fromtimestamp(0, UTC), timezone.now()).changes
    page["changes"] = [change for change in changes if getattr(change, of) == pk]
    in_doubt = _times_in_doubt(of, pk)
    page["rows"] = [(point, in_doubt.get(point.run)) for point in page["points"]]
    return render(request, "reports/trend.html", page)


def _times_in_doubt(of: str, pk: int) -> dict[int, str]:
    """Returns the recovery times that an overloaded host may have lengthened, as their reports give them."""
    listed = Figures.objects.filter(**{of: pk}).order_by("-run_id")[:LISTED]
    rows = listed.values_list("run", "run__result__users__recovery", "run__result__recovery")
    recoveries = {run: Recovery.from_dict(of_users or own or {}) for run, of_users, own in rows}
    return {run: recovery.in_words for run, recovery in recoveries.items() if recovery.in_doubt}


def context(of: str, pk: int) -> dict[str, object]:
    points = trend.points(Figures.objects.filter(**{of: pk}))
    return {
        "points": points[::-1][:LISTED],
        "summary": trend.summary(points),
        "versions": trend.by_version(points),
        "drawn": trend.drawn(points),
        "total": len(points),
    }
