"""Finds the process, unit or container that serves a node's address. It runs on the node's own host."""

import os
from contextlib import suppress
from dataclasses import replace
from typing import TypedDict

import psutil

from engine.drivers.local import node_managers, systemctl
from engine.drivers.locating.containers import container_at
from engine.drivers.shared.base import control
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host import processes
from engine.host.sockets import address_owners
from engine.records.causes import Cause, cause_of
from engine.target import Node

__all__ = ["Location", "locate"]


class Location(TypedDict, total=False):
    """It has a `driver`, or a `problem` with its `cause`. If the address belongs to another host, it has neither."""

    host_name: str
    driver: dict[str, Json]
    runs_as: str
    coordinators: list[str]
    problem: str
    cause: str


def locate(node: Node) -> Location:
    """Returns the driver for the container, unit or process that serves the node, or why there is none."""
    host, port = node.own_endpoint
    location = Location(host_name=os.uname().nodename)
    if not (ips := address_owners.local_ips(host)):
        return location
    pid = address_owners.server_at(host, port)
    if container := container_at(ips, port, pid):
        pid, runs_as = container.pid, f"container {container.name}"
        driver: dict[str, Json] = {"docker": {"container": container.name}}
    elif pid:
        driver, runs_as = _unit_or_process(pid, port)
    else:
        return location | _explain_missing_server(
            node, is_listening=bool(address_owners.sockets_at(ips, port))
        )
    ((name, params),) = driver.items()
    found = replace(node, control=name, control_params=params)
    if (there := control(found)) and (why := there.why_not_inject(found)):
        return location | Location(runs_as=runs_as, problem=why, cause=cause_of(why))
    return location | Location(driver=driver, runs_as=runs_as, coordinators=_coordinators(pid))


def _unit_or_process(pid: int, port: int) -> tuple[dict[str, Json], str]:
    """Returns a driver and a label for the server: its unit if that runs it or its manager, else its process."""
    for main in (pid, *node_managers.managers_of([pid])):
        is_of_user, unit = systemctl.unit_of(main)
        if unit and systemctl.group_of(pid) == (is_of_user, unit):
            return {"systemd": {"unit": unit} | ({"user_manager": True} if is_of_user else {})}, unit
    return {"process": {"port": port}}, f"{psutil.Process(pid).name()}, pid {pid}"


def _explain_missing_server(node: Node, *, is_listening: bool) -> Location:
    port, host = node.own_endpoint[1], os.uname().nodename
    if is_listening and os.geteuid():
        return Location(
            problem=f"The server at port {port} of {host} runs as another user.", cause=Cause.OTHER_USER
        )
    return Location(
        problem=f"No process on {host} listens at {node.own_address}. Start the node.",
        cause=Cause.NOT_RUNNING,
    )


def _coordinators(pid: int) -> list[str]:
    with suppress(EngineError, OSError, psutil.Error):
        return node_managers.coordinators([process["pid"] for process in processes.tree(pid)])
    return []
