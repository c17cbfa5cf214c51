"""The addresses and settings with which test clients connect to a store."""

from dataclasses import dataclass, replace
from enum import Enum, auto

from engine.target import Node, Target, normalize_address
from engine.target.connection import Connection


class Source(Enum):
    """Where the addresses of a route come from."""

    URL = auto()  # the hosts in the application's URL
    ENTRY = auto()  # the service's entry address, such as a balancer
    NODES = auto()  # all nodes of the service
    SENTINELS = auto()  # Sentinels, which name the primary


@dataclass(frozen=True)
class Route:
    """What a library is given. `connection` has the login, TLS and options for the store's servers."""

    addresses: tuple[str, ...]
    connection: Connection
    source: Source
    sentinels: Connection | None = None  # the Sentinels' own login, and the name of the primary

    def rotate(self, number: int) -> "Route":
        """Returns the route with its addresses rotated, so that each client starts at another one."""
        first = number % len(self.addresses)
        return replace(self, addresses=self.addresses[first:] + self.addresses[:first])

    def as_service(self, service: Target) -> Target:
        """Returns the service as this route shows it: its only nodes are the route's addresses."""
        nodes = tuple(node_at(service, each) or Node(each, each) for each in self.addresses)
        return replace(service, nodes=nodes, connection=self.connection, selector={}, entry="")


def node_at(service: Target, address: str) -> Node | None:
    """Returns the node that has this address, by any of its names."""
    for node in service.nodes_and_entry:
        if normalize_address(address) in map(
            normalize_address, (node.address, node.own_address, *node.aliases)
        ):
            return node
    return None


def name_at(service: Target, address: str) -> str:
    """Returns the name of the node at this address, or the address if no node has it."""
    node = node_at(service, address)
    return node.name if node else address
