"""All that identifies a container: its id, its processes, and the addresses that lead to it."""

from typing import Any

from engine.drivers.docker import engine as containers
from engine.drivers.docker import guests
from engine.drivers.docker.reach import Reach, tcp_ports
from engine.host.footprints import Footprint, of_address, of_containers, of_ips, of_processes


def container_footprint(api: Any, attrs: containers.Attrs, url: str) -> Footprint:
    """Returns the ids, processes and addresses that identify a container."""
    id, pid, reach = attrs["Id"], attrs["State"]["Pid"], Reach(url)
    sharing = of_containers(guest["id"] for guest in guests.capture(api, attrs, url))
    parts = [of_containers([id]), sharing.as_near()]
    if containers.is_on_this_host(id, pid):
        parts.append(of_processes([pid]))
    if url.startswith("unix:"):  # the private addresses of another host mean other containers here
        networks = attrs["NetworkSettings"]["Networks"].values()
        ips = (network.get(key, "") for network in networks for key in ("IPAddress", "GlobalIPv6Address"))
        parts.append(of_ips(ips))
    for container in containers.list_containers(api, filters={"id": id}):
        for port in {port["PrivatePort"] for port in tcp_ports(container)}:
            parts += [of_address(address).as_near() for address in reach.published_addresses(container, port)]
    return Footprint.union(parts)
