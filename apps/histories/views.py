from typing import Any

from django import forms
from django.conf import settings
from django.contrib import messages
from django.http import HttpRequest, HttpResponse, JsonResponse, StreamingHttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_GET, require_http_methods, require_POST

from apps import uploads
from apps.audit import versions
from apps.histories import run_checks, services, story_page
from apps.histories.models import History
from engine.checkers import REGISTRY as CHECKERS
from engine.errors import BadInput, EngineError
from engine.formats.json_object import Json
from engine.history.specs import REGISTRY as SPECS
from engine.records.verdict import Story

RULES = ("spec", "checker", "level", "initial", "limit")  # fields of JudgeForm
LISTED = History.objects.defer("result")


class JudgeForm(forms.Form):
    """By which rules a history is judged."""

    spec = forms.ChoiceField(
        label="Data model",
        required=False,
        help_text="Leave empty to detect it from the operations.",
    )
    checker = forms.ChoiceField(label="Checker", required=False)
    level = forms.ChoiceField(label="Isolation level", required=False, help_text="For transactions only.")
    initial = forms.CharField(
        label="Initial value",
        required=False,
        max_length=services.MAX_INITIAL,
        help_text="The value that every register starts with, for example 0. Leave empty to detect it.",
    )
    limit = forms.IntegerField(
        label="Time limit",
        required=False,
        initial=60,
        min_value=services.LIMITS[0],
        max_value=services.LIMITS[1],
        help_text="In seconds. If the analysis takes longer, the result is inconclusive.",
    )

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        choices = {
            "spec": ("Detect", SPECS.names()),
            "checker": ("Default", CHECKERS.names()),
            "level": ("serializable", services.levels()),
        }
        for name, (nothing, names) in choices.items():
            self.fields[name].choices = [("", nothing), *((n, n.replace("_", " ")) for n in names)]  # type: ignore[attr-defined]  # a choice field


class UploadForm(JudgeForm):
    field_order = ("file", "name", "note", "spec", "checker", "level", "initial", "limit")

    file = forms.FileField(label="File")
    name = forms.CharField(max_length=120, required=False, help_text="Default: the file name.")
    note = forms.CharField(required=False, widget=forms.Textarea(attrs={"rows": 2}))


@require_GET
def index(request: HttpRequest) -> HttpResponse:
    listing, rows = run_checks.list_checks_and_histories(request.GET)
    return render(request, "histories/list.html", {"rows": rows, "listing": listing})


@require_http_methods(["GET", "HEAD", "POST"])
def add(request: HttpRequest) -> HttpResponse:
    sent = request.method == "POST"
    form = UploadForm(request.POST, request.FILES) if sent else UploadForm()
    if sent and form.is_valid():
        given = form.cleaned_data
        upload = given.pop("file")
        try:
            history = services.keep(upload.chunks(), upload.name, by=request.user.get_username(), **given)
        except BadInput as error:
            for problem in error.problems:
                form.add_error(problem.where if problem.where in form.fields else None, problem.message)
        except EngineError as error:
            form.add_error("file", str(error))
        else:
            return redirect(history)
    status = 400 if form.errors else 200
    context = {"form": form, "limit": settings.CHAOSBOARD_HISTORY_LIMIT}
    return render(request, "histories/add.html", context, status=status)


@require_GET
def detail(request: HttpRequest, pk: int) -> HttpResponse:
    return _show(request, get_object_or_404(History, pk=pk))


def _show(request: HttpRequest, history: History, refused: Json | None = None) -> HttpResponse:
    """`refused` has the name and the note that an older tab has sent."""
    given = {name: getattr(history, name) for name in RULES}
    context = {"history": history, "result": history.result, "form": JudgeForm(initial=given)}
    context |= {"refused": refused, "described": refused or history}
    if history.result:
        context |= _stories(history.result)
    return render(request, "histories/detail.html", context, status=409 if refused else 200)


def _stories(result: Json) -> dict[str, object]:
    """The part of the page that tells what was found."""
    windows = story_page.nemesis_windows(result.get("windows", []), result.get("zero", 0))
    stories = map(Story.from_dict, result.get("stories", []))
    views = story_page.story_views(stories, windows, result.get("duration"))
    return {"told": views, "untold": max(result.get("found", 0) - len(views), 0)}


@require_POST
def again(request: HttpRequest, pk: int) -> HttpResponse:
    history = get_object_or_404(History, pk=pk)
    given = {name: request.POST.get(name, "") for name in RULES}
    try:
        services.again(history, **given)
    except EngineError as error:
        messages.error(request, str(error))
    return redirect(history)


@require_POST
def describe(request: HttpRequest, pk: int) -> HttpResponse:
    history = get_object_or_404(LISTED, pk=pk)
    name, note = request.POST.get("name", ""), request.POST.get("note", "")
    try:
        with versions.lock_unless_stale(history, versions.posted_version(request)):
            services.describe(history, name, note)
    except versions.Stale:
        return _show(request, history, {"name": name, "note": note})
    messages.success(request, "Saved.")
    return redirect(history)


@require_http_methods(["GET", "HEAD", "POST"])
def delete(request: HttpRequest, pk: int) -> HttpResponse:
    history = get_object_or_404(LISTED, pk=pk)
    if request.method != "POST":
        return render(request, "histories/delete.html", {"history": history})
    services.delete(history)
    messages.success(request, f"{history.name} deleted.")
    return redirect("histories:list")


@require_GET
def file(request: HttpRequest, pk: int) -> StreamingHttpResponse:
    history = get_object_or_404(LISTED, pk=pk)
    return uploads.download(history.site, history.file, history.filename)


@require_GET
def result(request: HttpRequest, pk: int) -> StreamingHttpResponse | JsonResponse:
    """All that was found, as `engine check --json --story` says it."""
    history = get_object_or_404(LISTED, pk=pk)
    if history.state != History.State.JUDGED:
        return JsonResponse(
            {"error": f"history {pk} has no verdict: {history.state}", "problems": []}, status=409
        )
    return uploads.download(history.site, history.directory / "result.json", content_type="application/json")
