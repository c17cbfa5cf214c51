"""Adding services that run already."""

import json
from collections.abc import Mapping, Sequence
from typing import Any

from django import forms
from django.contrib import messages
from django.http import HttpRequest, HttpResponse, QueryDict
from django.shortcuts import redirect, render
from django.views.decorators.http import require_http_methods, require_POST

from apps.parameters import collect, field_name, form_fields
from apps.targets import discovery
from apps.targets.forms import CONNECTION_LABELS
from apps.targets.models import Target
from engine import credentials, inspection
from engine.errors import BadInput, EngineError
from engine.json_object import Json
from engine.target.connection import Connection
from engine.text import count

SIGN_IN = ["user", "password"]
SECRETS = ("password", "token")


@require_http_methods(["GET", "HEAD", "POST"])
def index(request: HttpRequest) -> HttpResponse:
    """The services that run here, or those of the text that was sent."""
    text, error = request.POST.get("text", ""), ""
    services: Sequence[inspection.Discovered] = ()
    problems: Mapping[str, str] = {}
    if request.method == "POST":
        try:
            services = inspection.read(text)
        except BadInput as refusal:
            error = refusal.problems[0].message
    else:
        discovered = inspection.discover()
        services, problems = discovered.services, discovered.problems
    systems = discovery.systems(discovery.offers(services))
    context = {"systems": systems, "problems": problems, "text": text, "error": error}
    template = "_discovered" if request.htmx else "discovery"
    return render(request, f"targets/{template}.html", context, status=400 if error else 200)


@require_POST
def add(request: HttpRequest) -> HttpResponse:
    """Adds all services that were sent, or the one that `only` names; asks for what they lack."""
    documents = [
        _completed(_read(text), str(i), request.POST)
        for i, text in enumerate(request.POST.getlist("service"))
    ]
    only = request.POST.get("only", "")
    before = Target.objects.count()
    problems = discovery.add(documents, by=request.user, only=only)
    if added := Target.objects.count() - before:
        messages.success(request, f"{count(added, 'service')} added.")
    if problems:
        incomplete = [
            Incomplete(str(i), document, problems[document.get("name", "")])
            for i, document in enumerate(documents)
            if document.get("name", "") in problems
        ]
        for field in list(incomplete[0].fields.values())[:1]:
            field.widget.attrs["autofocus"] = True
        again = "again" in request.POST  # before, nothing was asked that could be wrong
        texts = [json.dumps(document) for document in documents]
        context = {"texts": texts, "incomplete": incomplete, "only": only, "again": again}
        return render(request, "targets/incomplete.html", context, status=400 if again else 200)
    names = [only] if only else [document.get("name", "") for document in documents[-1:]]
    front = Target.objects.filter(name__in=names).first()  # the others are there for the last one
    return redirect("targets:detail", front.pk) if front else redirect("targets:list")


def _read(text: str) -> Json:
    """The document of a service; empty where the text is none."""
    try:
        document = json.loads(text)
        nodes = [{**node, "address": str(node["address"])} for node in document["nodes"]]
        return {
            **document,
            "name": str(document["name"]),
            "nodes": nodes,
            "connection": {**document.get("connection", {})},
        }
    except (AttributeError, KeyError, TypeError, ValueError):
        return {}


def _completed(document: Json, prefix: str, answers: QueryDict) -> Json:
    """The document with what was filled in for a service that lacked something."""
    port = answers.get(f"{prefix}-port", "")
    if document and port.isdecimal():
        document = inspection.located(document, int(port))
    given = collect(Connection, prefix, answers)
    # the page has it again
    given |= {name: credentials.seal(given[name]) for name in SECRETS if name in given}
    return {**document, "connection": {**document.get("connection", {}), **given}}


def _lacks_port(node: Mapping[str, Any]) -> bool:
    return not node["address"].rpartition(":")[2].isdecimal()


class Incomplete(forms.Form):
    """A service that could not be added as it was found, with the fields that would mend it."""

    def __init__(self, prefix: str, document: Mapping[str, Any], error: EngineError) -> None:
        super().__init__()
        self.document = document
        problems = error.problems if isinstance(error, BadInput) else ()
        fields = [p.where.split(".")[1] for p in problems if p.where.startswith("connection.")]
        fields = SIGN_IN if "user" in fields else fields
        known = form_fields(Connection, prefix, document.get("connection"))
        for name in dict.fromkeys(fields):
            self.fields[field_name(prefix, name)] = known[field_name(prefix, name)]
            self.fields[field_name(prefix, name)].label = CONNECTION_LABELS.get(name, name.capitalize())
        if any(_lacks_port(node) for node in document.get("nodes") or ()):
            self.fields[f"{prefix}-port"] = forms.IntegerField(label="Port", min_value=1, max_value=65535)
            self.messages = ["Enter a port from 1 to 65535."]
        else:
            self.messages = list(dict.fromkeys(p.message for p in problems)) or [str(error)]

    @property
    def name(self) -> str:
        return str(self.document.get("name") or "Service")

    @property
    def text(self) -> str:
        return json.dumps(self.document)
