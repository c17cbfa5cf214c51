from collections.abc import Callable
from dataclasses import replace
from functools import partial

from django.contrib import messages
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods, require_POST, require_safe

from apps import paging
from apps.assessments import _watching, page, services
from apps.assessments._finding_views import accept as accept
from apps.assessments._finding_views import finding as finding
from apps.assessments._finding_views import findings as findings
from apps.assessments._finding_views import reopen as reopen
from apps.assessments._finding_views import verify_fix as verify_fix
from apps.assessments.models import Assessment
from apps.assessments.options import limit_to_changes
from apps.assessments.page import data_loss, selected_steps, traced
from apps.assessments.page_parts import files, pages, pages_plan
from apps.assessments.planning import problems_of_command
from apps.assessments.steps import from_terminal
from apps.experiments.risk import CONFIRMED
from apps.targets import access as _access
from apps.targets import calls
from apps.targets.models import Target
from apps.targets.seen import call_views
from apps.targets.templatetags.service_names import application_name
from engine.assessment.cluster import failover_command
from engine.assessment.plan_parts import DEFECTS, FINDINGS, PART, Options
from engine.assessment.plans.data_loss import NeedsConsent
from engine.errors import BadInput, EngineError, Refused
from engine.host.process_tracking import host_snapshot

BUDGETS = {
    "": "All calls",
    "0s": "Only changed calls",
    "2m": "Changed calls, and 2 min of others",
    "10m": "Changed calls, and 10 min of others",
}


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    rows = Assessment.objects.filter(finding=None).select_related("target__environment").defer("plan")
    listing = paging.listing(rows, request.GET, "target__name", "target__environment__name")
    return render(
        request, "assessments/list.html", {"listing": listing, "refusals": from_terminal.list_refusals()}
    )


@require_http_methods(["GET", "HEAD", "POST"])
def plan(request: HttpRequest, pk: int) -> HttpResponse:
    """Shows the plan, and starts its selected steps. htmx posts each change of the form, to show its effect.

    If a host is slow to answer, the page first shows only the nodes, and then loads its plan with `wait`.
    """
    target = get_object_or_404(Target.objects.select_related("environment"), pk=pk)
    given = request.POST or request.GET
    starts = request.method == "POST" and "HX-Request" not in request.headers
    fail_on = FINDINGS if given.get("fail_on") == FINDINGS else DEFECTS
    options = Options(
        tuple(given.getlist("only")),
        "tipping_point" in given and "quick" not in given,
        "restart" in given or (request.method != "POST" and not _may_be_production(target)),
        fail_on=fail_on,
        quick="quick" in given,
        allow_data_loss=request.method == "POST" and "allow_data_loss" in given,  # no link preselects it
        like=given.get("like", "").strip().replace("\0", ""),
        locks="locks" in given,
    )
    typed_command = request.POST.get("failover_command", "").strip()  # no link fills it in
    command, command_error = _read_failover_command(typed_command, request)
    options = replace(options, failover_command=command)
    budget, budget_error = given.get("budget", ""), ""
    try:
        options = limit_to_changes(options, target, budget) if budget else options
    except BadInput as error:
        budget_error = error.problems[0].message
    steps = selected_steps.read_selection(given, target.name)
    context: dict[str, object] = {"target": target, "options": options, "latest": services.latest(target)}
    context["is_watched"] = calls.is_fresh(target)
    context |= {"typed_command": typed_command, "command_error": command_error}
    context |= {"budget": budget, "budgets": BUDGETS, "budget_error": budget_error}
    context["version"] = version = request.POST.get("version", "")
    try:
        if starts and command_error:
            context["error"] = "Assessment not started: the failover command can't be used."
        elif starts and budget_error:
            context["error"] = f"Assessment not started. {budget_error}"
        elif starts and steps.offered and not steps.selected:
            context["error"] = "Select at least one step."
        elif starts:
            chosen = steps.options_to_run(options)
            prepared, offered = services.prepare(target, chosen, request.user), steps.offered
            if offered and any(
                (step.reach or step.writes_data)
                and step.whole not in {*offered, *(key.partition(PART)[0] for key in offered)}
                for step in prepared.plan.steps
            ):
                raise Refused(
                    "Assessment not started: the plan has a new step.", "Check the plan, and start again."
                )
            typed = given.get("confirm", "")
            return redirect(
                services.begin(
                    target,
                    chosen,
                    by=request.user,
                    confirmation=typed,
                    prepared=prepared,
                    target_version=version,
                )
            )
    except EngineError as error:
        context["error"] = str(error)
    context["application"] = application_name(target)
    is_late_load = request.method != "POST" and "wait" in given
    try:
        with host_snapshot.taken():  # so that each remote node is tried once
            access = context["access"] = _access.card(target, request.user, waits=is_late_load)
            if access and access["is_slow"] and request.method != "POST" and not is_late_load:
                return render(request, "assessments/plan.html", context | {"loads_late": True})
            context |= page.store_choices(target)
            offer = services.preview(target, steps.options_to_show(options), by=request.user)
            context |= pages_plan.plan_context(offer, steps.unselected_keys(options))
            unmarked = data_loss.find_unmarked(offer, target)
            context["markable"] = [row for row in unmarked if request.user.has_perm("accounts.edit", row)]
    except EngineError as error:
        context["error"] = str(error)
    return render(request, "assessments/plan.html", context, status=400 if starts else 200)


