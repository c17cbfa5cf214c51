from collections.abc import Sequence
from dataclasses import asdict
from typing import Any

import orjson
from django.contrib import messages
from django.http import Http404, HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods

from apps.audit import versions
from apps.journeys import pasting, services
from apps.journeys.editor import Editor
from apps.journeys.forms import PasteForm
from apps.journeys.models import Journey
from apps.targets.models import Target
from apps.targets.services import complete
from engine import credentials
from engine.errors import BadInput, EngineError, Problem
from engine.exchange.journeys import Call, Paste
from engine.exchange.journeys.proposal import is_login
from engine.formats import document
from engine.formats.json_object import Json
from engine.journeys import store_labels, templates
from engine.journeys.recording import replay

page = require_http_methods(["GET", "HEAD", "POST"])
BLANK = {"steps": [{"get": "/"}]}


@page
def add(request: HttpRequest) -> HttpResponse:
    """Makes a journey from pasted commands, a file or the service's OpenAPI document.

    The service is in the query, since only a fixed path may take a large file.
    """
    if not (key := request.GET.get("service", "")).isdecimal() or len(key) > 18:
        raise Http404
    target, action = get_object_or_404(complete(), pk=int(key)), request.POST.get("do")
    form = PasteForm(request.POST, request.FILES) if action == "read" else PasteForm()
    try:
        if action == "use":
            return _render_proposal(request, target, _read_chosen_requests(request))
        if action == "fetch" or form.is_valid():
            paste = (
                pasting.fetch_openapi(target)
                if action == "fetch"
                else pasting.read_paste(form.cleaned_data["source"], target)
            )
            return (_render_proposal if paste.kind == "curl" else _render_request_choice)(
                request, target, paste
            )
        problems = list(map(str, form.non_field_errors()))
    except EngineError as error:
        problems = str(error).splitlines()
    context = {"target": target, "form": form, "problems": problems}
    return render(request, "journeys/add.html", context, status=400 if action else 200)


def _render_request_choice(request: HttpRequest, target: Target, paste: Paste) -> HttpResponse:
    """Lists the requests to choose from. The page holds each one sealed, since it may have a password."""
    rows = [
        {
            "call": call,
            "path": pasting.display_path(call),
            "login": is_login(call),
            "chosen": pasting.is_preselected(call, paste),
            "sealed": credentials.seal(orjson.dumps(asdict(pasting.without_client_headers(call))).decode()),
        }
        for call in paste.calls
    ]
    return render(request, "journeys/choose.html", {"target": target, "paste": paste, "rows": rows})


def _read_chosen_requests(request: HttpRequest) -> Paste:
    sealed = [text for text in request.POST.getlist("call") if text.startswith(credentials.SEALED)]
    try:
        calls = [Call.from_dict(orjson.loads(credentials.reveal(text))) for text in sealed]
    except (ValueError, TypeError, KeyError):  # something else was sealed
        calls = []
    if not calls:
        raise BadInput([Problem("", "No request was selected. Go back and select at least one.")])
    kind = request.POST.get("kind")
    return Paste(kind if kind in ("har", "postman") else "openapi", calls)


def _render_proposal(request: HttpRequest, target: Target, paste: Paste) -> HttpResponse:
    proposal = pasting.propose(paste, target)
    return _render_editor(
        request, target, None, Editor(target, proposal.document), proposal.notes, is_proposed=True
    )


@page
def write(request: HttpRequest, pk: int) -> HttpResponse:
    target = get_object_or_404(complete(), pk=pk)
    if request.method == "POST":
        return _handle_editor_post(request, target, None)
    return _render_editor(request, target, None, Editor(target, BLANK))


@page
def edit(request: HttpRequest, pk: int) -> HttpResponse:
    row = get_object_or_404(Journey, pk=pk)
    if request.method != "POST":
        editor = Editor(row.target, services.documents([row])[0], yaml=row.commented_yaml)
        return _render_editor(request, row.target, row, editor)
    if "mode" in request.POST:
        return _handle_editor_post(request, row.target, row)
    return _try_stored(request, row)


def _try_stored(request: HttpRequest, row: Journey) -> HttpResponse:
    """Sends one pass of the stored journey, for *Try* on the service's page. It corrects nothing."""
    editor = Editor(row.target, stored := services.documents([row])[0], yaml=row.commented_yaml)
    try:
        checked = services.check(stored, row.target, request.user)
        tried = services.try_once(checked, row.target, by=request.user)
    except EngineError as error:
        editor.problems += (
            [f"{row.problem} Select another service."] if row.problem else str(error).splitlines()
        )
        return _render_editor(request, row.target, row, editor, status=400)
    return _render_editor(request, row.target, row, editor, tried=tried, is_unverified=_is_unverified(stored))


