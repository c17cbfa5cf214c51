"""The live page of a run, the buttons that start and control runs, and the pages of halts and active faults."""

from collections.abc import Callable
from functools import partial

from django.contrib import messages
from django.http import Http404, HttpRequest, HttpResponse, HttpResponseRedirect, JsonResponse
from django.http.response import HttpResponseBase
from django.shortcuts import aget_object_or_404, get_object_or_404, redirect, render
from django.urls import reverse
from django.utils.http import url_has_allowed_host_and_scheme, urlencode
from django.views.decorators.cache import never_cache
from django.views.decorators.http import require_GET, require_http_methods, require_POST

from apps.experiments import newer_versions, offers, risk
from apps.experiments.models import Experiment
from apps.live import events as live
from apps.runs import active_faults, services
from apps.runs.access import log_patterns
from apps.runs.consumers import feed, may_follow
from apps.runs.controls import interventions
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.models import Halt, Run
from apps.targets.models import Target
from engine.errors import BadInput, EngineError
from engine.formats.text import display_word
from engine.undo import Healed

ALL = Run.objects.select_related("version__experiment", "target")


@require_GET
def detail(request: HttpRequest, pk: int) -> HttpResponse:
    """Shows the live page of a run. For a queued run, it also says why the run waits."""
    run = get_object_or_404(ALL, pk=pk)
    context = {"run": run, "page": page_data(run), "waits_for": services.waits_for(run)}
    if run.state == Run.State.QUEUED:
        context["why_waiting"] = services.why_waiting(run)
    return render(request, "runs/detail.html", context)


def page_data(run: Run) -> dict[str, object]:
    """Returns the run and its stored events for the live page's script. The socket delivers those after `last`."""
    events = run.shown_events()
    last = events[-1]["n"] if events else 0
    return {
        "run": {
            "id": run.pk,
            "name": run.name,
            "target": run.target.name,
            "state": run.state,
            "phase": run.phase,
            "verdict": run.verdict,
            "ending": run.ending,
            "headline": run.headline,
            "started_at": run.started_at.isoformat() if run.started_at else None,
        },
        "events": events,
        "last": last,
        "socket": f"/ws/runs/{run.pk}/",
        "stream": reverse("runs:stream", args=[run.pk]),
    }


@require_GET
async def stream(request: HttpRequest, pk: int) -> HttpResponseBase:
    """Streams the events of a run over HTTP, for a browser that can't open the websocket."""
    await aget_object_or_404(Run, pk=pk)
    return live.response(
        feed(pk, live.after(request), request.session), partial(may_follow, request.session, pk)
    )


@require_GET
@never_cache
def logs(request: HttpRequest, pk: int) -> HttpResponse:
    """Returns a run's log lines, grouped into patterns, as JSON. On an error, the live page shows it and asks again."""
    try:
        return JsonResponse(log_patterns.patterns_after(get_object_or_404(Run, pk=pk), live.after(request)))
    except EngineError as error:
        return JsonResponse({"error": str(error)})


@require_GET
def dashboard(request: HttpRequest, pk: int) -> HttpResponse:
    """Redirects to the service's own dashboard, such as Grafana, for the time range of the run."""
    run = get_object_or_404(ALL, pk=pk)
    if not run.dashboard:
        raise Http404
    return redirect(run.dashboard)


@require_POST
def start(request: HttpRequest, pk: int) -> HttpResponse:
    """Handles the Start button: queues a run of the experiment, and redirects to its live page.

    A run that needs a confirmation or an approval leads to that page first. So does a version that the page did not show.
    """
    experiment = get_object_or_404(Experiment, pk=pk)
    newer = newer_versions.find_newer(
        experiment, newer_versions.read_number(request.POST.get("shown_version", ""))
    )
    if newer and not newer.runs_the_same and not experiment.archived:
        return render(request, "experiments/changed.html", {"experiment": experiment, "newer": newer})
    try:
        if confirmation_page := risk.confirm_saved_experiment(
            request, experiment, experiment.get_absolute_url()
        ):
            return confirmation_page
        run = services.request_run(experiment, by=request.user.get_username())
    except ApprovalNeeded as error:
        return redirect(error.approval)
    except EngineError as error:
        messages.error(request, str(error))
        return redirect("experiments:detail", pk=pk)
    return redirect("runs:detail", pk=run.pk)


@require_POST
def start_template(request: HttpRequest, pk: int, name: str) -> HttpResponse:
    """Starts a run of a template on a service. If the template lacks a value, the editor opens to ask for it."""
    target = get_object_or_404(Target, pk=pk)
    try:
        experiment = offers.experiment_from(name, target, request.user)
        back_url = reverse("targets:detail", args=[pk], fragment="templates")
        if confirmation_page := risk.confirm_saved_experiment(request, experiment, back_url):
            return confirmation_page
        run = services.request_run(experiment, by=request.user.get_username())
    except BadInput:
        return redirect(f"{reverse('experiments:add')}?{urlencode({'target': pk, 'template': name})}")
    except ApprovalNeeded as error:
        return redirect(error.approval)
    except EngineError as error:
        messages.error(request, str(error))
        return redirect("targets:detail", pk=pk)
    return redirect("runs:detail", pk=run.pk)


