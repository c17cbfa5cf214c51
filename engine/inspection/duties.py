"""Asks a cluster which node has each duty, such as the coordination of a consumer group."""

import asyncio
import difflib
import pkgutil
from collections.abc import Mapping, Sequence

from engine import kinds
from engine.errors import Refused
from engine.target import Target, blast_radius

__all__ = ["holders", "resolve_selectors"]

TIMEOUT = 5.0  # seconds for each node, unless the connection allows more
MAX_SUGGESTED = 5


def holders(service: Target, timeout: float | None = None) -> dict[str, str]:
    """Returns the node that has each duty, by the word that selects the duty, or "" if none has it now. Raises Refused."""
    if not (reader := kinds.facts_of(service.kind).duty_reader) or not service.nodes:
        return {}
    timeout = timeout or max(TIMEOUT, service.connection.timeout or 0.0)
    found: dict[str, str] = asyncio.run(pkgutil.resolve_name(reader)(service, timeout))
    return found


def resolve_selectors(words: Sequence[str], service: Target) -> list[str]:
    """Replaces the words that name duties with the names of nodes. Raises Refused."""
    if not (wanted := {word: duty for word in words if (duty := blast_radius.duty_title(word, service))}):
        return list(words)
    known = holders(service)
    for word, duty in wanted.items():
        if not known.get(word):
            raise Refused(f"Can't find {duty} in {service.name}.", _remedy(word, known))
    return [known[word] if word in wanted else word for word in words]


def _remedy(word: str, known: Mapping[str, str]) -> str:
    alike = [other for other in known if other.startswith(f"{word.partition(':')[0]}:")]
    if word in known or not alike:
        return "Check that its node is up and belongs to the service, and that the user may describe it."
    return f"Choose from: {', '.join(difflib.get_close_matches(word, alike, MAX_SUGGESTED, 0))}."
