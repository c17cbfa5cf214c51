"""The workloads and operators' pods in the cluster of the usual kubeconfig file, or around this process."""

import json
import os
from collections.abc import Collection, Iterable, Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field, replace
from typing import ClassVar

from engine.drivers.kubernetes import answers, client, containers, pods
from engine.drivers.shared import backends
from engine.errors import Unreachable
from engine.formats.json_object import Json
from engine.inspection import workers
from engine.inspection.configuration.logins import logins
from engine.inspection.configuration.programs import image_name, kind_at, kind_of
from engine.inspection.endpoint import Endpoint
from engine.inspection.formats.reading import Field
from engine.inspection.ports.traffic import port_names
from engine.inspection.sources import Source
from engine.inspection.sources.processes import BALANCERS
from engine.inspection.workloads import connections, owners
from engine.inspection.workloads.cluster import Cluster, as_field
from engine.inspection.workloads.links import Member, link_endpoints
from engine.inspection.workloads.services import Names, Service, bracket_ipv6
from engine.inspection.workloads.variables import Reader, Reference, Settings, references
from engine.wire import agent

IMAGE = "CHAOSBOARD_IMAGE"  # in the environment: chaosboard's own, for ephemeral containers


class Kubernetes(Source):
    """Each pod of a workload is a node."""

    label: ClassVar[str] = "Kubernetes"
    rank: ClassVar[int] = 1

    def __init__(self, namespace: str = "", *, is_patient: bool = False) -> None:
        """With a `namespace`, no other one is read. `is_patient` waits for a slow API server, as a run does."""
        self._namespace, self._is_patient = namespace, is_patient
        self.names = Names(())  # set by `endpoints`
        self.is_denied = False  # likewise: whether the credentials may list no pod

    def endpoints(self) -> Iterable[Endpoint]:
        if not client.is_configured():  # the library takes a second to load
            raise Unreachable("No kubeconfig file.")
        backend = backends.pin("kubernetes", {})
        cluster = Cluster(self._namespace, self._is_patient, **backend)
        living = [pod for pod in cluster.every("pods") if not pods.is_ending(pod)]
        self.is_denied = not living and bool(cluster.problem)
        workloads = [
            (kind, workload, sorted(own, key=pods.sort_key))
            for kind, workload, own in (*_workloads(cluster, living), *owners.of_operators(living))
            if not pods.why_protected(own)
        ]
        running = [pod for _, _, own in workloads for pod in own]
        agents = agent.present() if running else set()
        with ThreadPoolExecutor(1) as pool:
            peers = pool.submit(connections.calls_by_pod, running, agents)
            names = self.names = Names(Service.read(as_field(item)) for item in cluster.every("services"))
            cluster.load(_references(running))
        environments = _Environments(Reader(cluster.data), names)
        members = []
        for kind, workload, own in workloads:
            found = _selector_fields(kind, workload, own, living, names)
            found = found and found | _way_inside(own, agents)
            for index, pod in enumerate(own):
                member = _member(kind, workload, index, pod, environments, found)
                members.append(replace(member, peers=peers.result().get(pod["metadata"]["uid"], ())))
        self.problem = f"{cluster.problem} {environments.reader.problem}".strip()
        endpoints = link_endpoints(members, names, by_name=client.IN_CLUSTER in os.environ)
        return [
            endpoint.on_backend("kubernetes", backend)
            for endpoint in owners.join_controllers(endpoints, living, names)
        ]


def _workloads(
    cluster: Cluster, living: list[answers.Object]
) -> Iterator[tuple[str, answers.Object, list[answers.Object]]]:
    """Yields the kind, the object and the pods of each workload."""
    running: dict[str, list[answers.Object]] = {}
    for pod in living:
        running.setdefault(pod["metadata"]["namespace"], []).append(pod)
    for kind, plural in pods.PLURALS.items():
        for workload in cluster.every(plural):
            own = [
                pod
                for pod in running.get(workload["metadata"]["namespace"], ())
                if pods.matches_labels(workload["spec"]["selector"], pod["metadata"].get("labels") or {})
            ]
            yield kind, workload, own


def _selector_fields(
    kind: str, workload: answers.Object, own: list[answers.Object], living: list[answers.Object], names: Names
) -> Json:
    """Returns the fields of the selector that find the pods again, or none if no labels tell them from others."""
    name, namespace = workload["metadata"]["name"], workload["metadata"]["namespace"]
    if kind in pods.PLURALS:
        return {"workload": f"{kind}/{name}", "namespace": namespace}
    labels = owners.lasting_labels(own, living, names)
    return {"labels": labels, "namespace": namespace} if labels else {}


def _own_containers(pod: answers.Object) -> list[answers.Object]:
    main = containers.target_container(pod)
    return [
        c
        for c in pod["spec"]["containers"]
        if c["name"] == main or not containers.is_injected_sidecar(c["name"])
    ]


def _references(running: list[answers.Object]) -> set[tuple[Reference, str]]:
    return {
        (reference, pod["metadata"]["namespace"])
        for pod in running
        for container in _own_containers(pod)
        for reference in references(Field(container))
    }


