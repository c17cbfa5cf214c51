"""The form of a service: its own fields, joined with the connection and the nodes from `form_parts`.

`apps.targets.services.save_target` validates for the page and the API alike;
`TargetForm.blame` shows its messages at the fields.
"""

from typing import Any

from django import forms

from apps.parameters import collect, field_name, form_fields
from apps.targets import team_choice
from apps.targets.documents.reading import MAX_THRESHOLD
from apps.targets.form_parts.connection import ConnectionSections
from apps.targets.form_parts.nodes import NodeForm, NodeForms, UrlInput, initial_row
from apps.targets.models import Environment, Target
from apps.targets.uses import Uses
from engine import kinds, probes
from engine.drivers import selectors
from engine.errors import BadInput, EngineError
from engine.experiment import objectives
from engine.formats import units
from engine.formats.json_object import Json
from engine.parameters import dump
from engine.target import Target as EngineTarget
from engine.target import expand_urls
from engine.target.connection import Connection

NO_NODE = "Add at least one node address."

CONNECTION_LABELS = {  # of parameters whose names are abbreviations
    "host_login": "Use the host's login",
    "tls": "TLS",
    "verify": "Check certificate",
    "verify_name": "Check its name",
    "ca": "CA certificates",
    "certificate": "Client certificate",
    "certificate_key": "Client key",
    "server_name": "Name in certificate",
    "path": "HTTP path",
    "host": "HTTP host",
    "headers": "HTTP headers",
    "http2": "HTTP/2 only",
    "redirects": "Follow redirects",
    "port_only": "Check only the port",
    "port": "Check port",
    "status": "Good statuses",
    "contains": "Expected text",
    "json": "JSON condition",
    "manager": "Patroni's API",
    "manager_login": "Login of Patroni's API",
    "url_hosts": "Hosts in the URL",
    "url_options": "Options in the URL",
}
SELECTOR_LABELS = {
    "project": "Compose project",
    "service": "Compose services",
    "base_url": "Docker address",
    "kubeconfig": "Kubeconfig file",
    "server": "API server",
    "ca_fingerprint": "CA fingerprint",
    "match": "Command line",
    "user_manager": "User unit",
}
_WITH_DEFAULTS = ("look_every", "incident_checks", "incident_nodes", "certificate_days", "max_lag")
_THRESHOLD = forms.NumberInput(attrs={"min": 1, "max": MAX_THRESHOLD})


def entry_field(initial: str = "") -> forms.CharField:
    return forms.CharField(
        required=False,
        initial=initial,
        label="Entry address",
        help_text="Needed only if clients connect through a proxy, such as HAProxy or PgBouncer.",
        widget=UrlInput(attrs={"placeholder": "host:port or URL", "autocomplete": "off"}),
    )


class ObjectivesForm(forms.Form):
    rto = forms.CharField(
        required=False,
        label="Recovery time (RTO)",
        help_text="How long users may get errors, or accepted work may be late, such as 60s.",
        widget=forms.TextInput(attrs={"autocomplete": "off"}),
    )
    rpo = forms.CharField(
        required=False,
        label="Data loss (RPO)",
        help_text="How much time may lie between the first lost write and the last, such as 5m.",
        widget=forms.TextInput(attrs={"autocomplete": "off"}),
    )
    max_lost_writes = forms.CharField(
        required=False,
        label="Max lost writes",
        help_text="How many writes a failure may lose. Without this or an RPO, any loss fails.",
        widget=forms.TextInput(attrs={"inputmode": "numeric", "autocomplete": "off"}),
    )


