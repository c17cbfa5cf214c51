"""The host names by which callers reach a service, for the questions on DNS."""

from contextlib import suppress

from engine.host.network.segments import pack_address
from engine.target import Target, split_address

NAMING_DRIVERS = ("docker", "kubernetes")  # their nodes know each other by name


def host_names(service: Target) -> set[str]:
    hosts = set()
    for node in service.nodes_and_entry:
        with suppress(ValueError):  # a worker or a Unix socket
            hosts.add(split_address(node.address)[0].lower())
    return {host for host in hosts - {"", "localhost"} if not pack_address(host)}


def is_in_containers(service: Target) -> bool:
    return any(node.control in NAMING_DRIVERS for node in service.nodes)
