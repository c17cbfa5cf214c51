import secrets
import time

from django.contrib import messages
from django.db.models import QuerySet
from django.http import Http404, HttpRequest, HttpResponse, JsonResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.urls import reverse
from django.views.decorators.cache import never_cache
from django.views.decorators.http import require_http_methods, require_POST, require_safe

from apps import deletions, paging
from apps.experiments import as_tests, newer_versions, offers, outgoing, services
from apps.experiments.editor_page import kept_drafts
from apps.experiments.editor_page.choices import find_target
from apps.experiments.editor_page.editor import Editor, drawing_of
from apps.experiments.foreign import ImportForm, to_chaos_toolkit
from apps.experiments.library import Library
from apps.experiments.models import LISTED, Experiment, ExperimentVersion, SavedTemplate, with_last_runs
from apps.targets.applications import members_of
from apps.targets.models import Target
from apps.targets.services import cache_lookups, service_named
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.experiment import Experiment as Definition
from engine.experiment import plugins
from engine.experiment.documents import ExperimentDocument
from engine.experiment.search import why_not_searchable
from engine.formats.text import document_changes
from engine.inspection import catalogue

page = require_http_methods(["GET", "HEAD", "POST"])


def _experiments() -> QuerySet[Experiment]:
    return Experiment.objects.select_related("target")


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    archived = "archived" in request.GET
    rows = _experiments().filter(LISTED, archived=archived)
    listing = paging.listing(rows, request.GET, "name", "target__name", keep=("archived",))
    context = {
        "listing": listing,
        "experiments": with_last_runs(listing.rows),
        "archived": archived,
        "kept": kept_drafts.find_draft(request, None, request.path),
        "any_archived": Experiment.objects.filter(LISTED, archived=True).exists(),
        "any_target": Target.objects.exists(),
    }
    return render(request, "experiments/list.html", context)


@require_safe
def faults(request: HttpRequest) -> HttpResponse:
    """The fault library."""
    context = {
        "library": Library.of(request.GET),
        "services": [service.label for service in Target.objects.only("name")],
        "drivers": catalogue.entries("drivers"),
        "plugins": plugins.loaded_plugins(),
        "skipped": plugins.skipped_plugins(),
    }
    return render(request, "experiments/faults.html", context)


@require_safe
def plug_in(request: HttpRequest, family: str, name: str) -> HttpResponse:
    """The page of a fault or a driver."""
    entry = next((entry for entry in catalogue.entries(family) if entry.name == name), None)
    if entry is None:
        raise Http404
    context = {"entry": entry, "fault": family == "faults", "nodes": catalogue.NODES_PARAMETER}
    return render(request, "experiments/plug_in.html", context)


@require_safe
@cache_lookups()
def detail(request: HttpRequest, pk: int) -> HttpResponse:
    experiment = get_object_or_404(_experiments(), pk=pk)
    version, current = _asked_version(request, experiment), experiment.current
    service = experiment.target if version is None or version == current else version.service
    before = version and experiment.versions.filter(number__lt=version.number).first()
    context = {
        "experiment": experiment,
        "version": version,
        "before": before,
        "changes": document_changes(before.text, version.text) if before and version else [],
        "current": current,
        "versions": experiment.versions.all()[:50],
        "runs": experiment.runs[:20],
        "service": service,
        "is_searchable": version is not None and _is_searchable(version),
        **_plan(version, service and (service_named(service.name, service.environment.name) or service)),
    }
    return render(request, "experiments/detail.html", context)


def _asked_version(request: HttpRequest, experiment: Experiment) -> ExperimentVersion | None:
    """The version that the query names, or else the newest."""
    if number := request.GET.get("version", ""):
        return get_object_or_404(experiment.versions, number=newer_versions.read_number(number) or 0)
    return experiment.current


def _is_searchable(version: ExperimentVersion) -> bool:
    try:
        faults = Definition.from_dict(version.document).faults
    except BadInput:
        return False
    return bool(faults) and not why_not_searchable(faults)


def _plan(version: ExperimentVersion | None, target: Target | None) -> dict[str, object]:
    if version is None:
        return {}
    if lost := version.followed().lost:
        return {"problems": [Problem("", sentence) for sentence in lost]}
    if target is None:
        return {"problems": [Problem("", "Its service belongs to another team.")]}
    try:
        return {"drawing": drawing_of(Definition.from_dict(version.present_document), target)}
    except BadInput as error:
        return {"problems": error.problems}


@require_safe
def document(request: HttpRequest, pk: int, number: int) -> HttpResponse:
    version = get_object_or_404(ExperimentVersion, experiment_id=pk, number=number)
    response = HttpResponse(version.text, content_type="application/yaml; charset=utf-8")
    response["Content-Disposition"] = f'attachment; filename="experiment-{pk}-v{number}.yaml"'
    return response