class TargetForm(ObjectivesForm, ConnectionSections):
    name = forms.CharField(
        required=False,
        label="Service name",
        widget=forms.TextInput(attrs={"placeholder": "orders", "autocomplete": "off", "required": True}),
    )
    kind = forms.ChoiceField(
        required=False, label="Type", help_text="Determines how the service's health is checked."
    )
    environment = forms.CharField(
        required=False,
        label="Environment",
        initial="default",
        help_text="For example staging or production.",
        widget=forms.TextInput(attrs={"list": "environments", "autocomplete": "off"}),
    )
    depends_on = forms.MultipleChoiceField(
        required=False,
        label="Depends on",
        help_text="The services that this service calls.",
        widget=forms.CheckboxSelectMultiple,
    )
    optional = forms.MultipleChoiceField(
        required=False,
        label="Optional dependencies",
        help_text="This service should keep working while these dependencies are down.",
        widget=forms.CheckboxSelectMultiple,
    )
    look_every = forms.CharField(
        required=False,
        label="Check interval",
        initial="5s",
        help_text="From 1s to 1h.",
        widget=forms.TextInput(attrs={"placeholder": "5s", "autocomplete": "off"}),
    )
    incident_checks = forms.IntegerField(
        required=False,
        label="Failed checks",
        widget=_THRESHOLD,
        initial=3,
        help_text="An incident opens after this many failed checks in a row, and closes after as many successful checks.",
    )
    incident_nodes = forms.IntegerField(
        required=False,
        label="Failing nodes",
        widget=_THRESHOLD,
        initial=1,
        help_text="An incident opens only if this many nodes fail at once.",
    )
    certificate_days = forms.IntegerField(
        required=False,
        label="Certificate warning",
        widget=_THRESHOLD,
        initial=14,
        help_text="Warns this many days before a TLS certificate expires.",
    )
    max_lag = forms.CharField(
        required=False,
        label="Max replica lag",
        help_text="An incident opens if a replica stays behind its leader for longer.",
        widget=forms.TextInput(attrs={"placeholder": "30s", "autocomplete": "off"}),
    )
    dashboard = forms.CharField(
        required=False,
        label="Dashboard",
        help_text="Each run links to this URL, with the run's start and end times filled in.",
        widget=forms.TextInput(
            attrs={
                "placeholder": "https://grafana.example/d/x?from={from_ms}&to={to_ms}",
                "autocomplete": "off",
            }
        ),
    )
    description = forms.CharField(
        required=False, label="Description", widget=forms.Textarea(attrs={"rows": 3})
    )
    collects_logs = forms.BooleanField(
        required=False,
        label="Collect logs",
        help_text="Runs record log lines and stacks, with secrets masked.",
    )
    logs = forms.CharField(
        required=False,
        label="More log files",
        help_text="One path or glob per line. You need permission to access chaosboard's host.",
        widget=forms.Textarea(attrs={"rows": 2, "placeholder": "/var/log/shop/*.log"}),
    )
    stateless = forms.BooleanField(
        required=False,
        label="Stateless",
        show_hidden_initial=True,
        help_text="This service keeps no data, so chaosboard may kill it without asking.",
    )
    entry = entry_field()
    selector = forms.ChoiceField(
        required=False, label="Nodes", help_text="List the nodes yourself, or let chaosboard find them."
    )
    force = forms.BooleanField(
        required=False,
        label="Allow unreachable nodes",
    )

    def __init__(
        self, data: Any = None, *, instance: Target | None = None, proposed: EngineTarget | None = None
    ) -> None:
        if data is not None and "nodes-TOTAL_FORMS" not in data:
            data = {**data.dict(), "nodes-TOTAL_FORMS": "0", "nodes-INITIAL_FORMS": "0"}
        given = _initial(instance)
        if proposed:
            given = {"name": proposed.name, "kind": proposed.kind, "depends_on": list(proposed.depends_on)}
        given["entry"] = described.entry if (described := proposed or instance) else ""
        given["collects_logs"] = described is None or described.logs is not False
        given["stateless"] = bool(described and described.stateless)
        given["logs"] = "\n".join(described.log_files) if described else ""
        super().__init__(data, initial=given)
        self._is_stored = instance is not None
        labels = {name: kinds.facts_of(name).label or name for name in probes.kinds()}
        self.fields["kind"].choices = sorted(labels.items(), key=lambda choice: choice[1].casefold())
        self.fields["kind"].initial = "http"  # what most people have
        connection = dump(proposed.connection) if proposed else instance.connection if instance else None
        self.fields.update(form_fields(Connection, "connection", connection))
        for name, label in CONNECTION_LABELS.items():
            self.fields[field_name("connection", name)].label = label
        self.fields["connection-port_only"].help_text += " Entering a login turns this off."
        self._add_nested_fields(connection or {})
        self._add_selectors(described.selector if described else {})
        others = Target.objects.exclude(pk=instance.pk if instance else None).only("name")
        self.fields["depends_on"].choices = self.fields["optional"].choices = [
            (row.label, row.label) for row in others
        ]
        nodes = proposed.nodes if proposed else instance.nodes.all() if instance else ()
        rows = [initial_row(node) for node in nodes] if described and not described.selector else []
        self.nodes = NodeForms(data, prefix="nodes", initial=rows)
        self.node_errors: list[str] = []
        self.would_break: Uses | None = None  # why the view has not saved it
        team_choice.add_field(self)
        self.environments = Environment.objects.values_list("name", flat=True)

    def _add_selectors(self, chosen: Json) -> None:
        """Adds a field for each parameter of each selector."""
        self.selectors: dict[str, list[str]] = {}
        for driver, cls in selectors().items():
            fields = form_fields(cls, f"selector-{driver}", chosen.get(driver))
            for name, field in fields.items():
                field.required = False
                field.label = SELECTOR_LABELS.get(name.rpartition("-")[2], field.label.capitalize())
            self.fields.update(fields)
            self.selectors[driver] = list(fields)
        names = [(driver, (cls.__doc__ or "").rstrip(".")) for driver, cls in selectors().items()]
        self.fields["selector"].choices = [("", "Listed by address"), *names]
        self.fields["selector"].initial = next(iter(chosen), "")

    @property
    def selector_groups(self) -> list[tuple[str, list[forms.BoundField]]]:
        return [(driver, [self[name] for name in names]) for driver, names in self.selectors.items()]

    def is_valid(self) -> bool:
        return all([super().is_valid(), self.nodes.is_valid()])

    @property
    def rows(self) -> list[NodeForm]:
        """The rows that were filled in and not removed."""
        filled = [row for row in self.nodes.forms if row.filled or row.initial]
        return [row for row in filled if not row.cleaned_data.get("DELETE")]

    def clean_logs(self) -> str:
        if (
            self.cleaned_data["logs"]
            and "logs" in self.changed_data
            and not self.cleaned_data["collects_logs"]
        ):
            raise forms.ValidationError("Select “Collect logs”, or remove these files.")
        return self.cleaned_data["logs"]

    def _entered_or_default(self, name: str) -> object:
        """An emptied field gets its default. One that a script leaves out keeps its value."""
        if self.cleaned_data[name] in (None, "") and name in self.data:
            return Target._meta.get_field(name).default
        return self.cleaned_data[name]

    def _keeps_stateless(self) -> bool:
        """Returns whether the box was left as shown. A plan's page may have changed the mark since then."""
        return self._is_stored and "initial-stateless" in self.data and "stateless" not in self.changed_data

    def data_of_target(self) -> Json:
        data = {key: self.cleaned_data[key] for key in ("name", "kind", "description")}
        data["environment"] = self.cleaned_data["environment"] or "default"
        data |= team_choice.chosen(self)
        if "entry" in self.data:
            data["entry"] = self.cleaned_data["entry"]
        if "logs" in self.data:
            data["logs"] = self.cleaned_data["collects_logs"] and self.cleaned_data["logs"].splitlines()
        if driver := self.cleaned_data.get("selector"):
            selector = collect(selectors()[driver], f"selector-{driver}", self.cleaned_data)
            data |= {"selector": {driver: selector}}
        nodes = [] if driver else [row.to_node() for row in self.rows]
        if data["kind"] == self.fields["kind"].initial and not self._is_stored:  # it was only preselected
            data["kind"] = expand_urls(nodes, "nodes", [])[1] or data["kind"]
        return {
            **data,
            "depends_on": self.cleaned_data.get("depends_on", []),
            "optional": self.cleaned_data.get("optional", []),
            **{name: self._entered_or_default(name) for name in _WITH_DEFAULTS},
            **{key: self.cleaned_data[key] for key in objectives.KINDS if key in self.data},
            "dashboard": self.cleaned_data["dashboard"],
            "stateless": None if self._keeps_stateless() else self.cleaned_data["stateless"],
            **(
                {"connection": connection}
                if (connection := self._entered_connection(nodes)) is not None
                else {}
            ),
            "nodes": nodes,
        }

    def blame(self, error: EngineError) -> None:
        if not isinstance(error, BadInput):
            self.add_error(None, str(error))
            return
        rows = self.rows  # a row that has an error at its only value no longer counts as filled in
        for problem in error.problems:
            place = problem.where.split(".") if problem.where else []
            if place[:1] == ["nodes"] and len(place) > 1 and not self.cleaned_data.get("selector"):
                row = min(int(place[1]), len(rows) - 1)  # a URL with several hosts is several nodes
                rows[row].blame(place[2:], problem.message)
            elif place[:1] == ["selector"]:
                name = "-".join(place)
                self.add_error(name if name in self.fields else "selector", problem.message)
            elif place[:1] == ["connection"]:
                name = "-".join(place[:3])
                self.add_error(name if name in self.fields else None, problem.message)
            elif place[:1] == ["nodes"]:
                known = rows or self.cleaned_data.get("selector")
                self.node_errors.append(problem.message if known else NO_NODE)
            else:
                self.add_error(place[0] if place and place[0] in self.fields else None, problem.message)


def _initial(instance: Target | None) -> dict[str, object]:
    if instance is None:
        return {}
    return {
        "name": instance.name,
        "kind": instance.kind,
        "environment": instance.environment.name,
        "description": instance.description,
        "depends_on": [needed.label for needed in instance.depends_on.all()],
        "optional": [needed.label for needed in instance.depends_on.all() if needed.pk in instance.optional],
        "look_every": units.show(instance.look_every, "duration"),
        "incident_checks": instance.incident_checks,
        "incident_nodes": instance.incident_nodes,
        "certificate_days": instance.certificate_days,
        "max_lag": units.show(instance.max_lag, "duration"),
        **objectives.write(instance.objectives),
        "dashboard": instance.dashboard,
        "team": instance.team.name if instance.team else "",
    }
