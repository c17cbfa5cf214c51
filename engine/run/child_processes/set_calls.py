"""Fits the calls of the `set` workload to its service: which keys can be updated, and how much one read may ask for."""

import asyncio
import math
import time
from collections.abc import Iterator
from contextlib import suppress
from random import Random

from engine.clients import Dataset, Failed, Unknown
from engine.records.calls import Call
from engine.records.updated_keys import NEW_VALUE, OLD_VALUE

CREATORS = 8  # sessions that create keys at the same time
CREATE_TIME = 0.7  # seconds, after which no further key is created
SETUP_TIMEOUT = 5.0  # seconds, for a service that stops answering
SPREAD_TIME = 1.0  # seconds that new keys get to reach all nodes before the first update
TRIAL_READS = 5
TRIAL_INTERVAL = 0.2  # seconds
NEWEST = 8  # elements that one read asks for, if each takes a request of its own


class SetCalls:
    """The calls of any other workload pass unchanged."""

    def __init__(self, dataset: Dataset) -> None:
        self._dataset = dataset
        self._existing: set[str] = set()  # the keys whose creation was acknowledged
        self._updates_begin = math.inf

    def fit_to_service(self, calls: Iterator[Call]) -> Iterator[Call]:
        """Leaves out the updates of keys that may not exist, and keeps reads from growing with the set."""
        newest = 0
        for call in calls:
            if self._dataset.use.what != "set":
                yield call
            elif call.f == "add":
                newest = call.value
                yield call
            elif call.f == "write":
                if call.key in self._existing and time.monotonic() >= self._updates_begin:
                    yield call
            elif self._dataset._reads_each_key() and newest >= NEWEST:
                yield Call("read", {"first": newest - NEWEST + 1, "last": newest})
            else:
                yield call

    async def create_keys(self) -> None:
        """Creates as many keys as the time allows. The run makes no updates if the service does not overwrite keys."""
        dataset = self._dataset
        if not (dataset.use.what == "set" and dataset.use.keys and dataset._can_update()):
            return
        # In a random order, so that a part of the keys still spreads over the whole run.
        trial_key, *keys = Random().sample(dataset.use.keys, len(dataset.use.keys))
        with suppress(Failed, Unknown, TimeoutError):
            async with asyncio.timeout(SETUP_TIMEOUT):
                waiting = iter(keys if await self._overwrites(trial_key) else ())
                await asyncio.gather(*(self._create(number, waiting) for number in range(CREATORS)))
        self._updates_begin = time.monotonic() + SPREAD_TIME

    async def _overwrites(self, key: str) -> bool:
        """Returns whether a second write of the key replaces the first one."""
        async with self._dataset.session(0) as writer, self._dataset.session(0, last=True) as reader:
            await writer.call(Call("write", OLD_VALUE, key))
            await writer.call(Call("write", NEW_VALUE, key))
            for _ in range(TRIAL_READS):
                if (await reader.call(Call("read", None, key))).value == NEW_VALUE:
                    return True
                await asyncio.sleep(TRIAL_INTERVAL)
        return False

    async def _create(self, number: int, waiting: Iterator[str]) -> None:
        end = time.monotonic() + CREATE_TIME
        with suppress(Failed, Unknown):
            async with self._dataset.session(number) as session:
                while time.monotonic() < end and (key := next(waiting, None)):
                    await session.call(Call("write", OLD_VALUE, key))
                    self._existing.add(key)
