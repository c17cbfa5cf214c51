"""Writes numbered records to every node, asks each for its role, and reads the records back."""

import asyncio
import itertools
import time
import uuid
from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from contextlib import asynccontextmanager, suppress
from dataclasses import dataclass, field

from bench.witness.clusters._clients import Client

TIMEOUT = 2.0  # seconds, the default of a workload
WRITE_INTERVAL = 0.1  # seconds, on each node
ROLE_INTERVAL = 0.25
READ_INTERVAL = 1.0
READ_ATTEMPTS = 30
Step = Callable[[Client], Awaitable[None]]


@dataclass
class Testimony:
    """What the witness saw. Times are Unix times, and nodes are addresses."""

    acknowledged: list[tuple[float, str, int]] = field(default_factory=list)  # time, node and record
    leaders: list[tuple[float, str]] = field(default_factory=list)  # each time that a node claimed the role
    stored: list[int] = field(default_factory=list)
    read_at: float = 0.0  # when the read of `stored` began

    def leaders_between(self, start: float, end: float) -> list[str]:
        return list(dict.fromkeys(node for at, node in self.leaders if start <= at <= end))

    def longest_pause(self, start: float, end: float) -> float:
        times = [start, *(at for at, _, _ in self.acknowledged if start < at < end), end]
        return max(later - earlier for earlier, later in itertools.pairwise(times))

    def lost(self) -> int:
        return len({record for at, _, record in self.acknowledged if at < self.read_at} - set(self.stored))


class Witness:
    def __init__(self, client: type[Client], nodes: Sequence[str]) -> None:
        self.client, self.nodes = client, nodes
        self.place = f"witness_{uuid.uuid4().hex[:8]}"
        self.testimony = Testimony()
        self._records = itertools.count()
        self._over = False

    async def watch(self, run: Awaitable[object]) -> Testimony:
        watching = asyncio.create_task(self._watch())
        await run
        self._over = True
        await watching
        if not self.client.removed_by_run:
            await self._read_after_run()
        return self.testimony

    async def _watch(self) -> None:
        for node in itertools.cycle(self.nodes):
            if self._over or await self._once(node, self._prepare):
                break
            await asyncio.sleep(WRITE_INTERVAL)
        jobs = [(self._write, WRITE_INTERVAL), (self._ask_role, ROLE_INTERVAL)]
        if self.client.removed_by_run:
            jobs.append((self._read, READ_INTERVAL))
        await asyncio.gather(*(self._repeat(node, *job) for node in self.nodes for job in jobs))

    async def _read_after_run(self) -> None:
        for node in [*self.nodes] * READ_ATTEMPTS:
            await self._once(node, self._read)
            if self.testimony.read_at:
                return
            await asyncio.sleep(ROLE_INTERVAL)

    async def _prepare(self, client: Client) -> None:
        self.place = await client.prepare()

    async def _write(self, client: Client) -> None:
        await client.write(record := next(self._records))
        self.testimony.acknowledged.append((time.time(), client.address, record))

    async def _ask_role(self, client: Client) -> None:
        if await client.is_leader():
            self.testimony.leaders.append((time.time(), client.address))

    async def _read(self, client: Client) -> None:
        began = time.time()
        if await client.is_leader():
            self.testimony.stored = sorted(map(int, await client.read()))
            self.testimony.read_at = began

    async def _once(self, node: str, step: Step) -> bool:
        """Returns whether the step succeeded."""
        with suppress(Exception):
            async with self._connected(node) as client:
                await asyncio.wait_for(step(client), TIMEOUT)
                return True
        return False

    async def _repeat(self, node: str, step: Step, interval: float) -> None:
        """Connects again after a timeout or a broken connection."""
        while not self._over:
            with suppress(Exception):
                async with self._connected(node) as client:
                    while not self._over:
                        with suppress(*client.refusals):
                            await asyncio.wait_for(step(client), TIMEOUT)
                        await asyncio.sleep(interval)
            await asyncio.sleep(interval)

    @asynccontextmanager
    async def _connected(self, node: str) -> AsyncIterator[Client]:
        client = self.client(node, self.place)
        await asyncio.wait_for(client.connect(), TIMEOUT)
        try:
            yield client
        finally:
            await asyncio.wait_for(client.close(), TIMEOUT)
