"""The choices on the page. Each has a default, so a service is all that a person must select."""

import re
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import Any

from django import forms

from apps.experiments.duties import duties_offered
from apps.experiments.risk import is_store
from apps.experiments.start import outages
from apps.experiments.start.actions import (
    ACTIONS,
    ALERTS,
    CUT,
    DATA,
    FAILOVER,
    KILL,
    LOSE,
    PAUSE,
    POWER,
    RESTART,
    STALL,
)
from apps.experiments.start.application import Application
from apps.targets.applications import applications_with, objectives
from apps.targets.models import Target
from engine import alerts, kinds
from engine.assessment.cluster import failover_command
from engine.assessment.cluster import under_application as ways
from engine.clients.shared.client_choice import why_not_compatible
from engine.errors import BadInput
from engine.experiment.reader import MAX_DURATION
from engine.experiment.templates.promises import has_leader
from engine.formats import units
from engine.formats.text import limit
from engine.target import WORKER, blast_radius

DEFAULTS = {"duration": "10 s", "delay": "500 ms", "slower": "2 s", "outage": "5 s", "alert": "60 s"}
STALE_READS = "register"  # the workload that finds them
BEYOND_ALERT = 15.0  # seconds for which a fault outlasts the time to alert, so that a late alert shows
MAX_ALERT = 3600.0  # seconds
LONG_OUTAGE = 300.0  # seconds; a test that is sure to cause a longer one must be chosen
JOURNEYS = "journeys"  # in place of a workload: their effects show what a worker loses
FAILOVERS = {
    ways.CRASH: "a crash of the leader",
    ways.FREEZE: "a frozen leader",
    ways.CUT: "a leader that is cut off",
    ways.SWITCHOVER: "a planned switchover",
    ways.COMMAND: "your own command",
}
FAILOVER_OUTAGE, SWITCHOVER_OUTAGE = "30 s", "10 s"  # that are allowed at first
LOSS_DURATION = "45 s"  # longer than the outage that is allowed at first


class DurationField(forms.Field):
    def __init__(self, label: str, least: float, most: float) -> None:
        widget = forms.TextInput({"class": "short", "aria-label": label, "autocomplete": "off"})
        super().__init__(label=label, widget=widget)
        self._range = least, most

    def to_python(self, value: Any) -> float:
        least, most = self._range
        try:
            if least <= (seconds := units.parse(value, "duration")) <= most:
                return seconds
        except ValueError:
            pass
        raise forms.ValidationError(
            f"Enter a time with its unit, from {limit(least, 'duration')} to {most:g} s."
        )


class PathField(forms.RegexField):
    def __init__(self) -> None:
        super().__init__(
            r"^/(?!/)[^\s{}]*$",
            label="Request",
            required=False,
            strip=True,
            max_length=500,
            error_messages={"invalid": "Enter a path without spaces or braces, such as /products."},
        )


class LabelsField(forms.Field):
    def __init__(self) -> None:
        attrs = {"aria-label": "Labels", "placeholder": "severity=page", "autocomplete": "off"}
        super().__init__(label="Labels", required=False, widget=forms.TextInput(attrs))

    def to_python(self, value: Any) -> dict[str, str]:
        try:
            return alerts.labels.read(value or "")
        except ValueError as error:
            raise forms.ValidationError(str(error)) from None


class CommandField(forms.Field):
    def __init__(self) -> None:
        attrs = {"class": "mono", "aria-label": "Command", "autocomplete": "off", "spellcheck": "false"}
        super().__init__(
            label="Command",
            widget=forms.TextInput(attrs | {"placeholder": "aws rds failover-db-cluster …"}),
            error_messages={"required": "Enter the command that starts the failover."},
        )

    def to_python(self, value: Any) -> str:
        try:
            return failover_command.read_command((value or "").strip())
        except BadInput as error:
            raise forms.ValidationError(error.problems[0].message) from None


