"""Reads from the nodes the settings that their kind lists. What can't be read in time is left out."""

import asyncio
import re
from collections import defaultdict
from collections.abc import Mapping
from contextlib import aclosing

from engine import kinds, managers
from engine.inspection.checks import probe_for
from engine.inspection.ports.protocols import run_in_thread
from engine.target import Node, Target
from engine.wire import reach

__all__ = ["as_text", "read"]

TURNS = 10  # in which that time is spent, so that a stall of this process costs only one
PLAIN_VALUE = re.compile(r'[\w .,*()"-]{0,100}')  # so that no URL, login or markup is stored

Found = dict[tuple[str, str], dict[str, str]]  # by service and name, the value of each node


def read(services: Mapping[str, Target], timeout: float) -> Found:
    """Reads the settings of all nodes within `timeout`, and returns each node's value by service and setting."""
    return run_in_thread(_read_all(services, timeout))


async def _read_all(services: Mapping[str, Target], timeout: float) -> Found:
    found: Found = defaultdict(dict)
    tasks = [
        asyncio.create_task(_read_node(name, service.checked_as, node, found))
        for name, service in services.items()
        if kinds.facts_of(service.checked_as).settings
        for node in service.nodes
    ]
    if not tasks:
        return found
    for _ in range(TURNS):
        await asyncio.wait(tasks, timeout=timeout / TURNS)
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)
    return found


async def _read_node(service: str, kind: str, node: Node, found: Found) -> None:
    names, session = managers.settings(kind), probe_for(kind).session(node)
    try:
        await reach.resolve(node.host, node.port)
        async with aclosing(session.read_settings(names)) as parts:
            async for part in parts:
                for name in (kinds.SETUP, *names):
                    if (text := as_text(part.get(name))) is not None:
                        found[service, name][node.name] = text
    finally:
        await session.close()


def as_text(value: object) -> str | None:
    """Returns a setting's value as text, or None if it is missing or could hold a URL, a login or markup."""
    text = str(value).lower() if isinstance(value, bool) else str(value)
    return text if value is not None and PLAIN_VALUE.fullmatch(text) else None
