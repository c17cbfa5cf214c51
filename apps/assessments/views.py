from collections.abc import Callable
from dataclasses import replace

from django.contrib import messages
from django.db.models import Q
from django.http import Http404, HttpRequest, HttpResponse, QueryDict
from django.shortcuts import get_object_or_404, redirect, render
from django.utils.http import url_has_allowed_host_and_scheme
from django.views.decorators.http import require_http_methods, require_POST, require_safe

from apps import paging
from apps.assessments import _watching, pages, pages_charts, pages_plan, paper, services
from apps.assessments.models import Assessment, Finding
from apps.runs.filters import number
from apps.runs.models import Run
from apps.targets import _call_views, calls
from apps.targets.models import Target
from engine.assessment import formats
from engine.assessment.plan_parts import DEFECTS, FINDINGS, PART, Options
from engine.errors import EngineError, Refused

FILES: dict[str, tuple[str, str, Callable[[Assessment], str | bytes]]] = {
    "pdf": (".pdf", "application/pdf", paper.as_pdf),
    "markdown": (".md", "text/markdown; charset=utf-8", lambda a: formats.markdown(services.report_of(a))),
    "json": (".json", "application/json", lambda a: formats.as_json(services.report_of(a))),
    "junit": (".junit.xml", "application/xml", lambda a: formats.junit(services.report_of(a))),
    "sarif": (".sarif", "application/sarif+json", lambda a: formats.sarif(services.report_of(a))),
}


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    rows = Assessment.objects.filter(finding=None).select_related("target__environment").defer("plan")
    listing = paging.listing(rows, request.GET, "target__name", "target__environment__name")
    return render(request, "assessments/list.html", {"listing": listing})


@require_http_methods(["GET", "HEAD", "POST"])
def plan(request: HttpRequest, pk: int) -> HttpResponse:
    """Shows the plan, and starts its selected steps. htmx posts each change of the form, to show its effect."""
    target = get_object_or_404(Target.objects.select_related("environment"), pk=pk)
    given = request.POST or request.GET
    starts = request.method == "POST" and "HX-Request" not in request.headers
    fail_on = FINDINGS if given.get("fail_on") == FINDINGS else DEFECTS
    options = Options(
        tuple(given.getlist("only")),
        "tipping_point" in given and "quick" not in given,
        "restart" in given,
        fail_on=fail_on,
        quick="quick" in given,
    )
    selected = _keys(given, "step")
    unselected = set(_keys(given, "offered")) - set(selected)
    context: dict[str, object] = {"target": target, "options": options, "latest": services.latest(target)}
    context["is_watched"] = calls.is_fresh(target)
    try:
        if starts and unselected and not selected:
            context["error"] = "Select at least one step."
        elif starts:
            chosen = replace(options, only=tuple(key + PART for key in selected)) if unselected else options
            prepared, offered = services.prepare(target, chosen, request.user), _keys(given, "offered")
            if offered and any(
                step.reach and step.whole not in {*offered, *(key.partition(PART)[0] for key in offered)}
                for step in prepared.plan.steps
            ):
                raise Refused(
                    "Assessment not started: the plan has a new step.", "Check the plan, and start again."
                )
            typed = given.get("confirm", "")
            return redirect(
                services.begin(target, chosen, by=request.user, confirmation=typed, prepared=prepared)
            )
    except EngineError as error:
        context["error"] = str(error)
    try:
        context |= pages_plan.context(services.preview(target, options, by=request.user), unselected)
    except EngineError as error:
        context["error"] = str(error)
    return render(request, "assessments/plan.html", context, status=400 if starts else 200)


@require_POST
def watch(request: HttpRequest, pk: int) -> HttpResponse:
    """The plan's page asks for this once it is shown, since watching takes a moment."""
    target = get_object_or_404(Target.objects.select_related("environment"), pk=pk)
    _watching.watch(target)
    return _call_views.part(request, target, has_changed=bool(target.seen_calls.get("calls")))


def _keys(given: QueryDict, field: str) -> tuple[str, ...]:
    return tuple(key for value in given.getlist(field) for key in value.splitlines())


def _assessment(pk: int) -> Assessment:
    rows = Assessment.objects.select_related("target__environment", "finding")
    assessment: Assessment = get_object_or_404(rows, pk=pk)
    return assessment


@require_safe
def detail(request: HttpRequest, pk: int) -> HttpResponse:
    return render(request, "assessments/detail.html", pages.context(_assessment(pk)))


@require_safe
def progress(request: HttpRequest, pk: int) -> HttpResponse:
    """The progress alone, or the whole assessment where more has changed since the page has `seen` it."""
    assessment = _assessment(pk)
    now = pages.progress(assessment)
    if now["seen"] == request.GET.get("seen"):
        return render(request, "assessments/_progress.html", now)
    response = render(request, "assessments/_assessment.html", pages.context(assessment))
    response["HX-Retarget"] = "#assessment"
    return response


@require_safe
def export(request: HttpRequest, pk: int, form: str) -> HttpResponse:
    if form not in FILES:
        raise Http404
    ending, media, make = FILES[form]
    try:
        response = HttpResponse(make(_assessment(pk)), content_type=media)
    except EngineError as error:
        return render(request, "error.html", {"status": 409, "message": str(error)}, status=409)
    response["Content-Disposition"] = f'attachment; filename="assessment-{pk}{ending}"'
    return response


def _act(request: HttpRequest, pk: int, action: Callable[..., object]) -> HttpResponse:
    assessment = _assessment(pk)
    try:
        action(assessment, request.user)
    except EngineError as error:
        messages.error(request, str(error))
    return redirect(assessment)


@require_POST
def stop(request: HttpRequest, pk: int) -> HttpResponse:
    return _act(request, pk, services.stop)


@require_POST
def resume(request: HttpRequest, pk: int) -> HttpResponse:
    return _act(request, pk, services.resume)


@require_POST
def restart(request: HttpRequest, pk: int) -> HttpResponse:
    return _act(request, pk, services.restart)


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
