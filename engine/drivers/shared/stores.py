"""Locks and read-only sessions, by the login of a store's connection. Each class is a part of that store's driver."""

from collections.abc import Collection
from dataclasses import replace
from typing import Protocol, runtime_checkable

from engine.drivers.shared.processes import wait_until
from engine.errors import Refused
from engine.host.processes import is_this_host, own_services
from engine.target import Node, split_address
from engine.target.capabilities import Captured, Sessions
from engine.target.connection import Connection

__all__ = ["LacksRight", "count_still_open", "exposed_sessions", "scope_of", "starting_point", "write_marker"]

RENEW_INTERVAL = 0.25  # seconds
LEASE = 15  # seconds after which the server ends a session that holds a lock and has gone silent
LOCK_TIMEOUT = 5  # seconds that it may take to get a lock


class LacksRight(Refused):
    """The node is a replica, and the login may not detach it or could not attach it again."""


def why_needed_by_chaosboard(node: Node, address: str) -> str:
    """Returns the refusal if the server at this address is chaosboard's own Redis or database, and else ""."""
    host, port = split_address(address)
    for variable, own_host, own_port in own_services():
        if port == own_port and (host == own_host or (is_this_host(host) and is_this_host(own_host))):
            return f"Can't target {node.name}: chaosboard depends on it ({variable})."
    return ""


def connection_to(node: Node, database: str) -> Connection:
    return replace(node.connection, database=database or node.connection.database)


@runtime_checkable
class _SharesSetting(Protocol):
    def exposed_sessions(self, captured: Captured) -> list[str]: ...
    def write_marker(self, captured: Captured) -> str: ...


@runtime_checkable
class _SetsWholeServer(Protocol):
    def starting_point(self, captured: Captured) -> Captured: ...


def scope_of(driver: object, user: str, database: str, connection: Connection) -> str:
    """Names the sessions that a read-only fault and its rollback may end.

    Shared links show the plan, so it names nothing from the service's connection.
    """
    whose, where = user and f"the user {user}", database and f"the database {database}"
    where = where or (connection.database and "the service's database")
    if isinstance(driver, _SetsWholeServer):
        selected = f"the sessions of {whose or 'all users'} in {where or 'all databases'}"
        return f"{selected}, and all that open on the server during the fault"
    whose = whose or "the service's login"
    return f"the sessions of {whose} in {where or 'the default database'}"


def starting_point(driver: Sessions, captured: Captured) -> Captured:
    """Returns entries for `captured` that tell earlier sessions from those opened during the fault, or {}."""
    return driver.starting_point(captured) if isinstance(driver, _SetsWholeServer) else {}


def exposed_sessions(driver: Sessions, captured: Captured) -> list[str]:
    """Returns all sessions that the read-only setting may affect, not only those of the application."""
    if isinstance(driver, _SharesSetting):
        return driver.exposed_sessions(captured)
    return driver.sessions(captured)


def write_marker(driver: Sessions, captured: Captured) -> str:
    """Returns a value that changes with each write, or "" while sessions outside the fault could write."""
    return driver.write_marker(captured) if isinstance(driver, _SharesSetting) else ""


def count_still_open(
    driver: Sessions, captured: Captured, sessions: Collection[str], patience: float = 0.0
) -> int:
    """Counts those of `sessions` that have not closed within `patience` seconds."""
    left = set(sessions)

    def are_closed() -> bool:
        left.intersection_update(exposed_sessions(driver, captured))
        return not left

    wait_until(are_closed, patience, RENEW_INTERVAL)
    return len(left)
