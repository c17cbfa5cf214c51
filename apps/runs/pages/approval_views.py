"""Approvals: what waits for one, and the page on which it is given or refused."""

from django.contrib import messages
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods, require_POST, require_safe

from apps import paging
from apps.experiments.editor_page.editor import drawing_of
from apps.runs import gate, services
from apps.runs.controls import approvals
from apps.runs.models import Approval
from apps.targets.services import cache_lookups, service_named
from engine.errors import BadInput, EngineError

ALL = Approval.objects.select_related("version__experiment__target__environment", "run")
SEARCHED = ("version__experiment__name", "version__experiment__target__name", "requested_by", "decided_by")


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    return render(request, "runs/approvals.html", {"listing": paging.listing(ALL, request.GET, *SEARCHED)})


@require_http_methods(["GET", "HEAD", "POST"])
@cache_lookups()
def detail(request: HttpRequest, pk: int) -> HttpResponse:
    """POST gives the approval. That of an assessment is shown on the page with its plan."""
    approval, error = get_object_or_404(ALL, pk=pk), ""
    if request.method == "POST":
        try:
            run = services.approve(approval, request.user.get_username(), request.POST.get("confirm", ""))
        except BadInput as problem:
            error = " ".join(p.message for p in problem.problems)
        except EngineError as refusal:
            error = str(refusal)
        else:
            if run:
                return redirect(run)
        approval.refresh_from_db()
    if approval.assessment_id:
        if error:
            messages.error(request, error)
        return redirect("assessments:detail", approval.assessment_id)
    own = approval.requested_by == request.user.get_username()
    context = {"approval": approval, "error": error, "own": own, **_plan(approval)}
    if approval.waiting and not error:
        context["obstacle"] = _obstacle(approval)
    return render(request, "runs/approval.html", context, status=400 if error else 200)


def _obstacle(approval: Approval) -> str:
    """Returns why the run could not start if it were approved now, or ""."""
    try:
        gate.check(gate.Request.from_approval(approval))
    except EngineError as error:
        return str(error)
    return ""


def _plan(approval: Approval) -> dict[str, object]:
    target = approval.version.experiment.target
    try:
        return {
            "drawing": drawing_of(
                approval.version.to_engine(), service_named(target.name, target.environment.name) or target
            )
        }
    except BadInput as error:
        return {"problems": error.problems}


@require_POST
def refuse(request: HttpRequest, pk: int) -> HttpResponse:
    approval = get_object_or_404(ALL, pk=pk)
    try:
        approvals.refuse(approval, request.user.get_username())
    except EngineError as error:
        messages.error(request, str(error))
    else:
        what = "assessment" if approval.assessment_id else "run"
        messages.success(request, f"Refused. The {what} will not start.")
    return redirect(approval)
