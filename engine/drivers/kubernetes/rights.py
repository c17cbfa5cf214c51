"""What each capability of the kubernetes driver needs of a cluster: rights, and Chaos Mesh."""

from engine.drivers.kubernetes import chaos
from engine.drivers.kubernetes.api import Api, why_not_allowed
from engine.drivers.kubernetes.pods import PLURALS
from engine.target import capabilities

_COMES_BACK = (("get", "pods"), ("list", "pods"), ("delete", "pods"))
RIGHTS: dict[type, tuple[tuple[str, str], ...]] = {  # verb and resource, in the namespace; nodes have none
    capabilities.Kill: _COMES_BACK,
    capabilities.Restart: (*_COMES_BACK, ("watch", "pods")),
    capabilities.Delete: _COMES_BACK,
    capabilities.Evict: (("get", "pods"), ("list", "pods"), ("create", "pods/eviction")),
    capabilities.Isolate: (
        ("get", "pods"),
        ("list", "pods"),
        ("patch", "pods"),
        ("list", "networkpolicies"),
        ("create", "networkpolicies"),
        ("delete", "networkpolicies"),
    ),
    capabilities.Cordon: (("get", "nodes"), ("patch", "nodes")),
    capabilities.Apply: (("get", "pods"),),  # those on its resource depend on the kind
    capabilities.Shell: (("get", "pods/exec"), ("create", "pods/exec")),
    capabilities.Exec: (  # a websocket is opened by a GET, for which older clusters ask one right, newer ones both
        ("get", "pods"),
        ("patch", "pods"),
        ("get", "pods/exec"),
        ("create", "pods/exec"),
    ),
}


def why_not_offered(api: Api, capability: type, namespace: str, workload: str) -> str:
    """What the cluster or the credentials lack for the capability; "" for nothing. Raises EngineError."""
    if capability is capabilities.Apply and (why := chaos.why_not_available(api)):
        return why
    needed = _required_rights(capability, workload)
    return why_not_allowed(api, [(verb, what, "" if what == "nodes" else namespace) for verb, what in needed])


def _required_rights(capability: type, workload: str) -> tuple[tuple[str, str], ...]:
    if capability is capabilities.Scale:
        kinds = [PLURALS[workload.partition("/")[0]]] if workload else PLURALS.values()
        return tuple(
            (verb, what)
            for kind in kinds
            for verb, what in (("get", kind), ("patch", kind), ("patch", f"{kind}/scale"))
        )
    return RIGHTS.get(capability, ())
