"""The pods of a service, found by their workload or labels."""

import re
import time
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass
from functools import lru_cache
from itertools import count

from engine.drivers import Selector
from engine.drivers.kubernetes import containers, contexts, pods
from engine.drivers.kubernetes.answers import Object, Place
from engine.drivers.kubernetes.api import Api
from engine.errors import Refused
from engine.formats.json_object import Json
from engine.formats.text import in_order
from engine.parameters import param
from engine.target import Node, placeholder_address

ZONE = "topology.kubernetes.io/zone"  # the label of a Kubernetes node
BALANCED = ("http", "grpc")  # Clients of these kinds come through a Service, which skips unready pods.
VACANCY_TIMEOUT = 300.0  # seconds for an operator to replace a pod, after which it counts as scaled away
_vacant_since: dict[tuple[str, str], float] = {}


@dataclass(frozen=True)
class Pods(Selector):
    """Kubernetes pods by workload or labels."""

    port: int | None = param(
        None, help="Port in the pods, for example 8080. Leave empty for a worker.", least=1, most=65535
    )
    workload: str = param("", help="For example deployment/web or statefulset/db.")
    labels: dict[str, str] = param({}, help="For example {app: web}. Use labels or a workload, not both.")
    namespace: str = param("default", help="For example shop.")
    agents: bool = param(False, help="Use the agents on the Kubernetes nodes for faults inside the pods.")
    image: str = param(
        "",
        privilege="program",
        help="The chaosboard image that injects faults inside the pods if there are no agents.",
    )
    context: str = param("", help="Default: the current context of the kubeconfig file.")
    kubeconfig: str = param(  # such a file may name programs that are run for a login
        "", privilege="program", help="Default: the cluster that chaosboard runs in, or else ~/.kube/config."
    )
    container: str = param(
        "",
        help="The container to inject faults into. Default: the container with the port, ignoring sidecars.",
    )
    server: str = param("", help=contexts.SERVER_HELP)
    ca_fingerprint: str = param("", help=contexts.FINGERPRINT_HELP)

    def __post_init__(self) -> None:
        if bool(self.workload) == bool(self.labels):
            raise ValueError("Enter a workload or labels, not both.")
        if self.workload and (why := pods.why_not_workload(self.workload)):
            raise ValueError(why)
        if why := pods.why_not_namespace(self.namespace):
            raise ValueError(f"{why} Choose another one.")

    @property
    def _cluster(self) -> contexts.Cluster:
        return contexts.Cluster(self.kubeconfig, self.context, self.server, self.ca_fingerprint)

    def nodes(self, known: Sequence[Node]) -> tuple[Node, ...]:
        return self.nodes_for("", known)

    def nodes_for(self, kind: str, known: Sequence[Node]) -> tuple[Node, ...]:
        """Returns a node for each pod. Pods with random names get numbered nodes, which successors inherit."""
        api = Api(**vars(self._cluster), quick=True)
        owner, members = self._find_workload_and_pods(api)
        size = owner["spec"].get("replicas", 1) if owner else self._expected_size(api, members, known)
        before = {node.name: node for node in known}
        places = _assign_pods_to_nodes(members, known, size)
        return tuple(
            self._build_node(name, pod, kind) if pod else before[name].gone()
            for name, pod in sorted(places.items(), key=lambda place: in_order(place[0]))
        )

    def _expected_size(self, api: Api, members: list[Object], known: Sequence[Node]) -> int:
        """Returns how many nodes the labels stand for, including those whose pod is being replaced."""
        names = {
            pod["metadata"]["name"] for pod in members if pods.keeps_name(pod) or not pods.is_ending(pod)
        }
        missing, now = 0, time.monotonic()
        for node in known:
            key = repr(self), node.name
            if node.name in names or node.name != node.control_params.get("pod"):
                _vacant_since.pop(key, None)
            elif now - _vacant_since.setdefault(key, now) < VACANCY_TIMEOUT:
                missing += 1
        if not missing or any(pods.controller(pod) is None for pod in members):
            return len(names)
        return max(len(names), min(len(known), _desired_replicas(api, members) or len(names) + missing))

    def unwanted(self, known: Sequence[Node]) -> set[str]:
        """Returns the names of the nodes that have no pod because their workload was scaled down."""
        if not any(node.absent or node.portless for node in known):
            return set()
        api = Api(**vars(self._cluster), quick=True)
        owner, members = self._find_workload_and_pods(api)
        living = {pod["metadata"]["name"] for pod in members if not pods.is_ending(pod)}
        absent = [
            node.name
            for node in known
            if node.absent or (node.portless and node.control_params.get("pod") not in living)
        ]
        surplus = len(known) - (
            owner["spec"].get("replicas", 1) if owner else _desired_replicas(api, members) or len(known)
        )
        return set(absent[-surplus:]) if surplus > 0 else set()

    def _find_workload_and_pods(self, api: Api) -> tuple[Object | None, list[Object]]:
        if self.workload:
            return pods.find_workload_and_pods(api, self.namespace, self.workload)
        found = api.every(Place("pods", self.namespace), labels=pods.as_query({"matchLabels": self.labels}))
        # An operator's Jobs, which set up the members, carry the same labels.
        return None, [pod for pod in found if (pods.controller(pod) or {}).get("kind") != "Job"] or found

    def _build_node(self, name: str, pod: Object, kind: str) -> Node:
        """Builds a pod's node. An unready pod gets an address only if clients call it by name."""
        is_called = pods.keeps_name(pod) and kind not in BALANCED and not pods.has_finished(pod)
        ip = (pod.get("status") or {}).get("podIP", "") if is_called or pods.ready(pod) else ""
        address = f"[{ip}]:{self.port}" if ":" in ip else f"{ip}:{self.port}"
        machine = pod["spec"].get("nodeName", "")
        zone = _zone_of(self._cluster, machine) if machine else ""
        agent = machine if self.agents else ""
        reached = {
            "container": self.container
            or (containers.target_container(pod, port=self.port or 0) if agent else ""),
            "agent": agent,
            "image": self.image,
            **vars(self._cluster),
        }
        driver: Json = {"namespace": self.namespace, "pod": pod["metadata"]["name"]}
        if self.port is None:
            address = ""
        elif not ip:
            address = placeholder_address(name, self.port)
        return Node(
            name=name,
            address=address,
            control="kubernetes",
            control_params={**driver, **{key: value for key, value in reached.items() if value}},
            tags=(zone,) if zone else (),
            aliases=self._dns_names(pod),
            zone=zone,
            machine=machine,
        )

    def _dns_names(self, pod: Object) -> tuple[str, ...]:
        """Returns the pod's addresses under its headless Service, by which its peers and their clients know it."""
        host, service = pod["spec"].get("hostname"), pod["spec"].get("subdomain")
        domains = ("", ".svc", ".svc.cluster.local") if host and service and self.port else ()
        return tuple(f"{host}.{service}.{self.namespace}{domain}:{self.port}" for domain in domains)


