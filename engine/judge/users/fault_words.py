"""A fault in a few plain words, for headlines and charts."""

from collections.abc import Sequence
from typing import NamedTuple

from engine import faults
from engine.formats import text

MAX_NAMED = 2  # nodes; more are counted


class FaultWords(NamedTuple):
    summary: str  # `cache cut off`
    clause: str  # `while cache was cut off`
    subject: str  # `cache`
    is_singular: bool


def fault_words(kind: str, service: str, nodes: Sequence[str], size: int, to: str = "") -> FaultWords:
    """Describes a fault on `nodes` of a service that has `size` nodes, or on their calls `to` a destination."""
    if to:
        subject, verb = f"calls to {to}", "were"
    elif len(nodes) in (0, size):
        subject, verb = service, "was"
    else:
        subject = text.join(nodes) if len(nodes) <= MAX_NAMED else f"{len(nodes)} nodes of {service}"
        verb = "was" if len(nodes) == 1 else "were"
    wording = faults.find_fault_class(kind).wording
    if state := wording.of_calls if to else wording.of_nodes:
        when = "when" if wording.is_sudden else "while"
        return FaultWords(f"{subject} {state}", f"{when} {subject} {verb} {state}", subject, verb == "was")
    summary = f"{kind.replace('-', ' ')} on {subject}"
    return FaultWords(summary, f"during {summary}", subject, verb == "was")
