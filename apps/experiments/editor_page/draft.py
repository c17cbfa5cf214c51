"""Drafts: the texts in the editor's fields, converted to and from an experiment's document.

`PATHS` maps each field to its path in the document, and a problem at that path back to the field.
Parameters of plug-ins have a prefix: `probe-http-path` is `steady_state.0.probe.http.path`,
`step-2-kill-signal` is `faults.<position of step 2>.kill.signal`.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any, cast

from django.http import QueryDict

from apps import parameters
from apps.experiments.editor_page import abort_conditions, watched_draft
from apps.experiments.editor_page.choices import (
    default_destination,
    default_nodes,
    faults_offered,
    find_target,
    nodes_offered,
    service_of_step,
    takes_destination,
)
from apps.experiments.editor_page.watched_draft import compared
from apps.targets.applications import objectives
from apps.targets.services import service_named
from engine import alerts
from engine.errors import Problem
from engine.experiment import DEPENDENTS, STEP_KEYS
from engine.experiment.documents import ExperimentDocument, SteadyStateDocument
from engine.experiment.load import LoadCommand
from engine.experiment.parts import ALERT_LIMITS, TARGET_LIMITS, USER_LIMITS, WATCHED_LIMITS
from engine.experiment.sizes import MAX_ENTRIES
from engine.faults import REGISTRY as FAULTS
from engine.formats import units
from engine.formats.json_object import Json
from engine.probes import REGISTRY as PROBES
from engine.target import Target
from engine.target.topology import join_links, split_links
from engine.workloads import REGISTRY as WORKLOADS

PATHS = {
    "name": "name",
    "target": "target",
    "probe": "steady_state.0.probe",
    "every": "steady_state.0.every",
    "timeout": "steady_state.0.timeout",
    "availability": "steady_state.0.tolerance.availability",
    "p99": "steady_state.0.tolerance.p99",
    "workload": "workload",
    "baseline": "baseline",
    "together": "together",
    "seed": "seed",
    "recovery_timeout": "recovery.timeout",
    "recovery_stable": "recovery.stable",
    "abort_when": "abort_when",
    **{
        f"expect_{key}": f"expect.{key}"
        for key in (*USER_LIMITS, *WATCHED_LIMITS, "lost_writes", "lost_for", *TARGET_LIMITS, *ALERT_LIMITS)
    },
}
SECTION_FIELDS = {  # a problem of a whole section is shown at its first field
    "steady_state": "probe",
    "steady_state.0.tolerance": "availability",
    "recovery": "recovery_timeout",
    "expect": "expect_recover_within",
    "load": "load-command",
}
DEFAULTS = {
    "every": "100ms",
    "timeout": "",
    "availability": ">= 99%",
    "baseline": "10s",
    "recovery_timeout": "60s",
    "recovery_stable": "5s",
    "expect_users_recover_within": "5s",  # shorter than a new fault, so that an outage fails it
}
FIELD_PREFIXES = ("step-", "probe-", "workload-", "load-", "watch-")  # of the fields that are not in PATHS
STEP_DEFAULTS = {"at": "0s", "for": "10s"}  # of a new step
PAUSE = 10.0  # seconds between two steps, unless a person changes it
MAX_STEPS = MAX_ENTRIES
NODE_PARAMETERS = ("nodes", "between", "direction", "to")  # not used with a topology or links


@dataclass
class Draft:
    values: dict[str, str] = field(default_factory=dict)  # by field name
    steps: list[str] = field(default_factory=list)  # identifiers of the steps in the order of the page
    # The document before: keys without a field are kept
    base: ExperimentDocument = field(default_factory=lambda: ExperimentDocument())
    watch: list[str] = field(default_factory=lambda: [DEPENDENTS])  # the names that are ticked
    watched: dict[str, str] = field(default_factory=dict)  # all watched services, and the kind of each
    _places: dict[str, str] = field(default_factory=dict)  # of their parts in `document()`, with their fields

    @classmethod
    def fresh(cls, target: Target | None = None, node: str = "") -> "Draft":
        """A new experiment with one fault on `node`, the name of a node, or on the default nodes."""
        draft = cls(dict(DEFAULTS))
        if target:
            draft.aim(target)
        draft.add_step(target)
        if target and node in {member.name for member in target.nodes}:
            draft.values[f"step-0-{draft.values['step-0-fault']}-nodes"] = node
        return draft

    @classmethod
    def posted(cls, post: QueryDict, base: ExperimentDocument | None = None) -> "Draft":
        """The draft from a posted page. If the page showed only name and target, the rest gets defaults."""
        values = {key: value for key, value in post.items() if isinstance(value, str)}
        steps = [step for step in dict.fromkeys(post.getlist("step")) if step.isdecimal()]
        if "drawn" not in values:
            return cls({**DEFAULTS, **values}, steps, base or {})
        return cls(values, steps, base or {}, list(dict.fromkeys(filter(None, post.getlist("watch")))))

    @classmethod
    def of(cls, document: ExperimentDocument) -> "Draft":
        states = sorted(document.get("steady_state") or [], key=lambda state: bool(state.get("service")))
        # those of the target first, which have the main fields
        document = {**document, "steady_state": states}
        draft = cls(
            {"drawn_for": document.get("target", "")},
            base=document,
            watch=list(watched_draft.entries(document)),
        )
        for name, place in PATHS.items():
            value = _at(document, place)
            if isinstance(value, bool):
                draft.values[name] = "yes" if value else ""
            elif isinstance(value, str | int | float):
                draft.values[name] = str(value)
        if isinstance(labels := _at(document, PATHS["expect_alert_labels"]), dict):
            draft.values["expect_alert_labels"] = alerts.labels.line(labels)
        draft._take_family("probe", _at(document, PATHS["probe"]), PROBES)
        draft._take_family("workload", document.get("workload"), WORKLOADS)
        if isinstance(load := document.get("load"), dict):
            draft.values |= parameters.texts(LoadCommand, "load", load)
        draft.values["abort_when"] = abort_conditions.write(document.get("abort_when"), draft.probe_name)
        for i, step in enumerate(document.get("faults") or []):
            if isinstance(step, dict):
                draft._take_step(str(i), step)
        named = [*draft.watch, *(state["service"] for state in states if "service" in state)]
        draft.watch = list(dict.fromkeys(named))
        draft.watched = {name: "" for name in draft.watch if name != DEPENDENTS}
        for service in draft.watch:
            draft.values |= watched_draft.texts(document, service)
        return draft

    def _take_family(self, name: str, spec: object, registry: Any) -> None:
        if isinstance(spec, str):
            spec = {spec: {}}
        if isinstance(spec, dict) and len(spec) == 1:
            kind, given = next(iter(spec.items()))
            self.values[name] = str(kind)
            if kind in registry and isinstance(given, dict):
                self.values |= parameters.texts(registry.get(kind), f"{name}-{kind}", given)

    def _take_step(self, step: str, data: Json) -> None:
        self.steps.append(step)
        for key in STEP_KEYS:
            self.values[f"step-{step}-{key}"] = str(data.get(key, STEP_DEFAULTS[key] if key == "at" else ""))
        self.values[f"step-{step}-during"] = "yes" if data.get("during") else ""
        kind = next((key for key in data if key not in STEP_KEYS), "")
        self.values[f"step-{step}-fault"] = kind
        if kind in FAULTS and isinstance(data[kind], dict):
            self.values |= parameters.texts(FAULTS.get(kind), f"step-{step}-{kind}", data[kind])
            self.values.setdefault(f"step-{step}-{kind}-nodes", "one")
            if takes_destination(kind):
                self.values.setdefault(f"step-{step}-{kind}-to", "")
            if isinstance(links := data[kind].get("links"), list):
                self.values[f"step-{step}-{kind}-links"] = join_links(list(map(str, links)))

    @property
    def probe_name(self) -> str:
        return str(self._first_state.get("name") or self.values.get("probe") or "")

    @property
    def _first_state(self) -> SteadyStateDocument:
        """The steady state in `base` that the main fields are about."""
        return next(iter(watched_draft.states_of(self.base, "")), SteadyStateDocument())

    def aim(self, target: Target, previous: Target | None = None) -> None:
        """Selects a target. Only what was a default for the `previous` one changes."""
        limit, row = "expect_users_recover_within", service_named(target.name, target.environment)
        label = row.label if row else target.name
        if not self.base and self.values.get(limit) == _usual_outage(self.values.get("drawn_for", "")):
            self.values[limit] = _usual_outage(label)
        self.values["target"] = self.values["drawn_for"] = label
        if not self.values.get("probe") or (previous and self._has_usual_probe(previous)):
            self.values["probe"] = _usual_probe(target)
        offered = dict(nodes_offered(target, ""))
        for step in self.steps:
            kind = self.values.get(f"step-{step}-fault")
            nodes = f"step-{step}-{kind}-nodes"
            is_default = previous and not self.base and self.values.get(nodes) == default_nodes(previous)
            if not kind:
                self._default_fault(step, target)
            elif (
                is_default
                and self.values[nodes] not in offered
                and not self.values.get(f"step-{step}-service")
            ):
                self.values[nodes] = default_nodes(target)

    def _has_usual_probe(self, target: Target) -> bool:
        kind = _usual_probe(target)
        fields = parameters.form_fields(PROBES.get(kind), f"probe-{kind}")
        is_unchanged = all(
            self.values.get(name, each.initial) == each.initial for name, each in fields.items()
        )
        return self.values["probe"] == kind and is_unchanged

    def keep_watching(self, services: Iterable[str]) -> None:
        """Ticks those services that have settings of their own, since they may not depend on the next target."""
        for service in services:
            start = watched_draft.prefix(service)
            if service not in self.watch and any(v for k, v in self.values.items() if k.startswith(start)):
                self.watch.append(service)

    def settle(self, target: Target) -> None:
        """Gives defaults to the fields that the page did not show."""
        if not self.steps and "drawn" not in self.values:
            self.add_step(target)
        for step in self.steps:
            kind = self.values.get(f"step-{step}-fault", "")
            name = self.values.get(f"step-{step}-service", "")
            service = service_of_step(name, target)
            if (nodes := f"step-{step}-{kind}-nodes") not in self.values:
                self.values[nodes] = self._before(step, "nodes") or default_nodes(service)
            is_moved = self.values.get(f"drawn_service-{step}", name) != name
            if is_moved and self.values[nodes] not in dict(nodes_offered(service, "")):
                self.values[nodes] = default_nodes(service)
            if takes_destination(kind) and (to := f"step-{step}-{kind}-to") not in self.values:
                self.values[to] = self._before(step, "to") or default_destination(kind, service)
        workload, drawn = self.values.get("workload", ""), self.values.get("drawn_workload", "")
        if _counts_lost_writes(drawn) and not _counts_lost_writes(workload):
            self.values |= {"expect_lost_writes": "", "expect_lost_for": ""}

    def _before(self, step: str, parameter: str) -> str:
        """What was chosen for the step when it had another fault."""
        start, end = f"step-{step}-", f"-{parameter}"
        return next(
            (v for name, v in self.values.items() if name.startswith(start) and name.endswith(end)), ""
        )

    @property
    def chosen(self) -> str:
        """The step whose fields are shown."""
        chosen = self.values.get("chosen", "")
        return chosen if chosen in self.steps else next(iter(self.steps), "")

    def remove_step(self, step: str) -> None:
        self.steps = [s for s in self.steps if s != step]

    def add_step(self, target: Target | None) -> None:
        if len(self.steps) >= MAX_STEPS:
            return
        step = str(max(map(int, self.steps), default=-1) + 1)
        self.values |= {f"step-{step}-{key}": value for key, value in STEP_DEFAULTS.items()}
        self.values[f"step-{step}-at"] = self._next_start()
        self.steps.append(step)
        self.values["chosen"] = step
        if target:
            self._default_fault(step, target)

    def choose_fault(self, fault: str, target: Target | None) -> None:
        """Gives the first step another fault."""
        step = self.steps[0]
        self.values[f"step-{step}-fault"] = fault
        if target:
            self.values[f"step-{step}-{fault}-nodes"] = default_nodes(target)
            if to := default_destination(fault, target):
                self.values[f"step-{step}-{fault}-to"] = to

    def aim_at_calls(self, to: str, target: Target) -> None:
        """Puts the first step on the calls of all nodes to `to`, with a delay unless its fault takes `to`."""
        step = self.steps[0]
        if not takes_destination(self.values[f"step-{step}-fault"]):
            self.choose_fault("latency", target)
        prefix = f"step-{step}-{self.values[f'step-{step}-fault']}"
        self.values |= {f"{prefix}-to": to, f"{prefix}-nodes": "all"}

    def entered(self) -> dict[str, str]:
        """The values of the fields, without the others that a page posts."""
        return {k: v for k, v in self.values.items() if k in PATHS or k.startswith(FIELD_PREFIXES)}

    @property
    def drops_connection(self) -> bool:
        """Whether the connection settings were written for another service, whose login must not go to this one."""
        return "connection" in self.base and self.base.get("target") != self.values.get("target")

    def seconds(self, name: str) -> float:
        """The duration in a field; 0 while it is invalid."""
        with suppress(ValueError):
            return units.parse(self.values.get(name, ""), "duration")
        return 0.0

    def _next_start(self) -> str:
        """When a new step begins: after the others, with a pause."""
        ends = [0.0]
        for step in self.steps:
            with suppress(ValueError):
                start, length = (self.values.get(f"step-{step}-{key}", "") for key in ("at", "for"))
                ends.append(units.parse(start, "duration") + units.parse(length, "duration") + PAUSE)
        return units.show(max(ends), "duration")

    def cut_links(self, target: Target) -> None:
        """Adds a step that blocks links, as a start for picking links on the map."""
        self.add_step(target)
        step = self.steps[-1]
        self.values[f"step-{step}-fault"] = "partition"
        self.values[f"step-{step}-partition-nodes"] = default_nodes(target)
        self.values[f"step-{step}-partition-topology"] = "one-alone"

    def _default_fault(self, step: str, target: Target) -> None:
        offered = faults_offered(target)
        possible = [name for name, why in offered.items() if not why]
        kind = "kill" if "kill" in possible or not possible else possible[0]
        self.values[f"step-{step}-fault"] = kind
        self.values[f"step-{step}-{kind}-nodes"] = default_nodes(target)

    def document(self) -> tuple[ExperimentDocument, list[Problem]]:
        """The document that the fields describe, and the problems of fields that cannot be converted."""
        values = self.values
        result: ExperimentDocument = {
            "name": values.get("name", "").strip(),
            "target": values.get("target", ""),
        }
        if not self.drops_connection:
            result["connection"] = self.base.get("connection", {})
        result["steady_state"] = states = [
            self._steady_state(),
            *deepcopy(watched_draft.states_of(self.base, "")[1:]),
        ]
        for service, of_kind in self.watched.items():
            self._places[f"steady_state.{len(states)}"] = watched_draft.prefix(service)
            states += deepcopy(watched_draft.steady_states(values, self.base, service, of_kind))
        qualified = find_target(result["target"]) if "/" in result["target"] else None
        own = qualified.name if qualified else result["target"]
        ticked = [name for name in self.watch if name != own]
        watch = watched_draft.watch(values, self.base, ticked, self.watched, states)
        for i, entry in enumerate(watch or ()):
            if isinstance(entry, dict):
                self._places[f"watch.{i}"] = watched_draft.prefix(entry["service"])
        if kind := values.get("workload"):
            result["workload"] = {kind: self._parameters("workload", kind, WORKLOADS)}
        result["journeys"] = deepcopy(self.base.get("journeys", []))
        result |= {
            key: deepcopy(self.base[key])
            for key in ("stored_journeys", "surge", "pace", "exited", "burst")
            if key in self.base
        }
        if values.get("load-command", "").strip():
            result["load"] = parameters.collect(LoadCommand, "load", values)
        if values.get("baseline"):
            result["baseline"] = values["baseline"].strip()
        result["faults"] = [self._step(step) for step in self.steps]
        if values.get("together") == "yes":
            result["together"] = True
        if seed := values.get("seed", "").strip():
            result["seed"] = seed
        result["recovery"] = self._part("recovery", self.base.get("recovery") or {})
        result["abort_when"], problems = abort_conditions.read(values.get("abort_when", ""), self.probe_name)
        result["expect"] = self._part("expect", self.base.get("expect") or {})
        filled = {key: value for key, value in result.items() if value not in ({}, [], None)}
        if watch is not None:
            filled["watch"] = watch
        return cast("ExperimentDocument", filled), problems

    def _part(self, part: str, base: Mapping[str, object]) -> Json:
        """The fields called `<part>_<key>`, and the keys of `base` that have no field."""
        result = {key: value for key, value in base.items() if f"{part}_{key}" not in PATHS}
        for name in PATHS:
            if name.startswith(f"{part}_") and (value := self.values.get(name, "").strip()):
                key = name.removeprefix(f"{part}_")
                result[key] = compared(key, value)
        return result

    def _steady_state(self) -> SteadyStateDocument:
        base = self._first_state
        kind = self.values.get("probe", "")
        result: SteadyStateDocument = {"name": base["name"]} if "name" in base else {}
        if "entry" in base:
            result["entry"] = base["entry"]
        result["probe"] = {kind: self._parameters("probe", kind, PROBES)} if kind else {}
        for key in ("every", "timeout"):
            if value := self.values.get(key, "").strip():
                result[key] = value
        tolerance = {k: v for k, v in (base.get("tolerance") or {}).items() if k not in PATHS}
        for key in ("availability", "p99"):
            if value := self.values.get(key, "").strip():
                tolerance[key] = compared(key, value)
        return {**result, "tolerance": tolerance}

    def _step(self, step: str) -> Json:
        result: Json = {}
        for key in STEP_KEYS:
            if value := self.values.get(f"step-{step}-{key}", "").strip():
                result[key] = value
        if kind := self.values.get(f"step-{step}-fault"):
            result[kind] = self._parameters(f"step-{step}", kind, FAULTS)
            if self.by_links(step):
                result[kind] = {k: v for k, v in result[kind].items() if k not in NODE_PARAMETERS}
                if links := result[kind].get("links"):
                    result[kind]["links"] = split_links(links)
        return result

    def by_links(self, step: str) -> bool:
        """Whether a step selects links, by topology or by hand, instead of nodes."""
        prefix = f"step-{step}-{self.values.get(f'step-{step}-fault')}"
        return any(self.values.get(f"{prefix}-{name}") for name in ("topology", "links"))

    def _parameters(self, prefix: str, kind: str, registry: Any) -> Json:
        if kind not in registry:
            return {}
        return parameters.collect(registry.get(kind), f"{prefix}-{kind}", self.values)

    def field_of(self, where: str, fields: Mapping[str, Any]) -> str | None:
        """The name in `fields` of the field that shows a problem at `where`; None if there is none."""
        places = {place: name for name, place in PATHS.items()} | SECTION_FIELDS
        while where:
            name = places.get(where) or self._parameter_field(where)
            if name in fields:
                return name
            where = where.rpartition(".")[0]
        return None

    def _parameter_field(self, where: str) -> str:
        """The field name of the plug-in's parameter at `where`, whether the field exists or not."""
        head, _, rest = where.partition(".")
        for place, start in self._places.items():
            if where.startswith(f"{place}."):
                return watched_draft.field_at(start, where.removeprefix(f"{place}."))
        if head == "load" and rest:
            return f"load-{rest}"
        if head == "faults":
            i, *parts = rest.split(".")
            if not i.isdecimal() or int(i) >= len(self.steps):
                return ""
            return "-".join(["step", self.steps[int(i)], *(parts or ["fault"])])
        for name in ("probe", "workload"):
            if where.startswith(f"{PATHS[name]}."):
                return "-".join([name, *where.removeprefix(f"{PATHS[name]}.").split(".")])
        return ""


def _at(document: Any, place: str) -> Any:
    for key in place.split("."):
        if isinstance(document, list):
            document = document[int(key)] if int(key) < len(document) else None
        else:
            document = document.get(key) if isinstance(document, dict) else None
    return document


def _usual_probe(target: Target) -> str:
    return target.kind if target.kind in PROBES else "tcp"


def _usual_outage(service: str) -> str:
    """The limit of a new experiment. It has none of its own if its application has an RTO."""
    has_rto = service and objectives.of_service(find_target(service)).rto
    return "" if has_rto else DEFAULTS["expect_users_recover_within"]


def _counts_lost_writes(workload: str) -> bool:
    """Whether the workload called `workload` counts lost writes; False without a workload."""
    return workload in WORKLOADS and WORKLOADS.get(workload).tells_lost
