"""Reads Litmus: a ChaosEngine, or the workflow around one that its portal writes."""

import re
from collections.abc import Mapping, Sequence

from engine.exchange import amounts, argo, litmus_faults, pods, urls
from engine.exchange.draft import Check, Draft, Victim
from engine.exchange.effects import Begin
from engine.exchange.litmus_faults import KINDS, Kind
from engine.exchange.parts import BOOKKEEPING, NotKept, Part, refuse
from engine.formats.json_object import Json

NAME = "Litmus"
GROUP = "litmuschaos.io/"
ENGINE = re.compile(r"""kind["']?:\s*["']?ChaosEngine""")
# Keys without meaning for a run: they say how Litmus starts its own pods.
OF_ENGINE = (
    "appinfo.appkind",
    "chaosServiceAccount",
    "jobCleanUpPolicy",
    "monitoring",
    "terminationGracePeriodSeconds",
    "components",
)
OF_COMPONENTS = (
    "experimentImage",
    "experimentImagePullSecrets",
    "experimentAnnotations",
    "nodeSelector",
    "tolerations",
    "resources",
    "configMaps",
    "secrets",
    "statusCheckTimeouts",
)
OF_DEFINITION = (
    "scope",
    "permissions",
    "image",
    "imagePullPolicy",
    "command",
    "labels",
    "experimentAnnotations",
    "securityContext",
    "hostPID",
    "hostFileVolumes",
    "configMaps",
    "secrets",
)


def is_one(data: object) -> bool:
    """Returns whether the data is a Litmus resource, or a workflow with one among its artifacts."""
    if not isinstance(data, Mapping):
        return False
    return str(data.get("apiVersion")).startswith(GROUP) or any(
        map(ENGINE.search, argo.resource_texts(Part(data)))
    )


def read(resources: Sequence[Json | Part]) -> Draft:
    parts = [Part.of(resource) for resource in resources]
    name = parts[0]["metadata"].first("name", "generateName").name().strip("-")
    reader = _Reader(Draft(name or "Litmus experiment"))
    at = 0.0
    for part in sorted(parts, key=lambda part: part["kind"].value != "ChaosExperiment"):
        at = reader.read(part, at)
    return reader.close()


class _Reader:
    """Engines follow one another, as do the faults of an engine. Methods return when their part is over."""

    def __init__(self, draft: Draft) -> None:
        self.draft = draft
        self.documents: list[Part] = []
        self.definitions: dict[str, Part] = {}  # the ChaosExperiments, by name
        self.unused: dict[int, Part] = {}  # those of them that no engine has used so far
        self.accounted: set[str] = set()  # names of those whose unread keys are listed
        self.workflows = argo.Reader(draft, self.read_resource)

    def close(self) -> Draft:
        for definition in self.unused.values():
            self.draft.note(
                definition, "This file defines a fault without a target. Import the ChaosEngine that uses it."
            )
        return self.draft.close(*self.documents)

    def read(self, resource: Part, at: float) -> float:
        if not resource["apiVersion"].name().startswith(GROUP):
            self.documents.append(resource)
            return self.workflows.read(resource, at)
        return self.read_resource(resource, at)

    def read_resource(self, resource: Part, at: float) -> float:
        """Adds the faults of a Litmus resource from the time `at`, and returns the time at which they end."""
        self.documents.append(resource)
        resource.skip(*BOOKKEEPING)
        kind, name = (
            resource["kind"].name("resource"),
            resource["metadata"].first("name", "generateName").name(),
        )
        resource.named(f"{kind} {name}".strip())
        if kind == "ChaosExperiment":
            self.definitions[name] = self.unused[id(resource)] = resource
        elif kind == "ChaosEngine":
            return self._read_engine(resource, at)
        else:
            self.draft.note(resource, "Not a ChaosEngine.")
        return at

    def _read_engine(self, engine: Part, at: float) -> float:
        spec = engine["spec"]
        spec.skip(*OF_ENGINE)
        spec["annotationCheck"].means("false")
        spec["defaultHealthCheck"].means("false")
        if probes := engine["metadata"]["annotations"]["probeRef"]:
            self.draft.leave_out(
                engine.where,
                "The probes that `probeRef` names are stored in Litmus, not in this file. Add them to the experiment by hand.",
                probes.line,
            )
        before = len(self.draft.steps)
        for experiment in spec["experiments"].items():
            name = experiment["name"].name("experiment")
            experiment.named(name)
            for probe in experiment["spec"]["probe"].items():
                with self.draft.leave_out_on_error(probe.named(probe["name"].name(f"{name}.probe")), "Probe"):
                    self._read_probe(probe)
                self.documents.append(probe)  # also where its fault is left out
            definition = self.definitions.get(name, Part(None))
            self.unused.pop(id(definition), None)
            definition.skip()
            with self.draft.leave_out_on_error(experiment):
                at = self._read_experiment(engine, experiment, definition.fresh_copy(), at)
        if spec["experiments"].items() and len(self.draft.steps) == before:
            spec.skip("appinfo", "selectors", "engineState")  # they belong to the faults that were left out
        return at

    def _read_experiment(self, engine: Part, experiment: Part, definition: Part, at: float) -> float:
        name = experiment.where
        if (kind := KINDS.get(name.replace("_", "-"))) is None:
            raise NotKept("no fault matches it.")
        if (state := engine["spec"]["engineState"].text("active")) != "active":
            raise NotKept(f"engineState is {state}.")
        components, defined = experiment["spec"]["components"], definition["spec"]["definition"]
        components.skip(*OF_COMPONENTS)
        experiment["spec"]["rank"].means("0")
        definition.skip("description", *BOOKKEEPING)
        defined.skip(*OF_DEFINITION)
        if f"-name {name}" in str(defined["args"].value):
            defined.skip("args")
        env = litmus_faults.Environment(
            defined["env"].named(f"{name}.env"), components["env"].named(f"{name}.env")
        )
        ramp = amounts.seconds(env["RAMP_TIME"], "0")
        step = _read_fault(kind, engine, env).step(experiment, at + ramp)
        self.draft.add(step)
        self.documents.append(defined["env"] if name in self.accounted else definition)
        if definition:
            self.accounted.add(name)
        return step.at + step.duration + ramp

    def _read_probe(self, probe: Part) -> None:
        inputs, properties = probe["httpProbe/inputs"], probe["runProperties"]
        if probe["type"].text("httpProbe") != "httpProbe" or "get" not in [
            m.key for m in inputs["method"].entries()
        ]:
            raise NotKept(f"this {probe['type'].name('probe')} isn't an HTTP GET probe.")
        url, params = urls.request(self.draft, inputs["url"])
        inputs["insecureSkipVerify"].means("false")
        probe["mode"].means("Continuous", "OnChaos")
        expected = inputs["method"]["get"]
        if expected["criteria"].means("==", "oneOf"):
            params |= urls.statuses(expected["responseCode"])
        self.draft.check(
            Check(probe.where, url, params, amounts.seconds(properties["probeTimeout"], "0") or None)
        )


