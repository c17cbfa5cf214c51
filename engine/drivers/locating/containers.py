"""Finds the container behind a port of this host."""

from collections.abc import Collection
from contextlib import suppress
from typing import NamedTuple

from engine.drivers.docker import engine as docker
from engine.drivers.docker import reach
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host import footprints, processes


class Container(NamedTuple):
    name: str
    pid: int  # of its first process


def container_at(ips: Collection[str], port: int, pid: int | None) -> Container | None:
    """Returns the container that publishes the port, or in which the process `pid` listens in the host's network.

    Firewall rules can publish a port without any process.
    """
    is_published = pid is None or footprints.is_forwarder(pid)
    family = [pid, *processes.ancestors(pid)] if pid else []
    with suppress(EngineError), docker.engine(docker.usual_engine(), docker.READ_TIMEOUT) as api:
        for listed in docker.list_containers(api):
            publishes = is_published and _publishes(listed, ips, port)
            may_listen = listed["HostConfig"].get("NetworkMode") == "host"
            attrs = docker.inspect(api, listed["Id"]) if publishes or may_listen else None
            if attrs and (publishes or attrs["State"]["Pid"] in family):
                return Container(attrs["Name"].lstrip("/"), attrs["State"]["Pid"])
    return None


def _publishes(container: Json, ips: Collection[str], port: int) -> bool:
    bindings = (binding for binding in reach.tcp_ports(container) if binding.get("PublicPort") == port)
    return any((binding.get("IP") or "") in (*ips, *reach.ANY) for binding in bindings)
