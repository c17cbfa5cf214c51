"""Confirms that a container is the one that serves the node's address."""

from collections.abc import Collection
from typing import Any
from urllib.parse import urlsplit

from engine.drivers.docker import engine as containers
from engine.drivers.docker.engine import Attrs
from engine.drivers.docker.reach import ANY, tcp_ports
from engine.drivers.docker.refusals import names_of
from engine.drivers.local import victim_check
from engine.formats.json_object import Json
from engine.host import processes
from engine.host.sockets import address_owners
from engine.target import Node

REMEDY = "Correct the address, or use a selector."


def why_wrong_container(api: Any, attrs: Attrs, url: str, node: Node) -> str:
    """Returns why another container or process serves the node's address, or "" if nothing contradicts it."""
    (host, port), name = node.own_endpoint, containers.name_of(attrs)
    if host in names_of(attrs) or node.absent:
        return ""
    ips, listed = address_owners.ips_of(host), containers.list_containers(api)
    if owners := [container for container in listed if _has_address(container, ips)]:
        if any(_shares_network(attrs, owner) for owner in owners):
            return ""
        return f"{host} now belongs to container {_name(owners[0])}, not to {name}. {REMEDY}"
    engine = urlsplit(url)
    is_local = engine.scheme == "unix" and bool(address_owners.local_ips(host))
    if not (is_local or host == engine.hostname):
        return ""
    if owners := _find_publishers(listed, ips, port):
        if any(_shares_network(attrs, owner) for owner in owners):
            return ""
        return f"{node.own_address} belongs to container {_name(owners[0])}, not to {name}. {REMEDY}"
    if not (is_local and containers.is_on_this_host(attrs["Id"], pid := attrs["State"]["Pid"])):
        return ""
    if attrs["HostConfig"]["NetworkMode"] != "host":
        return victim_check.why_not_forwarded_to(node, f"container {name}")
    pids = [process["pid"] for process in processes.tree(pid)]
    return victim_check.why_not_served_by(node, f"container {name}", pids)


def _has_address(container: Attrs, ips: Collection[str]) -> bool:
    networks = container["NetworkSettings"]["Networks"].values()
    return any(network.get(key) in ips for network in networks for key in ("IPAddress", "GlobalIPv6Address"))


def _find_publishers(listed: list[Json], ips: Collection[str], port: int) -> list[Json]:
    """Returns the containers that publish the port at one of these addresses, or at all addresses."""
    return [
        container
        for container in listed
        for binding in tcp_ports(container)
        if binding.get("PublicPort") == port and (binding.get("IP") or "") in (*ips, *ANY)
    ]


def _shares_network(attrs: Attrs, owner: Attrs) -> bool:
    """Returns whether the container is the listed `owner`, or runs in its network."""
    joined = attrs["HostConfig"].get("NetworkMode", "").removeprefix("container:")
    return owner["Id"] == attrs["Id"] or joined in (owner["Id"], _name(owner))


def _name(container: Attrs) -> str:
    return str(container["Names"][0]).lstrip("/")
