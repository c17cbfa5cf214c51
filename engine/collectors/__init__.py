"""Collectors: each records something of every watched node during a run, and summarizes it for the result."""

import math
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field
from typing import Any, ClassVar, NamedTuple

from engine.collectors.records.known_secrets import NodeSecrets
from engine.formats.json_object import Json
from engine.registry import Registry
from engine.runtime.clock import now_ns
from engine.target import Node, Target

MAX_NOTES = 100  # of one collector about one node


class Note(NamedTuple):
    """A line for the event log. `at` is in monotonic ns; `running` is set if the node ended or started."""

    at: int
    node: str
    text: str
    running: bool | None
    service: str = ""


@dataclass
class WatchedNode:
    """One node, as one collector sees it during one run."""

    service: str
    node: Node  # with its current address
    _write: Callable[[Json], None]
    _tell: Callable[[Note], None]
    faults: Sequence[str] = ()  # the ids of the run's active faults, on any node
    memory: dict[str, Any] = field(default_factory=dict)  # what the collector keeps between its calls
    _notes: int = 0
    target: Target = field(default_factory=lambda: Target("", ()))  # the node's service
    secrets: NodeSecrets = field(default_factory=NodeSecrets)
    waits_on: Sequence[str] = ()  # those of `faults` that may leave the node's calls unanswered
    shared: dict[str, Any] = field(default_factory=dict)  # as `memory`, but one for all nodes of the run
    cleanup: ExitStack = field(default_factory=ExitStack)  # is closed when the collector ends or fails
    injections: Callable[[], Sequence[int]] = tuple  # when each fault so far began, in monotonic ns
    room: Callable[[], float] = field(default=lambda: math.inf)  # bytes that the collector may still record
    services: Sequence[Target] = ()  # all that the run knows, also those that it does not watch
    _permit_reading: Callable[[Target, Node], None] | None = None

    def check_access(self) -> None:
        """Raises Refused if the run may not read the node's text, because it leads to another team's service."""
        if self._permit_reading:
            self._permit_reading(self.target, self.node)

    def mask(self, text: str) -> str:
        """Masks the run's credentials, the secrets in the node's environment, and whatever looks secret."""
        return self.secrets.mask(self.node, text)

    def record(self, data: Json, *, at: int | None = None) -> None:
        """Adds an entry to the recording. `at` is in monotonic ns, by default now."""
        self._write({"time": at or now_ns(), "service": self.service, "node": self.node.name, "data": data})

    def note(self, text: str, *, at: int | None = None, running: bool | None = None) -> None:
        """Shows a line in the event log while the run goes on."""
        self._notes += 1
        if self._notes <= MAX_NOTES:
            self._tell(Note(at or now_ns(), self.node.name, str(text), running, self.service))


class Entry(NamedTuple):
    """One call of `record`. `at` is in seconds since the baseline began, and negative before it."""

    at: float
    data: Json


@dataclass(frozen=True)
class NodeRecording:
    """What one collector recorded of one node, in order. `faults` are those of the result."""

    entries: Sequence[Entry]
    faults: Sequence[Json] = ()
    own_faults: Sequence[Json] = ()  # those among them that were injected into this node


@dataclass(frozen=True)
class Collector(ABC):
    """The base of all collectors. Each runs in its own thread, and must change nothing on a node.

    `poll` and `finish` raise EngineError if the node can't be asked now. Any other error stops the collector.
    """

    interval: ClassVar[float] = 0.5  # seconds between two polls; longer if polls are slow
    paces_itself: ClassVar[bool] = False  # it limits its own load, so slow polls don't lengthen the interval
    _follows_backlog: ClassVar[bool] = False  # it goes on while the data checks wait for missing writes
    _extra_time: ClassVar[float] = 0.0  # seconds that `finish` may take beyond the limit of all collectors

    @classmethod
    def applies(cls, services: Sequence[Target], others: Sequence[Target]) -> bool:
        """Returns whether a run that watches `services` and knows of `others` needs this collector."""
        return True

    @abstractmethod
    def poll(self, watched: WatchedNode) -> None:
        """Records what is new. The first call comes before the baseline."""

    def finish(self, watched: WatchedNode) -> None:
        """Called once, after the last rollback. By default it polls a last time."""
        self.poll(watched)

    @abstractmethod
    def summarize(self, recording: NodeRecording) -> list[Json]:
        """Returns the node's rows of `Result.measurements[NAME]`. chaosboard adds `service` and `node`.

        It reads only the recording, because a run can be analyzed again later and on another host.
        """


REGISTRY: Registry[Collector] = Registry(__name__, Collector, "collector", family="collectors")  # type: ignore[type-abstract]  # the family's base


def file_name(collector: str) -> str:
    """Returns the name of the collector's recording in the directory of a run."""
    return f"collected-{collector}.jsonl"
