"""Turns the counters of a node into samples, and follows the node through its restarts."""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import asdict
from functools import lru_cache
from typing import NamedTuple

from engine.drivers.local.node_pids import key_of
from engine.drivers.shared.base import control
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.host.resources import Counters, Source
from engine.target import Node

MIN_SPAN = 0.2  # seconds over which CPU time is averaged, at least: the kernel counts it in steps of 10 ms
MAX_SERVED = 1000  # nodes whose source an agent remembers


class Sample(NamedTuple):
    """A value that is not known is None, and so is a limit that is not set."""

    cpu: float | None = None  # cores, on average since the sample before
    memory: int | None = None  # bytes
    cpu_limit: float | None = None
    memory_limit: int | None = None
    restarts: int = 0  # since the sample before


class Meter:
    """`check_access` is called for each new life of the node, and raises Refused if it may not be read."""

    def __init__(self, check_access: Callable[[], None] = lambda: None) -> None:
        self._check_access = check_access
        self._source: Source | None = None
        self._latest: Counters | None = None

    @property
    def pause(self) -> float:
        """Returns the seconds to wait between two samples."""
        return self._source.pause if self._source else 0.0

    def sample(self, node: Node) -> Sample | None:
        """Returns the node's resource use, or None if it is down or unknown. May block, and raise EngineError."""
        return self._sample_from_counters(self.counters(node))

    def sample_at_once(self) -> Sample | None:
        """Returns a sample without waiting, or None if it would have to, as for a restarted or remote node."""
        with suppress(EngineError):
            if self._source and not self._source.pause:
                return self._sample_from_counters(self._source.read())
        return None

    def forget_source(self) -> None:
        self._source = None

    def counters(self, node: Node) -> Counters | None:
        source, self._source = self._source, None
        if source is None or (counters := source.read()) is None:
            driver = control(node)
            source = driver._resource_source(node) if driver else None
            counters = source.read() if source else None
        if counters and (self._latest is None or counters.life != self._latest.life):
            self._check_access()
        self._source = source if counters else None
        return counters

    def _sample_from_counters(self, now: Counters | None) -> Sample | None:
        if now is None:
            return None
        before, self._latest = self._latest or now, now
        cpu = now.cpu if now.cpu_time is None else _average_cores(before, now)
        return Sample(cpu, now.memory, now.cpu_limit, now.memory_limit, _count_restarts(before, now))


def _average_cores(before: Counters, now: Counters) -> float | None:
    """Returns the cores used between two readings, or None. CPU time falls if a child process leaves."""
    if before.life != now.life or before.cpu_time is None or now.cpu_time is None:
        return None
    used, span = now.cpu_time - before.cpu_time, now.at - before.at
    return round(used / span, 3) if span >= MIN_SPAN and used >= 0 else None


def _count_restarts(before: Counters, now: Counters) -> int:
    if before.life == now.life:
        return 0
    return 1 if before.restarts is None or now.restarts is None else max(now.restarts - before.restarts, 1)


@lru_cache(maxsize=MAX_SERVED)
def _meter_for_remote_run(key: str) -> Meter:
    return Meter()


def serve(node: Node) -> Json | None:
    """Returns the node's CPU and memory counters as JSON, for a run on another host."""
    counters = _meter_for_remote_run(key_of(node)).counters(node)
    return asdict(counters) if counters else None