def _desired_replicas(api: Api, members: list[Object]) -> int:
    """Returns the total replicas that these pods' workloads want, or 0 if a pod has no workload."""
    samples = {(pods.controller(pod) or {}).get("uid"): pod for pod in members}
    workloads = [pods.workload_of(api, pod) for pod in samples.values()]
    owners = dict(filter(None, workloads))
    return sum(owner["spec"].get("replicas", 1) for owner in owners.values()) if all(workloads) else 0


def _assign_pods_to_nodes(
    members: list[Object], known: Sequence[Node], size: int
) -> dict[str, Object | None]:
    """Maps node names to their pods, filling up to `size`. A node whose pod is gone gets None.

    A node keeps its pod while that lives, so that no fault meant for one pod hits another.
    """
    living = [pod for pod in members if not pods.is_ending(pod)]
    leaving = {
        pod["metadata"]["name"]: pod for pod in members if pods.is_ending(pod) and pods.keeps_name(pod)
    }
    newcomers = {pod["metadata"]["name"]: pod for pod in sorted(living, key=pods.sort_key)}
    places: dict[str, Object | None] = {
        node.name: pod for node in known if (pod := newcomers.pop(str(node.control_params.get("pod")), None))
    }
    vacant = [node.name for node in known if node.name not in places]
    for pod in list(newcomers.values())[: max(0, size - len(places))]:
        name = next(name for name in _candidate_node_names(pod, vacant) if name not in places)
        places[name] = pod
    for name in (*leaving, *vacant):
        if len(places) < size:
            places.setdefault(name, leaving.get(name))
    return places


def _candidate_node_names(pod: Object, vacant: Iterable[str]) -> Iterator[str]:
    name, owner = pod["metadata"]["name"], pods.controller(pod)
    if owner is None or pods.keeps_name(pod):
        yield name
        return
    version = (pod["metadata"].get("labels") or {}).get("pod-template-hash", "")
    stem = owner["name"].removesuffix(f"-{version}")
    yield from (name for name in vacant if re.fullmatch(rf"{re.escape(stem)}-\d+", name))
    yield from (f"{stem}-{number}" for number in count(1))


@lru_cache(maxsize=1024)
def _zone_of(cluster: contexts.Cluster, machine: str) -> str:
    """Returns a Kubernetes node's zone, or "" if it can't be read. Cached, as a zone never changes."""
    try:
        node = Api(**vars(cluster), quick=True).get(Place("nodes", "", machine))
    except Refused:
        return ""
    return str(((node or {"metadata": {}})["metadata"].get("labels") or {}).get(ZONE, ""))