def _way_inside(own: list[answers.Object], agents: Collection[str]) -> Json:
    """Returns the selector's field that says how faults get into the pods: by agents, or by chaosboard's image."""
    machines = {pod["spec"].get("nodeName") for pod in own} - {None}
    if machines and machines <= set(agents):
        return {"agents": True}
    return {"image": image} if (image := os.environ.get(IMAGE, "").strip()) else {}


@dataclass
class _Environments:
    """Reads the settings of containers, once for all pods that have the same."""

    reader: Reader
    names: Names
    known: dict[str, Settings] = field(default_factory=dict)

    def settings_of(self, container: answers.Object, namespace: str) -> Settings:
        key = json.dumps([namespace, *map(container.get, ("env", "envFrom", "command", "args"))])
        if key not in self.known:
            self.known[key] = self.reader.settings(Field(container), namespace, self.names.links(namespace))
        return self.known[key]


def _member(
    kind: str,
    workload: answers.Object,
    index: int,
    pod: answers.Object,
    environments: _Environments,
    found: Json,
) -> Member:
    name, namespace = workload["metadata"]["name"], workload["metadata"]["namespace"]
    member, status, labels = (
        pod["metadata"]["name"],
        pod.get("status") or {},
        pod["metadata"].get("labels") or {},
    )
    named: Json = {"pod": member}
    if kind == "deployment":  # whose pods get new names
        named = {"workload": f"{kind}/{name}", "index": index}
    host, main = bracket_ipv6(status.get("podIP", "")) or member, containers.target_container(pod)
    settings = {c["name"]: environments.settings_of(c, namespace) for c in _own_containers(pod)}
    served = _served_ports(pod, environments.names.selecting(namespace, labels))
    endpoints = []
    for container, port in served:
        own = settings[container["name"]]
        words, image = own.words, image_name(container.get("image", ""))
        names = (
            _port_declaration(container, port).get("name", ""),
            port_names(words, own.environment).get(port, ""),
            "" if container["name"] == main else container["name"],
        )
        is_worker = not port and _is_worker(container, [name, *words], kind_of([image, *words]))
        is_selected = found and (port or is_worker)
        endpoint = Endpoint(
            service=name,
            address=f"{host}:{port}" if port else "" if is_worker else host,
            group=f"{namespace}/{kind}/{name}",
            member=member,
            noun="pod",
            program=f"{kind} in namespace {namespace}",
            kind=kind_of([image, *words]) or kind_at(port),
            driver={"kubernetes": {"namespace": namespace, **named}},
            project=namespace,
            selector={"kubernetes": found | {"port": port} if port else found} if is_selected else {},
            alias=f"{namespace}/{name}",
            balances=image in BALANCERS,
            port_name=" ".join(names).strip(),
            software=image,
            node="" if kind in pods.PLURALS else member,
            logins=logins(own.environment),
        )
        endpoints.append(endpoint)
    probed = {port: _ports_and_probe(container, workload) for container, port in served}
    return Member(
        namespace, labels, endpoints, probed, list(settings.values()), node_ip=status.get("hostIP", "")
    )


def _served_ports(pod: answers.Object, fronts: list[Service]) -> list[tuple[answers.Object, int]]:
    """Returns the pod's TCP ports with their containers: the declared ones, or else those that Services lead to, or else
    0.
    """
    own = _own_containers(pod)
    declared = [
        (container, port)
        for container in own
        for port in containers.ports(container)
        if _port_declaration(container, port).get("protocol", "TCP") == "TCP"
    ]
    main = next(container for container in own if container["name"] == containers.target_container(pod))
    targets = {int(port.target) for service in fronts for port in service.ports if port.target.isdecimal()}
    undeclared = set() if main.get("ports") else targets - {port for _, port in declared}
    return [*declared, *((main, port) for port in sorted(undeclared))] or [(main, 0)]


def _ports_and_probe(container: answers.Object, workload: answers.Object) -> Field:
    """Returns a container's ports and readiness probe. The probe is the workload's, since Istio changes that of the pod."""
    written = (workload["spec"]["template"].get("spec") or {}).get("containers") or ()
    own = next((one for one in written if one["name"] == container["name"]), container)
    return as_field({"ports": container.get("ports"), "readinessProbe": own.get("readinessProbe")})


def _is_worker(container: answers.Object, words: list[str], kind: str) -> bool:
    """Returns whether a container has no port: it declares none, has no network probe, and is no known server."""
    probes = [container.get(f"{name}Probe") or {} for name in ("readiness", "liveness", "startup")]
    asked = any(way in probe for probe in probes for way in ("httpGet", "tcpSocket", "grpc"))
    return not asked and not container.get("ports") and (not kind or workers.is_named_worker(words))


def _port_declaration(container: answers.Object, port: int) -> answers.Object:
    """Returns the container's entry for a port, the one for TCP if it also has one for UDP."""
    entries = [entry for entry in container.get("ports") or [] if entry["containerPort"] == port]
    return min(entries, key=lambda entry: entry.get("protocol", "TCP") != "TCP", default={})
