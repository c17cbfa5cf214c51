from typing import Any

from django import forms
from django.utils.timezone import override

from apps import hours
from apps.experiments.models import Experiment
from apps.notifications.event_kinds import When
from apps.notifications.models import Route
from apps.schedules.models import Freeze, FreezeCalendar, Schedule
from apps.targets.models import Target
from engine.assessment.plan_parts import DEFECTS, FINDINGS
from engine.errors import BadInput

_OWN_ZONE = {"list": "zones", "autocomplete": "off", "data-own-zone": True}


def _destination_label(route: Route) -> str:
    return f"{route}{f' · {route.team}' if route.team else ''}{'' if route.enabled else ' (disabled)'}"


class ScheduleForm(forms.Form):
    """Collects the values; `services.save_schedule` validates them."""

    experiment = forms.ModelChoiceField(
        Experiment.objects.none(),
        empty_label="Select an experiment",
        required=False,
    )
    service = forms.ModelChoiceField(
        Target.objects.none(),
        empty_label="Select a service",
        required=False,
        help_text="The assessment may kill, stop and restart nodes, as listed in its current plan.",
    )
    application = forms.ModelChoiceField(Target.objects.none(), required=False, widget=forms.HiddenInput)
    restart = forms.BooleanField(label="Restart a service that stays broken", required=False)
    tipping_point = forms.BooleanField(label="Find the tipping point", required=False)
    quick = forms.BooleanField(label="Quick assessment", required=False)
    locks = forms.BooleanField(
        label="Test locks",
        required=False,
        help_text="For a store: check whether a lock can have two holders.",
    )
    allow_data_loss = forms.BooleanField(
        label="Allow data loss",
        required=False,
        help_text="Also test the failures that existing data may not survive.",
    )
    like = forms.CharField(
        label="Settings of",
        max_length=255,
        required=False,
        help_text="For a store: an existing topic, stream, queue or index whose settings the test data gets.",
    )
    fail_on = forms.ChoiceField(
        label="Fail on", choices=[(DEFECTS, "Defects"), (FINDINGS, "Defects and risks")], required=False
    )
    cron = forms.CharField(
        label="When",
        max_length=100,
        help_text="Words (every 45 minutes), cron (30 2 * * 1-5) or one time (2026-12-24 03:00).",
        error_messages={"required": "Enter a time, for example weekdays at 9:30."},
        widget=forms.TextInput(
            attrs={"class": "mono", "autocomplete": "off", "placeholder": "weekdays at 9:30"}
        ),
    )
    timezone = forms.CharField(
        label="Time zone",
        max_length=64,
        widget=forms.TextInput(attrs={"list": "zones", "autocomplete": "off"}),
        error_messages={"required": "Enter a time zone, for example UTC."},
    )
    delay = forms.CharField(
        label="Random delay",
        max_length=20,
        required=False,
        help_text="Runs start at a random moment within this time, for example 2h.",
        widget=forms.TextInput(attrs={"autocomplete": "off"}),
    )
    window = forms.CharField(
        label="Allowed hours",
        max_length=100,
        required=False,
        help_text=f"Runs start only in these hours, for example {hours.EXAMPLE}.",
        widget=forms.TextInput(attrs={"autocomplete": "off"}),
    )
    catch_up = forms.ChoiceField(
        label="Missed runs",
        choices=Schedule.CatchUp.choices,
        initial="skip",
        required=False,
    )
    busy = forms.ChoiceField(
        label="While another run is active",
        choices=Schedule.Busy.choices,
        initial="queue",
        required=False,
    )
    notify = forms.ModelMultipleChoiceField(
        Route.objects.none(), required=False, widget=forms.CheckboxSelectMultiple
    )
    notify_when = forms.ChoiceField(
        label="Send a message", choices=When, initial=When.FAILURE, required=False, widget=forms.RadioSelect
    )
    enabled = forms.BooleanField(required=False, initial=True)

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, label_suffix="", **kwargs)
        self.fields["experiment"].queryset = Experiment.objects.filter(archived=False)
        self.fields["service"].queryset = self.fields["application"].queryset = Target.objects.all()
        self.fields["notify"].queryset = Route.objects.select_related("team")
        self.fields["notify"].label_from_instance = _destination_label
        for name in ("experiment", "service"):
            self.fields[name].label_from_instance = lambda row: row.label

    @property
    def target(self) -> Target | None:
        """The selected service, or that of the selected experiment, also while other fields are invalid."""
        self.is_valid()
        experiment = self.cleaned_data.get("experiment")
        service = self.cleaned_data.get("service") or self.cleaned_data.get("application")
        return experiment.target if experiment else service

    def clean(self) -> dict[str, Any]:
        cleaned = super().clean() or {}
        if not any(
            cleaned.get(name) or name in self.errors for name in ("experiment", "service", "application")
        ):
            self.add_error("experiment", "Select an experiment.")
        return cleaned

    def values(self) -> dict[str, object]:
        data = dict(self.cleaned_data)
        data["catch_up"] = data["catch_up"] or Schedule.CatchUp.SKIP.value
        data["busy"] = data["busy"] or Schedule.Busy.QUEUE.value
        if not (data["service"] and data["fail_on"]):  # only an assessment takes it
            del data["fail_on"]
        data["notify"] = list(data["notify"])
        if not data["notify_when"]:
            del data["notify_when"]
        return data

    def add_problems(self, error: BadInput) -> None:
        for problem in error.problems:
            self.add_error(problem.where if problem.where in self.fields else None, problem.message)


class FreezeForm(forms.ModelForm):
    timezone = forms.CharField(label="Time zone", required=False, widget=forms.TextInput(_OWN_ZONE))
    field_order = ("name", "starts_at", "ends_at", "timezone")

    class Meta:
        model = Freeze
        fields = ("name", "starts_at", "ends_at", "environment")
        widgets = {
            name: forms.DateTimeInput(attrs={"type": "datetime-local"}, format="%Y-%m-%dT%H:%M")
            for name in ("starts_at", "ends_at")
        }

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, label_suffix="", **kwargs)
        self.fields["environment"].empty_label = "All environments"

    def full_clean(self) -> None:
        """Reads the times in the chosen zone."""
        zone = self.data.get("timezone", "").strip()
        with override(zone if zone in hours.zones() else None):
            super().full_clean()

    def clean_timezone(self) -> str:
        return self.cleaned_data["timezone"] and hours.clean_zone(self.cleaned_data["timezone"])

    def clean(self) -> dict[str, Any]:
        cleaned = super().clean() or {}
        for name in ("starts_at", "ends_at"):
            if cleaned.get(name) and (why := hours.why_out_of_range(cleaned[name])):
                self.add_error(name, why)
        start, end = cleaned.get("starts_at"), cleaned.get("ends_at")
        if start and end and end <= start:
            self.add_error("ends_at", "Enter an end after the start.")
        return cleaned


class CalendarForm(forms.ModelForm):
    url = forms.CharField(
        label="Calendar address",
        max_length=2000,
        help_text="Each event of the iCalendar file is a freeze period.",
        widget=forms.TextInput(
            attrs={"class": "mono", "autocomplete": "off", "placeholder": "https://example.com/freeze.ics"}
        ),
    )

    class Meta:
        model = FreezeCalendar
        fields = ("name", "url", "timezone", "environment")
        widgets = {"timezone": forms.TextInput(_OWN_ZONE)}

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, label_suffix="", auto_id="calendar_%s", **kwargs)
        self.fields["environment"].empty_label = "All environments"

    def clean_timezone(self) -> str:
        return hours.clean_zone(self.cleaned_data["timezone"])
