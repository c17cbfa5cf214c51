"""Nodes that have exited before the baseline. With `exited: start`, a run starts those of its target."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from engine import undo
from engine.errors import EngineError
from engine.target import Target
from engine.undo.restarts import exited_nodes

POLL_INTERVAL = 0.1  # seconds


def remember(state: Path, services: Sequence[Target]) -> None:
    """Stores how to start the running nodes of these services, in case they exit later."""
    for service in services:
        exited_nodes.remember(state, service)


def start_exited(
    state: Path,
    target: Target,
    end_if_stopped: Callable[[], None],
    on_failure: Callable[[str], None] = lambda node: None,
) -> Iterator[str]:
    """Starts the target's nodes that have exited, and yields a note for each once its driver finds it again.

    If one does not start, it gives its name to `on_failure`, and raises EngineError.
    """
    for node, captured in exited_nodes.exited(state, target):
        deadline = time.monotonic() + undo.RETURN_TIMEOUT
        while not (
            now := exited_nodes.start(node, captured, undo.READ_BACK_TIMEOUT)
        ).gone or exited_nodes.is_down(node):
            if not (now.gone or now.returning) or time.monotonic() > deadline:
                why = "it did not come up in time" if now.gone else now.text.rstrip(".")
                on_failure(node.name)
                raise EngineError(f"Can't start {node.name}: {why}.", "Start it by hand.")
            end_if_stopped()
            time.sleep(POLL_INTERVAL)
        yield f"{node.name} had exited and was started again: {now.text}"


def find_exited(services: Sequence[Target]) -> Iterator[tuple[str, str]]:
    """Yields the service and the name of each node whose driver finds no process."""
    for service in services:
        for node in service.nodes:
            with suppress(EngineError, OSError):  # a driver that can't tell blames no node
                if exited_nodes.is_down(node):
                    yield service.name, node.name
