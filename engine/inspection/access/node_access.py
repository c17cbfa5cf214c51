"""The result of looking for one node on its host."""

import re
from collections.abc import Iterable
from dataclasses import dataclass, field, replace

from engine.formats.json_object import Json
from engine.records.causes import Cause
from engine.target import Node, Target

LABELS = {
    Cause.HOST_DOWN: "Host does not answer",
    Cause.JUMP_HOST_DOWN: "Jump host does not answer",
    Cause.UNKNOWN_HOST_KEY: "Unknown host key",
    Cause.CHANGED_HOST_KEY: "Host key has changed",
    Cause.LOGIN_REFUSED: "Login refused",
    Cause.SUDO_PASSWORD: "sudo asks for a password",
    Cause.NO_SUDO: "sudo is not available",
    Cause.NO_PYTHON: "Needs Python 3.11",
    Cause.OTHER_USER: "Runs as another user",
    Cause.NOT_RUNNING: "Not running",
    Cause.NO_AGENT: "No agent on this host",
}


@dataclass(frozen=True)
class NodeAccess:
    """A node has either a `driver` or a `problem`."""

    node: str
    host: str  # as the ssh driver names it, or the name of the agent
    driver: dict[str, Json] = field(default_factory=dict)  # as in a node's document
    runs_as: str = ""  # such as `patroni.service`, `container redis` or `etcd, pid 4711`
    host_name: str = ""  # as the host calls itself
    coordinators: tuple[
        str, ...
    ] = ()  # the addresses at which the node's failover manager keeps the leader's lock
    problem: str = ""  # the cause and the remedy, in whole sentences
    cause: Cause = Cause.OTHER

    @property
    def label(self) -> str:
        """Returns a few words for a table on how the node is reached, or why it is not."""
        if not self.driver:
            return LABELS.get(self.cause, "No access")
        if "agent" in self.driver:
            return f"Agent {self.host}"
        return "SSH with sudo" if self.driver["ssh"].get("sudo") else "SSH"


def with_access(service: Target, accesses: Iterable[NodeAccess]) -> Target:
    """Returns the service with the drivers that were found. Its other nodes stay as they are."""
    drivers = {access.node: access.driver for access in accesses if access.driver}

    def add_driver(node: Node) -> Node:
        if node.name not in drivers:
            return node
        ((name, params),) = drivers[node.name].items()
        return replace(node, control=name, control_params=params)

    return replace(service, nodes=tuple(map(add_driver, service.nodes)))


def named_after_hosts(service: Target, accesses: Iterable[NodeAccess]) -> Target:
    """Gives nodes that are only numbered the names of their hosts, if each has a host of its own."""
    names = {access.node: access.host_name.partition(".")[0] for access in accesses}
    are_numbered = all(re.fullmatch(rf"{re.escape(service.name)}-?\d+", node.name) for node in service.nodes)
    usable = {name for name in names.values() if re.fullmatch(r"[A-Za-z][\w-]*", name, re.ASCII)}
    if not are_numbered or len(usable) != len(service.nodes):
        return service
    return replace(service, nodes=tuple(replace(node, name=names[node.name]) for node in service.nodes))
