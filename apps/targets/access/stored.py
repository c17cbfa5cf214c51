"""What `Target.access` keeps between two visits: the last answer to the question, and why a node got no driver."""

from collections.abc import Mapping
from typing import NamedTuple

from apps.targets.models import Target
from engine.formats.json_object import Json
from engine.target import Node


class Failure(NamedTuple):
    """The last attempt has not given a node its driver."""

    label: str
    problem: str = ""
    runs_as: str = ""
    is_waiting: bool = False  # the host was not allowed yet, and so was not contacted


NOT_ALLOWED = Failure("Not allowed yet", is_waiting=True)


def key_of(node: Node) -> str:
    """Returns the key of a node's stored failure, which changes with its address or driver."""
    return f"{node.address} {node.control}"


def failure_of(row: Target, node: Node) -> Failure | None:
    found = row.access.get("failures", {}).get(key_of(node))
    return Failure(**found) if found else None


def remember_attempt(row: Target, failures: Mapping[str, Failure | None], user: str | None) -> None:
    """Stores each tried node's failure or None, by its key. `user` is None for an attempt through agents."""
    known = row.access.get("failures", {}) | {key: one and one._asdict() for key, one in failures.items()}
    _update(row, {"failures": known} | ({} if user is None else {"user": user}))


def remember_election(row: Target, sentence: str) -> None:
    _update(row, {"election": sentence})


def _update(row: Target, changes: Json) -> None:
    row.access = row.access | changes
    row.save(update_fields=["access"])
