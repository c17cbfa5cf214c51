"""Reads resources of Chaos Mesh: single faults, schedules of them, and workflows."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Any

from engine.errors import BadInput
from engine.exchange import amounts, pods, urls
from engine.exchange.destinations import Peers
from engine.exchange.draft import DEFAULT_DURATION, Check, Draft, Outgoing, Victim
from engine.exchange.effects import Begin, mapping
from engine.exchange.parts import BOOKKEEPING, Allowance, NotKept, Part, refuse
from engine.faults import REGISTRY as FAULTS
from engine.formats.json_object import Json
from engine.parameters import build

NAME = "Chaos Mesh"
GROUP = "chaos-mesh.org/"
SET_BY_CHAOSBOARD = ("selector", "mode", "value", "duration", "scheduler")  # keys of `spec`
MAX_TEMPLATES = 200  # of a workflow that are followed, also where templates name one another
DIRECTIONS = {"to": "from-node", "from": "to-node", "both": "both"}
PAUSE = "experiment.chaos-mesh.org/pause"
# Keys without meaning for a run.
OF_SCHEDULE = ("historyLimit", "concurrencyPolicy", "startingDeadlineSeconds")
OF_STATUS_CHECK = ("recordsHistoryLimit",)


def is_one(data: object) -> bool:
    return isinstance(data, Mapping) and str(data.get("apiVersion")).startswith(GROUP)


def read(resources: Sequence[Json | Part]) -> Draft:
    parts = [Part.of(resource) for resource in resources]
    draft = Draft(parts[0]["metadata"].first("name", "generateName").name("Chaos Mesh experiment"))
    reader = _Reader(draft)
    for i, part in enumerate(parts):
        kind = part["kind"].name("resource")
        with draft.leave_out_on_error(part.named(kind if len(parts) == 1 else f"{i}.{kind}")):
            reader.read(part)
    return draft.close(*parts)


def effect_of(resource: Mapping[str, Any] | Part, namespace: str = "") -> Begin | None:
    """Returns the fault that the resource injects, or None for a kind that has no pods. Raises NotKept."""
    part = Part.of(resource)
    kind = part["kind"].text()
    return _read_fault(kind, part["spec"], _read_namespace(part, namespace)) if _hits_pods(kind) else None


def _hits_pods(kind: str) -> bool:
    """Returns whether the fault `chaos-mesh` accepts this kind of resource."""
    try:
        build(FAULTS.get("chaos-mesh"), {"resource": {"kind": kind, "spec": {"action": ""}}})
    except BadInput:
        return False
    return True


def _read_namespace(resource: Part, namespace: str = "") -> str:
    """Returns the resource's namespace, which selectors use by default. Raises NotKept if it is paused."""
    resource.skip(*BOOKKEEPING)
    if resource["metadata"]["annotations"][PAUSE].means("true"):
        raise NotKept(f"the annotation {PAUSE} pauses it.")
    return resource["metadata"]["namespace"].name(namespace)


def _read_fault(kind: str, spec: Part, home: str) -> Begin:
    if not _hits_pods(kind):
        raise NotKept(f"no fault matches {kind or 'its type'}.")
    victim, nodes = _victims(spec, home)
    lasts = amounts.fault_duration(spec["duration"], unit=None)
    refuse(spec["remoteCluster"])
    action, cron = spec["action"].text(), spec["scheduler"]["cron"].name()
    note = f"Create a schedule for {cron} in chaosboard." if cron else ""
    if kind == "PodChaos" and action == "pod-kill":
        return Begin(*pods.deletion(spec["gracePeriod"], at_once=True), victim, nodes, lasts, note)
    own = {entry.key: entry.take() for entry in spec.entries() if entry.key not in SET_BY_CHAOSBOARD}
    if "containerName" in own and not own.get("containerNames"):  # before Chaos Mesh 2
        own["containerNames"] = [own.pop("containerName")]
    if action == "container-kill":
        if not own.get("containerNames"):
            raise NotKept("containerNames is missing.")
        lasts = lasts or DEFAULT_DURATION  # it happens in a moment
    outgoing = _read_outgoing_fault(Part(own), home) if kind == "NetworkChaos" else None
    if kind == "NetworkChaos" and spec["target"]:
        try:
            own["target"] = _peers(spec, victim, home)
        except NotKept:
            if outgoing is None:
                raise
            outgoing = replace(
                outgoing, optional=False, peers=replace(outgoing.peers, keys="target and direction")
            )
    params = {"resource": {"kind": kind, "spec": own}}
    return Begin("chaos-mesh", params, victim, nodes, lasts, note, outgoing=outgoing)