@require_safe
def chaos_toolkit(request: HttpRequest, pk: int) -> HttpResponse:
    """The newest version as a file for Chaos Toolkit."""
    experiment = get_object_or_404(_experiments(), pk=pk)
    try:
        content = to_chaos_toolkit(experiment)
    except BadInput as error:
        messages.error(request, f"Not exported: {error}")
        return redirect(experiment)
    response = JsonResponse(content, json_dumps_params={"indent": 2, "ensure_ascii": False})
    response["Content-Disposition"] = f'attachment; filename="experiment-{pk}.chaostoolkit.json"'
    return response


@page
def add(request: HttpRequest) -> HttpResponse:
    return _edit(request, None)


@cache_lookups()
def open_editor(request: HttpRequest, document: ExperimentDocument) -> HttpResponse:
    """The editor with an unsaved document, as the answer of another page."""
    editor = Editor.filled(document)
    editor.draft.values["suggested_name"] = document.get("name", "")
    return _unsaved(request, editor)


@page
def import_(request: HttpRequest) -> HttpResponse:
    """The editor, filled from a file of chaosboard or of another tool."""
    if "mode" in request.POST:  # from that editor
        return _edit(request, None)
    form = ImportForm(request.POST or None, request.FILES or None)
    if not form.is_valid():
        return render(
            request, "experiments/import.html", {"form": form}, status=400 if form.is_bound else 200
        )
    imported = form.cleaned_data["imported"]
    editor = Editor(mode="yaml", text=imported.to_yaml() if imported else form.cleaned_data["text"])
    editor.to_form()
    if left_out := [key for key in ("targets", "objectives") if key in editor.draft.base]:
        why = "Experiments use the services added to chaosboard."
        messages.warning(request, f"The file's {' and '.join(left_out)} are left out. {why}")
    if target := form.cleaned_data["target"]:
        editor.retarget(target)
    return _unsaved(request, editor, imported=imported)


@page
def edit(request: HttpRequest, pk: int) -> HttpResponse:
    return _edit(request, get_object_or_404(_experiments(), pk=pk))


@never_cache  # Back must ask for the draft
@cache_lookups()
def _edit(request: HttpRequest, instance: Experiment | None) -> HttpResponse:
    asked, address = request.POST.get("draft"), request.get_full_path()
    if asked == "keep":
        kept_drafts.save_draft(request)
        return HttpResponse(status=204)
    if asked == "discard":
        kept_drafts.discard_draft(request)
        return redirect(f"{request.path}?{request.POST.get('query', '')}".rstrip("?"))
    if request.method == "POST" and not asked:
        return _save(request, instance)
    kept = kept_drafts.find_draft(request, instance, address)
    if kept and (asked or kept.opens_by_itself):
        editor = Editor.posted(kept.fields, instance)
        return _editor_page(request, editor, address, kept=kept, is_restored=True)
    return _editor_page(request, _opened(request, instance), address, kept=kept)


def _save(request: HttpRequest, instance: Experiment | None) -> HttpResponse:
    editor = Editor.posted(request.POST, instance)
    application = as_tests.asked_application(request)
    if not (saved := editor.save(request.user, application)):
        kept_drafts.save_draft(request)
        return _editor_page(request, editor, request.get_full_path(), status=409 if editor.newer else 400)
    kept_drafts.discard_draft(request)
    if instance is None and "template" in request.GET:
        offers.remember(saved, request.GET["template"])
    if "start" in request.POST:
        return redirect("runs:start", saved.pk, preserve_request=True)
    if application:
        return as_tests.redirect_to_list(saved, application)
    messages.success(request, f"{saved.name} saved as version {saved.current.number}.")
    return redirect("experiments:detail", saved.pk)


def _unsaved(request: HttpRequest, editor: Editor, **context: object) -> HttpResponse:
    """An editor that another page has filled. Its draft gets an address of its own."""
    address = f"{reverse('experiments:add')}?new={secrets.token_hex(4)}"
    if application := as_tests.asked_application(request):
        address += f"&application={application.pk}"
    kept = kept_drafts.find_draft(request, None, address)
    return _editor_page(request, editor, address, kept=kept, is_unsaved=True, **context)


def _editor_page(
    request: HttpRequest, editor: Editor, address: str, status: int = 200, **context: object
) -> HttpResponse:
    context |= {
        "editor": editor.drawn(),
        "experiment": editor.instance,
        "any_target": editor.instance or "imported" in context or Target.objects.exists(),
        "application": as_tests.asked_application(request),
        "address": address,
        "query": address.partition("?")[2],
        **editor.preview(),
        "now": f"{time.time():.3f}",
    }
    return render(request, "experiments/edit.html", context, status=status)


def _opened(request: HttpRequest, instance: Experiment | None) -> Editor:
    """The editor with what the query asks for: a template, a clone, a service or a node."""
    wanted, target = request.GET, _wanted_target(request)
    if instance is None and target and "template" in wanted:
        try:
            document = offers.document_from(wanted["template"], target)
            if why := offers.why_incomplete(wanted["template"], target):
                messages.warning(request, why)
            return Editor.filled(document | {"target": target.label})
        except Refused as error:
            messages.error(request, str(error))
    if instance is None and wanted.get("clone", "").isdecimal():
        original = get_object_or_404(_experiments(), pk=wanted["clone"])
        if version := _asked_version(request, original):
            return Editor.cloned(version)
    editor = Editor.opened(instance, target, wanted.get("as", "form"), wanted.get("node", ""))
    if instance is None and "fault" in wanted:
        editor.draft.choose_fault(wanted["fault"], target and target.to_engine())
    if instance is None and target and wanted.get("to"):
        editor.draft.aim_at_calls(wanted["to"], target.to_engine())
        if call := wanted.get("call"):
            editor.draft.values[f"step-{editor.draft.steps[0]}-fail-call-call"] = call
    return editor


