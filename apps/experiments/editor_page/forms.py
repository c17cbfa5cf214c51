"""The editor's form. Its fields depend on the draft and the selected target; the engine validates it."""

from typing import Any

from django import forms
from django.forms import BoundField

from apps import parameters
from apps.experiments import services
from apps.experiments.editor_page._fault_steps import FaultSteps
from apps.experiments.editor_page._field_texts import TEXTS
from apps.experiments.editor_page._selects import REDRAW, OfferSelect
from apps.experiments.editor_page.choices import (
    find_target,
    probes_offered,
    workloads_offered,
)
from apps.experiments.editor_page.draft import Draft
from apps.experiments.editor_page.summaries import IMPACT_LIMITS, section_of
from apps.experiments.editor_page.watched_form import WatchedForm, WatchedService, text_field
from apps.targets.models import Target
from apps.targets.services import service_named
from engine.errors import BadInput, Problem
from engine.experiment.documents import ExperimentDocument
from engine.experiment.load import LoadCommand
from engine.experiment.parts import ALERT_LIMITS, TARGET_LIMITS, USER_LIMITS
from engine.formats.text import capitalize
from engine.inspection import catalogue
from engine.probes import REGISTRY as PROBES
from engine.target import Target as EngineTarget
from engine.workloads import REGISTRY as WORKLOADS

_USER_FIELDS = tuple(f"expect_{key}" for key in USER_LIMITS)
_ALERT_FIELDS = tuple(f"expect_{key}" for key in ALERT_LIMITS)
CALL_LIMITS = ("expect_calls_per_pass", "expect_call_factor", "expect_gives_up_within")
NODE_LIMITS = tuple(name for key in TARGET_LIMITS if (name := f"expect_{key}") not in CALL_LIMITS)


