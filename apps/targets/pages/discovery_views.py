"""Adding services that run already."""

import json
import time
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from django import forms
from django.contrib import messages
from django.core.signing import BadSignature
from django.http import HttpRequest, HttpResponse, QueryDict
from django.shortcuts import redirect, render
from django.views.decorators.http import require_http_methods, require_POST

from apps.parameters import collect, field_name, form_fields
from apps.targets import discovery, team_choice, views
from apps.targets.forms import CONNECTION_LABELS, TargetForm, entry_field
from apps.targets.models import Target
from apps.targets.pages.discovery_form import DiscoveryForm
from engine import credentials, inspection, kinds, secrets
from engine.errors import BadInput, EngineError
from engine.formats.json_object import Json
from engine.formats.text import capitalize, count, join, shorten
from engine.runtime import extras
from engine.target import urls
from engine.target.connection import Connection

SIGN_IN = ["user", "password"]
SECRETS = ("password", "token")


@require_http_methods(["GET", "HEAD", "POST"])
def index(request: HttpRequest) -> HttpResponse:
    """The services that run here, or those of the text that was sent. Only the button installs a client."""
    text, error = secrets.reveal_typed_text(request.POST.get("text", "")), ""
    found = inspection.Discovery((), {})
    wanted = [name for name in request.POST.getlist("install") if name in extras.EXTRAS]
    _install(request, wanted)
    began = time.monotonic()
    if request.method == "POST" and (text or not wanted):
        try:
            with discovery.use_rights(text, request.user):
                found = inspection.read_text(text)
        except BadInput as refusal:
            error = capitalize(str(replace(refusal.problems[0], where="")))
    else:
        found = inspection.discover()
    table = DiscoveryForm.from_offers(discovery.offers(found.services))
    sealed = urls.seal_secrets(text) if urls.is_url(text) else secrets.seal_typed_text(text)
    context = {"table": table, "problems": found.problems, "text": sealed, "error": error}
    context["clients"] = extras.missed_since(began)
    template = "targets/discovery/_discovered.html" if request.htmx else "targets/discovery.html"
    return render(request, template, context, status=400 if error else 200)


def _install(request: HttpRequest, names: list[str]) -> None:
    for name in names:
        try:
            extras.require(name)
        except extras.Missing as error:
            messages.error(request, str(error))


@require_POST
def add(request: HttpRequest) -> HttpResponse:
    """Adds all services that were sent, or the one that `only` names; asks for what they lack.

    `edit` is the number of a service whose whole form is wanted, and `edited` that of the one whose form was sent.
    """
    if "found" in request.POST:
        return _add_selected(request)
    documents = [
        _completed(discovery.read(text), str(i), request.POST)
        for i, text in enumerate(request.POST.getlist("service"))
    ]
    only = request.POST.get("only", "")
    number = request.POST.get("edit") or request.POST.get("edited", "")
    if number in map(str, range(len(documents))):
        return _edit(request, documents, int(number), only)
    return _add(request, documents, only)


def _add_selected(request: HttpRequest) -> HttpResponse:
    try:
        table = DiscoveryForm.from_post(request.POST)
    except BadSignature:
        messages.error(request, "No service was added: the list is out of date. Select the services again.")
        return redirect("targets:add")
    if not table.is_valid():
        return render(request, "targets/discovery.html", {"table": table}, status=400)
    return _add(request, table.documents(), "")


def _edit(request: HttpRequest, documents: list[Json], number: int, only: str) -> HttpResponse:
    """The form with all settings of one service. It carries the others, which are added after it."""
    name = documents[number].get("name", "")
    data = request.POST if "edited" in request.POST else None
    form = TargetForm(data, proposed=discovery.proposed(documents[number]))
    form.initial["team"] = documents[number].get("team")
    if saved := views.save(request, form):
        return _add(request, discovery.added_by_hand(documents, name, saved), only and saved.label)
    registered = dict(form.fields["depends_on"].choices)
    context = {
        "form": form,
        "by_hand": True,
        "texts": [json.dumps(document) for document in documents],
        "edited": str(number),
        "only": only,
        "needed_by": [other["name"] for other in documents if name in other.get("depends_on", ())],
        "needs_later": [
            other for other in documents[number].get("depends_on", ()) if other not in registered
        ],
    }
    return render(request, "targets/edit.html", context, status=400 if form.is_bound else 200)