def _is_unverified(document: Json) -> bool:
    """Returns whether the journey changes data that it does not check."""
    journey = services.definition_of(document)
    return any(step.changes_data for step in journey.steps) and not journey.effects


def _handle_editor_post(request: HttpRequest, target: Target, row: Journey | None) -> HttpResponse:
    """Handles a button of the editor: saves or tries the journey, adds or moves a step, or switches views."""
    editor, action = Editor(target, sent=request.POST), request.POST.get("do", "")
    found: list[Json] = []
    status = 400
    try:
        found = _read_selected_effects(request)
        data = editor.journey(up=action.removeprefix("up "))
        if found and isinstance(data, dict) and isinstance(own := data.get("effects") or [], list):
            data["effects"] = [*own, *found]
        if action == "save":
            with versions.lock_unless_stale(row, versions.posted_version(request)):
                saved = services.save(data, target, request.user, row, editor.lines, editor.commented_yaml)
            messages.success(request, f"Journey {saved.name} {'saved' if row else 'added'}.")
            return redirect(saved)
        if action != "try" and not editor.as_yaml:  # a form is of the right shape, whatever it lacks
            data |= {"steps": [*data.get("steps", ()), {"get": ""}]} if action == "add" else {}
            return _render_editor(
                request, target, row, Editor(target, data, as_yaml=action == "yaml", yaml=editor.yaml)
            )
        checked = services.check(data, target, request.user, editor.lines)
        if action != "try":
            return _render_editor(request, target, row, Editor(target, checked.document(), yaml=editor.yaml))
        proof = services.prove(checked, target, is_proposed="proposed" in request.POST, by=request.user)
        return _show_proof(request, target, row, proof, editor)
    except versions.Stale:
        status = 409
    except BadInput as error:
        editor.show_problems(error.problems)
    except EngineError as error:
        editor.problems.append(str(error))
    return _render_editor(
        request, target, row, editor, status=status, found=_effect_checkboxes(found, ticked=True)
    )


def _read_selected_effects(request: HttpRequest) -> list[Json]:
    """Returns the found data checks that the user has selected. They are validated with the journey."""
    effects = [document.load_json(text) for text in request.POST.getlist("effect")]
    return [effect for effect in effects if isinstance(effect, dict)]


def _effect_checkboxes(effects: Sequence[Json], *, ticked: bool) -> list[Json]:
    return [
        {
            "effect": effect,
            "value": orjson.dumps(effect).decode(),
            "line": _effect_label(effect),
            "ticked": ticked,
        }
        for effect in effects
    ]


def _effect_label(effect: Json) -> str:
    source = next((effect[key] for key in ("get", *store_labels()) if key in effect), "")
    return templates.hide_secrets(" ".join(map(str, source)) if isinstance(source, list) else str(source))


def _show_proof(
    request: HttpRequest, target: Target, row: Journey | None, proof: replay.Proof, sent: Editor
) -> HttpResponse:
    """Shows the editor with the data checks that were found, selected unless the user has chosen some."""
    own = [effect for effect in proof.document.get("effects", ()) if effect not in proof.found]
    journey = {key: value for key, value in (proof.document | {"effects": own}).items() if value}
    is_proposed = "proposed" in request.POST
    return _render_editor(
        request,
        target,
        row,
        Editor(target, journey, as_yaml=sent.as_yaml, yaml=sent.yaml),
        proof.notes,
        tried=proof.trials[-1],
        proof=proof,
        is_unverified=_is_unverified(proof.document),
        found=_effect_checkboxes(proof.found, ticked=is_proposed or not own),
        is_proposed=is_proposed and not proof.ok,
    )


def _render_editor(
    request: HttpRequest,
    target: Target,
    row: Journey | None,
    editor: Editor,
    notes: Sequence[Problem] = (),
    status: int = 200,
    **more: Any,
) -> HttpResponse:
    context = {"target": target, "journey": row, "editor": editor, "notes": notes}
    more.setdefault("is_proposed", "proposed" in request.POST)
    return render(request, "journeys/edit.html", context | more, status=status)


@page
def delete(request: HttpRequest, pk: int) -> HttpResponse:
    row = get_object_or_404(Journey, pk=pk)
    if request.method != "POST":
        return render(request, "journeys/delete.html", {"journey": row})
    messages.success(request, services.delete(row))
    return redirect(row)
