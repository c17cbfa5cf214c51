"""Joins a service's connection with the settings in the URLs of its nodes, so that no login is dropped."""

from collections.abc import Mapping

from engine import credentials
from engine.errors import Problem
from engine.formats.json_object import Json
from engine.target import expand_urls

LOGIN = ("user", "password", "token")


def changed_connection(untouched: Json, typed: Json, nodes: object) -> Json:
    """Returns the connection to save: `typed` values and node URLs replace `untouched` ones. A login ends `port_only`."""
    of_urls = _settings_of_urls(nodes, typed)
    replaced = set(of_urls)
    if any((of_urls | typed).get(key) for key in LOGIN):
        replaced.add("port_only")
    return {key: value for key, value in untouched.items() if key not in replaced} | typed


def problems_of_two_logins(nodes: object, connection: object) -> list[Problem]:
    """Returns a problem for each part of the login that a URL and the connection disagree on."""
    if not isinstance(connection, Mapping):
        return []
    return [
        Problem(f"connection.{key}", f"The URL of a node has another {key}. Remove one of the two.")
        for key, value in _settings_of_urls(nodes, connection).items()
        if key in LOGIN and connection.get(key) and _seal_as_text(value) != _seal_as_text(connection[key])
    ]


def _settings_of_urls(nodes: object, connection: Mapping[str, object]) -> Json:
    return expand_urls(nodes, "nodes", [], has_password=bool(connection.get("password")))[2]


def _seal_as_text(value: object) -> str:
    return credentials.seal(str(value))
