"""Finds the nodes of a run again and again, where a selector finds them, so that its probes and clients follow them.

Also runs the collectors on these nodes.
"""

import threading
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from pathlib import Path
from queue import Empty, SimpleQueue
from typing import TypeVar

from engine import collectors, drivers
from engine.collectors.records import known_secrets
from engine.errors import EngineError
from engine.run.watchers.collector_threads import CollectorThread
from engine.target import Node, Target

INTERVAL = 0.5  # seconds between two looks
ABSENT_INTERVAL = 0.05  # the same while a node has no address: until it is found, its checks fail
FINISH_TIMEOUT = 3.0  # seconds for the last poll of the collectors
Turn = collectors.Note
T = TypeVar("T")


class NodeWatch:
    """Looks in a thread of its own, since what is asked may be slow to answer.

    The collectors record into `directory`. `faults` returns the ids of the active faults. The secrets in
    `documents` are masked, like those of the services. `waits_on` returns the faults that make a service wait.
    `injections` returns when each fault so far began. For `obtained`, see `NodeSecrets`.
    `others` are further services that the nodes may call. For `permit_reading`, see `runner.run`.
    """

    def __init__(
        self,
        services: Iterable[Target],
        directory: Path | None = None,
        faults: Callable[[], Sequence[str]] = tuple,
        documents: Sequence[object] = (),
        waits_on: Callable[[str], Sequence[str]] = lambda service: (),
        injections: Callable[[], Sequence[int]] = tuple,
        obtained: Callable[[str], Iterable[str]] = lambda text: (),
        others: Sequence[Target] = (),
        permit_reading: Callable[[Target, Node], None] | None = None,
    ) -> None:
        self._services = list(services)
        self._others, self._permit_reading = others, permit_reading
        self._directory, self._faults = directory, faults
        known = frozenset(
            known_secrets.reveal_secrets([*documents, *(service.to_dict() for service in self._services)])
        )
        self._secrets = {
            (s.name, node.name): known_secrets.NodeSecrets(known, obtained)
            for s in self._services
            for node in s.nodes
        }
        self._waits_on, self._injections = waits_on, injections
        self._collectors: dict[str, CollectorThread] = {}
        self._moved: SimpleQueue[tuple[Target, list[str]]] = SimpleQueue()
        self._turns: SimpleQueue[Turn] = SimpleQueue()
        self.unwanted: dict[str, set[str]] = {}  # by service, the nodes that were scaled away
        self._scaled: SimpleQueue[tuple[str, str, bool]] = SimpleQueue()
        self._ended, self._closed = threading.Event(), threading.Event()
        self._thread = threading.Thread(target=self._follow_nodes, name="nodes", daemon=True)

    def read_secrets(self) -> None:
        """Reads the secrets in the environment of each web service's first node, before any answer is quoted."""
        for service in self._services:
            for node in service.nodes[:1] if service.kind == "http" else ():
                self._secrets[service.name, node.name].read(node)

    def secrets(self) -> set[str]:
        """Returns the credentials of the run, and the secrets of all environments read so far."""
        return {secret for of_node in self._secrets.values() for secret in of_node.known}

    def start(self) -> None:
        if any(service.selector for service in self._services):
            self._thread.start()
        for name in collectors.REGISTRY.names():
            self._collectors[name] = CollectorThread(
                name,
                self._services,
                self._directory,
                tell=self._turns.put,
                faults=self._faults,
                ended=self._ended,
                closed=self._closed,
                secrets=self._secrets,
                waits_on=self._waits_on,
                injections=self._injections,
                others=self._others,
                permit_reading=self._permit_reading,
            )
            self._collectors[name].start()

    @property
    def lives(self) -> dict[tuple[str, str], str]:
        """Returns an id of each node's current process, by service and node. A restart changes that id."""
        nodes = self._collectors["exits"].watched if self._collectors else {}
        return {key: watched.memory["life"] for key, watched in nodes.items() if "life" in watched.memory}

    def take_moves(self) -> list[tuple[Target, list[str]]]:
        """Returns the services whose nodes have moved since the last call, each with the moves in words."""
        return _drain_queue(self._moved)

    def take_notes(self) -> list[Turn]:
        """Returns the collectors' notes since the last call, such as that a node has ended."""
        return _drain_queue(self._turns)

    def take_scalings(self) -> list[tuple[str, str, bool]]:
        """Returns (service, node, is wanted) for each node scaled away or back since the last call."""
        return _drain_queue(self._scaled)

    def stop_watching(self) -> None:
        """Ends all but the collectors that follow a backlog."""
        self._ended.set()

    def close(self) -> None:
        self.stop_watching()
        self._closed.set()

    def problems(self) -> list[str]:
        """Waits briefly for the collectors, and names those that failed or did not finish. Call it after `close`."""
        deadline = time.monotonic() + FINISH_TIMEOUT
        return [problem for thread in self._collectors.values() if (problem := thread.problem(deadline))]

    def _follow_nodes(self) -> None:
        pause = INTERVAL
        while not self._ended.wait(pause):
            looked = time.monotonic()
            for i, before in enumerate(self._services):
                if before.selector:
                    with suppress(EngineError):  # they count as unmoved while nobody can say where they are
                        now = drivers.follow(before)
                        self._services[i] = now
                        if texts := describe_moves(before, now):
                            self._moved.put((now, texts))
                        self._note_scaling(now)
            absent = any(node.absent for service in self._services for node in service.nodes)
            pause = (
                min(max(ABSENT_INTERVAL, 2 * (time.monotonic() - looked)), INTERVAL) if absent else INTERVAL
            )

    def _note_scaling(self, service: Target) -> None:
        selector = drivers.selector_of(service)
        now = selector.unwanted(service.nodes) if selector else set()
        for name in sorted(now ^ self.unwanted.get(service.name, set())):
            self._scaled.put((service.name, name, name not in now))
        self.unwanted[service.name] = now


def _drain_queue(queue: "SimpleQueue[T]") -> list[T]:
    items = []
    with suppress(Empty):
        while True:
            items.append(queue.get_nowait())
    return items


def describe_moves(before: Target, now: Target) -> list[str]:
    """Returns a text for each node whose address differs, such as `cache-1: address is now …`."""
    pairs = zip(before.nodes, now.nodes, strict=True)
    return [_describe_move(old, new) for old, new in pairs if old.key != new.key]


def _describe_move(old: Node, new: Node) -> str:
    if new.portless:
        return f"{new.name}: replaced"
    if new.absent:
        return f"{new.name}: not running, or not on a network"
    return f"{new.name}: address is now {new.address}" + ("" if old.absent else f", it was {old.address}")
