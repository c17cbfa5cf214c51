"""The Deployments and StatefulSets of Kubernetes manifests, each at the Service that carries its traffic."""

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Any

from engine.drivers.kubernetes import containers
from engine.formats.json_object import Json
from engine.formats.text import printable
from engine.inspection import workers
from engine.inspection.configuration.logins import logins
from engine.inspection.configuration.programs import image_name, kind_at, kind_of
from engine.inspection.endpoint import Endpoint
from engine.inspection.formats.reading import MAX_SERVICES, Budget, Field, Reading, cut, join_names, number
from engine.inspection.formats.yaml_stream import Document
from engine.inspection.ports import traffic
from engine.inspection.workloads import variables
from engine.inspection.workloads.links import Member, link_endpoints
from engine.inspection.workloads.services import Names, Service
from engine.inspection.workloads.variables import Reader, Reference
from engine.target import MAX_NODES

WORKLOADS = {"Deployment": "deployment", "StatefulSet": "statefulset"}
DATA = tuple(variables.KINDS.values())
WAY_COST = 20  # ranking a port takes as long as reading this many values
NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,252}")


@dataclass(frozen=True)
class Named:
    """An object of a manifest. `namespace` is empty where kubectl would supply it."""

    kind: str
    name: str
    namespace: str
    spec: Field
    item: Field = field(default_factory=lambda: Field(None, ""))  # the whole object

    def beside(self, other: "Named") -> bool:
        """Returns whether both objects may be in the same namespace."""
        return self.namespace == other.namespace or not (self.namespace and other.namespace)


@dataclass(frozen=True)
class Way:
    """A TCP port of a Service, and where it leads in a pod. The way with the lowest `rank` carries the traffic."""

    service: Named
    port: int
    inside: int
    container: Field
    auxiliary: bool
    rank: tuple[Any, ...]


def is_manifest(document: Document) -> bool:
    return any(isinstance(item, dict) and "kind" in item for item in _items(document.value))


def endpoints(documents: Iterable[Document], reading: Reading) -> list[Endpoint]:
    """Returns an endpoint for each pod of the manifests' Deployments and StatefulSets. Raises BadInput."""
    objects = _objects(documents, reading)
    services = [found for found in objects if found.kind == "Service"]
    workloads = [found for found in objects if found.kind in WORKLOADS]
    Budget(MAX_SERVICES, "services").spend(max(len(workloads), len(services)))
    selectors = [(service, _labels(service.spec["selector"]).items()) for service in services]
    names, reader = (
        Names(Service.read(service.item) for service in services),
        _make_variable_reader(objects, reading),
    )
    members: list[Member] = []
    used: set[int] = set()
    for workload in workloads:
        labels = _labels(workload.spec["template"]["metadata"]["labels"]).items()
        fronts = [one for one, wanted in selectors if wanted and wanted <= labels and one.beside(workload)]
        fronts = [one for one in fronts if one.namespace == workload.namespace] or fronts
        used.update(map(id, fronts))
        members += _member(workload, fronts, reading, reader, names)
    if reader.problem:
        reading.note("Variables", reader.problem)
    aliases = {service.name for service in names.services if service.external_name}
    if idle := [one.name for one in services if id(one) not in used and one.name not in aliases]:
        reading.note(
            "Services", f"{join_names(idle)} skipped: no Deployment or StatefulSet here matches the selector."
        )
    return link_endpoints(members, names, by_name=True)


def _make_variable_reader(objects: list[Named], reading: Reading) -> Reader:
    data = {
        (found.kind, found.name, found.namespace): variables.data_of(found.kind, found.item)
        for found in objects
        if found.kind in DATA
    }
    anywhere = {(kind, name): values for (kind, name, _), values in data.items()}

    def find(reference: Reference, namespace: str) -> dict[str, str]:
        unplaced = data.get((*reference, "")) if namespace else anywhere.get(reference)
        if (values := data.get((*reference, namespace), unplaced)) is None:
            reading.note(" ".join(reference), "Not in these manifests, so dependencies may be missing.")
        return values or {}

    return Reader(find)


