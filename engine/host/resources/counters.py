"""What a source tells about the resources of one node."""

import time
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple


@dataclass(frozen=True)
class Counters:
    """One reading. A value that the source can't tell is None, and so is a limit that is not set."""

    life: str  # changes with each restart
    cpu_time: float | None = None  # seconds in this life
    memory: int | None = None  # bytes
    cpu_limit: float | None = None  # cores
    memory_limit: int | None = None
    cpu: float | None = None  # cores, from a source that tells a rate instead of `cpu_time`
    restarts: int | None = None  # as the node's manager counts them
    at: float = field(default_factory=time.monotonic)  # by the clock of the host that has read it


class Source(NamedTuple):
    """A way to read a node's counters. `read` may raise EngineError, and returns None when the driver must find a new
    source, as after an exit.
    """

    read: Callable[[], Counters | None]
    pause: float = 0.0  # seconds between two readings, at least; only a source that never waits has none
