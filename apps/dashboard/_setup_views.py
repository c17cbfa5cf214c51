"""The pages that lead from an address to the plan of an assessment."""

from typing import Any, cast

from django import forms
from django.contrib.auth.models import User
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods

from apps.dashboard import _setups
from apps.targets.dependencies import dependencies
from apps.targets.models import Target
from engine.errors import BadInput, EngineError, Problem
from engine.exchange.journeys import MAX_BYTES

CODE = {"class": "mono", "spellcheck": "false", "autocapitalize": "off", "autocomplete": "off"}


class AddressForm(forms.Form):
    url = forms.CharField(
        label="Address",
        max_length=2000,
        help_text="A page of your application.",
        error_messages={"required": "Enter the address of your application."},
        widget=forms.TextInput(CODE | {"placeholder": "http://localhost:8000", "inputmode": "url"}),
    )
    recording = forms.FileField(
        label="Recording",
        required=False,
        help_text="A HAR file or a Postman collection, with a login and one action.",
    )
    text = forms.CharField(
        label="curl commands",
        required=False,
        help_text="In your browser's network tab, use “Copy as cURL”.",
        widget=forms.Textarea(CODE | {"rows": 6}),
    )

    def clean(self) -> dict[str, Any]:
        """Adds `source`, the text or the content of the file."""
        data = self.cleaned_data
        file, text = data.get("recording"), data.get("text", "")
        if file and text:
            raise forms.ValidationError("Use the recording or curl commands, not both.")
        return data | {"source": file.read(MAX_BYTES + 1) if file else text.encode()}

    def blame(self, error: EngineError) -> None:
        for problem in error.problems if isinstance(error, BadInput) else [Problem("url", str(error))]:
            field = problem.where.partition(".")[0]
            field = "text" if field == "recording" and self.cleaned_data.get("text") else field
            self.add_error(field if field in self.fields else None, problem.message)


@require_http_methods(["GET", "HEAD", "POST"])
def add(request: HttpRequest) -> HttpResponse:
    form = AddressForm(request.POST, request.FILES) if request.method == "POST" else AddressForm()
    if form.is_valid():
        try:
            setup = _setups.begin(
                form.cleaned_data["url"], form.cleaned_data["source"], cast("User", request.user)
            )
            return redirect("setup", setup.target_id)
        except EngineError as error:
            form.blame(error)
    form.fields["url"].widget.attrs["autofocus"] = True
    return render(request, "dashboard/address.html", {"form": form}, status=400 if form.is_bound else 200)


@require_http_methods(["GET", "HEAD", "POST"])
def detail(request: HttpRequest, pk: int) -> HttpResponse:
    """The choice of requests, the progress or the result. A POST starts the chosen requests."""
    target = get_object_or_404(Target, pk=pk)
    if not (setup := _setups.latest(target, cast("User", request.user))):
        return redirect("targets:detail", pk)
    if request.method == "POST":
        chosen = set(request.POST.getlist("request"))
        try:
            _setups.start(setup, {i for i in range(len(setup.requests)) if str(i) in chosen})
            return redirect("setup", pk)
        except EngineError as error:
            setup.error = str(error)
    context = {"target": target, "setup": setup, "services": [] if setup.is_busy else dependencies(target)}
    return render(request, "dashboard/setup.html", context, status=400 if request.method == "POST" else 200)
