"""Writes to each shard beside the workload, and reads those writes back at the end."""

import asyncio
import itertools
from contextlib import suppress
from pathlib import Path
from typing import TypedDict

from engine.clients import Dataset, Failed, Unknown
from engine.records.calls import Call
from engine.records.samples import SHARD_ERRORS, SHARD_OPERATIONS, Outcome, Writer
from engine.runtime.clock import now_ns
from engine.target import Target

INTERVAL = 0.1  # seconds between two writes to a shard
READ_TIMEOUT = 10.0  # seconds for the last read, retries included
RETRY_INTERVAL = 0.2  # seconds


class ShardState(TypedDict):
    """One entry in dataset.json. Its position there is the `probe` of its writes in SHARD_OPERATIONS."""

    name: str
    leader: str  # the node that acknowledged the first write, or its address if it is behind a router
    lost: int | None  # None if the last read failed


class ShardWriters:
    """One client for each of `shards`, which are those of `Dataset.other_shards`."""

    def __init__(self, shards: dict[str, Dataset], directory: Path, timeout: float) -> None:
        self._shards, self._timeout = shards, timeout
        self._ops = Writer(directory / SHARD_OPERATIONS, directory / SHARD_ERRORS)
        self._acknowledged: dict[str, set[int]] = {name: set() for name in shards}
        self._leaders: dict[str, str] = {}
        self._moves = 0  # how often nodes have moved
        self._tasks = [
            asyncio.create_task(self._keep_writing(number, name)) for number, name in enumerate(shards)
        ]

    def follow(self, target: Target) -> None:
        """Connects to the nodes at their new addresses."""
        self._moves += 1
        for shard in self._shards.values():
            shard.follow(target)

    async def _keep_writing(self, number: int, name: str) -> None:
        values = itertools.count()
        while self._tasks:
            moves = self._moves
            async with self._shards[name].session(0) as session:
                while self._tasks and moves == self._moves:
                    value, began, outcome, error = next(values), now_ns(), Outcome.OK, ""
                    try:
                        async with asyncio.timeout(self._timeout):
                            await session.call(Call("add", value))
                        self._acknowledged[name].add(value)
                        self._leaders.setdefault(name, session.asked)
                    except (Failed, Unknown, TimeoutError) as failure:
                        outcome, error = Outcome.FAIL, str(failure) or "no answer in time"
                    if self._tasks:  # a session may turn the cancellation into an ordinary failure
                        self._ops.add(began, now_ns() - began, number, 0, outcome, error)
                        self._ops.flush()
                        await asyncio.sleep(INTERVAL)

    def cancel(self) -> list["asyncio.Task[None]"]:
        """Ends the writes, and returns their tasks."""
        tasks, self._tasks = self._tasks, []
        for task in tasks:
            task.cancel()
        return tasks

    async def stop(self) -> None:
        for task in self.cancel():
            with suppress(asyncio.CancelledError):
                await task
        self._ops.close()

    async def read_back(self, hurry: asyncio.Event) -> list[ShardState]:
        """Reads each shard at its leader. In a `hurry`, a failed read is not repeated."""
        lost = await asyncio.gather(*(self._count_lost(name, hurry) for name in self._shards))
        return [
            {"name": name, "leader": self._leaders.get(name, ""), "lost": count}
            for name, count in zip(self._shards, lost, strict=True)
        ]

    async def _count_lost(self, name: str, hurry: asyncio.Event) -> int | None:
        shard, end = self._shards[name], asyncio.get_running_loop().time() + READ_TIMEOUT
        while self._acknowledged[name] and asyncio.get_running_loop().time() < end:
            with suppress(Failed, Unknown, TimeoutError):
                async with asyncio.timeout_at(end), shard.session(next(shard.attempts), last=True) as session:
                    return len(self._acknowledged[name].difference((await session.call(Call("read"))).value))
            if hurry.is_set():
                break
            await asyncio.sleep(RETRY_INTERVAL)
        return None