def _objects(documents: Iterable[Document], reading: Reading) -> list[Named]:
    """The workloads, Services, ConfigMaps and Secrets. Of two with one name, the last counts, as with `kubectl apply`."""
    objects: dict[tuple[str, str, str], Named] = {}
    others: dict[str, list[str]] = {}
    for index, document in enumerate(documents, 1):
        for item in _items(document.value):
            kind = item.get("kind") if isinstance(item, dict) else None
            if not kind or not isinstance(kind, str):
                reading.note(document.file or "Text", f"Document {index} skipped: no `kind`.")
                continue
            metadata = Field(item, cut(kind))["metadata"]
            name = metadata["name"].text
            if kind not in ("Service", *WORKLOADS, *(DATA if name else ())) or "." in _api_group(item):
                others.setdefault(kind, []).append(name or "one without a name")
                continue
            namespace = metadata["namespace"].text
            if not NAME.fullmatch(name) or not NAME.fullmatch(namespace or "default"):
                reading.note(f"{kind} {name}".strip(), "Skipped: invalid name or namespace.")
                continue
            if (kind, namespace, name) in objects:
                reading.note(name, f"The {kind} is defined twice. The last definition is used.")
            for key, line in document.twice[:1]:
                reading.note(
                    document.file or "Text",
                    f"Line {line} repeats `{key}`. The last value is used.",
                )
            whole = Field(item, f"{kind} {name}")
            objects[kind, namespace, name] = Named(kind, name, namespace, whole["spec"], whole)
    _note_others(others, reading)
    return list(objects.values())


def _items(value: Any) -> Iterator[Any]:
    """The objects of a document, which may be a `List`, a `DeploymentList` or a plain list."""
    waiting = [value]
    while waiting:
        value = waiting.pop()
        kind = value.get("kind") if isinstance(value, dict) else None
        if isinstance(value, list):
            waiting += reversed(value)
        elif isinstance(kind, str) and kind.endswith("List") and isinstance(value.get("items"), list):
            own = {"kind": kind.removesuffix("List")}  # the API leaves it out of the items
            waiting += [own | item if isinstance(item, dict) else item for item in reversed(value["items"])]
        else:
            yield value


def _api_group(item: dict[str, Any]) -> str:
    """Returns the object's API group, which has a dot for a custom resource such as Knative's Service."""
    version = item.get("apiVersion")
    return version.rpartition("/")[0] if isinstance(version, str) else ""


def _note_others(others: dict[str, list[str]], reading: Reading) -> None:
    running = ("DaemonSet", "ReplicaSet", "ReplicationController", "Pod", "Job", "CronJob", "Rollout")
    for kind in (*running, "DeploymentConfig", "Service"):
        if names := others.pop(kind, None):
            reading.note(kind, f"{join_names(names)} skipped: only Deployments and StatefulSets are listed.")
    if counts := Counter({kind: len(names) for kind, names in others.items()}).most_common():
        reading.note("Other kinds", f"Skipped {join_names([f'{count:,} {kind}' for kind, count in counts])}.")


def _labels(labels: Field) -> dict[str, str]:
    return {key: labels[key].text for key in labels.names()}


