"""The networks of a container: what it has there, taken away and given back."""

from collections.abc import Mapping, Sequence
from typing import Any, NotRequired, TypedDict

from engine.drivers.docker import engine as containers
from engine.drivers.docker import swarm
from engine.errors import Refused

CHOSEN = ("IPv4Address", "IPv6Address", "LinkLocalIPs")
USUAL = "bridge"  # the network on which neither addresses nor aliases can be chosen


class Endpoint(TypedDict):
    """A container on one network."""

    network: str  # its id
    name: str
    address: str
    address6: str
    fixed: dict[str, Any]  # the addresses that were chosen for it, as in its IPAMConfig
    aliases: list[str]
    links: list[str]
    options: dict[str, str]  # of the network's driver
    # Records of 0.6.0 lack these two.
    priority: NotRequired[int]  # the network with the highest one has the default route
    mac: NotRequired[str]  # "" if the engine derives it from the address, which may change


def capture(api: Any, attrs: Mapping[str, Any]) -> list[Endpoint]:
    """Records the container's networks for the rollback. Raises Refused if it can't be isolated."""
    if why := _why_not_isolate(api, attrs):
        raise Refused(f"Container {attrs['Name'].lstrip('/')} {why}")
    return list(_endpoints(attrs).values())


def _why_not_isolate(api: Any, attrs: Mapping[str, Any]) -> str:
    host = attrs["HostConfig"]
    mode = str(host["NetworkMode"])
    if mode in ("host", "none") or mode.startswith("container:"):
        return (
            f"has no network of its own (its mode is {mode.partition(':')[0]}), so it cannot be disconnected."
        )
    if swarm.task_of(attrs):
        return "is a Swarm task, and only Swarm can connect it to its networks. Use partition."
    if not attrs["NetworkSettings"]["Networks"]:
        return "has no network. Connect one first: docker network connect"
    published = [
        binding for bindings in (host.get("PortBindings") or {}).values() for binding in bindings or []
    ]
    if host.get("PublishAllPorts") or any(binding.get("HostPort") in ("", "0") for binding in published):
        return (
            "is published on a random port, which would change after the fault. Publish it on a fixed port."
        )
    guests = [
        guest["Names"][0].lstrip("/")
        for guest in containers.list_containers(api)
        if guest["HostConfig"].get("NetworkMode") == f"container:{attrs['Id']}"
    ]
    return f"shares its network with {', '.join(guests)}, which would be cut off too." if guests else ""


def disconnect_all(api: Any, attrs: Mapping[str, Any], networks: list[Endpoint]) -> None:
    present = _endpoints(attrs, networks)
    for endpoint in networks:
        if endpoint["network"] in present:
            api.disconnect_container_from_network(attrs["Id"], endpoint["network"])


def reconnect_all(api: Any, attrs: Mapping[str, Any], networks: list[Endpoint]) -> None:
    """Connects the container to its networks again, with its old names and fixed addresses. Idempotent.

    An address that the engine had chosen is chosen by it again. If it were asked for, it would be fixed from then on, and
    the container could not start where its network has no subnet of its own.
    """
    present = _endpoints(attrs, networks)
    for endpoint in networks:
        now = present.get(endpoint["network"])
        if now is not None and _is_restored(endpoint, now):
            continue
        if now is not None:
            api.disconnect_container_from_network(attrs["Id"], endpoint["network"])
        _connect(api, attrs["Id"], endpoint)


def _connect(api: Any, id: str, endpoint: Endpoint) -> None:
    settings = {
        "IPAMConfig": endpoint["fixed"] or None,
        "Aliases": [] if endpoint["name"] == USUAL else endpoint["aliases"],
        "Links": endpoint["links"],
        "DriverOpts": endpoint["options"],
        "GwPriority": endpoint.get("priority", 0),
        "MacAddress": endpoint.get("mac", ""),
    }
    containers.connect_network(
        api, id, endpoint["network"], {key: one for key, one in settings.items() if one}
    )


def unrestored_networks(attrs: Mapping[str, Any], networks: list[Endpoint]) -> list[str]:
    """Returns the networks that the container has not rejoined with its old names and fixed address."""
    present = _endpoints(attrs, networks)
    return [
        endpoint["name"]
        for endpoint in networks
        if endpoint["network"] not in present or not _is_restored(endpoint, present[endpoint["network"]])
    ]


def describe_address_changes(attrs: Mapping[str, Any], networks: list[Endpoint]) -> list[str]:
    """Changed addresses of the container, in words: `10.0.0.3 instead of 10.0.0.2 on shop`."""
    present = _endpoints(attrs, networks)
    pairs = [(before, present[before["network"]]) for before in networks if before["network"] in present]
    return [
        f"{now['address']} instead of {before['address']} on {before['name']}"
        for before, now in pairs
        if now["address"] and now["address"] != before["address"]
    ]


def _is_restored(before: Endpoint, now: Endpoint) -> bool:
    """Whether the endpoint has the names, the fixed addresses and the priority that it had."""
    return (
        set(before["aliases"]) <= set(now["aliases"])
        and before["fixed"].items() <= now["fixed"].items()
        and before.get("priority", now["priority"]) == now["priority"]
        and (not before.get("mac") or not now["address"] or before["mac"] == now["mac"])
    )


def _endpoints(attrs: Mapping[str, Any], known: Sequence[Endpoint] = ()) -> dict[str, Endpoint]:
    """Maps network ids to the container's endpoints. `known` supplies ids that a stopped one lacks."""
    ids = {endpoint["name"]: endpoint["network"] for endpoint in known}
    endpoints: dict[str, Endpoint] = {}
    for name, settings in attrs["NetworkSettings"]["Networks"].items():
        chosen = settings.get("IPAMConfig") or {}
        id = settings["NetworkID"] or ids.get(name, "")
        endpoints[id] = {
            "network": id,
            "name": name,
            "address": settings["IPAddress"],
            "address6": settings.get("GlobalIPv6Address") or "",
            "fixed": {key: value for key, value in chosen.items() if key in CHOSEN and value},
            "aliases": settings.get("Aliases") or [],
            "links": settings.get("Links") or [],
            "options": settings.get("DriverOpts") or {},
            "priority": settings.get("GwPriority") or 0,
            "mac": _own_mac(settings),
        }
    return endpoints


def _own_mac(settings: Mapping[str, Any]) -> str:
    """Returns the endpoint's MAC address, or "" if Docker derived it from the IP address."""
    octets = [f"{int(octet):02x}" for octet in settings["IPAddress"].split(".") if octet]
    mac = str(settings.get("MacAddress") or "")
    return "" if mac == ":".join(["02", "42", *octets]) else mac
