"""The clients that write beside the test clients, and whose writes stay out of the history.

DIRECT writes to the nodes, which shows when the store itself takes writes again. ON_URL stays on a URL that can't
follow a failover. ROUTED opens a connection for each write, which shows until when a balancer leads to a wrong node.
They add to the workload's set or queue, so that their writes have the same leader.
"""

import asyncio
import itertools
import random
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from engine.clients import Failed, Session, Unknown
from engine.records.calls import FIRST_SIDE_VALUE, Answer, Call
from engine.records.samples import DIRECT, ON_URL, ROUTED, SIDE_OPERATIONS, Outcome, Writer
from engine.runtime.clock import now_ns

INTERVALS = {DIRECT: 0.25, ON_URL: 0.1, ROUTED: 0.25}  # seconds between two writes
WRITES = {"set": "add", "queue": "enqueue"}  # by what the workload keeps


def without_side_values(answer: Any) -> Any:
    """Returns the elements of a set or queue that the workload's own clients wrote. Other answers stay as they are."""
    return [value for value in answer if not _is_side_value(value)] if isinstance(answer, list) else answer


def _is_side_value(value: object) -> bool:
    return isinstance(value, int) and value >= FIRST_SIDE_VALUE


class SideClients:
    """`nodes` has the number of each node's name, as in ops.bin."""

    def __init__(self, keeps: str, directory: Path, nodes: Mapping[str, int]) -> None:
        self._keeps, self._nodes = keeps, nodes
        self.is_final = False  # the final reads have begun
        self.url_acknowledged_at = 0  # monotonic ns
        self._ops = Writer(directory / SIDE_OPERATIONS, directory / "side-ops-strings.jsonl")
        self._values = itertools.count(FIRST_SIDE_VALUE)
        self._acknowledged: set[int] = set()  # to the client on the URL
        self._found: set[int] = set()  # in the final read of a set, or in any read of a queue
        self._unanswered = 0  # dequeues that may have taken one of them
        self._tasks: list[asyncio.Task[None]] = []

    def start(self, direct: Session, on_url: Session | None, timeout: float) -> None:
        """Starts the client that writes to the nodes, and the one on the URL, which waits as long as its library."""
        if self._keeps in WRITES:
            self._tasks.append(asyncio.create_task(self._keep_writing(DIRECT, direct, timeout)))
            self._tasks += [asyncio.create_task(self._keep_writing(ON_URL, on_url, None))] if on_url else []

    def start_connecting(self, connect: Callable[[], Session], timeout: float) -> None:
        """Starts the client that opens a new connection for each write. Call it after `start`."""
        if self._tasks:
            self._tasks.append(asyncio.create_task(self._connect_often(connect, timeout)))

    async def _connect_often(self, connect: Callable[[], Session], timeout: float) -> None:
        """Keeps writing on new connections. No write waits for the one before, which may hang at a silent node."""

        async def write() -> None:
            async with connect() as session:
                await self._write_once(ROUTED, session, timeout)

        async with asyncio.TaskGroup() as writes:
            while True:
                writes.create_task(write())
                # At fixed intervals, a balancer that takes turns could always give this client the same node.
                await asyncio.sleep(INTERVALS[ROUTED] * random.uniform(0.5, 1.5))

    async def _keep_writing(self, client: int, session: Session, timeout: float | None) -> None:
        async with session:
            while self._tasks:
                await self._write_once(client, session, timeout)
                await asyncio.sleep(INTERVALS[client])

    async def _write_once(self, client: int, session: Session, timeout: float | None) -> None:
        value, began, outcome, error = next(self._values), now_ns(), Outcome.OK, ""
        try:
            async with asyncio.timeout(timeout):
                await session.call(Call(WRITES[self._keeps], value))
        except (Failed, Unknown, TimeoutError) as failure:
            outcome, error = Outcome.FAIL, str(failure)
        if not self._tasks:
            return  # a session may turn the cancellation into an ordinary failure
        if outcome is Outcome.OK and client == ON_URL:
            self._acknowledged.add(value)
            self.url_acknowledged_at = now_ns()
        self._ops.add(began, now_ns() - began, self._nodes.get(session.asked, 0), client, outcome, error)
        self._ops.flush()

    async def stop(self) -> None:
        tasks, self._tasks = self._tasks, []
        for task in tasks:
            task.cancel()
        for task in tasks:
            with suppress(asyncio.CancelledError):
                await task

    async def call_without_them(self, session: Session, call: Call) -> Answer:
        """Makes a call of the workload, and takes the values of the side clients out of its answer."""
        while True:
            try:
                value, version = await session.call(call)
            except (Unknown, asyncio.CancelledError):
                self._unanswered += call.f == "dequeue"
                raise
            if call.f == "dequeue" and _is_side_value(value):
                self._found.add(value)
                continue
            if isinstance(value, list) and (self.is_final or self._keeps == "queue"):
                self._found.update(filter(_is_side_value, value))
            return Answer(without_side_values(value), version)

    @property
    def lost_on_url(self) -> int:
        """Returns how many writes of the client on the URL were certainly lost. Call it after the final read."""
        return max(len(self._acknowledged - self._found) - self._unanswered, 0)
