"""The part of the editor's form that selects the watched services, and the fields of each."""

from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple

from django import forms
from django.forms import BoundField

from apps import parameters
from apps.experiments.editor_page.draft import Draft
from apps.experiments.editor_page.watched_draft import prefix
from apps.targets.models import Target
from apps.targets.names import keys_in
from apps.targets.services import dependents, service_named
from engine.experiment import DEPENDENTS
from engine.probes import REGISTRY as PROBES

MAX_OTHERS = 50  # services with a box to tick; the names of others are typed
STATE_TEXTS = {  # name: label, help, placeholder
    "availability": (
        "min availability",
        "Share of checks that must succeed while no fault is active.",
        ">= 99%",
    ),
    "p99": (
        "max p99",
        "Highest latency allowed while no fault is active. Leave empty for no limit.",
        "<= 200ms",
    ),
    "every": ("check interval", "Time between two checks of a node.", "100ms"),
    "timeout": ("check timeout", "Leave empty to use the service's timeout (1s if it has none).", "1s"),
}
LIMIT_TEXTS = {
    "recover_within": ("recovery time", "Measured from the start of a fault.", "30s"),
    "detect_within": ("time to detect", "Measured from the start of a fault.", "1s"),
    "availability": ("availability", "Measured over the whole run.", ">= 95%"),
    "p99": ("p99 latency", "Measured over the whole run.", "<= 500ms"),
    "availability_during_faults": ("availability in faults", "Measured while a fault is active.", ">= 99%"),
    "p99_during_faults": ("p99 latency in faults", "Measured while a fault is active.", "<= 500ms"),
    "recover_after_rollback": ("recovery after rollback", "Measured from the end of a fault.", "5s"),
}


class Choice(NamedTuple):
    value: str
    label: str
    ticked: bool


@dataclass(frozen=True)
class WatchedService:
    """The fields of one watched service; `changed` where some are filled in."""

    name: str
    state: list[BoundField]
    limits: list[BoundField]
    changed: bool


class WatchedForm:
    def __init__(self, target: Target, draft: Draft) -> None:
        self.target = target
        self.draft = draft
        self.dependents = [service.name for service in dependents(target)]
        self.kinds = watched_kinds(target, draft.watch)
        self.more_others = False

    @property
    def depending(self) -> Choice:
        """The choice of all services that depend on the target."""
        return Choice(DEPENDENTS, ", ".join(self.dependents), DEPENDENTS in self.draft.watch)

    @cached_property
    def others(self) -> list[Choice]:
        """The services that are watched by name, and the first of those that could be."""
        left_out = {*(self.dependents if DEPENDENTS in self.draft.watch else ()), self.target.name}
        ticked = [name for name in self.draft.watch if name != DEPENDENTS and name not in left_out]
        names = list(keys_in(self.target.environment.name))[: MAX_OTHERS + len(left_out) + 1]
        unticked = [name for name in names if name not in left_out and name not in ticked]
        self.more_others = len(unticked) > MAX_OTHERS
        shown = sorted([*ticked, *unticked[:MAX_OTHERS]])
        return [Choice(name, name, name in ticked) for name in shown]

    @property
    def any_other(self) -> bool:
        return any(choice.ticked for choice in self.others)

    def fields(self, redraw: Mapping[str, Any]) -> dict[str, forms.Field]:
        result: dict[str, forms.Field] = {}
        for service, kind in self.kinds.items():
            start = prefix(service)
            result[f"{start}-probe"] = forms.ChoiceField(
                label="probe",
                choices=[("", f"{kind} (default)"), *((name, name) for name in PROBES.names())],
                required=False,
                widget=forms.Select(attrs=dict(redraw)),
            )
            chosen = self.draft.values.get(f"{start}-probe", "")
            if chosen in PROBES:
                result |= parameters.form_fields(PROBES.get(chosen), f"{start}-probe-{chosen}")
            result |= {f"{start}-{name}": text_field(*texts) for name, texts in STATE_TEXTS.items()}
        for service in [*self.kinds, *({DEPENDENTS} & {*self.draft.watch})]:
            start = prefix(service)
            result |= {f"{start}-expect_{name}": text_field(*texts) for name, texts in LIMIT_TEXTS.items()}
        return result

    def all_dependents(self, form: forms.Form) -> WatchedService | None:
        """The limits of all dependents; None where there is neither a dependent nor a limit."""
        fields = self._service(form, DEPENDENTS)
        return fields if fields.limits and (self.dependents or fields.changed) else None

    def services(self, form: forms.Form) -> list[WatchedService]:
        return [self._service(form, name) for name in self.kinds]

    def _service(self, form: forms.Form, service: str) -> WatchedService:
        start = prefix(service)
        fields = [form[name] for name in form.fields if name.startswith(f"{start}-")]
        limits = [field for field in fields if field.name.startswith(f"{start}-expect_")]
        changed = any(self.draft.values.get(field.name) or field.errors for field in fields)
        return WatchedService(service, [field for field in fields if field not in limits], limits, changed)


def watched_kinds(target: Target, ticked: Iterable[str]) -> dict[str, str]:
    """The services that are watched where the names in `ticked` are ticked, and the kind of each."""
    names = list(ticked)
    services = dependents(target) if DEPENDENTS in names else []
    services += [
        other for name in names if (other := service_named(name, target.environment.name)) and other != target
    ]
    return {service.name: service.kind for service in services}


def text_field(label: str, help_text: str, example: str, most: int = 200) -> forms.CharField:
    widget = forms.TextInput(attrs={"placeholder": example and f"e.g. {example}", "autocomplete": "off"})
    return forms.CharField(label=label, help_text=help_text, required=False, max_length=most, widget=widget)
