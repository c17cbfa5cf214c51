"""The list of findings, and the page of one."""

from django.contrib import messages
from django.db.models import Count, Exists, OuterRef
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.utils.http import url_has_allowed_host_and_scheme
from django.views.decorators.http import require_POST, require_safe

from apps import paging
from apps.assessments import finding_list, services
from apps.assessments.finding_list.comparison import before_and_after
from apps.assessments.models import Finding, FindingEvent
from apps.assessments.page import data_loss, traced
from apps.assessments.page_parts import pages, pages_charts
from apps.experiments import outgoing, risk
from apps.experiments.models import Experiment
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.models import Run
from apps.runs.pages.filters import number
from apps.targets.models import Target
from engine.assessment.plans.data_loss import NeedsConsent
from engine.assessment.result import Finding as Found
from engine.assessment.signs.proof import situations
from engine.errors import BadInput, EngineError

ALL = Finding.objects.select_related("target__environment", "assignee")
State = Finding.State


@require_safe
def findings(request: HttpRequest) -> HttpResponse:
    """Lists the findings in one state, optionally only those of one service or of the reader."""
    finding_list.store_unread_runs()
    asked, rows, service, related = request.GET, ALL.all(), None, 0
    state = asked["state"] if asked.get("state") in State.values else State.OPEN
    if is_mine := asked.get("assignee") == "me":
        rows = rows.filter(assignee=request.user)
    if "service" in asked:
        service = get_object_or_404(Target, pk=number(asked["service"]))
        rows = rows.filter(finding_list.involves_service(service))
        if "related" not in asked:
            related = rows.filter(state=state).exclude(finding_list.owned_by(service)).count()
            rows = rows.filter(finding_list.owned_by(service))
    counts = dict(
        rows.order_by()
        .values_list("state")
        .annotate(number=Count(finding_list.habit_expression(), distinct=True))
    )
    back = FindingEvent.objects.filter(finding=OuterRef("pk"), kind=FindingEvent.Kind.BACK)
    order = ("-closed_at",) if state == State.CLOSED else ("is_risk", "-harm")
    rows = rows.filter(state=state).annotate(is_back=Exists(back)).order_by(*order, "pk")
    listing = paging.listing(rows, asked, "target__name", keep=("state", "service", "related", "assignee"))
    context = {
        "listing": listing,
        "habits": [
            [pages.Card(row.shown, row) for row in own] for own in finding_list.group_by_habit(listing.rows)
        ],
        "total": min(listing.total, counts.get(state, 0)),
        "state": state,
        "states": [(value, label, counts.get(value, 0)) for value, label in State.choices],
        "service": service,
        "related": related,
        "is_mine": is_mine,
        "linked": _visible_run_ids([row.run_id for row in listing.rows]),
    }
    return render(request, "assessments/findings.html", context)


def _visible_run_ids(runs: list[int | None]) -> set[int]:
    return set(Run.objects.filter(pk__in=runs).values_list("pk", flat=True))


@require_safe
def finding(request: HttpRequest, pk: int) -> HttpResponse:
    """Shows a finding, or only its banner when htmx polls during a verification.

    The page reloads when the verification ends.
    """
    row = get_object_or_404(ALL, pk=pk)
    found, verification = row.shown, finding_list.latest_verification(row)
    context = {"row": row, "finding": found, "verification": verification}
    if "progress" in request.GET:
        if verification and verification.is_active:
            return render(request, "assessments/findings/_verification.html", context)
        return HttpResponse(headers={"HX-Refresh": "true"})
    sides, history = before_and_after(row), list(row.history.all())
    context |= {
        "card": pages.Card(found, row, None if sides else pages_charts.drawings([found]).get(found.key)),
        "sides": sides,
        "situation": situations.SITUATIONS.get(situations.situation_needed(found)),
        "command": traced.verify_command(row.target.label, row.key) if found.shown_by else "",
        "call_map": finding_list.call_path(row),
        "history": history,
        "runs": _visible_run_ids([row.run_id, *(event.run_id for event in history)]),
        "owner": Target.objects.filter(pk=row.service_id).first(),
        "experiment": Experiment.objects.filter(pk=row.experiment_id).first(),
        "people": finding_list.assignable_users(row),
    }
    return render(request, "assessments/finding.html", context)


@require_POST
def verify_fix(request: HttpRequest, pk: int) -> HttpResponse:
    """Starts the tests that showed the finding, after any confirmation that they need."""
    row = get_object_or_404(ALL, pk=pk)
    try:
        if question := _ask_about_data_risk(request, row):
            return question
        finding_list.verify(row, request.user, allow_data_loss=risk.CONFIRMED in request.POST)
    except ApprovalNeeded as error:
        return redirect(error.approval)
    except NeedsConsent as error:
        return data_loss.render_consent_page(request, error, row.get_absolute_url())
    except EngineError as error:
        messages.error(request, str(error))
    return redirect(row)


def _ask_about_data_risk(request: HttpRequest, row: Finding) -> HttpResponse | None:
    """Returns a confirmation page if the tests to repeat put data at risk, or else None.

    It asks each time, and for all tests at once: the person who verifies a fix may never have seen them.
    """
    assessed, experiments = finding_list.tests_to_repeat(row)
    versions = [(each.current, each.target, False) for each in experiments if each.current]
    if assessed and (run := Run.objects.filter(pk=assessed.run_id).first()):
        versions.insert(0, (run.version, run.target, Found.from_dict(assessed.data).may_lose_data))
    risks: list[risk.Risk] = []
    for version, target, may_lose_data in versions:
        risks += risk.risks_to_confirm(
            outgoing.bind_services(version.to_engine(), target), target, may_lose_data=may_lose_data
        )
    return risk.ask_to_confirm(request, risks, row.get_absolute_url())


@require_POST
def assign(request: HttpRequest, pk: int) -> HttpResponse:
    row = get_object_or_404(ALL, pk=pk)
    try:
        finding_list.assign(row, request.POST.get("assignee"), request.user)
        messages.success(request, f"Assigned to {row.assignee}." if row.assignee else "Assignee removed.")
    except EngineError as error:
        messages.error(request, str(error))
    return redirect(row)


@require_POST
def accept(request: HttpRequest, pk: int) -> HttpResponse:
    row = get_object_or_404(Finding, pk=pk)
    try:
        services.accept(row, request.POST.get("reason", ""), request.user)
        messages.success(request, "Finding accepted.")
    except BadInput as error:
        messages.error(request, error.problems[0].message)
    except EngineError as error:
        messages.error(request, str(error))
    return _redirect_back(request, row)


@require_POST
def reopen(request: HttpRequest, pk: int) -> HttpResponse:
    row = get_object_or_404(Finding, pk=pk)
    try:
        services.reopen(row, request.user)
        messages.success(request, "Finding reopened.")
    except EngineError as error:
        messages.error(request, str(error))
    return _redirect_back(request, row)


def _redirect_back(request: HttpRequest, row: Finding) -> HttpResponse:
    """Redirects to the top of the page with the form, where the message is."""
    back = request.headers.get("Referer", "")
    is_ours = url_has_allowed_host_and_scheme(back, request.get_host())
    return redirect(back if is_ours else row.get_absolute_url())