def _add(request: HttpRequest, documents: list[Json], only: str) -> HttpResponse:
    before = set(Target.objects.values_list("pk", flat=True))
    problems = discovery.add(documents, by=request.user, only=only)
    services = {row.label: row for row in Target.objects.all()}
    if added := sorted(name for name, row in services.items() if row.pk not in before):
        addition = team_choice.describe_addition(services[added[0]])
        messages.success(request, f"{count(len(added), 'service')} {addition}: {shorten(join(added), 200)}.")
    if problems:
        incomplete = [
            Incomplete(str(i), document, problems[document.get("name", "")])
            for i, document in enumerate(documents)
            if document.get("name", "") in problems
        ]
        incomplete[0].focus()
        again = "again" in request.POST  # before, nothing was asked that could be wrong
        texts = [json.dumps(document) for document in documents]
        context = {"texts": texts, "incomplete": incomplete, "only": only, "again": again}
        return render(request, "targets/incomplete.html", context, status=400 if again else 200)
    last = documents[-1].get("name", "") if documents else ""
    front = services.get(only or last)  # the others are there for the last one
    return redirect("targets:detail", front.pk) if front else redirect("targets:list")


def _completed(document: Json, prefix: str, answers: QueryDict) -> Json:
    """The document with what was filled in for a service that lacked something."""
    given = collect(Connection, prefix, answers)
    # the page has it again
    given |= {name: credentials.seal(given[name]) for name in SECRETS if name in given}
    known = document.get("connection", {})
    kept = {name: value for name, value in known.items() if field_name(prefix, name) not in answers}
    completed = {**document, "connection": {**kept, **given}}
    if f"{prefix}-entry" in answers:
        completed["entry"] = answers[f"{prefix}-entry"]
    if answers.get(f"{prefix}-monitor_only"):
        completed.pop("selector", None)
        completed["nodes"] = [{**node, "driver": None} for node in document.get("nodes", ())]
    if answers.get(f"{prefix}-worker"):
        completed["connection"].pop("port", None)
        return inspection.as_worker(completed)
    port = answers.get(f"{prefix}-port", "")
    if port.isdecimal() and any(map(discovery.lacks_port, document.get("nodes", ()))):
        completed["connection"].pop("port", None)  # the field is for the nodes, and not for HTTP checks
        return inspection.located(completed, int(port))
    return completed


class Incomplete(forms.Form):
    """A service that could not be added as it was found, with the fields that would mend it."""

    def __init__(self, prefix: str, document: Mapping[str, Any], error: EngineError) -> None:
        super().__init__()
        self.number, self.document = prefix, document
        problems = error.problems if isinstance(error, BadInput) else ()
        fields = [p.where.split(".")[1] for p in problems if p.where.startswith("connection.")]
        connection = document.get("connection") or {}
        kind = kinds.facts_of(str(document.get("kind")))
        self.needs_user = "user" in fields or kind.has_users
        if not {*fields, *connection}.isdisjoint(SIGN_IN):  # a wrong user or database may give any error
            fields = [*SIGN_IN, *(["database"] if kind.has_databases else []), *fields]
        known = form_fields(Connection, prefix, connection)
        for name in dict.fromkeys(fields):
            self.fields[field_name(prefix, name)] = known[field_name(prefix, name)]
            self.fields[field_name(prefix, name)].label = CONNECTION_LABELS.get(name, name.capitalize())
        if password := self.fields.get(field_name(prefix, "password")):
            password.help_text = (
                f"chaosboard reads no passwords from running processes or containers. {password.help_text}"
            )
        if any(problem.where == "entry" for problem in problems):
            self.fields[f"{prefix}-entry"] = entry_field(str(document.get("entry") or ""))
        places = {part for problem in problems for part in problem.where.split(".")}
        if places & {"driver", "selector"} and all(
            node.get("address") for node in document.get("nodes") or [{}]
        ):
            self.fields[f"{prefix}-monitor_only"] = forms.BooleanField(
                label="Monitor only",
                required=False,
                help_text="Adds the service without a driver, so it gets no faults.",
            )
        if any(discovery.lacks_port(node) for node in document.get("nodes") or ()):
            # The driver of an SSH host finds its process by the port.
            may_lack = all(set(node.get("driver") or ()) - {"ssh"} for node in document["nodes"])
            self.fields[f"{prefix}-port"] = forms.IntegerField(
                label="Port", min_value=1, max_value=65535, required=not may_lack
            )
            if may_lack:
                self.fields[f"{prefix}-worker"] = forms.BooleanField(
                    label="Worker without a port", required=False
                )
            self.messages = ["Enter a port from 1 to 65535."]
        else:
            self.messages = list(dict.fromkeys(p.message for p in problems)) or [str(error)]

    def focus(self) -> None:
        """Puts the cursor into the first field that needs a value."""
        optional = () if self.needs_user else (field_name(self.number, "user"),)
        wanted = [field for name, field in self.fields.items() if name not in optional]
        for field in sorted(wanted, key=lambda field: bool(field.initial))[:1]:
            field.widget.attrs["autofocus"] = True

    @property
    def is_refused(self) -> bool:
        """Whether its fields don't say by themselves what is wrong."""
        return not self.fields or f"{self.number}-monitor_only" in self.fields

    @property
    def name(self) -> str:
        return str(self.document.get("name") or "Service")

    @property
    def text(self) -> str:
        return json.dumps(self.document)