class EditorForm(forms.Form):
    """Bound, and so validated, only for saving; otherwise it shows the draft without errors."""

    def __init__(self, draft: Draft, *, bound: bool = False) -> None:
        self.draft = draft
        self.document: ExperimentDocument = {}
        super().__init__(draft.values if bound else None, initial=draft.values, label_suffix="")
        self.aimed = _target(draft.values.get("target", ""))
        self.fields["name"] = forms.CharField(
            max_length=200,
            required=False,
            widget=forms.TextInput(attrs={"placeholder": "Leader failure under load", "autocomplete": "off"}),
        )
        self._services = list(Target.objects.select_related("environment").only("name", "environment__name"))
        self.fields["target"] = forms.ChoiceField(
            label="service",
            choices=[("", "Select a service"), *((row.label, row.label) for row in self._services)],
            required=False,
            widget=forms.Select(attrs=REDRAW),
        )
        self.fields["expect_impact"] = forms.ChoiceField(
            label="allowed impact",
            choices=[("", "No limit"), *IMPACT_LIMITS.items()],
            required=False,
            help_text="The run fails if the impact on users is worse than this.",
        )
        for name, (label, help_text, example) in TEXTS.items():
            self.fields[name] = text_field(label, help_text, example)
        self.fields["expect_no_alerts"] = forms.ChoiceField(
            label="no alert may fire",
            choices=[("", "No"), ("yes", "Yes")],
            required=False,
            help_text="Use this for a fault that should not page anyone.",
        )
        self.fields["together"] = forms.ChoiceField(
            label="overlapping faults",
            choices=[("", "No"), ("yes", "Yes")],
            required=False,
            help_text="Allow more than one fault on a node at a time.",
        )
        self.fields["abort_when"] = forms.CharField(
            label="Conditions",
            required=False,
            max_length=5000,
            widget=forms.Textarea(attrs={"rows": 3}),
            help_text="One per line, for example: availability < 20% for 5s",
        )
        if self.aimed:
            self._add_fields_for_service(self.aimed)

    def _add_fields_for_service(self, target: EngineTarget) -> None:
        self.fields["probe"] = forms.ChoiceField(
            choices=probes_offered(),
            required=False,
            widget=forms.Select(attrs=REDRAW),
            help_text="How the service is checked.",
        )
        self._workloads = offered = workloads_offered(target)
        self.fields["workload"] = forms.ChoiceField(
            choices=[("", "None"), *((name, catalogue.title("workloads", name)) for name in offered)],
            required=False,
            widget=OfferSelect(offered, attrs=REDRAW),
            help_text=f"No workload supports {target.kind} services. Select a database, cache or queue to check data."
            if all(offered.values())
            else "Writes test data during the run, and looks for lost and stale writes.",
        )
        self._add_parameter_fields("probe", PROBES)
        self._add_parameter_fields("workload", WORKLOADS)
        self.fields.update(parameters.form_fields(LoadCommand, "load"))
        self.fields["load-command"].required = False
        for name, label in {"load-cwd": "directory", "load-env": "variables"}.items():
            self.fields[name].label = label
        beside = [row.name for row in self._services if row.environment.name == target.environment]
        self._fault_steps = FaultSteps(self, self.draft, target, beside)
        for step in self.draft.steps:
            self._fault_steps.add_fields(step)
        self.watched = WatchedForm(service_named(target.name, target.environment), self.draft)
        self.fields.update(self.watched.fields(REDRAW))

    def _add_parameter_fields(self, name: str, registry: Any) -> None:
        kind = self.draft.values.get(name, "")
        if kind in registry:
            self.fields.update(parameters.form_fields(registry.get(kind), f"{name}-{kind}"))

    def clean(self) -> dict[str, object]:
        self.document, problems = self.draft.document()
        try:
            services.check(self.document)
        except BadInput as error:
            problems += error.problems
        for problem in problems:
            self._show(problem)
        return self.cleaned_data

    def add_problems(self, error: BadInput) -> None:
        for problem in error.problems:
            self._show(problem)

    def _show(self, problem: Problem) -> None:
        name = self.draft.field_of(problem.where, self.fields)
        if name is None:
            self.add_error(None, str(problem))
        elif name == "abort_when" or name not in self.errors:
            self.add_error(name, problem.message)

    def label_of(self, name: str) -> str:
        """The label of a field, with the number of its fault if there are several: `Fault 2, for`."""
        label = capitalize(str(self[name].label)).rstrip(":")
        for number, step in enumerate(self.draft.steps, 1):
            if len(self.draft.steps) > 1 and name.startswith(f"step-{step}-"):
                return f"Fault {number}, {label.lower()}"
        return label

    # Groups of fields, for the templates

    def unfolded(self) -> set[str]:
        """The sections that are open because a field in them has an error."""
        return {section_of(name) for name in self.errors}

    def chosen(self) -> str:
        """The step whose fields are shown: the first one with an error, if there is any."""
        wrong = (step for step in self.draft.steps if any(n.startswith(f"step-{step}-") for n in self.errors))
        return next(wrong, self.draft.chosen)

    def _fields(self, start: str, *, but: tuple[str, ...] = ()) -> list[BoundField]:
        return [self[name] for name in self.fields if name.startswith(start) and name not in but]

    def probe_parameters(self) -> list[BoundField]:
        return self._fields("probe-")

    def workload_parameters(self) -> list[BoundField]:
        return self._fields("workload-")

    def load_parameters(self) -> list[BoundField]:
        return self._fields("load-")

    def expectations(self) -> list[BoundField]:
        return self._fields("expect_", but=(*_USER_FIELDS, *NODE_LIMITS, *CALL_LIMITS, *_ALERT_FIELDS))

    def user_limits(self) -> list[BoundField]:
        return [self[name] for name in self.fields if name in _USER_FIELDS]

    def workloads(self) -> list[catalogue.Entry]:
        """The workloads that the service supports."""
        return [entry for entry in catalogue.entries("workloads") if not self._workloads[entry.name]]

    def node_limits(self) -> dict[str, object]:
        """The folded limits on nodes, leaders and replicas; `unfolded` where one is set."""
        return self._folded(NODE_LIMITS)

    def call_limits(self) -> dict[str, object]:
        """The folded limits on outgoing calls."""
        return self._folded(CALL_LIMITS)

    def alert_limits(self) -> dict[str, object]:
        """The folded limits on alerts."""
        return self._folded(_ALERT_FIELDS)

    def _folded(self, names: tuple[str, ...]) -> dict[str, object]:
        fields = [self[name] for name in self.fields if name in names]
        return {"fields": fields, "unfolded": any(field.value() for field in fields)}

    def unshown(self) -> dict[str, str]:
        """The values that the page carries without a field, so that a change of the service loses nothing."""
        entered = self.draft.entered()
        if not self.aimed:
            return {name: value for name, value in entered.items() if name not in ("name", "target")}
        of_services = (name for name in entered if name.startswith(("probe-", "watch-")))
        return {name: entered[name] for name in of_services if entered[name] and name not in self.fields}

    def unshown_watch(self) -> list[str]:
        """The ticked names that have no box: all while no service is selected, and otherwise only the target's."""
        return [name for name in self.draft.watch if not self.aimed or name == self.aimed.name]

    def own_journeys(self) -> list[str]:
        """The names of the journeys in the document, which the form does not show but keeps."""
        return [str(journey.get("name")) for journey in self.draft.base.get("journeys", [])]

    def steps(self) -> list[dict[str, object]]:
        """Each step with its fields, or with their values as `hidden` until it is chosen."""
        return self._fault_steps.rows(self.chosen()) if self.aimed else []

    def watched_services(self) -> list[WatchedService]:
        return self.watched.services(self)

    def all_dependents(self) -> WatchedService | None:
        return self.watched.all_dependents(self)

    def more_probes(self) -> int:
        """The number of further probes in the document, which the form does not show but keeps."""
        services = [state.get("service") for state in self.draft.base.get("steady_state", [])]
        return len(services) - len(set(services))


def _target(name: str) -> EngineTarget | None:
    target = find_target(name)
    return target.to_engine() if target else None
