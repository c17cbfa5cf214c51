"""Defines a node of a service, and the form of its address."""

import json
import re
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from typing import TypedDict

from engine.formats.json_object import Json
from engine.target.connection import Connection
from engine.wire.names import ascii_host
from engine.wire.reach import NOWHERE

WORKER = "worker"  # the kind of service whose nodes need no address
UDP = "udp://"  # before the upstream address of a UDP link


class NodeOptions(TypedDict, total=False):
    """What a document of a node may leave out."""

    upstream: str
    driver: dict[str, Json]  # the name of one driver, with its parameters
    tags: list[str]
    zone: str
    host: str
    aliases: list[str]
    kind: str  # of its service, as is the connection; in undo records and messages
    connection: Json | None


class NodeDocument(NodeOptions):
    """A node as a YAML file, an undo record or a message to another host has it."""

    name: str
    address: str


@dataclass(frozen=True)
class Node:
    """One member of a service. `address` ("host:port") is where clients reach it; a worker's is "".

    Where `upstream` is given ("host:port", for UDP "udp://host:port"), chaosboard's link proxy listens on
    `address` and forwards to `upstream`, so that the link can be delayed or cut. `control` is the name of a driver
    and `control_params` its parameters; without a driver the node can be probed, and its traffic delayed. `tags`
    group nodes; `aliases` are further addresses by which other nodes know it; `kind` and `connection` are
    those of the service. `quotable` is False under its `logs: false`: no text of the node may be kept.
    `machine` is the key `host` of its document, which `runs_on` completes. The property `host` is part of the address.
    """

    name: str
    address: str
    upstream: str = ""
    control: str = ""
    control_params: Json = field(default_factory=dict)
    tags: tuple[str, ...] = ()
    aliases: tuple[str, ...] = ()
    kind: str = field(default="", compare=False)
    connection: Connection = field(default=Connection(), compare=False)
    quotable: bool = field(default=True, compare=False)
    # On the remote end of a driver: what chaosboard's own host has asked the store, since only that host can log in.
    _answers: Json | None = field(default=None, compare=False, repr=False)
    zone: str = ""
    machine: str = ""

    @property
    def runs_on(self) -> str:
        """The name of its host: the one that is set, or else the SSH host or the agent. It is "" if unknown."""
        params = self.control_params
        if self.machine or self.control not in ("ssh", "agent", "kubernetes"):
            return self.machine
        name = str(params.get("agent" if self.control == "kubernetes" else "host") or "")
        has_own_port = self.control == "ssh" and str(params.get("port") or 22) != "22"
        return f"{name}:{params['port']}" if has_own_port else name

    @property
    def portless(self) -> bool:
        """Whether the node takes no connections, as a worker: its `host` is "" and its `port` 0."""
        return not self.address

    @property
    def host(self) -> str:
        return "" if self.portless else split_address(self.address)[0]

    @property
    def port(self) -> int:
        return 0 if self.portless else split_address(self.address)[1]

    @property
    def own_endpoint(self) -> tuple[str, int]:
        """Host and port of `own_address`; ("", 0) without an address."""
        return ("", 0) if self.portless else split_address(self.own_address)

    @property
    def key(self) -> str:
        """A text that identifies the node in any service: its address, or else its driver with the parameters."""
        return self.address or json.dumps({self.control: self.control_params}, sort_keys=True)

    @property
    def absent(self) -> bool:
        """Whether a selector found the node without an address, as a container that does not run."""
        return self.host.endswith(NOWHERE)

    def gone(self) -> "Node":
        """Returns a copy of the node with a placeholder address, for a node that its selector no longer finds."""
        if self.absent or self.portless:
            return self
        return replace(self, address=placeholder_address(self.name, self.port), aliases=())

    @property
    def protocol(self) -> str:
        """Returns `tcp` or `udp`, the protocol between clients and the node."""
        return "udp" if self.upstream.startswith(UDP) else "tcp"

    @property
    def own_address(self) -> str:
        """Where the node itself listens, behind the link if there is one."""
        return self.upstream.removeprefix(UDP) or self.address

    def to_dict(self) -> NodeDocument:
        result: NodeDocument = {"name": self.name, "address": self.address}
        if self.upstream:
            result["upstream"] = self.upstream
        if self.control:
            result["driver"] = {self.control: self.control_params}
        if self.tags:
            result["tags"] = list(self.tags)
        if self.zone:
            result["zone"] = self.zone
        if self.machine:
            result["host"] = self.machine
        if self.aliases:
            result["aliases"] = list(self.aliases)
        return result


def kind_of(nodes: Sequence[Node], kind: str) -> str:
    """Returns `kind`, or WORKER in place of the default `tcp` if no node has an address."""
    return WORKER if kind == "tcp" and nodes and all(node.portless for node in nodes) else kind


def placeholder_address(name: str, port: int = 1) -> str:
    """Returns the address that stands in for a node that has none."""
    return f"{re.sub(r'[^A-Za-z0-9.-]+', '-', name)}{NOWHERE}:{port}"


def normalize_address(address: str) -> str:
    """Replaces localhost with 127.0.0.1, so that two spellings of an address compare equal."""
    return address.replace("localhost:", "127.0.0.1:")


def join_address(host: str, port: str | int) -> str:
    """Returns "host:port", with brackets around an IPv6 host."""
    return f"[{host}]:{port}" if ":" in host else f"{host}:{port}"


def split_address(address: str) -> tuple[str, int]:
    """Splits "host:port" or "[v6]:port" into an ASCII host and a port. Raises ValueError with a remedy."""
    if "@" in address:  # not repeated: it may have a password
        raise ValueError("The address contains @. Write host:port, and enter the login under connection.")
    host, colon, port = address.strip().rpartition(":")
    if ":" in host and not (host.startswith("[") and host.endswith("]")):
        raise ValueError(f"{address!r} is an IPv6 address without brackets; write [{host}]:{port}")
    host = host.strip("[]")
    if not colon or not host or not port.isdecimal() or len(port) > 20 or not 0 < int(port) < 65536:
        raise ValueError(f"{address!r} is not an address; write host:port, as in 127.0.0.1:8080")
    if any(c.isspace() or c == "/" for c in host):
        raise ValueError(f"{host!r} is not a host name; write host:port, as in 127.0.0.1:8080")
    return ascii_host(host), int(port)