@require_POST
def watch(request: HttpRequest, pk: int) -> HttpResponse:
    """Records the service's calls. The plan's page asks for this after loading, as it takes a moment."""
    target = get_object_or_404(Target.objects.select_related("environment"), pk=pk)
    _watching.watch_calls(target)
    return call_views.render_offers(request, target, has_changed=bool(target.seen_calls.get("calls")))


@require_POST
def mark_stateless(request: HttpRequest, pk: int) -> HttpResponse:
    """Marks the service as stateless, and tells the plan's page to plan again."""
    target = get_object_or_404(Target, pk=pk)
    target.stateless = True
    target.save(update_fields=["stateless", "updated_at"])
    return HttpResponse(status=204, headers={"HX-Trigger": "service-marked"})


def _read_failover_command(typed: str, request: HttpRequest) -> tuple[str, str]:
    """Returns the failover command and "", or else "" and why it can't be used."""
    try:
        command = failover_command.read_command(typed)
        problems = problems_of_command(command, request.user)
    except BadInput as error:
        return "", error.problems[0].message
    return ("", f"Can't run the command: {problems[0].message}.") if problems else (command, "")


def _may_be_production(target: Target) -> bool:
    return target.environment.guarded or "prod" in target.environment.name.lower()


def _get_assessment(pk: int) -> Assessment:
    rows = Assessment.objects.select_related("target__environment", "finding")
    assessment: Assessment = get_object_or_404(rows, pk=pk)
    return assessment


@require_safe
def detail(request: HttpRequest, pk: int) -> HttpResponse:
    assessment = _get_assessment(pk)
    links = [(link, request.build_absolute_uri(link.get_absolute_url())) for link in assessment.shares.all()]
    return render(request, "assessments/detail.html", pages.page_context(assessment) | {"shares": links})


@require_safe
def progress(request: HttpRequest, pk: int) -> HttpResponse:
    """Renders the progress for htmx, or the whole assessment if the page's hash `seen` is out of date.

    With `calls`, an event number, it renders the table of calls if that has changed since the event.
    """
    assessment = _get_assessment(pk)
    if "calls" in request.GET:
        run = traced.tracing_run(assessment)
        if run is None or str(traced.last_change(run)) == request.GET["calls"]:
            return HttpResponse(status=204)
        return render(request, "assessments/results/_traced.html", pages.live_calls(assessment, run))
    now = pages.progress_context(assessment)
    if now["seen"] == request.GET.get("seen"):
        return render(request, "assessments/progress/_progress.html", now)
    response = render(request, "assessments/_assessment.html", pages.page_context(assessment))
    response["HX-Retarget"] = "#assessment"
    return response


@require_safe
def export(request: HttpRequest, pk: int, form: str) -> HttpResponse:
    return files.download_file(request, _get_assessment(pk), form)


def _perform_action(request: HttpRequest, pk: int, action: Callable[..., object]) -> HttpResponse:
    assessment = _get_assessment(pk)
    try:
        action(assessment, request.user)
    except NeedsConsent as error:
        return data_loss.render_consent_page(request, error, assessment.get_absolute_url())
    except EngineError as error:
        messages.error(request, str(error))
    return redirect(assessment)


@require_POST
def stop(request: HttpRequest, pk: int) -> HttpResponse:
    return _perform_action(request, pk, services.stop)


@require_POST
def resume(request: HttpRequest, pk: int) -> HttpResponse:
    return _perform_action(request, pk, partial(services.resume, allow_data_loss=CONFIRMED in request.POST))


@require_POST
def run_remaining(request: HttpRequest, pk: int) -> HttpResponse:
    typed, is_allowed = request.POST.get("confirm", ""), CONFIRMED in request.POST
    return _perform_action(
        request, pk, partial(services.run_remaining, confirmation=typed, allow_data_loss=is_allowed)
    )


@require_POST
def restart(request: HttpRequest, pk: int) -> HttpResponse:
    return _perform_action(request, pk, services.restart)
