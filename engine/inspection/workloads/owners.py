"""Groups pods by their controller, and joins the controllers that make up one cluster of a store."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import combinations, takewhile

from engine.drivers.kubernetes import answers, pods
from engine.inspection.endpoint import Endpoint
from engine.inspection.workloads.services import Names
from engine.target import urls

BUILT_IN = ("v1", "apps/v1", "batch/v1")  # the API versions of Kubernetes' own controllers
RELEASE = ("app.kubernetes.io/instance", "release")  # labels that tell two installations of a chart apart
# A failover changes a label with such a value, and an upgrade changes a label with such a key.
_ROLE = re.compile(r"primary|master|leader|replica|slave|secondary|standby|follower", re.IGNORECASE)
_REVISION = re.compile(r"version|revision|hash|chart|checksum|generation", re.IGNORECASE)

Labels = dict[str, str]
Object = answers.Object


def of_operators(running: Iterable[Object]) -> Iterator[tuple[str, Object, list[Object]]]:
    """Yields the kind, a stand-in and the pods of each custom controller. Reading the controller would need a right."""
    owned: dict[tuple[str, str, str], list[Object]] = {}
    for pod in running:
        if (owner := pods.controller(pod)) and owner.get("apiVersion", "v1") not in BUILT_IN:
            owned.setdefault((pod["metadata"]["namespace"], owner["kind"], owner["name"]), []).append(pod)
    for (namespace, kind, name), own in owned.items():
        yield kind, {"metadata": {"name": name, "namespace": namespace}, "spec": {"template": {}}}, own


def lasting_labels(own: Sequence[Object], running: Iterable[Object], names: Names) -> Labels:
    """Returns labels that select exactly these pods, also after a failover; none if there are no such labels.

    The selector of a Service comes first, since the chart or the operator relies on it too.
    """
    namespace, uids = own[0]["metadata"]["namespace"], {pod["metadata"]["uid"] for pod in own}
    pod_names = {pod["metadata"]["name"] for pod in own}
    shared = {
        key: value
        for key, value in _labels(own[0]).items()
        if all(_labels(pod).get(key) == value for pod in own)
        and not (_ROLE.fullmatch(value) or _REVISION.search(key) or value in pod_names)
    }
    others = [
        _labels(pod)
        for pod in running
        if pod["metadata"]["namespace"] == namespace and pod["metadata"]["uid"] not in uids
    ]
    of_services = sorted((one.selector for one in names.selecting(namespace, shared)), key=len, reverse=True)
    exact = (one for one in (*of_services, shared) if not any(one.items() <= it.items() for it in others))
    return next(exact, {})


def join_controllers(
    endpoints: Sequence[Endpoint], running: Sequence[Object], names: Names
) -> list[Endpoint]:
    """Gives the controllers of one store a single group and selector, as for a primary and its replicas."""
    by_name = {(pod["metadata"]["namespace"], pod["metadata"]["name"]): pod for pod in running}
    groups: dict[str, list[Endpoint]] = {}
    for endpoint in endpoints:
        groups.setdefault(endpoint.group, []).append(endpoint)
    stores = [e for ports in groups.values() for e in ports if e.member == ports[0].member and _is_store(e)]
    clusters = {endpoint.group: [endpoint.group] for endpoint in stores}
    for one, other in combinations(stores, 2):
        if one.group not in clusters[other.group] and _are_one_cluster(one, other, by_name):
            both = clusters[one.group] + clusters[other.group]
            clusters |= dict.fromkeys(both, both)
    for first, *others in dict.fromkeys(tuple(each) for each in clusters.values() if each[1:]):
        ports = [endpoint for group in (first, *others) for endpoint in groups[group]]
        if labels := lasting_labels([by_name[e.project, e.member] for e in ports], running, names):
            groups |= {group: [] for group in others} | {first: _as_one(ports, labels)}
    return [endpoint for ports in groups.values() for endpoint in ports]


def _labels(pod: Object) -> Labels:
    return pod["metadata"].get("labels") or {}


def _is_store(endpoint: Endpoint) -> bool:
    """Returns whether the endpoint is a store's. Pods of a Deployment are not, since they may be poolers that answer like
    one.
    """
    return urls.is_store(endpoint.kind) and "pod" in endpoint.driver["kubernetes"]


def _are_one_cluster(one: Endpoint, other: Endpoint, by_name: Mapping[tuple[str, str], Object]) -> bool:
    """Tells whether two like servers of one release share a Service, or one names the other in its settings."""
    if (one.project, one.software, one.port) != (other.project, other.software, other.port):
        return False
    pod, its = by_name[one.project, one.member], by_name[other.project, other.member]
    if any(_labels(pod).get(key) != _labels(its).get(key) for key in RELEASE):
        return False
    domain = pod["spec"].get("subdomain")
    share_service = (domain and domain == its["spec"].get("subdomain")) or set(one.known_at) & set(
        other.known_at
    )
    return bool(share_service or one.address in other.calls or other.address in one.calls)


def _as_one(ports: Sequence[Endpoint], labels: Labels) -> list[Endpoint]:
    """Gives the endpoints one group, selector and name: the words with which all their controllers' names begin."""
    words = zip(*(endpoint.service.split("-") for endpoint in ports), strict=False)
    shared = takewhile(lambda alike: len(set(alike)) == 1, words)
    name = "-".join(alike[0] for alike in shared) or ports[0].service
    changed = []
    for endpoint in ports:
        params = endpoint.selector.get("kubernetes", {})
        params = {"labels": labels} | {k: v for k, v in params.items() if k not in ("workload", "labels")}
        selector = {"kubernetes": params}
        changed.append(
            replace(endpoint, service=name, group=ports[0].group, node=endpoint.member, selector=selector)
        )
    return changed
