"""Lets libraries in this process reach a service by the names that its nodes announce, and nothing that is forbidden."""

import ipaddress
import socket
import sys
from collections.abc import Callable
from typing import Any

from engine.target import Target, split_address
from engine.wire import reach


def resolve_as_application(service: Callable[[], Target]) -> None:
    """Makes this whole process resolve the names that the service's nodes announce.

    It needs the event loop of asyncio. `service` returns the current nodes.

    A cluster in Compose sends its clients to names such as `db-2`, which only its own network resolves.
    """
    usual = socket.getaddrinfo

    def getaddrinfo(host: Any, port: Any, *arguments: Any, **options: Any) -> Any:
        name = host.decode() if isinstance(host, bytes) else host
        known = (node for node in service().nodes if f"{name}:{port}" in node.aliases and not node.absent)
        if (node := next(known, None)) and not _is_ip(name):
            host, port = split_address(node.address)
        return usual(host, port, *arguments, **options)

    socket.getaddrinfo = getaddrinfo
    sys.addaudithook(_refuse_forbidden)


def _refuse_forbidden(event: str, arguments: tuple[Any, ...]) -> None:
    """Audit hook that refuses connections to forbidden addresses, which a server may name to a library."""
    if (
        event == "socket.connect"
        and isinstance(address := arguments[1], tuple)
        and isinstance(address[0], str)
    ):
        reach.permit(*address[:2])


def _is_ip(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True