@require_POST
def abort(request: HttpRequest, pk: int) -> HttpResponse:
    """Handles the Abort button: asks the run to roll back and end, and returns to its page."""
    run = get_object_or_404(Run, pk=pk)
    if services.abort(run, request.user.get_username()):
        messages.info(request, "Aborting the run and rolling back its faults.")
    else:
        messages.info(request, "The run has already ended.")
    return redirect("runs:detail", pk=pk)


@require_POST
def note(request: HttpRequest, pk: int) -> HttpResponse:
    """Adds the user's note to the timeline of a run."""
    run, data, by = get_object_or_404(Run, pk=pk), request.POST, request.user.get_username()
    return _respond_to_intervention(
        request, run, lambda: interventions.note(run, data.get("text", ""), by, data.get("at"))
    )


@require_POST
def extend(request: HttpRequest, pk: int) -> HttpResponse:
    """Asks an active run to give a fault or the recovery more time."""
    run, data, by = get_object_or_404(Run, pk=pk), request.POST, request.user.get_username()
    what, length = data.get("what", ""), data.get("seconds", "")
    return _respond_to_intervention(request, run, lambda: interventions.extend(run, what, length, by))


def _respond_to_intervention(request: HttpRequest, run: Run, intervene: Callable[[], None]) -> HttpResponse:
    """Calls `intervene`, which adds a note or more time to a run. Returns to the run's page, with the error if any.

    A script that accepts plain text gets the error's text or an empty response instead.
    """
    is_from_script = request.headers.get("Accept") == "text/plain"
    try:
        intervene()
    except EngineError as error:
        if is_from_script:
            return HttpResponse(str(error), status=400, content_type="text/plain")
        messages.error(request, str(error))
    return HttpResponse(status=204) if is_from_script else redirect("runs:detail", pk=run.pk)


@require_http_methods(["GET", "POST"])
def halt(request: HttpRequest) -> HttpResponse:
    """Shows the page Halt all. A POST halts all experiments and rolls back their faults."""
    if request.method == "GET":
        return _render_halt_page(request)
    try:
        rollbacks = services.halt(request.POST.get("reason", ""), request.user.get_username())
    except EngineError as error:
        return _render_halt_page(request, error)
    messages.success(request, f"All experiments halted. {_describe_rollbacks(rollbacks)}")
    next_url = request.POST.get("next", "")
    if url_has_allowed_host_and_scheme(next_url, {request.get_host()}, require_https=request.is_secure()):
        return HttpResponseRedirect(next_url)  # `redirect` would take a word for the name of a page
    return redirect("runs:halt")


def _render_halt_page(request: HttpRequest, error: EngineError | None = None) -> HttpResponse:
    context = {
        "halts": Halt.objects.all()[:20],
        "hurt": services.active_faults(),
        "running": ALL.filter(state__in=Run.ACTIVE),
        "error": error,
    }
    return render(request, "runs/halt.html", context, status=400 if error else 200)


def _describe_rollbacks(rollbacks: list[Healed]) -> str:
    """Returns the message that tells the user which faults a halt has rolled back."""
    if not rollbacks:
        return (
            "Active faults are being rolled back." if services.active_faults() else "No faults were active."
        )
    return (
        "; ".join(f"{done.record.line}: {display_word(done.state)}, {done.text}" for done in rollbacks) + "."
    )


@require_POST
def resume(request: HttpRequest) -> HttpResponse:
    """Ends the halt, so that new runs can start."""
    if services.resume(request.user.get_username()):
        messages.success(request, "Resumed. New runs can start.")
    else:
        messages.info(request, "Nothing is halted.")
    return redirect("runs:halt")


@require_GET
def hurt(request: HttpRequest) -> HttpResponse:
    """Shows the page Active faults, with the recent rollbacks."""
    context = {
        "healed": active_faults.recently_healed(),
        "states": active_faults.STATES,
    }
    return render(request, "runs/active_faults.html", context)


@require_POST
def heal(request: HttpRequest, record: str) -> HttpResponse:
    """Rolls back the fault whose undo record has the id `record`, and shows the outcome."""
    try:
        fault = active_faults.heal(record)
    except EngineError as error:
        messages.error(request, str(error))
        return redirect("runs:hurt")
    if fault is None:
        messages.info(request, "Already rolled back.")
    elif fault.state == "clean":
        messages.success(request, f"{fault.line}: {display_word(fault.state)}, {fault.text}.")
    else:
        messages.error(request, f"{fault.line}: {display_word(fault.state)}, {fault.text}.")
    return redirect("runs:hurt")


@require_POST
def acknowledge(request: HttpRequest, record: str) -> HttpResponse:
    """Marks a fault as resolved manually. `record` is the id of its undo record."""
    try:
        closed = active_faults.acknowledge(record, request.user.get_username())
    except EngineError as error:
        messages.error(request, str(error))
    else:
        messages.info(request, f"{closed.line}: {closed.text}." if closed else "Already resolved.")
    return redirect("runs:hurt")