class StartForm(forms.Form):
    """`target` is the key of a service, or `caller-called` for the calls between two.

    `entry` is the entry service of the application that the page was opened for.
    With `look`, it asks the drivers what would restart the service, and proposes a limit that fits.
    """

    nodes = forms.ChoiceField(label="Nodes", widget=forms.Select({"aria-label": "Nodes"}))
    place = forms.ChoiceField(label="Zone or host", widget=forms.Select({"aria-label": "Zone or host"}))
    workload = forms.ChoiceField(label="Look for", widget=forms.Select({"aria-label": "Look for"}))
    fault = forms.ChoiceField(
        label="Fault",
        choices=[("kill", "killed"), ("cut", "cut off")],
        widget=forms.Select({"aria-label": "Fault"}),
    )
    duration = DurationField("Duration", 1, 3600)
    delay = DurationField("Delay", 0.001, 30)
    allowed = forms.ChoiceField(choices=[(key, key) for key in ("none", "slower", "rto", "outage", "errors")])
    slower = DurationField("Longest response time", 0.001, 30)
    outage = DurationField("Longest outage", 0.1, MAX_DURATION)
    alert = DurationField("Time to alert", 0.1, MAX_ALERT)
    labels = LabelsField()
    command = CommandField()
    directory = forms.CharField(
        label="Data directory",
        required=False,
        max_length=500,
        widget=forms.TextInput(
            {"aria-label": "Data directory", "placeholder": "found automatically", "autocomplete": "off"}
        ),
    )
    path = PathField()  # as a person entered it
    found = PathField()  # as the summary showed it

    def __init__(self, given: Mapping[str, Any], *, look: bool = False, entry: Target | None = None) -> None:
        self.entry = entry
        self.action = ACTIONS.get(given.get("action", ""), KILL)
        keys = [int(key) for key in re.findall(r"[0-9]{1,18}", given.get("target", ""))[:2]]
        self.application = Application(keys, entry)
        self.service, self.called = self._find_selection(keys)
        self.objectives = objectives.of_service(self.service)
        self.defaults = dict(DEFAULTS)
        if self.action == FAILOVER:
            is_planned = given.get("fault") == ways.SWITCHOVER
            self.defaults["outage"] = SWITCHOVER_OUTAGE if is_planned else FAILOVER_OUTAGE
        if self.action == LOSE:
            self.defaults |= {"duration": LOSS_DURATION, "outage": FAILOVER_OUTAGE}
        rto = self.objectives.rto
        if rto is not None and rto <= MAX_ALERT:  # the fault of an alert test lasts as long as this limit
            self.defaults["alert"] = units.show(rto, "duration")
        self.rto_in_words = limit(rto, "duration") if rto and self.action != ALERTS else ""
        super().__init__({**self.defaults, "fault": self._usual_fault(), **given})
        self.why_outage_lasts = ""
        if self.service:
            self._set_choices("nodes", self._node_choices(self.service))
            self._set_choices("workload", workloads(self.service))
            if self.action == ALERTS:
                self._set_choices("fault", {"pause": "frozen", "stop": "stopped", "cut": "cut off"})
            elif self.action == FAILOVER:
                self._set_choices("fault", FAILOVERS)
            elif self.action == LOSE:
                self._set_choices("fault", {"crash": "a crash", "cut": "a network cut"})
                self._set_choices(
                    "place", {each.word: str(each) for each in self.application.places(self.service)}
                )
            elif self.service.kind == WORKER:  # no call goes to it that could be cut off
                self._set_choices("fault", {"kill": "killed"})
            if look:
                self.why_outage_lasts = outages.why_lasting(
                    self.action, self.application, self.service, self.called, self.data["nodes"]
                )
        if self.data.get("allowed") == "rto" and not self.rto_in_words:  # as after choosing another service
            self.data = {name: value for name, value in self.data.items() if name != "allowed"}
        self.is_impact_chosen = "allowed" in self.data
        self.data = {"allowed": self._usual_impact(), **self.data}
        unused = {"slower", "outage"} - {self.data["allowed"]}
        unused |= {"workload"} if self.action != DATA else set()
        unused |= set() if self.action.disk_fault else {"directory"}
        unused |= {"fault"} if self.action not in (DATA, ALERTS, FAILOVER, LOSE) else set()
        unused |= {"place"} if self.action != LOSE else set()
        unused |= {"duration", "nodes"} if self.action == FAILOVER else set()
        unused |= set() if self.takes_command else {"command"}
        unused |= {"duration", "slower", "outage"} if self.action == ALERTS else {"alert", "labels"}
        self._unused = unused | ({"delay"} if self.action.key != "slow" else set())

    @property
    def takes_command(self) -> bool:
        return self.action == FAILOVER and self.data["fault"] == ways.COMMAND

    @cached_property
    def list_entry(self) -> Target | None:
        """Returns the entry of the application whose list gets the test, or None if that is unclear."""
        if self.entry or not self.service:
            return self.entry
        keys = [one.entry for one in applications_with(self.service.pk)]
        entries = list(Target.objects.filter(pk__in=keys, environment=self.service.environment_id))
        measured = self.application.entry(self.service)
        if measured in entries:
            return measured
        return entries[0] if len(entries) == 1 else None

    def _usual_fault(self) -> str:
        if self.action == FAILOVER:
            return ways.CRASH if self.service and can_fail_over(self.service) else ways.COMMAND
        return {ALERTS: "pause", LOSE: "crash"}.get(self.action, "kill")

    def _usual_impact(self) -> str:
        if (rto := self.objectives.rto) and self.action in (
            KILL,
            PAUSE,
            RESTART,
            CUT,
            STALL,
            DATA,
            FAILOVER,
            LOSE,
        ):
            return "errors" if self.why_outage_lasts and rto > LONG_OUTAGE else "rto"
        return "errors" if self.why_outage_lasts else self.action.allowed

    def clean(self) -> None:
        for name in self._unused:
            self.errors.pop(name, None)
        if self.action == ALERTS and "alert" in self.cleaned_data:
            self.cleaned_data |= {"duration": self.cleaned_data["alert"] + BEYOND_ALERT, "allowed": "errors"}

    @property
    def selection(self) -> str:
        return "-".join(str(row.pk) for row in (self.service, self.called) if row)

    def accepts(self, service: Target) -> bool:
        """Returns whether the chosen action can be applied to this service."""
        if self.action == DATA:
            return bool(workloads(service))
        if self.action == LOSE:
            return bool(self.application.places(service))
        if self.action == FAILOVER:
            return is_store(service.to_engine()) and not self.application.is_entry_address(service)
        return not (self.action.takes_calls and all(node.portless for node in service.to_engine().nodes))

    def _find_selection(self, keys: list[int]) -> tuple[Target | None, Target | None]:
        """Returns the selected service, and the service that it calls if a call is selected."""
        services = self.application.services
        rows = [services[key] for key in keys if key in services]
        if len(rows) == 2 and self.action.takes_calls and rows[1] in self.application.dependencies(rows[0]):
            return rows[0], rows[1]
        fitting = [row for row in (rows[-1:] if keys else services.values()) if self.accepts(row)]
        if self.action == FAILOVER:
            fitting = outermost_failovers(fitting) or fitting
        return fitting[0] if len(fitting) == 1 else None, None

    def _set_choices(self, name: str, choices: Mapping[str, str]) -> None:
        field = self.fields[name]
        assert isinstance(field, forms.ChoiceField)
        field.choices = list(choices.items())
        self.data = {name: next(iter(choices), ""), **self.data}

    def _node_choices(self, row: Target) -> dict[str, str]:
        """Returns the choices of nodes, the default first. A selector's nodes are not named, as names change."""
        service = row.to_engine()
        single = {"one": "one node"} if row.selector else {node.name: node.name for node in service.nodes}
        if len(service.nodes) < 2:
            return single
        single = ({"leader": f"the leader ({row.leader})"} if row.leader else {}) | single
        if title := blast_radius.duty_title(chosen := self.data.get("nodes", ""), service):
            single[chosen] = title  # it stays a choice while its node gives no answer
        single |= duties_offered(service)
        is_outage = self.action.takes_calls or self.action in (ALERTS, POWER)
        is_whole = is_outage and blast_radius.max_faulty_nodes(service) >= len(service.nodes)
        return {"all": "all nodes"} | single if is_whole else single | {"all": "all nodes"}


def can_fail_over(service: Target) -> bool:
    """Returns whether the service is a store with a leader, and with a node that could replace it."""
    described = service.to_engine()
    has_data = is_store(described) and not described.connection.sentinel
    return len(described.nodes) > 1 and has_data and has_leader(described)


def outermost_failovers(services: Sequence[Target]) -> list[Target]:
    """Returns the services that can fail over, except those that another of them needs, such as its etcd."""
    stores = list(filter(can_fail_over, services))
    needed = {row for store in stores for row in store.depends_on.all()}
    return [store for store in stores if store not in needed]


def workloads(service: Target) -> dict[str, str]:
    """Returns the workloads that fit the service, each with what it looks for, such as "lost writes"."""
    if service.kind == WORKER:
        return {JOURNEYS: "lost writes"}
    named = {kinds.facts_of(service.kind).workload: "lost writes", STALE_READS: "stale reads"}
    fitting = {name: title for name, title in named.items() if not why_not_compatible(name, service.kind)}
    return fitting if is_store(service.to_engine()) else {}
