"""Which discovered service is the entry address of another one: a balancer or pooler in front of its nodes."""

from collections import Counter
from collections.abc import Mapping, Sequence

from engine.inspection.endpoint import Endpoint
from engine.inspection.ports.protocols import Spoken

Group = Sequence[tuple[Endpoint, Spoken]]
# A web server in front of others may add a login or route by path, and tcp says nothing of what is behind a port.
UNFIT = ("http", "tcp")


def entries(services: Mapping[str, Group]) -> dict[str, str]:
    """Returns each service's entry address, by its name: the outermost port in front of it that takes writes."""
    fronts = {name: group[0] for name, group in services.items() if len(group) == 1 and _is_front(*group[0])}
    found = {name: entry for name, group in services.items() if (entry := _kubernetes_entry(group))}
    for name in services.keys() - fronts.keys():
        chain = [name]
        while ahead := [f for f in fronts if f not in chain and leads_to(*fronts[f], services[chain[-1]])]:
            chain.append(min(ahead, key=lambda front: fronts[front][0].own_port))
        if len(chain) > 1:
            found[name] = fronts[chain[-1]][0].address
    return found


def _kubernetes_entry(group: Group) -> str:
    """Returns the address of the pods' Kubernetes Service, or "". If they have different ones, the rarest is the
    leader's.
    """
    offered = Counter(endpoint.entry for endpoint, _ in group if endpoint.entry)
    return min(offered, key=lambda entry: (offered[entry], entry), default="")


def _is_front(endpoint: Endpoint, spoken: Spoken) -> bool:
    return spoken.kind not in UNFIT and (not endpoint.route.reads if endpoint.route else endpoint.balances)


def leads_to(front: Endpoint, spoken: Spoken, service: Group) -> bool:
    """Returns whether a balancer leads to the service, by its configuration or else by the addresses that it calls."""
    called = front.route.servers if front.route and front.route.servers else front.calls
    return any(
        other.kind == spoken.kind and not called.isdisjoint(node.names(front)) for node, other in service
    )
