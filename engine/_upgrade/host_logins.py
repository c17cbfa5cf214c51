"""Finds the stored services that logged in with the database logins of chaosboard's account."""

from engine.formats.json_object import Json
from engine.target import host_logins
from engine.target.connection import Connection


def relies_on_host_login(kind: str, connection: Json) -> bool:
    """Returns whether the connection would use the host's own login. It reads nothing that may need a plug-in."""
    login = Connection(password=connection.get("password", ""), certificate=connection.get("certificate", ""))
    return host_logins.would_use(kind, login)
