from django.contrib import messages
from django.db.models import Count, QuerySet
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods, require_POST, require_safe

from apps.audit import versions
from apps.targets import access as _access
from apps.targets import backends, discovery, ownership, services, team_choice, uses
from apps.targets.documents import alert_labels
from apps.targets.forms import TargetForm
from apps.targets.models import Target
from apps.targets.node_checks import health
from apps.targets.pages import grouped_list
from engine.errors import BadInput, EngineError, Refused

page = require_http_methods(["GET", "HEAD", "POST"])


def _targets() -> QuerySet[Target]:
    return Target.objects.select_related("environment").prefetch_related("nodes", "depends_on", "needed_by")


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    return render(request, "targets/list.html", grouped_list.context(request.GET))


@require_safe
def detail(request: HttpRequest, pk: int) -> HttpResponse:
    target = get_object_or_404(_targets().annotate(journey_count=Count("journeys")), pk=pk)
    context = {
        "target": target,
        "experiments": target.experiments.listed(),
        "runs": target.runs.listed().select_related("version__experiment")[:8],
        "asked": f"service={pk}",
        "health": health.context(target),
        "update": backends.offered_update(target),
        "takes_journeys": target.kind in ("http", "grpc") or target.journey_count,
    }
    return render(request, "targets/detail.html", context)


@require_safe
def collisions(request: HttpRequest) -> HttpResponse:
    """Banners for administrators, without the page around them. `service` limits them to one service."""
    key = request.GET.get("service")
    found = [one for one in ownership.collisions() if key in (None, str(one.first.pk), str(one.second.pk))]
    return render(request, "targets/collisions/_collisions.html", {"collisions": found})


@page
def add(request: HttpRequest) -> HttpResponse:
    return _edit(request, None)


@page
def edit(request: HttpRequest, pk: int) -> HttpResponse:
    return _edit(request, get_object_or_404(_targets(), pk=pk))


def _edit(request: HttpRequest, target: Target | None) -> HttpResponse:
    proposed = None if target else discovery.proposed(discovery.read(request.GET.get("service", "")))
    form = TargetForm(request.POST if request.method == "POST" else None, instance=target, proposed=proposed)
    status = 400 if form.is_bound else 200
    try:
        if saved := save(request, form, target):
            return redirect("targets:detail", saved.pk)
    except versions.Stale:
        status = 409
    access = _access.card(target, request.user) if target else None
    context = {
        "form": form,
        "target": target,
        "by_hand": target or proposed or form.is_bound,
        "access": access,
        "uses": uses.uses_of(target) if target else None,
    }
    return render(request, "targets/edit.html", context, status=status)


def save(request: HttpRequest, form: TargetForm, target: Target | None = None) -> Target | None:
    """Stores the service of a form that was sent; None where the form shows what is wrong. Raises Stale."""
    former_name = target.name if target else ""
    if not (form.is_bound and form.is_valid()):
        return None
    try:
        force = form.cleaned_data["force"]
        saved = services.save_target(
            form.data_of_target(),
            instance=target,
            force=force,
            by=request.user,
            from_form=True,
            former_names={row.cleaned_data["name"]: row.initial["name"] for row in form.rows if row.initial},
            may_break="break" in request.POST,
            version=versions.posted_version(request),
        )
    except versions.Stale:
        raise
    except uses.WouldBreak as error:
        assert target
        target.refresh_from_db()
        form.would_break = error.uses
        return None
    except (BadInput, Refused) as error:
        form.blame(error)
        return None
    messages.success(request, f"{saved.name} {'saved' if target else team_choice.describe_addition(saved)}.")
    if warning := alert_labels.warn_of_former_name(saved, former_name):
        messages.warning(request, warning)
    return saved


@require_POST
def backend(request: HttpRequest, pk: int) -> HttpResponse:
    target, shown = get_object_or_404(_targets(), pk=pk), request.POST.get("shown", "")
    try:
        services.update_backend(target, shown, request.user)
    except BadInput as error:
        messages.error(request, f"{target.name} not updated: {error.problems[0].message}")
    except EngineError as error:
        messages.error(request, str(error))
    else:
        messages.success(request, f"{target.name} updated.")
    return redirect("targets:detail", pk)


@require_POST
def check(request: HttpRequest, pk: int) -> HttpResponse:
    target = get_object_or_404(_targets(), pk=pk)
    try:
        context = {"target": target, "seen": services.check_target(target)}
        context["incomplete"] = services.why_incomplete(target)
    except EngineError as error:
        context = {"target": target, "error": str(error)}
    if not request.htmx:
        return render(request, "targets/check.html", context)
    return render(request, "targets/_check.html", context)


@page
def delete(request: HttpRequest, pk: int) -> HttpResponse:
    target = get_object_or_404(_targets(), pk=pk)
    usage = uses.uses_of(target)
    runs = (
        target.runs.listed().values_list("archived").order_by("archived").annotate(Count("pk", distinct=True))
    )
    context: dict[str, object] = {"target": target, "uses": usage, "runs": runs}
    try:
        if request.method != "POST":
            services.refuse_deletion(target)
            return render(request, "targets/delete.html", context)
        services.delete_target(target, request.user)
    except Refused as error:
        status = 409 if request.method == "POST" else 200
        return render(request, "targets/delete.html", context | {"refusal": error}, status=status)
    messages.add_message(
        request, messages.WARNING if usage else messages.SUCCESS, usage.after_deleting(target)
    )
    return redirect("targets:list")
