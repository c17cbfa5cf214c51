"""The operations of a workload on a store whose keys have versions, such as etcd, ZooKeeper and NATS."""

from abc import abstractmethod
from typing import Any, NamedTuple

from engine.clients import Dataset, Failed, Session
from engine.records.calls import MISMATCH, Answer, Call

CONFLICT = "another client changed it at the same time"


class Entry(NamedTuple):
    """The state of a key. The defaults stand for a key that does not exist."""

    value: Any = None
    version: int = 0
    details: Any = None  # what `put_if` needs beside the version


class VersionedKeys(Session):
    """Compare-and-set, append and add read first, and then write only if the key has not changed.

    The method `do_NAME` performs the operation NAME.
    """

    dataset: Dataset

    @abstractmethod
    async def get(self, name: str, *, latest: bool = False) -> Entry:
        """Reads a key. With `latest`, it never returns what only a replica has."""

    @abstractmethod
    async def put(self, name: str, value: Any) -> int:
        """Sets or creates a key, and returns its new version."""

    @abstractmethod
    async def put_if(self, name: str, value: Any, read: Entry) -> int:
        """Works like `put`, but raises Failed if the key has changed since it was read."""

    @abstractmethod
    async def list_elements(self) -> list[int]:
        """Returns the workload's set, whose elements are the names of keys."""

    async def perform(self, call: Call) -> Answer:
        name = {"get": "read", "put": "write"}.get(call.f, call.f)
        answer: Answer = await getattr(self, f"do_{name}")(call)
        return answer

    async def do_read(self, call: Call) -> Answer:
        what = self.dataset.use.what
        if what == "set" and call.key is None:
            return Answer(await self.list_elements())
        entry = await self.get(str(call.key))
        return Answer(entry.value or 0) if what == "counter" else Answer(entry.value, entry.version)

    async def do_write(self, call: Call) -> Answer:
        return Answer(call.value, await self.put(str(call.key), call.value))

    async def do_cas(self, call: Call) -> Answer:
        """Performs a compare-and-set. Only reading another value counts as a mismatch, not a lost race."""
        old, new = call.value
        entry = await self.get(str(call.key), latest=True)
        if entry.value != old:
            raise Failed(MISMATCH)
        return Answer(call.value, await self.put_if(str(call.key), new, entry))

    async def do_append(self, call: Call) -> Answer:
        entry = await self.get(str(call.key), latest=True)
        return Answer(call.value, await self.put_if(str(call.key), (entry.value or "") + call.value, entry))

    async def do_add(self, call: Call) -> Answer:
        if self.dataset.use.what == "set":
            await self.put(str(call.value), 1)
        else:
            entry = await self.get(str(call.key), latest=True)
            await self.put_if(str(call.key), (entry.value or 0) + call.value, entry)
        return Answer(call.value)
