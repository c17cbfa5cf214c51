"""Asks the queues of a run for jobs that a worker took and never finished. A queue may hand these out again."""

import asyncio
import pkgutil
from collections.abc import Sequence
from contextlib import suppress

from engine import kinds
from engine.errors import EngineError
from engine.journeys.sending import Failure
from engine.target import Target
from engine.target.clients import refuse_forbidden

TIMEOUT = 2.0  # seconds for each node
PAUSE = 1.0  # seconds for which a job must stay, so that it is not one that is in progress


class HeldJobs:
    """A kind's `held_jobs` names a function `async (node)`, which returns an ID for each such job, or raises Failure."""

    def __init__(self, services: Sequence[Target]) -> None:
        self._queues = [service for service in services if kinds.facts_of(service.kind).held_jobs]
        self._older: set[bytes] = set()

    async def note_older(self) -> None:
        """Remembers the jobs from before the first pass, which have nothing to do with the run."""
        self._older = await self._read()

    async def count(self) -> int:
        if not (held := await self._read() - self._older):
            return 0
        await asyncio.sleep(PAUSE)
        return len(held & await self._read())

    async def _read(self) -> set[bytes]:
        jobs: set[bytes] = set()
        for queue in self._queues:
            read = pkgutil.resolve_name(kinds.facts_of(queue.kind).held_jobs)
            for node in queue.nodes:
                with suppress(Failure, EngineError, TimeoutError):
                    refuse_forbidden([node])
                    jobs |= await asyncio.wait_for(read(node), TIMEOUT)
        return jobs
