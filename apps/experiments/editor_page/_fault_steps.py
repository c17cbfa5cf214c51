"""The part of the editor's form that has the faults. Each fault of the experiment is one step."""

from collections import defaultdict
from functools import cache, partial

from django import forms

from apps import parameters
from apps.experiments.editor_page._selects import REDRAW, FaultSelect, OfferSelect
from apps.experiments.editor_page.choices import (
    faults_by_group,
    faults_offered,
    needs_destination,
    nodes_offered,
    places_offered,
    service_of_step,
    takes_destination,
    topologies_offered,
)
from apps.experiments.editor_page.draft import NODE_PARAMETERS, Draft
from apps.experiments.editor_page.watched_form import text_field
from engine.faults import REGISTRY as FAULTS
from engine.faults import find_fault_class as named_fault
from engine.inspection import catalogue
from engine.target import Target as EngineTarget
from engine.target import places

MAX_OPTIONS = 4  # parameters of a fault that are shown; the others are folded
MAX_DRAWN = 150  # faults times nodes, 3 at least; with more, the page has the fields of the chosen fault only
ALWAYS_SHOWN = ("-nodes", "-to", "-topology", "-links")


class FaultSteps:
    """Adds the fields of the steps to `form`. `environments` has the environment of each service, by its name."""

    def __init__(self, form: forms.Form, draft: Draft, target: EngineTarget, beside: list[str]) -> None:
        self.form, self.draft, self._target = form, draft, target
        service = cache(partial(service_of_step, target=target))
        self._service = service
        self._needs_destination = cache(lambda fault, name: needs_destination(fault, service(name)))
        self._groups = cache(faults_by_group)
        self._reasons = cache(lambda name: faults_offered(service(name), outgoing=True))
        self._nodes = cache(lambda name, now: nodes_offered(service(name), now))
        self._places = cache(partial(places_offered, target))
        self._topologies = cache(lambda name, now: topologies_offered(service(name), now))
        self._services = {"": target.name} | {name: name for name in beside if name != target.name}

    def add_fields(self, step: str) -> None:
        """Adds the fields of one step to the form: its service, its fault, its timing and the fault's parameters."""
        service = self.draft.values.get(f"step-{step}-service", "")
        reasons = self._reasons(service)
        self.form.fields[f"step-{step}-service"] = forms.ChoiceField(
            label="inject into",
            choices=lambda: (self._services | ({service: service} if service else {})).items(),
            required=False,
            widget=forms.Select(attrs=REDRAW),
            help_text="Any service in the same environment.",
        )
        is_in_turn = (self.draft.base.get("recovery") or {}).get("after_each")
        if is_in_turn or self.draft.values.get(f"step-{step}-during"):
            self.form.fields[f"step-{step}-during"] = forms.ChoiceField(
                label="during",
                choices=[("", "No"), ("yes", "Yes")],
                help_text="Begin while the previous fault is active.",
                required=False,
            )
        kind = self.draft.values.get(f"step-{step}-fault", "")
        self.form.fields[f"step-{step}-fault"] = forms.ChoiceField(
            label="fault",
            choices=partial(self._fault_choices, service),
            required=False,
            widget=FaultSelect(reasons, attrs=REDRAW),
            help_text=catalogue.first_paragraph(FAULTS.get(kind)) if kind in FAULTS else "",
        )
        self.form.fields[f"step-{step}-at"] = text_field(
            "at", "When the fault starts, counted from the end of the baseline.", "0s"
        )
        self.form.fields[f"step-{step}-for"] = text_field("for", "Time until the rollback.", "10s")
        self.form.fields[f"step-{step}-pulse"] = text_field(
            "pulse", "Switch the fault on and off, for example 2s on, 3s off.", "2s on, 3s off"
        )
        self.form.fields[f"step-{step}-moments"] = text_field(
            "random moments",
            "Injects the fault at random times. For example, “3 of 2s” means three times for 2 s each.",
            "3 of 2s",
        )
        self.form.fields[f"step-{step}-until"] = text_field(
            "until",
            "Ends the fault early, once all listed conditions are met. "
            "Examples: 2s, 5 calls, 10 passes, 3 timeouts, detected, steady, new leader.",
            "2s, 10 passes",
        )
        if kind in FAULTS:
            prefix = f"step-{step}-{kind}"
            self.form.fields.update(parameters.form_fields(FAULTS.get(kind), prefix))
            now = self.draft.values.get(f"{prefix}-nodes", "")
            if f"{prefix}-nodes" in self.form.fields:
                self.form.fields[f"{prefix}-nodes"] = forms.ChoiceField(
                    label="nodes",
                    choices=partial(self._nodes, service, now),
                    initial=now or "one",
                    required=False,
                    help_text="Which nodes to hit.",
                )
            else:
                self._add_place_fields(prefix)
            if takes_destination(kind):
                to = self.form.fields[f"{prefix}-to"]
                to.label, to.help_text = (
                    f"{named_fault(kind).wording.verb} its calls to:",
                    "Required, because this fault can only affect the outgoing calls of this service."
                    if self._needs_destination(kind, service)
                    else "Leave empty to affect incoming traffic.",
                )
                to.widget.attrs |= {"list": "destinations", "placeholder": "service or host:port"}
            if f"{prefix}-topology" in self.form.fields:
                self._add_topology_fields(prefix, service)

    def _fault_choices(self, service: str) -> list[tuple[str, list[tuple[str, str]]]]:
        """Returns the faults by group, with the available ones first in each."""
        reasons = self._reasons(service)

        def choice(fault: catalogue.Entry) -> tuple[str, str]:
            is_outgoing = not reasons[fault.name] and self._needs_destination(fault.name, service)
            return fault.name, f"{fault.title} (outgoing calls only)" if is_outgoing else fault.title

        def order(fault: catalogue.Entry) -> tuple[bool, str]:
            return bool(reasons[fault.name]), fault.title.lower()

        return [
            (group, list(map(choice, sorted(faults, key=order)))) for group, faults in self._groups().items()
        ]

    def _add_place_fields(self, prefix: str) -> None:
        """Replaces the text fields for a zone and a host by choices of the application's zones and hosts."""
        for kind in places.KINDS:
            if field := self.form.fields.get(name := f"{prefix}-{kind}"):
                names = [place.name for place in self._places() if place.kind == kind]
                offered = dict.fromkeys(["", *names, self.draft.values.get(name, "")])
                self.form.fields[name] = forms.ChoiceField(
                    label=field.label,
                    choices=[(value, value or "–") for value in offered],
                    required=False,
                    help_text=field.help_text
                    if names
                    else f"No node has a {kind} yet. Set it in its service.",
                )

    def _add_topology_fields(self, prefix: str, service: str) -> None:
        choices, reasons = self._topologies(service, self.draft.values.get(f"{prefix}-topology", ""))
        self.form.fields[f"{prefix}-topology"] = forms.ChoiceField(
            label="topology",
            choices=choices,
            required=False,
            widget=OfferSelect(reasons, attrs=REDRAW),
            help_text="Which links to block.",
        )
        self.form.fields[f"{prefix}-links"] = text_field(
            "links",
            "Select on the map or enter here: -> one way, <-> both ways.",
            "n1 -> n2; n2 <-> clients",
            most=parameters.MAX_LENGTH,
        )

    def rows(self, chosen: str) -> list[dict[str, object]]:
        """Returns each step for the template. In a large experiment, only the `chosen` step has its fields."""
        steps = self.draft.steps
        size = len(steps) * max(len(self._target.nodes), len(self._services) // 10, 3)
        drawn = steps if size <= MAX_DRAWN else [chosen]
        kinds = {step: self.draft.values.get(f"step-{step}-fault", "") for step in steps}
        values = defaultdict(list)
        nodes = {name: field.initial for name, field in self.form.fields.items() if name.endswith("-nodes")}
        for name, value in (nodes | self.draft.values).items():
            if not name.startswith("step-"):
                continue
            values[name.split("-")[1]].append((name, value))
        return [
            {
                "id": step,
                "number": number,
                "kind": kinds[step],
                "title": catalogue.title("faults", kinds[step]),
            }
            | (self._grouped_fields(step) if step in drawn else {"hidden": values[step]})
            for number, step in enumerate(steps, 1)
        ]

    def _grouped_fields(self, step: str) -> dict[str, object]:
        """Sorts the fields of one step into those that the template shows, and those that it folds."""
        main = (f"step-{step}-fault", f"step-{step}-at", f"step-{step}-for")
        timing = (f"step-{step}-{key}" for key in ("during", "pulse", "moments", "until"))
        rhythm, service = (
            [name for name in timing if name in self.form.fields],
            self.form[f"step-{step}-service"],
        )
        kind = self.draft.values.get(f"step-{step}-fault", "")
        unasked = (
            [f"step-{step}-{kind}-{name}" for name in NODE_PARAMETERS] if self.draft.by_links(step) else []
        )
        placed = (service.name, *main, *rhythm, *unasked)
        options = [
            self.form[name]
            for name in self.form.fields
            if name.startswith(f"step-{step}-") and name not in placed
        ]
        shown = [field for field in options if field.field.required or field.name.endswith(ALWAYS_SHOWN)]
        unused = f"step-{step}-{kind}-between"  # folded, since it reads like a second `to`
        shown += [field for field in options if field not in shown and field.name != unused][
            : max(MAX_OPTIONS - len(shown), 0)
        ]
        folded = [field for field in options if field not in shown]
        is_loss = f"step-{step}-{kind}-services" in self.form.fields
        has_choice = len(self._services) > 1 and len(self.draft.steps) > 1 and not is_loss
        return {
            "fault": self.form[main[0]],
            "to": next((field for field in options if field.name == f"step-{step}-{kind}-to"), None)
            if takes_destination(kind)
            else None,
            "dependencies": self._service(service.value() or "").depends_on,
            "service": service if service.value() or has_choice else None,
            "times": [self.form[name] for name in main[1:]],
            "parameters": [field for field in options if field in shown],
            "folded": folded,
            "unfolded": any(field.errors or field.value() != field.initial for field in folded),
            "rhythm": [self.form[name] for name in rhythm],
            "rhythmic": any(self.form[name].value() or self.form[name].errors for name in rhythm),
        }
