"""Asks all nodes at once, for a limited time."""

import asyncio
import threading
from typing import TypeVar

from engine.clients.usage.reader import Reader
from engine.errors import Refused
from engine.target import Node
from engine.wire import diagnosis, field_of

T = TypeVar("T")
TIMEOUT = 4.0  # seconds; a later answer is no evidence, so a busy host must not miss it
CLOSE_TIMEOUT = 0.3  # seconds


def ask_nodes(reader: Reader[T]) -> dict[str, T]:
    """Returns each node's answer. Raises Refused if none answers and one refused the connection's settings.

    It uses a thread: the caller may have an event loop, and a library may take long to give up.
    """
    answers: dict[str, T] = {}
    refusals: list[Refused] = []

    async def ask(node: Node) -> None:
        try:
            answers[node.name] = await reader.read(node)
        except Refused as refusal:
            refusals.append(refusal)
        except Exception as error:  # also an answer in an unknown form, which counts as none
            if field_of(problem := _text_of(error)):
                refusals.append(refused_by(node, diagnosis(problem).summary))

    async def ask_all() -> None:
        if tasks := [asyncio.create_task(ask(node)) for node in reader.service.nodes if not node.absent]:
            await asyncio.wait(tasks, timeout=TIMEOUT)

    thread = threading.Thread(target=lambda: asyncio.run(ask_all()), name="usage", daemon=True)
    thread.start()
    thread.join(TIMEOUT + CLOSE_TIMEOUT)
    if refusals and not answers:
        raise refusals[0]
    found = dict(answers)  # the thread may still add one
    return {name: answer for name, answer in found.items() if reader.is_complete(answer)} or found


def refused_by(node: Node, why: str) -> Refused:
    return Refused(
        f"Can't use {node.name}: {why.rstrip('.')}.", "Correct the URL or the service's connection."
    )


def _text_of(error: Exception) -> str:
    """Returns the error's text. A `Diagnosis` is kept, which `str` would turn into plain text."""
    return error.args[0] if error.args and isinstance(error.args[0], str) else str(error)
