"""The nodes of a service on this host: units of systemd, and processes that listen."""

from collections.abc import Iterable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

import psutil

from engine.drivers import Selector
from engine.drivers.local import systemctl
from engine.formats.json_object import Json
from engine.formats.text import in_order
from engine.host import processes
from engine.host.network import listening, ports
from engine.parameters import param
from engine.target import Node, Target, placeholder_address, split_address


@dataclass(frozen=True)
class Units(Selector):
    """systemd units by name."""

    unit: str = param(help="Name or pattern, for example worker@*.service.")
    port: str = param("", help="Port or range of the units, for example 8000-8099. Default: any.")
    user_manager: bool = param(False, help="Use the systemd of the user (systemctl --user).")

    def __post_init__(self) -> None:
        if not self.unit.strip("*"):
            raise ValueError("Enter a part of the name, for example worker@*.service.")
        ports.check_ranges(self.port)

    def nodes(self, known: Sequence[Node]) -> tuple[Node, ...]:
        units = systemctl.find_services(self.user_manager, self.unit)
        return _add_ended_nodes(map(self._node, units), known)

    def _node(self, unit: dict[str, str]) -> Node:
        name = unit["Id"].removesuffix(".service")
        there = listening.addresses(systemctl.pids(unit["ControlGroup"]))
        without = placeholder_address(name) if self.port else ""
        address = next((a for a in there if ports.is_among(split_address(a)[1], self.port)), without)
        driver: Json = {"unit": unit["Id"], **({"user_manager": True} if self.user_manager else {})}
        return Node(name, address, control="systemd", control_params=driver)


@dataclass(frozen=True)
class Servers(Selector):
    """Processes by port or command line."""

    port: str = param("", help="Port or range, for example 8000-8099.")
    match: str = param(
        "", help="Part of the command line, for example valkey-server. The process must listen on a port."
    )

    def __post_init__(self) -> None:
        if not self.port and not self.match:
            raise ValueError("Enter a port or a part of the command line.")
        ports.check_ranges(self.port)

    def nodes(self, known: Sequence[Node]) -> tuple[Node, ...]:
        """Returns one node for each matching server, identified by its lowest port and not by its pid."""
        holders = processes.holders()
        servers: dict[int, Node] = {}
        for port in sorted(port for port in holders if ports.is_among(port, self.port)):
            eldest = [pid for pid in holders[port] if not holders[port] & set(processes.ancestors(pid))]
            for pid in eldest:
                with suppress(psutil.Error):  # it ended meanwhile, or belongs to another user
                    line = " ".join(psutil.Process(pid).cmdline())
                    if pid not in servers and self.match in line and not listening.is_protected(pid, holders):
                        servers[pid] = _build_server_node(pid, port, known, alone=len(eldest) == 1)
        return _add_ended_nodes(servers.values(), known)


def _build_server_node(pid: int, port: int, known: Sequence[Node], *, alone: bool) -> Node:
    """Returns the node of a process. It is `alone` if no other one listens on its port, at another address.

    A known node keeps its name when such a neighbor starts or ends.
    """
    address = next(
        (a for a in listening.addresses([pid]) if split_address(a)[1] == port), f"127.0.0.1:{port}"
    )
    program = psutil.Process(pid).name().rstrip("0123456789.")  # python3.11 may be python3.12 tomorrow
    by_port, by_address = f"{program}-{port}", f"{program}-{address}"
    addresses = {node.name: node.address for node in known}
    keeps_plain_name = addresses.get(by_port) == address
    name = by_port if keeps_plain_name or (alone and by_address not in addresses) else by_address
    return Node(name, address, control="process", control_params={"port": port})


def _add_ended_nodes(found: Iterable[Node], known: Iterable[Node]) -> tuple[Node, ...]:
    """Returns the found nodes in order, plus known ones that have ended, since those may still be wanted."""
    nodes = {node.name: node.gone() for node in known} | {node.name: node for node in found}
    return tuple(sorted(nodes.values(), key=lambda node: in_order(node.name)))


def fill_process_ports(service: Target) -> Target:
    """Gives each process driver that names no process the port of its node's address."""
    return replace(service, nodes=tuple(map(_fill_process_port, service.nodes)))


def local_port(address: str) -> int | None:
    """Returns the address's port, or None if the address belongs to another host."""
    try:
        host, port = split_address(address)
    except ValueError:
        return None
    return port if processes.is_local(host) else None


def _fill_process_port(node: Node) -> Node:
    params = node.control_params
    if node.control != "process" or any(map(params.get, ("pid_file", "port", "match", "pid", "command"))):
        return node
    port = local_port(node.upstream or node.address)
    return replace(node, control_params={"port": port, **params}) if port else node