def _read_outgoing_fault(spec: Part, home: str) -> Outgoing | None:
    """Converts a NetworkChaos with a destination to a fault with `to`. None if a key has no equivalent."""
    keys = [key for key in ("target", "externalTargets") if spec[key]]
    try:
        fault, params, note = _convert_network_action(
            spec, spec["action"].text(), spec["direction"].text("to")
        )
        peers = Peers.read(", ".join(keys), spec["externalTargets"].texts())
        picked = _victims(spec["target"], home)[0] if spec["target"]["mode"].means("all") else None
        spec["device"].means("eth0")
        refuse(spec)
    except NotKept:
        return None
    return Outgoing(fault, params, peers, picked, note, optional=True) if keys else None


def _convert_network_action(spec: Part, action: str, direction: str) -> tuple[str, Json, str]:
    """Returns the fault, its parameters and a note for a NetworkChaos action. Raises NotKept."""
    values = spec[action]
    values["correlation"].means("0")
    if direction not in DIRECTIONS or action not in ("partition", "delay", "loss", "corrupt"):
        raise NotKept(f"no fault with `to` matches {action}.")
    if action == "partition":
        return action, {} if direction == "both" else {"direction": DIRECTIONS[direction]}, ""
    if action != "delay":
        whole = {"share": amounts.share(values[action])}, ""
        return action, *(whole if direction == "both" else amounts.split_share(values[action]))
    ways = 2 if direction == "both" else 1
    delay, jitter = (ways * amounts.seconds(values[key], "0", None) for key in ("latency", "jitter"))
    params, note = amounts.split_delay("latency", delay, jitter)
    return "latency", params, "" if direction == "both" else note


def _peers(spec: Part, victim: Victim, home: str) -> Json:
    """Returns a NetworkChaos's `target`, with its namespace spelled out where the default would differ."""
    if spec["action"].text() != "partition" and spec["direction"].means("from", "both"):
        raise NotKept(f"direction {spec['direction'].text()} would change the pods of target too.")
    target = Part(spec["target"].take())
    if not target["mode"].means("one", "all"):
        raise NotKept("the mode of target must be one or all.")
    selector = target["selector"]
    selector.skip("namespaces", "labelSelectors", "expressionSelectors", "pods")
    refuse(selector)
    elsewhere = any(one.params.get("namespace", "default") != (home or "default") for one in victim.each)
    if elsewhere and not (selector["namespaces"] or selector["pods"]):
        return {**target.value, "selector": {**mapping(selector.value), "namespaces": [home or "default"]}}
    return mapping(target.value)


def _victims(spec: Part, home: str) -> tuple[Victim, str]:
    """Returns the pods that a spec selects, and how many of them are hit, such as "one" or "50%"."""
    selector = spec["selector"]
    if named := selector["pods"].entries():  # Chaos Mesh then ignores the other keys
        victim = Victim.of([pods.pods(one.key, name=name) for one in named for name in one.texts()])
        return victim, _node_count(spec, len(victim.each))
    terms = [
        pods.labels(selector["labelSelectors"]),
        *map(_label_expression, selector["expressionSelectors"].items()),
    ]
    name = selector["fieldSelectors"]["metadata.name"].text() if not any(terms) else ""
    for phase in selector["podPhaseSelectors"].items():
        phase.means("Running")
    namespaces = selector["namespaces"].texts() or [home]
    if phases := [phase.name() for phase in selector["podPhaseSelectors"].unread()]:
        raise NotKept(f"can't limit it by podPhaseSelectors {', '.join(phases)}.")
    refuse(*selector.entries() or [selector])
    victim = Victim.of([pods.pods(one, ",".join(filter(None, terms)), name) for one in namespaces])
    return victim, _node_count(spec, len(namespaces) if name else None)


def _label_expression(part: Part) -> str:
    key, operator, values = part["key"].text(), part["operator"].text(), ",".join(part["values"].texts())
    terms = {
        "In": f"{key} in ({values})",
        "NotIn": f"{key} notin ({values})",
        "Exists": key,
        "DoesNotExist": f"!{key}",
    }
    if not key or operator not in terms:
        raise NotKept("can't read expressionSelectors.")
    return terms[operator]


def _node_count(spec: Part, named: int | None) -> str:
    """Converts `mode` and `value` to how many pods are hit. `named` is their number, if the file lists them."""
    mode = spec["mode"].text("one")
    if mode in ("one", "all"):
        return pods.count(named) if named and mode == "all" else mode
    if mode == "fixed":
        return pods.count(min(amounts.whole_number(spec["value"]), named or 10**9))
    if mode not in ("fixed-percent", "random-max-percent"):
        raise NotKept(f"the mode {mode} is unknown.")
    if not (percent := amounts.percent(spec["value"])):
        raise NotKept("value is 0.")
    if named and mode == "fixed-percent":
        return pods.count(math.ceil(named * percent / 100))
    return f"{'<=' if mode == 'random-max-percent' else ''}{percent:g}%"