def _member(
    workload: Named, fronts: list[Named], reading: Reading, reader: Reader, names: Names
) -> Iterator[Member]:
    """Yields the workload with an endpoint for each of its pods, or nothing if it has no pods."""
    name, kind = workload.name, WORKLOADS[workload.kind]
    served = workload.spec["template"]["spec"]["containers"].entries()
    replicas = number(workload.spec["replicas"].text or "1")
    if not served or not replicas:
        cause = (
            "no containers" if not served else "0 replicas" if replicas == 0 else "`replicas` is not a number"
        )
        reading.note(name, f"Skipped: {cause}.")
        return
    if replicas > MAX_NODES:
        reading.note(name, f"{MAX_NODES} of {replicas:,} replicas listed, which is the limit.")
    served.sort(key=lambda container: containers.sidecars_last(container["name"].text))
    way = min(_ways(workload, served, fronts, reading), key=lambda way: way.rank, default=None)
    if way and way.auxiliary:
        reading.note(name, f"Port {way.port} might not be for clients, and no Service exposes another port.")
    words = [word.text for key in ("command", "args") for word in served[0][key].entries()]
    is_worker = not fronts and workers.is_named_worker([name, *words])
    if not fronts and not is_worker:
        reading.note(name, "No address: no Service here selects its pods.")
    namespace = workload.namespace or (way and way.service.namespace) or "default"
    container = way.container if way else served[0]
    own = [port for port, _ in _declared_ports(container)] or [0]
    inside = way.inside if way else own[0]
    image = printable(cut(image_name(container["image"].text)))
    own_containers = [
        served[0],
        *(one for one in served[1:] if not containers.is_injected_sidecar(one["name"].text)),
    ]
    links = names.links(workload.namespace)
    settings = [reader.settings(one, workload.namespace, links) for one in own_containers]
    selector: Json = {"workload": f"{kind}/{name}", "namespace": namespace}
    selector |= {"port": inside} if inside and not is_worker else {}
    pods = []
    for index in range(min(replicas, MAX_NODES)):
        reading.addresses.spend()
        pod = Endpoint(
            service=name,
            address=f"{way.service.name}.{namespace}.svc:{way.port}" if way else "" if is_worker else name,
            group=f"{namespace}/{kind}/{name}",
            member=f"{name}-{index}",
            noun="pod",
            program=f"{kind} in namespace {namespace}",
            kind=kind_of([image]) or kind_at(inside) or kind_at(inside if inside in own else own[0]),
            driver={"kubernetes": {"namespace": namespace, "workload": f"{kind}/{name}", "index": index}},
            project=namespace,
            selector={"kubernetes": selector} if way or is_worker else {},
            alias=f"{namespace}/{name}",
            inside=inside,
            software=image,
            logins=logins(settings[0].environment),
        )
        pods.append(pod)
    labels = _labels(workload.spec["template"]["metadata"]["labels"])
    yield Member(workload.namespace, labels, pods, {inside: container}, settings)


def _declared_ports(container: Field) -> Iterator[tuple[int, str]]:
    """Yields the number and the name of each TCP port that the container declares."""
    for port in container["ports"].entries():
        if port["protocol"].text in ("", "TCP") and (found := number(port["containerPort"].text, 65535)):
            yield found, port["name"].text


def _ways(workload: Named, served: list[Field], fronts: list[Named], reading: Reading) -> Iterator[Way]:
    """Yields each TCP port of the workload's Services, with the container port that it leads to and its rank."""
    declared: dict[str, tuple[int, str, Field]] = {}  # by number and by name
    for container in reversed(served):
        for inside, label in _declared_ports(container):
            declared[str(inside)] = declared[label] = inside, label, container
    for service in fronts:
        ports = service.spec["ports"].entries()
        reading.values.spend(WAY_COST * (1 + len(ports)))
        if not ports:
            reading.note(workload.name, f"The Service {service.name} has no ports.")
        for port in ports:
            outside, protocol = number(port["port"].text, 65535), port["protocol"].text or "TCP"
            target = port["targetPort"].text.removeprefix("0") or port["port"].text
            inside, label, container = declared.get(target) or (number(target, 65535) or 0, "", served[0])
            if protocol != "TCP" or not outside or not inside:
                cause = (
                    "checks need TCP" if protocol != "TCP" else f"no container has the port `{cut(target)}`"
                )
                written = cut(f"{port['port'].text}/{protocol.lower()}")
                reading.note(
                    workload.name,
                    f"Port {written} of {service.name} skipped: {cause if outside else 'not a port'}.",
                )
                continue
            headless = service.spec["clusterIP"].text == "None"  # its name leads to the pods themselves
            names = (cut(service.name.replace(workload.name, "")), cut(port["name"].text), cut(label))
            software = cut(image_name(container["image"].text))
            auxiliary = traffic.is_auxiliary(inside, *names, software=software)
            signs, unknown = traffic.preference(inside, *names, software=software)
            sidecar = containers.sidecars_last(container["name"].text)
            rank = (signs, sidecar, headless, service.name != workload.name, unknown)
            yield Way(service, inside if headless else outside, inside, container, auxiliary, rank)
