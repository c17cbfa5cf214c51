from django.contrib import messages
from django.db.models import Q
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.utils.http import url_has_allowed_host_and_scheme
from django.views.decorators.http import require_POST, require_safe

from apps import paging
from apps.assessments import pages, pages_charts, services
from apps.assessments.models import Finding
from apps.runs.filters import number
from apps.runs.models import Run
from apps.targets.models import Target
from engine.errors import EngineError


@require_safe
def findings(request: HttpRequest) -> HttpResponse:
    """The findings in one state, of all services or of one."""
    state = request.GET.get("state", "")
    state = state if state in Finding.State.values else Finding.State.OPEN
    rows, service = Finding.objects.filter(state=state).select_related("target"), None
    if "service" in request.GET:
        service = get_object_or_404(Target, pk=number(request.GET["service"]))
        rows = rows.filter(Q(target=service) | Q(service=service) | Q(dependency=service))
    listing = paging.listing(rows, request.GET, "target__name", keep=("state", "service"))
    cards = [pages.Card(row.shown, row) for row in listing.rows]
    runs = Run.objects.filter(pk__in=[row.run_id for row in listing.rows])
    linked = set(map(str, runs.values_list("pk", flat=True)))
    context = {"listing": listing, "cards": cards, "state": state, "service": service, "linked": linked}
    return render(request, "assessments/findings.html", {**context, "states": Finding.State.choices})


@require_safe
def finding(request: HttpRequest, pk: int) -> HttpResponse:
    row = get_object_or_404(Finding.objects.select_related("target__environment"), pk=pk)
    found = row.shown
    card = pages.Card(found, row, pages_charts.drawings([found]).get(found.key))
    linked = {found.run} if Run.objects.filter(pk=row.run_id).exists() else set()
    context = {"row": row, "finding": found, "card": card, "linked": linked}
    return render(request, "assessments/finding.html", context)


@require_POST
def again(request: HttpRequest, pk: int) -> HttpResponse:
    row = get_object_or_404(Finding, pk=pk)
    try:
        return redirect(services.run_again(row, request.user))
    except EngineError as error:
        messages.error(request, str(error))
    return _back(request, row)


@require_POST
def accept(request: HttpRequest, pk: int) -> HttpResponse:
    row = get_object_or_404(Finding, pk=pk)
    try:
        services.accept(row, request.POST.get("reason", ""), request.user)
        messages.success(request, "Finding accepted.")
    except EngineError as error:
        messages.error(request, str(error))
    return _back(request, row)


@require_POST
def reopen(request: HttpRequest, pk: int) -> HttpResponse:
    row = get_object_or_404(Finding, pk=pk)
    try:
        services.reopen(row, request.user)
        messages.success(request, "Finding reopened.")
    except EngineError as error:
        messages.error(request, str(error))
    return _back(request, row)


def _back(request: HttpRequest, row: Finding) -> HttpResponse:
    """To the top of the page with the form, where the message is."""
    back = request.headers.get("Referer", "")
    is_ours = url_has_allowed_host_and_scheme(back, request.get_host())
    return redirect(back if is_ours else row.get_absolute_url())