def _read_fault(kind: Kind, engine: Part, env: litmus_faults.Environment) -> Begin:
    params = kind.params(env)
    victim, nodes = _victims(kind, engine, env)
    if kind.scope == "container":
        victim = victim.within(_container(env["TARGET_CONTAINER"]))
    elif env["TARGET_CONTAINER"].name():
        env.notes.append(
            f"TARGET_CONTAINER {env['TARGET_CONTAINER'].name()} is ignored: Litmus doesn't limit this fault to one container."
        )
    if kind.scope == "node" and kind.fault != "cordon":
        env.notes.append(
            "The load applies to one pod within its resource limits, not to the whole Kubernetes node."
        )
    port = amounts.whole_number(env["TARGET_SERVICE_PORT"], "80") if kind.scope == "port" else None
    lasts = amounts.fault_duration(env["TOTAL_CHAOS_DURATION"], kind.seconds)
    env["NETWORK_INTERFACE"].means("eth0")
    env["DEFAULT_HEALTH_CHECK"].means("false")
    env["CORRELATION"].means("0")
    outgoing = litmus_faults.read_destinations(kind, params, env)
    env.refuse_narrowing()
    kills_container = kind.fault == "kill" and kind.scope == "container"
    note = " ".join(filter(None, env.notes))
    return Begin(
        kind.fault,
        params,
        victim,
        nodes,
        lasts,
        note,
        port=port,
        in_container=kills_container,
        outgoing=outgoing,
    )


def _container(part: Part) -> str:
    if not re.fullmatch(r"[\w.-]*", name := part.text()):
        raise NotKept(f"{part.key} must name one container.")
    return name


def _victims(kind: Kind, engine: Part, env: litmus_faults.Environment) -> tuple[Victim, str]:
    """Returns the pods that the engine selects, and how many of them are hit."""
    victim = _application_pods(engine)
    nodes = "all" if kind.scope == "all" else "one"
    if kind.scope in ("container", "pod", "port"):
        percent = min(amounts.whole_number(env["PODS_AFFECTED_PERC"], "0"), 100)
        nodes = f"{percent}%" if percent else "one"
        if names := _split_names(env["TARGET_PODS"]):
            victim = pods.by_name(victim.params.get("namespace", ""), names)
        if all("pod" in one.params for one in victim.each):
            nodes = pods.count(len(victim.each))
    if env["SEQUENCE"].text("parallel").lower() != "parallel" and nodes != "one":
        env.notes.append("In Litmus, SEQUENCE hits the pods in turn. The imported fault hits only one pod.")
        nodes = "one"
    return victim, nodes


def _application_pods(engine: Part) -> Victim:
    spec, home = engine["spec"], engine["metadata"]["namespace"]
    if selectors := spec["selectors"]:  # Litmus then ignores appinfo
        found = [
            victim
            for one in selectors["workloads"].items()
            for victim in _workloads(one["namespace"].text(), one["kind"].text(), one["labels"], one["names"])
        ]
        for one in selectors["pods"].items():
            found += pods.by_name(one["namespace"].text(), _split_names(one["names"])).each
        refuse(selectors)
        return Victim.of(found)
    app = spec["appinfo"]
    namespace, label = (app["appns"] or home).text(), app["applabel"]
    labels, names = (label, Part(None)) if re.search(r"[=(]", label.text()) else (Part(None), label)
    victim = Victim.of(_workloads(namespace, app["appkind"].name("deployment"), labels, names))
    refuse(app)
    return victim


def _workloads(namespace: str, kind: str, labels: Part, names: Part) -> list[Victim]:
    if not names:
        return [pods.pods(namespace, labels.text())]
    return [pods.pods(namespace, workload=f"{kind.lower()}/{name}") for name in _split_names(names)]


def _split_names(part: Part) -> list[str]:
    return [name.strip() for name in part.text().split(",") if name.strip()]
