"""The pages that lead from an address to the page of its application."""

from typing import Any, cast

from django import forms
from django.contrib import messages
from django.contrib.auth.models import User
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.utils import timezone
from django.views.decorators.http import require_http_methods

from apps.dashboard import _setups, setup_stores
from apps.dashboard.models import Setup
from apps.experiments.start import outermost_failovers
from apps.journeys.services import definition_of
from apps.targets import team_choice
from apps.targets.applications import applications, with_workers
from apps.targets.forms import UrlInput
from apps.targets.models import Target
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.exchange.journeys import MAX_BYTES
from engine.formats.json_object import Json
from engine.formats.text import count
from engine.inspection.access import remote_nodes

CODE = {"class": "mono", "spellcheck": "false", "autocapitalize": "off", "autocomplete": "off"}


class RecordingForm(forms.Form):
    recording = forms.FileField(
        label="Recording",
        required=False,
        help_text="In place of curl commands: a HAR file or a Postman collection.",
    )
    text = forms.CharField(
        label="curl commands",
        required=False,
        help_text=(
            "Paste a request that stores data, preceded by the login request if it needs one. "
            "Browsers offer “Copy as cURL”."
        ),
        widget=forms.Textarea(
            CODE | {"rows": 4, "placeholder": "curl http://localhost:8000/orders -d note=hello"}
        ),
    )

    def clean(self) -> dict[str, Any]:
        """Adds `source`, the text or the content of the file."""
        data = self.cleaned_data
        file, text = data.get("recording"), data.get("text", "")
        if file and text:
            raise forms.ValidationError("Use the recording or curl commands, not both.")
        return data | {"source": file.read(MAX_BYTES + 1) if file else text.encode()}

    def add_engine_error(self, error: EngineError) -> None:
        for problem in error.problems if isinstance(error, BadInput) else [Problem("url", str(error))]:
            field = problem.where.partition(".")[0]
            if field == "text":  # discovery's name for the address
                field = "url"
            elif field == "recording" and self.data.get("text"):
                field = "text"
            self.add_error(field if field in self.fields else None, problem.message)


class AddressForm(RecordingForm):
    url = forms.CharField(
        label="Address",
        max_length=2000,
        help_text="Your application's URL, or the URL of a database or broker from its settings.",
        error_messages={"required": "Enter the address of your application or cluster."},
        widget=UrlInput(CODE | {"placeholder": "http://localhost:8000", "inputmode": "url"}),
    )

    def __init__(self, *args: Any) -> None:
        super().__init__(*args)
        team_choice.add_field(self)


@require_http_methods(["GET", "HEAD", "POST"])
def add(request: HttpRequest) -> HttpResponse:
    form = AddressForm(request.POST, request.FILES) if request.method == "POST" else AddressForm()
    if form.is_valid():
        url, source = form.cleaned_data["url"], form.cleaned_data["source"]
        team, began = team_choice.chosen(form), timezone.now()
        try:
            if not source and setup_stores.is_store(url):
                target = _add_cluster(request, url, team)
                needs_access = any(not node.control for node in remote_nodes(target.to_engine()))
                page = "assessments:plan" if needs_access else "applications:detail"
            else:
                target = _setups.begin_setup(url, source, cast("User", request.user), team).target
                page = "setup"
            if "team" in form.fields and target.created_at >= began:
                messages.success(request, f"{target.name} {team_choice.describe_addition(target)}.")
            return redirect(page, target.pk)
        except EngineError as error:
            form.add_engine_error(error)
    form.fields["url"].widget.attrs["autofocus"] = True
    return render(request, "dashboard/address.html", {"form": form}, status=400 if form.is_bound else 200)


def _add_cluster(request: HttpRequest, url: str, team: Json) -> Target:
    cluster, notes = setup_stores.add_cluster(url, cast("User", request.user), team)
    messages.success(request, f"Found {cluster.name} with {count(cluster.nodes.count(), 'node')}.")
    for note in notes:
        messages.warning(request, note)
    return cluster


@require_http_methods(["GET", "HEAD", "POST"])
def detail(request: HttpRequest, pk: int) -> HttpResponse:
    """Shows a set-up's choice of requests, its progress or its result. A POST takes the next step."""
    target = get_object_or_404(Target, pk=pk)
    if not (setup := _setups.latest_setup(target, cast("User", request.user))):
        return redirect("targets:detail", pk)
    form = RecordingForm(request.POST, request.FILES) if "text" in request.POST else RecordingForm()
    context: dict[str, object] = {
        "target": target,
        "setup": setup,
        "form": form,
        "name": _application_name(target),
    }
    if request.method == "POST":
        try:
            _take_next_step(request, setup, form)
            return redirect("setup", pk)
        except BadInput as error:
            context["refusal"] = error.problems[0].message
        except EngineError as error:
            context["refusal"] = str(error)
    if setup.state == Setup.State.DONE:
        context |= _result_context(setup)
    return render(request, "dashboard/setup.html", context, status=400 if request.method == "POST" else 200)


def _take_next_step(request: HttpRequest, setup: Setup, form: RecordingForm) -> None:
    """Sends the selected requests, or repeats a finished set-up with a new recording or a store's login."""
    if setup.state != Setup.State.DONE:
        chosen = set(request.POST.getlist("request"))
        _setups.queue_replay(setup, {i for i in range(len(setup.requests)) if str(i) in chosen})
    elif form.is_bound:
        if not (form.is_valid() and form.cleaned_data["source"]):
            raise Refused("Paste curl commands or choose a recording, but not both.")
        _setups.repeat_setup(setup, form.cleaned_data["source"])
    else:
        locked = {str(row.pk): row for row in setup_stores.stores_without_login(with_workers(setup.target))}
        if store := locked.get(request.POST.get("store", "")):
            setup_stores.save_login(store, request.POST.get("url", ""), cast("User", request.user))
            _setups.repeat_setup(setup)


def _application_name(target: Target) -> str:
    rows = with_workers(target)
    found = applications({row.pk: row.name for row in rows}, {row.pk: row.kind for row in rows})
    return next((one.label for one in found if one.entry == target.pk), target.name)


def _result_context(setup: Setup) -> dict[str, object]:
    """Returns the context of a finished set-up, with the stores whose login is still needed.

    A journey without a data check needs such a login, or else other requests. A failover needs the login.
    """
    services = with_workers(setup.target)
    journey = definition_of(setup.journey.document) if setup.journey else None
    checks_data = bool(journey and journey.effects)
    writes = bool(journey and any(step.changes_data for step in journey.steps))
    locked = setup_stores.stores_without_login(services) if writes and not setup.error else []
    locked = outermost_failovers(locked) if checks_data else locked
    return {
        "services": services,
        "checks_data": checks_data,
        "writes": writes,
        "locked": [(row, setup_stores.example_url(row.kind, row.nodes.all()[0].address)) for row in locked],
    }
