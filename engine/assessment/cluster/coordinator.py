"""The service that decides on the leader of a store, and where its members run."""

from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from engine import managers
from engine.assessment.cluster.pods import are_pods
from engine.assessment.questions import Scenario
from engine.errors import EngineError, Refused
from engine.formats import text
from engine.inspection import neighbors
from engine.target import Target

SHARED = "They may serve other clusters too."
APPLIES_TO = "a cluster whose leader is chosen by a coordinator beside its nodes"


class Coordinator(NamedTuple):
    service: Target | None  # None if it is not among the known services
    beside: Mapping[str, tuple[str, ...]]  # its members on the host of each of the store's nodes
    callers: int = 0  # members that the store itself sees

    def known(self, store: Target) -> Target:
        """Returns the coordinator's service. Raises Refused unless a fault can name all its members."""
        name = managers.coordinator_of(store)
        if self.service and self.callers > len(self.service.nodes):
            raise Refused(
                f"{self.callers} {name} watch {store.name}, but {self.service.name} has only {len(self.service.nodes)} of them.",
                f"Add the others to {self.service.name}.",
            )
        if self.service:
            return self.service
        if are_pods(store):
            remedy = f"If only {store.name} uses it, add it as a service, and list it in depends_on."
            raise Refused(f"No service is known as the {name}. The Kubernetes API is never stopped.", remedy)
        raise Refused(
            f"No service is known as the {name}.",
            f"Add that service, and list it in depends_on of {store.name}.",
        )

    def notes(self, scenario: Scenario) -> tuple[str, ...]:
        """Returns a warning that names the members to be killed, since they may serve other clusters too."""
        if not (self.service and (ways := [way for way in scenario if way.service])):
            return ()
        name, addresses = self.service.name, {node.name: node.address for node in self.service.nodes}
        if ways[0].parameters["nodes"] == ["all"]:
            return (f"Kills all nodes of {name}: {text.join(list(addresses.values()))}. {SHARED}",)
        choices = (
            text.join([addresses[each] for each in members]) for members in self.beside.values() if members
        )
        return (
            f"Kills the nodes of {name} on the leader's host: {', or '.join(dict.fromkeys(choices))}. {SHARED}",
        )


def find_coordinator(store: Target, others: Sequence[Target], *, live: bool) -> Coordinator | None:
    """Returns the store's coordinator, or None if its nodes replace their leader by themselves."""
    node, callers = store.nodes[0], 0
    with suppress(EngineError):
        callers = len(managers.electors(node)) if live else 0
    if service := managers.coordinator_among(store, others):
        return Coordinator(service, neighbors.colocated_nodes(store, service, live=live), callers)
    return Coordinator(None, {}) if callers or managers.manager_of(node, "") else None
