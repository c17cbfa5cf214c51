"""Samples the resources of all nodes that have a driver. A driver that answers slowly delays no other node.

Local nodes are read straight from the kernel. A driver is asked only to find a node again, or to reach another host.
"""

import logging
import time
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import Future, ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial

from django.utils import timezone

from apps import rights
from apps.monitors.incidents import ServiceCheck
from apps.monitors.nodes.slots import Slot
from apps.monitors.nodes.storage import NodeSample
from engine import drivers
from engine.drivers.resources import Meter, Sample
from engine.errors import BadInput, EngineError
from engine.inspection import Health
from engine.target import Node, Target

INTERVALS = (5.0, 60.0)  # seconds between two samples of a node: the shortest and the longest
RETRY = 60.0  # seconds until a node without a source is tried again, unless its checks change
MAX_RETRY = 1800.0  # the same after repeated errors, so that a refused SSH login gets no address banned
THREADS = 4  # for the samples that need a question to a driver
MAX_WAITING = 200_000  # samples that wait for the database

log = logging.getLogger(__name__)


def interval_of(look_every: float) -> float:
    return min(max(look_every, INTERVALS[0]), INTERVALS[1])


@dataclass
class _Watched:
    service: int
    node: Node
    every: float
    meter: Meter
    due: float = 0.0  # monotonic seconds
    retry: float = RETRY
    is_up: bool = True
    asking: Future[None] | None = None


class Sampler:
    """Samples the resources of nodes. One thread calls `collect`, and the other methods never wait.

    `permit` raises Refused for another team's node.
    """

    def __init__(self, permit: Callable[[Target, Node], None]) -> None:
        self.samples: deque[NodeSample] = deque(maxlen=MAX_WAITING)
        self._permit = permit
        self._nodes: dict[tuple[int, str], _Watched] = {}
        self._services: dict[int, Target] = {}
        self._pool = ThreadPoolExecutor(THREADS, "monitor-drivers")

    def watch(self, services: Sequence[tuple[int, Target, float]]) -> None:
        """Sets the services to sample, each given by its key, its definition and its check interval."""
        self._services, nodes = {key: service for key, service, _ in services}, {}
        for key, service, every in services:
            for node in (node for node in service.nodes if node.control not in ("", "memory", "link")):
                watched = self._nodes.get((key, node.name))
                if watched is None:
                    watched = _Watched(key, node, every, Meter(partial(self._check_access, key, node.name)))
                elif watched.node != node:
                    watched.meter.forget_source()
                    watched.node, watched.due, watched.retry = node, 0.0, RETRY
                watched.every = interval_of(every)
                nodes[key, node.name] = watched
        self._nodes = nodes

    def take(self, check: ServiceCheck) -> None:
        """Queues the check's replica lags as samples, and has each node that is back up sampled at once."""
        for node in check.nodes:
            if "lag" in node:
                slot = Slot(lag=node["lag"])
                self.samples.append(NodeSample(check.target, node["name"], check.at.timestamp(), slot))
            if watched := self._nodes.get((check.target, node["name"])):
                is_up = node["health"] != Health.DOWN
                if is_up and not watched.is_up:
                    watched.due = 0.0
                watched.is_up = is_up

    def collect(self) -> None:
        now = time.monotonic()
        for watched in self._nodes.values():
            if watched.due <= now and (watched.asking is None or watched.asking.done()):
                watched.due = now + watched.every - 0.5  # rounds are a second apart
                if sample := watched.meter.sample_at_once():
                    self._queue_sample(watched, sample)
                else:
                    watched.asking = self._pool.submit(self._sample_through_driver, watched)

    def close(self) -> None:
        self._pool.shutdown(wait=False, cancel_futures=True)

    def _sample_through_driver(self, watched: _Watched) -> None:
        try:
            if watched.node.control != "process":  # which logs in nowhere, and runs no program for a sample
                rights.refuse_unlisted(drivers.privileges_of(watched.node, "driver"))
            sample = watched.meter.sample(watched.node)
        except Exception as error:  # a defect in one driver must not stop the samples of the others
            if not isinstance(error, BadInput | EngineError):
                log.warning("Can't read the resources of %s: %r", watched.node.name, error)
            watched.due, watched.retry = time.monotonic() + watched.retry, min(2 * watched.retry, MAX_RETRY)
            return
        watched.retry = RETRY
        if sample:
            self._queue_sample(watched, sample)
        else:
            watched.due = time.monotonic() + RETRY

    def _queue_sample(self, watched: _Watched, sample: Sample) -> None:
        slot = Slot(
            memory=sample.memory,
            millicores=round((sample.cpu or 0) * 1000),
            cpu_samples=int(sample.cpu is not None),
            memory_limit=sample.memory_limit,
            cpu_limit=sample.cpu_limit,
            restarts=sample.restarts,
        )
        if slot.to_stored():
            self.samples.append(
                NodeSample(watched.service, watched.node.name, timezone.now().timestamp(), slot)
            )

    def _check_access(self, key: int, name: str) -> None:
        if (service := self._services.get(key)) and (watched := self._nodes.get((key, name))):
            self._permit(service, watched.node)
