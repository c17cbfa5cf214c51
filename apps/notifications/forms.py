from operator import attrgetter
from typing import Any

from django import forms
from django.db import transaction

from apps import hours
from apps.accounts import teams
from apps.accounts.visibility import everything
from apps.notifications import services
from apps.notifications.event_kinds import Event
from apps.notifications.models import Route
from apps.notifications.providers import AddressForm


class RouteForm(AddressForm, forms.ModelForm):
    events = forms.MultipleChoiceField(
        choices=Event,
        required=False,
        help_text="If you select none, this destination only gets results from schedules that name it.",
        widget=forms.CheckboxSelectMultiple,
    )

    class Meta:
        model = Route
        fields = (
            "name",
            "url",
            "severity",
            "team",
            "targets",
            "environments",
            "quiet_hours",
            "timezone",
            "enabled",
        )
        widgets = {
            "targets": forms.CheckboxSelectMultiple,
            "environments": forms.CheckboxSelectMultiple,
            "quiet_hours": forms.TextInput(attrs={"autocomplete": "off", "placeholder": "22:00-07:00"}),
            "timezone": forms.TextInput(attrs={"list": "zones", "autocomplete": "off"}),
        }
        help_texts = {
            "team": "Sends notifications about this team's services.",
            "quiet_hours": f"During these hours, only critical messages are sent. You can add days: {hours.EXAMPLE}.",
        }

    def __init__(self, *args: Any, **kwargs: Any) -> None:
        super().__init__(*args, route=kwargs.get("instance"), **kwargs)
        teams.offer(self.fields)
        self.fields["targets"].label_from_instance = attrgetter("label")
        self.fields["severity"].required = False
        self.initial["events"] = self.instance.selected_events + ([] if self.instance.pk else [Event.CHANGE])
        is_unused = not self.instance.quiet_hours and self.instance.timezone == "UTC"
        self.fields["timezone"].widget.attrs["data-own-zone"] = is_unused and not self.is_bound

    @transaction.atomic
    def store(self) -> Route:
        """A route keeps its minimum severity until its events are changed. Scripts may still post a severity."""
        route: Route = self.save(commit=False)
        if self.data.get("severity") and "events" not in self.data:
            route.events = None
        elif not route.pk or "events" in self.changed_data:
            route.events = self.cleaned_data["events"]
        url = self.cleaned_data["url"]
        services.save_route(route, "" if url == route.revealed_url() else url)
        self.save_m2m()
        return route

    def clean_url(self) -> str:
        return str(self.cleaned_data["url"]).strip()

    def clean_severity(self) -> int:
        return int(self.cleaned_data["severity"] or self.instance.severity)

    def clean_quiet_hours(self) -> str:
        return hours.clean_window(self.cleaned_data["quiet_hours"])

    def clean_timezone(self) -> str:
        return hours.clean_zone(self.cleaned_data["timezone"])

    def _post_clean(self) -> None:
        """Leaves the stored URL to `services.save_route`, which seals the new one."""
        stored = self.instance.url
        with everything():  # a name may be taken by another team
            super()._post_clean()
        self.instance.url = stored
        if why := services.why_not_addable(self.instance.team_id):
            self.add_error("team" if "team" in self.fields else "name", why)
