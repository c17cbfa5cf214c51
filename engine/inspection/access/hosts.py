"""Chooses the name under which SSH knows a node's host, so that the user's configuration and host keys apply."""

import socket
from collections.abc import Mapping
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path

from engine.drivers.ssh import host_keys
from engine.errors import EngineError
from engine.host import processes
from engine.host.sockets import address_owners
from engine.inspection.formats import ssh_config
from engine.target import Node, Target

CONFIG = "~/.ssh/config"
MAX_LOOKUPS = 16  # at the same time


def remote_nodes(service: Target) -> list[Node]:
    """Returns the nodes on other hosts that have no driver, or the driver ssh or agent."""
    plain = (node for node in service.nodes if not (node.portless or node.absent or node.upstream))
    return [
        node
        for node in plain
        if node.control in ("ssh", "agent") or not (node.control or processes.is_this_host(node.host))
    ]


def ssh_hosts(service: Target) -> dict[str, str]:
    """Returns the SSH host of each remote node, by the node's name. It resolves names, but logs in nowhere."""
    nodes = remote_nodes(service)
    aliases = _aliases() if any(node.control != "ssh" for node in nodes) else {}
    with ThreadPoolExecutor(MAX_LOOKUPS) as pool:
        places = dict(zip(aliases, pool.map(_name_and_ips, aliases.values()), strict=True))
        hosts = pool.map(lambda node: _choose_ssh_host(node, places), nodes)
        return {node.name: host for node, host in zip(nodes, hosts, strict=True)}


def _choose_ssh_host(node: Node, aliases: Mapping[str, set[str]]) -> str:
    """Returns the node's name for SSH: a host of ~/.ssh/config, else a name with a known host key. Each must lead to the
    node's address.
    """
    if node.control == "ssh":
        return str(node.control_params["host"])
    own = _name_and_ips(node.host)
    for name in (node.host, node.name, *aliases):
        if name in aliases and (name == node.host or aliases[name] & own):
            return name
    names = (node.host, node.name, *_reverse_names(node.host))
    return next(
        (name for name in names if _has_known_host_key(name) and _name_and_ips(name) & own), node.host
    )


def _aliases() -> dict[str, str]:
    """Returns the address of each host in ~/.ssh/config, or {} if that can't be read. The login will report why."""
    file = Path(CONFIG).expanduser()
    with suppress(EngineError, OSError):
        if file.exists():
            return {host.name: host.address for host in ssh_config.hosts(file)}
    return {}


def _name_and_ips(host: str) -> set[str]:
    return {host, *address_owners.ips_of(host)}


def _reverse_names(host: str) -> list[str]:
    try:
        name, others, _ = socket.gethostbyaddr(host)
    except (OSError, UnicodeError):
        return []
    return [name, name.partition(".")[0], *others]


def _has_known_host_key(name: str) -> bool:
    files = (*host_keys.OF_USER, *host_keys.OF_SYSTEM)
    return any(host_keys.read(file).match(name, "", None)[0] for file in files)
