"""The addresses to which a service sends its clients, beside those that its nodes are known by."""

import asyncio
import time
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress

from engine import kinds
from engine.errors import EngineError, Refused
from engine.probes import ODD_ANSWER, REGISTRY, usual_for
from engine.target import Node, Target, split_address
from engine.wire import WireError

TIMEOUT = 5.0  # seconds
MAX_ASKED = 5  # nodes
FRESH = 5.0  # seconds for which an answer is used again
KEEP = 3600.0  # seconds for which an address counts: a node that is down is not advertised, and may come back
_seen: dict[
    tuple[str, ...], dict[str, float]
] = {}  # by the nodes' addresses: when each address was last told


def find_advertised(service: Target) -> list[str]:
    """Returns the addresses that the service's nodes give their clients, with recent earlier ones.

    The list is empty for a kind that has none, or with `port_only`. Raises Refused if no node has told them.
    """
    nodes = [node for node in service.nodes_and_entry if not (node.absent or node.portless)]
    if not (nodes and kinds.facts_of(service.checked_as).advertises):
        return []
    key, now, why = tuple(node.address for node in nodes), time.monotonic(), ""
    seen = {address: at for address, at in _seen.get(key, {}).items() if now - at < KEEP}
    if not seen or now - max(seen.values()) > FRESH:
        with ThreadPoolExecutor(1) as thread:  # the caller may run a loop
            told, why = thread.submit(asyncio.run, _ask_all(nodes[:MAX_ASKED])).result()
        _seen[key] = seen = seen | dict.fromkeys(told, time.monotonic())
    if not seen:
        raise Refused(
            f"Can't find all addresses of {service.name}: {why.rstrip('.')}.",
            "Fix its connection, or list all its nodes and set `port_only`.",
        )
    return list(seen)


def advertised_at(address: str) -> list[str]:
    """Returns the addresses that an unknown server advertises. Only usual ports of such kinds are asked."""
    if kind := kind_at(split_address(address)[1]):
        with suppress(Refused):
            return find_advertised(Target(address, (Node(address, address),), kind))
    return []


def kind_at(port: int) -> str:
    """Returns the kind with advertised addresses whose usual port this is, or ""."""
    return next((name for name, kind in kinds.built_in() if kind.advertises and port in kind.ports), "")


async def _ask_all(nodes: Sequence[Node]) -> tuple[list[str], str]:
    """Asks all nodes at once. Returns the first addresses that one tells, or else an error."""
    why = "no answer in time"
    with suppress(TimeoutError):
        for answer in asyncio.as_completed([_ask_node(node) for node in nodes], timeout=TIMEOUT):
            told, error = await answer
            if told:
                return told, ""
            why = error
    return [], why


async def _ask_node(node: Node) -> tuple[list[str], str]:
    """Returns the addresses that the node advertises, and the error to show if there are none."""
    try:
        session = REGISTRY.get(usual_for(node.kind))().session(node)
        try:
            return await session.advertised(), "it names no node"
        finally:
            await session.close()
    except (EngineError, WireError, OSError, *ODD_ANSWER) as error:
        return [], str(error)
