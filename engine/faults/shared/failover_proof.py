"""Proves that another server takes the writes of a store whose machines chaosboard can't see."""

import socket
import time
from collections.abc import Sequence
from dataclasses import asdict, replace
from typing import NamedTuple

from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import join
from engine.target import Node
from engine.target.capabilities import Captured, Identify, Server

__all__ = ["Change", "capture", "change_since"]

READINGS = 3  # of a single address before the fault, since it may rotate between servers
ROUNDING = 1.0  # seconds; some servers count their uptime in whole ones


class Change(NamedTuple):
    has_happened: bool
    text: str  # a clause that says what the command did


def capture(driver: Identify, nodes: Sequence[Node]) -> Captured:
    """Returns the server that takes the writes now. Raises Refused if a change of it would prove nothing."""
    readings = READINGS if len(nodes) == 1 else 1
    found = [server for _ in range(readings) for server in _identify_servers(driver, nodes)]
    writers = {server.id: server for server in found if server.takes_writes}
    if not writers:
        raise Refused(
            f"{_describe_addresses(nodes)} takes no writes, so a failover can't be seen there.",
            "Use the address of the primary, not that of the readers.",
        )
    if len(writers) > 1:
        raise Refused(
            f"Several servers take writes at {_describe_addresses(nodes)}, so a failover can't be seen there.",
            "Use the address of a single primary.",
        )
    (writer,) = writers.values()
    return {"server": asdict(writer) | {"uptime": 0}, "asked_at": time.monotonic()}


def change_since(driver: Identify, nodes: Sequence[Node], captured: Captured) -> Change:
    """Returns whether another server takes the writes now. A mere restart of the same one does not count."""
    before, address = Server(**captured["server"]), _describe_addresses(nodes)
    elapsed = time.monotonic() - captured["asked_at"]
    try:
        writers = [server for server in _identify_servers(driver, nodes) if server.takes_writes]
    except EngineError:
        return Change(False, f"left {address} without an answer")
    for server in writers:
        has_started = server.uptime + ROUNDING < elapsed
        if server.id != before.id and (server.place != before.place or server.uptime > elapsed):
            return Change(True, f"moved the writes at {address} to another server")
        if has_started and server.place != before.place:
            return Change(True, f"moved the writes at {address} to a newly started server")
        if has_started and server.keeps_place:
            return Change(False, f"restarted or replaced the server behind {address}, which look the same")
        if has_started:
            return Change(False, f"only restarted the server behind {address}")
    if not writers:
        return Change(False, f"left {address} without a server that takes writes")
    return Change(False, f"did not change the server behind {address}")


def _identify_servers(driver: Identify, nodes: Sequence[Node]) -> list[Server]:
    """Asks each node which server it is. Raises the last error if none answers."""
    servers, failure = [], EngineError("No node has an address.")
    for node in nodes:
        try:
            server = driver.identify(node)
            servers.append(replace(server, place=f"{server.place} at {_resolve_ips(node)}"))
        except EngineError as error:
            failure = error
    if not servers:
        raise failure
    return servers


def _resolve_ips(node: Node) -> str:
    try:
        records = socket.getaddrinfo(*node.own_endpoint, type=socket.SOCK_STREAM)
    except (OSError, UnicodeError):
        raise Unreachable(f"Can't look up {node.host}.", "Check the name.") from None
    return ", ".join(sorted({str(address[0]) for *_, address in records}))


def _describe_addresses(nodes: Sequence[Node]) -> str:
    return nodes[0].address if len(nodes) == 1 else join([node.name for node in nodes])
