"""Follows a leader: clients that look for its successor, and replicas that catch up with it."""

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Generic, TypeVar

from engine.clients import Failed
from engine.records.calls import DataSpec

LOOKOUT_INTERVAL = 0.5  # seconds
T = TypeVar("T")


def looks_for_successor(number: int, use: DataSpec) -> bool:
    """Returns whether this client moves to a new leader by itself. Every second one waits for a failure.

    Real clients do both, and a leader that is cut off from its peers then shows its lost writes and the failover.
    """
    return number % 2 == 1 and use.placement != "pinned"


class Lookout(Generic[T]):
    """Repeats a question in the background for as long as clients want its answer."""

    def __init__(self, ask: Callable[[], Awaitable[T]]) -> None:
        self._ask = ask
        self._answer: T | None = None
        self._asked_at = 0.0
        self._task: asyncio.Task[None] | None = None
        self._due = time.monotonic() + LOOKOUT_INTERVAL

    def latest(self, since: float = 0.0) -> T | None:
        """Returns the latest answer without waiting, and asks again in the background when that is due.

        It is None if the question failed, or was asked before `since` (monotonic seconds).
        """
        if time.monotonic() >= self._due and (self._task is None or self._task.done()):
            self._task = asyncio.create_task(self._refresh())
        return self._answer if self._asked_at >= since else None

    def stop(self) -> None:
        if self._task:
            self._task.cancel()

    async def _refresh(self) -> None:
        answer, asked_at = None, time.monotonic()
        with suppress(Failed):
            answer = await self._ask()
        self._answer, self._asked_at = answer, asked_at
        self._due = time.monotonic() + LOOKOUT_INTERVAL


class Goals(Generic[T]):
    """The position in the leader's log that each replica must reach.

    A goal stays until it is reached. With other traffic, a delayed replica would never reach the latest position.
    """

    def __init__(self) -> None:
        self._goals: dict[str, tuple[object, T]] = {}

    def keep(self, node: str, leader: object, position: T) -> T:
        """Returns the node's earlier goal under this leader, or else `position`."""
        if node not in self._goals or self._goals[node][0] != leader:
            self._goals[node] = leader, position
        return self._goals[node][1]

    def reached(self, node: str) -> None:
        """Forgets the node's goal once it is reached, so that the next `keep` sets a new one."""
        self._goals.pop(node, None)
