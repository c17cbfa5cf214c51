"""Environments and their guard rails, which administrators change."""

from typing import Any

from django import forms
from django.contrib import messages
from django.db.models import Count
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods, require_safe

from apps import hours
from apps.audit import versions
from apps.targets import guard_rails
from apps.targets.models import Environment
from engine.errors import BadInput
from engine.faults import REGISTRY as FAULTS
from engine.formats import units
from engine.target import parse_share_of_nodes


class EnvironmentForm(forms.ModelForm):
    max_down = forms.CharField(
        label="Max blast radius",
        help_text="How many nodes of a service may have a fault at once, for example 50%.",
    )
    max_duration = forms.CharField(
        label="Max fault duration", required=False, help_text="For example 5m. Leave empty for no limit."
    )
    allowed_faults = forms.MultipleChoiceField(
        label="Allowed faults",
        required=False,
        help_text="Select none to allow all.",
        widget=forms.CheckboxSelectMultiple,
    )

    class Meta:
        model = Environment
        fields = ("confirmation", "max_down", "max_duration", "allowed_faults", "hours", "timezone")
        widgets = {
            "hours": forms.TextInput(attrs={"autocomplete": "off", "placeholder": hours.EXAMPLE}),
            "timezone": forms.TextInput(attrs={"autocomplete": "off", "list": "zones"}),
        }

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, label_suffix="", **kwargs)
        self.fields["allowed_faults"].choices = [(name, name) for name in FAULTS.names()]
        self.fields["confirmation"].label = "Before a run starts"
        self.fields["confirmation"].help_text = "Also applies to runs started by the API or a schedule."
        self.fields["timezone"].required = False
        is_unused = not self.instance.hours and self.instance.timezone == "UTC"
        self.fields["timezone"].widget.attrs["data-own-zone"] = is_unused and not self.is_bound
        self.fields["hours"].help_text = "Runs start only during these hours. Leave empty for any time."
        self.initial["max_down"] = units.show(self.instance.max_down, "share")
        cap = self.instance.max_duration
        self.initial["max_duration"] = units.show(cap, "duration") if cap else ""

    def clean_max_down(self) -> float:
        try:
            return parse_share_of_nodes(self.cleaned_data["max_down"])
        except BadInput as error:
            raise forms.ValidationError(error.problems[0].message) from None

    def clean_hours(self) -> str:
        return hours.clean_window(self.cleaned_data["hours"])

    def clean_timezone(self) -> str:
        return hours.clean_zone(self.cleaned_data["timezone"] or "UTC")

    def clean_max_duration(self) -> float | None:
        text = self.cleaned_data["max_duration"].strip()
        try:
            duration = units.parse(text, "duration") if text else None
        except ValueError:
            duration = 0.0
        if duration is not None and duration <= 0:
            raise forms.ValidationError("Enter a duration with its unit, for example 5m.")
        return duration


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    environments = Environment.objects.annotate(services=Count("targets"))
    return render(request, "targets/environments.html", {"environments": environments})


@require_http_methods(["GET", "HEAD", "POST"])
def edit(request: HttpRequest, pk: int) -> HttpResponse:
    environment = get_object_or_404(Environment, pk=pk)
    form = EnvironmentForm(request.POST or None, instance=environment)
    status = 400 if form.is_bound else 200
    if form.is_valid():
        try:
            with versions.lock_unless_stale(environment, versions.posted_version(request)):
                form.save()
        except versions.Stale:
            status = 409
        else:
            messages.success(request, f"{environment} saved.")
            for follow in guard_rails.ON_CHANGE:
                follow(environment)
            return redirect("targets:environments")
    context = {"form": form, "environment": environment, "zones": hours.common_zones()}
    return render(request, "targets/environment.html", context, status=status)
