"""Guests: containers that share the network, the pids or the IPC of another one, their host.

A guest ends with the pids of its host. It keeps the old network and IPC when its host is started again.
"""

from dataclasses import replace
from datetime import datetime
from typing import Any, TypedDict

from engine.drivers.docker import engine as containers
from engine.drivers.docker import refusals
from engine.drivers.docker.engine import Attrs
from engine.formats.text import join
from engine.target.capabilities import ReadBack

MODES = ("NetworkMode", "PidMode", "IpcMode")

_alone: dict[str, set[str]] = {}  # by engine, the ids of containers that are no guests: that never changes


class Guest(TypedDict):
    id: str
    name: str
    hosts: list[str]  # their ids
    why_not_restart: str


def capture(api: Any, attrs: Attrs, url: str) -> list[Guest]:
    """Returns the running containers that share this one's namespaces, directly or through another."""
    running = _list_running_guests(api, url)
    reached = [attrs]
    for host in reached:  # which grows
        known = {container["Id"] for container in reached}
        reached += [other for other in running if other["Id"] not in known and _shares_namespace(other, host)]
    return [
        {
            "id": guest["Id"],
            "name": containers.name_of(guest),
            "hosts": [host["Id"] for host in reached if _shares_namespace(guest, host)],
            "why_not_restart": _why_not_restart(guest, attrs, url),
        }
        for guest in reached[1:]
    ]


def _list_running_guests(api: Any, url: str) -> list[Attrs]:
    """Returns the containers that share another's namespaces. Remembers the rest, to inspect each once."""
    ids = [listed["Id"] for listed in containers.list_containers(api)]
    known = _alone.get(url, set())
    inspected = filter(None, (containers.inspect(api, id) for id in ids if id not in known))
    sharing = [attrs for attrs in inspected if any(_is_shared(attrs, mode) for mode in MODES)]
    _alone[url] = set(ids) - {attrs["Id"] for attrs in sharing}
    return sharing


def _is_shared(attrs: Attrs, mode: str) -> bool:
    return str(attrs["HostConfig"].get(mode)).startswith("container:")


def _shares_namespace(guest: Attrs, host: Attrs) -> bool:
    ways = {f"container:{name}" for name in (host["Id"], containers.name_of(host))}
    return any(guest["HostConfig"].get(mode) in ways for mode in MODES)


def _why_not_restart(guest: Attrs, host: Attrs, url: str) -> str:
    ends = _is_shared(guest, "PidMode")
    why = refusals.why_not_inject(guest, url) or (refusals.why_not_restart(guest) if ends else "")
    return why and f"Ending {containers.name_of(host)} would break {containers.name_of(guest)}. {why}"


def start(api: Any, guests: list[Guest]) -> None:
    """Starts the stopped guests, and restarts those whose namespace owner has restarted. Idempotent."""
    import docker

    for guest in guests:
        attrs = containers.inspect(api, guest["id"])
        try:
            if attrs and not attrs["State"]["Running"]:
                api.start(guest["id"])
            elif attrs and _has_host_restarted(api, guest, attrs):
                api.restart(guest["id"])
        except docker.errors.APIError:
            continue  # `read_back` names it, and the others still start


def _has_host_restarted(api: Any, guest: Guest, attrs: Attrs) -> bool:
    hosts = filter(None, (containers.inspect(api, host) for host in guest["hosts"]))
    return any(_start_time(host) > _start_time(attrs) for host in hosts)


def _start_time(attrs: Attrs) -> datetime:
    return datetime.fromisoformat(attrs["State"]["StartedAt"])


def read_back(api: Any, guests: list[Guest], host: ReadBack) -> ReadBack:
    """Extends a container's rollback check to the containers that share its namespaces."""
    if not guests or not host.gone or host.untouched:
        return host
    if wrong := [f"{guest['name']} {why}" for guest in guests if (why := _why_not_works(api, guest))]:
        return replace(host, gone=False, text=f"{host.text}, but {join(wrong)}")
    return replace(host, text=f"{host.text}; also running: {join([guest['name'] for guest in guests])}")


def _why_not_works(api: Any, guest: Guest) -> str:
    attrs = containers.inspect(api, guest["id"]) or containers.inspect(api, guest["name"])
    if attrs is None:
        return "was removed"
    if not containers.is_up(attrs):
        return f"is {attrs['State']['Status']}"
    return "has lost the namespaces that it shared" if _has_host_restarted(api, guest, attrs) else ""