class _Reader:
    """Its methods add what happens from `at` until the deadline `end`, and return when it is over."""

    def __init__(self, draft: Draft) -> None:
        self.draft = draft
        self.home = ""
        self.followed = Allowance(MAX_TEMPLATES, "steps of workflows")

    def read(self, resource: Part) -> None:
        self.home = _read_namespace(resource)
        self._read_spec(resource, resource["kind"].text(), resource["spec"], 0.0, math.inf)

    def _read_spec(self, owner: Part, kind: str, spec: Part, at: float, end: float) -> float:
        """Adds what a spec of this kind does between `at` and the deadline `end`, and returns when it is over."""
        if kind == "Workflow":
            return self._read_workflow(owner, spec, at, end)
        if kind == "StatusCheck":
            with self.draft.leave_out_on_error(owner, "Probe"):
                self._read_status_check(owner, spec)
            return at
        if kind == "Schedule":
            spec.skip(*OF_SCHEDULE)
            inner = spec["type"].text()
            if inner == kind:
                raise NotKept("a schedule can't start a schedule.")
            over = self._read_spec(owner, inner, _embedded_spec(spec, inner), at, end)
            why = f"The imported experiment runs only once. Create a schedule for {spec['schedule'].name()} in chaosboard."
            self.draft.leave_out(owner.where, why, spec["schedule"].line)
            return over
        effect = _read_fault(kind, spec, self.home)
        if effect.seconds or end < math.inf:
            bounded = bool(owner["deadline"] or owner["duration"])  # else only a template around it ends it
            own = effect.seconds or (math.inf if bounded else DEFAULT_DURATION)
            effect = replace(
                effect, seconds=min(own, end - at) if bounded or own > end - at else effect.seconds
            )
        step = effect.step(owner, at)
        self.draft.add(step)
        return at + step.duration

    def _read_workflow(self, owner: Part, spec: Part, at: float, end: float) -> float:
        templates = {one["name"].name(): one for one in spec["templates"].items()}
        for name, template in templates.items():
            template.named(f"{owner.where}.{name}")
        reached: set[str] = set()
        over = self._read_template(templates, spec["entry"], (), reached, at, end)
        for name, template in templates.items():
            if name not in reached:
                self.draft.note(template, "No imported step uses this template.")
        return over

    def _read_template(
        self,
        templates: dict[str, Part],
        call: Part,
        way: tuple[str, ...],
        reached: set[str],
        at: float,
        end: float,
    ) -> float:
        """Reads the template that `call` names and its children, and returns when it is over."""
        name = call.name()
        self.followed.spend()
        if name not in templates:
            self.draft.note(call, f"There is no template {name or 'of that name'}.")
            return at
        reached.add(name)
        template = templates[name]
        if name in way:
            self.draft.note(template, "The templates refer to each other in a loop.")
            return at
        over = at
        with self.draft.leave_out_on_error(template, "Step"):
            if at >= end:
                raise NotKept("a deadline ends the workflow before it.")
            kind = template.first("templateType", "type").text()
            if deadline := amounts.fault_duration(template.first("deadline", "duration"), unit=None):
                end = min(end, at + deadline)
            if kind in ("Serial", "Parallel"):
                for child in template["children"].items():
                    begin = over if kind == "Serial" else at
                    over = max(over, self._read_template(templates, child, (*way, name), reached, begin, end))
            elif kind == "StatusCheck":
                self._read_spec(template, kind, template["statusCheck"], at, end)
            elif kind == "Task":
                raise NotKept("templates of type Task have no equivalent.")
            else:
                over = end if deadline else at  # also where the fault is left out
                if kind != "Suspend":
                    over = max(over, self._read_spec(template, kind, _embedded_spec(template, kind), at, end))
        return over

    def _read_status_check(self, owner: Part, check: Part) -> None:
        check.skip(*OF_STATUS_CHECK)
        check["type"].means("HTTP")
        check["mode"].means("Continuous")
        http = check["http"]
        url, params = urls.request(self.draft, http["url"], http["method"].text("GET").upper())
        params |= urls.statuses(http["criteria"]["statusCode"])
        name = owner["name"].name() or owner["metadata"]["name"].name("status check")
        self.draft.check(Check(name, url, params, amounts.seconds(check["timeoutSeconds"], "0") or None))


def _embedded_spec(holder: Part, kind: str) -> Part:
    """Returns the spec inside a schedule or template, such as `networkChaos` for a NetworkChaos."""
    return next((entry for entry in holder.entries() if entry.key.lower() == kind.lower()), holder[kind])