def _wanted_target(request: HttpRequest) -> Target | None:
    """The service named in the query, or the only one that is registered."""
    wanted = request.GET.get("target", "")
    if wanted:
        if wanted.isdecimal():
            return Target.objects.filter(pk=wanted).first()
        return find_target(wanted, request.GET.get("environment", "").replace("\0", ""))
    targets = list(Target.objects.all()[:2])
    return targets[0] if len(targets) == 1 else None


def _posted(request: HttpRequest) -> Editor:
    pk = request.POST.get("instance", "")
    return Editor.posted(request.POST, _experiments().filter(pk=pk).first() if pk.isdecimal() else None)


@require_POST
@cache_lookups()
def draw(request: HttpRequest) -> HttpResponse:
    """The editor after a change that adds or removes fields."""
    editor, do = _posted(request), request.POST.get("do", "")
    if do == "yaml":
        editor.to_yaml()
    elif do == "form":
        editor.to_form()
    elif do == "add":
        target = editor.target()
        editor.draft.add_step(target.to_engine() if target else None)
    elif do == "cut" and (cut := editor.target()):
        editor.draft.cut_links(cut.to_engine())
    elif do.startswith("remove-"):
        editor.draft.remove_step(do.removeprefix("remove-"))
    context = {"editor": editor.drawn(), "application": as_tests.asked_application(request)}
    response = render(request, "experiments/editor/_editor.html", context)
    response["HX-Trigger"] = "drawn"
    return response


@require_POST
@cache_lookups()
def preview(request: HttpRequest) -> HttpResponse:
    editor = _posted(request)
    context = {"editor": editor, "swapped": True, "lines": editor.summaries(), **editor.preview()}
    return render(request, "experiments/editor/_preview_response.html", context)


@require_safe
def ways(request: HttpRequest, pk: int) -> HttpResponse:
    """A card for the page of a service, which asks for it once it is shown."""
    return render(request, "experiments/_ways.html", outgoing.ways(get_object_or_404(Target, pk=pk)))


@page
def templates(request: HttpRequest) -> HttpResponse:
    """All templates, for the service that the query names, or the first. A POST saves one as a test."""
    application = as_tests.asked_application(request)
    target = _wanted_target(request) or application or Target.objects.first()
    if application and target and "template" in request.POST:
        return _save_as_test(request, request.POST["template"], target, application)
    targets = (
        Target.objects.filter(pk__in=members_of(application.pk)) if application else Target.objects.all()
    )
    context = {"target": target, "targets": targets, "application": application}
    if target:
        context["experiments"] = target.experiments.listed()
    if target and (place := request.GET.get("rehearse")):  # a page asks for this once it is shown
        context |= {"rehearse": True, "short": place == "short"}
        return render(request, "experiments/_templates.html", context)
    return render(request, "experiments/templates.html", context)


def _save_as_test(request: HttpRequest, name: str, target: Target, application: Target) -> HttpResponse:
    """If the template lacks a value, the editor opens to ask for it."""
    try:
        experiment = offers.experiment_from(name, target, request.user, application)
    except BadInput:
        query = {"target": target.pk, "template": name, "application": application.pk}
        return redirect(reverse("experiments:add", query=query))
    except EngineError as error:
        messages.error(request, str(error))
        return redirect(request.get_full_path())
    return as_tests.redirect_to_list(experiment, application)


@require_POST
def save_template(request: HttpRequest, pk: int) -> HttpResponse:
    experiment = get_object_or_404(_experiments(), pk=pk)
    try:
        saved = offers.save_template(experiment, request.user.get_username())
    except EngineError as error:
        messages.error(request, str(error))
        return redirect("experiments:detail", pk)
    messages.success(
        request, f"Template {saved.name} saved. It is available for services of type {saved.kind}."
    )
    return redirect(f"{reverse('experiments:templates')}?target={experiment.target_id}")


@require_POST
def delete_template(request: HttpRequest, pk: int) -> HttpResponse:
    template = get_object_or_404(SavedTemplate, pk=pk)
    deletions.delete(request, template, lambda: services.delete_template(template))
    return redirect("experiments:templates")


@require_POST
def delete(request: HttpRequest, pk: int) -> HttpResponse:
    experiment = get_object_or_404(_experiments(), pk=pk)
    try:
        deletions.delete(request, experiment, lambda: services.delete_experiment(experiment, request.user))
    except Refused as error:
        messages.error(request, str(error))
        return redirect(experiment)
    return redirect("experiments:list")
