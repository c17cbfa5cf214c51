"""What a manager in Kubernetes knows of its cluster: the API server, and the resource that owns a pod."""

import pkgutil
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Protocol, Self

import psutil

from engine.formats.json_object import Json
from engine.target import Node
from engine.target.reported_addresses import address_of


class Owner(Protocol):
    """The custom resource that owns a pod. Its methods raise EngineError."""

    name: str
    pod: str

    def __init__(self, **captured: object) -> None: ...

    @classmethod
    def of(cls, node: Node, resource: str) -> Self | None:
        """Returns the resource that controls the node's pod, or None if the node is no pod of such a resource."""

    @property
    def captured(self) -> Json:
        """The arguments with which another process finds the same resource."""

    def read(self) -> Json: ...

    def require_status_right(self) -> None:
        """Raises Refused unless the credentials may call `change_status`."""

    def change_status(self, edit: Callable[[Json], Json]) -> None:
        """Patches the status with the fields that `edit` returns for the present resource."""


def owner_type() -> type[Owner]:
    """Returns the class that implements Owner. It is loaded by name, since it belongs to the drivers, a higher package."""
    found: type[Owner] = pkgutil.resolve_name("engine.drivers.kubernetes.custom_owner:CustomOwner")
    return found


def api_server(pids: Iterable[int]) -> str:
    """Returns the address of the API server's Service, or nothing if these processes are not in a pod."""
    for pid in pids:
        with suppress(OSError, psutil.Error, KeyError):
            variables = psutil.Process(pid).environ()
            return address_of(variables["KUBERNETES_SERVICE_HOST"], variables["KUBERNETES_SERVICE_PORT"])
    return ""
