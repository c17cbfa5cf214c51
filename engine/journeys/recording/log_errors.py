"""The errors that an application logs while a journey is tried. A worker's failure shows nowhere else."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, suppress
from typing import Any

from engine.collectors import REGISTRY, WatchedNode
from engine.collectors.shared.postmortem import NodeSecrets, reveal_secrets
from engine.errors import EngineError
from engine.formats import stack_traces
from engine.formats.json_object import Json
from engine.formats.text import shorten
from engine.runtime.clock import now_ns
from engine.target import Node, Target

BEFORE = 1.0  # seconds in which the logs show their usual errors
AFTER = 3.0  # seconds in which a worker may fail at its job
MAX_ERRORS = 5
MAX_QUOTE = 300  # characters


@contextmanager
def collect_new_errors(
    services: Sequence[Target], documents: Sequence[Json], permit_reading: Callable[[Target, Node], None]
) -> Iterator[list[str]]:
    """Follows the services' logs during the block, then fills the list with each new error and its service.

    The secrets in `documents` are masked. `permit_reading` raises Refused for a node that may not be read.
    """
    collector, secrets = REGISTRY.get("logs")(), frozenset(reveal_secrets(documents))
    errors: list[str] = []
    entries: list[Json] = []
    began: list[int] = []  # the collector takes the block for a fault, and so tells which lines are new
    shared: dict[str, Any] = {}

    def read(step: Callable[[WatchedNode], None]) -> None:
        for node in nodes:
            with suppress(EngineError):
                step(node)

    def follow(seconds: float) -> None:
        for _ in range(round(seconds / collector.interval) if nodes else 0):
            read(collector.poll)
            time.sleep(collector.interval)
        read(collector.poll)

    with ExitStack() as cleanup:
        nodes = [
            WatchedNode(
                service.name,
                node,
                entries.append,
                lambda note: None,
                target=service,
                secrets=NodeSecrets(secrets),
                shared=shared,
                cleanup=cleanup,
                injections=lambda: began,
                _permit_reading=permit_reading,
            )
            for service in services
            for node in service.nodes
        ]
        follow(BEFORE)
        began.append(now_ns())
        yield errors
        follow(AFTER)
        read(collector.finish)
    errors += list(dict.fromkeys(_quotes(entries)))[:MAX_ERRORS]


def _quotes(entries: Sequence[Json]) -> Iterator[str]:
    """Yields the first line of each new error or warning. Many workers log a failed job as a warning."""
    for entry in entries:
        data = entry["data"]
        if data.get("new") and "text" in data and data["level"] != "info":
            trace = stack_traces.read(data["text"])
            line = trace.error if trace and trace.error else data["text"].partition("\n")[0]
            yield f"{entry['service']}: {shorten(line, MAX_QUOTE)}"
