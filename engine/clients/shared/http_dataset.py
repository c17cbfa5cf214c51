"""A workload's data in an HTTP service: which node gets an operation, and how a set is stored.

Without the request `add`, each element of a set is a key of its own.
"""

import asyncio
import time
from collections.abc import Sequence
from contextlib import aclosing, suppress
from dataclasses import dataclass, field, replace
from typing import Any

from engine.clients import Behind, Dataset, Failed, Session, Unknown, Unsupported
from engine.clients.shared.http_operations import Keys, Mismatch, Operations, for_each
from engine.clients.shared.places import DataPlace
from engine.records.calls import FIRST_SIDE_VALUE, Answer, Call, Place
from engine.records.updated_keys import NEW_VALUE, OLD_VALUE
from engine.target import Node
from engine.target.http import DataRequests, roles
from engine.wire import WireError

QUERY_TIMEOUT = 2.0  # seconds for a request that is not part of the workload
SET = "set"  # the key of a set that the request `add` fills
MARKER = -1  # key and value of the write that shows whether a replica has caught up
MAX_SIDE_VALUES = 2000  # that are looked for after a run was killed
MERGE_TIMEOUT = 3.0  # seconds for which the last reads wait until nodes without a leader agree on an update
MERGE_INTERVAL = 0.2  # seconds


@dataclass(eq=False)
class HttpDataset(Dataset):
    requests: DataRequests
    added: set[int] = field(default_factory=set)  # the elements that were sent
    order: dict[str, int] = field(default_factory=dict)  # when each value was last sent to a register

    def __post_init__(self) -> None:
        self.keys = Keys(self.use.prefix, holds_numbers=self.use.what != "kv")
        self.has_own_sets = self.use.what == "set" and bool(self.requests.add)

    def session(self, number: int, *, last: bool = False) -> "_Session":
        nodes = [Operations(node, self.requests, self.keys) for node in self.target.nodes]
        return _Session(self, nodes, self.place(number), last)

    async def prepare(self) -> None:
        """Learns how the service says that a key does not exist, to tell that from errors later."""
        for node in self.target.nodes[:3]:
            if await self._is_serving(node):
                return

    async def serving(self) -> list[str]:
        nodes = self.target.nodes
        serves = await asyncio.gather(*map(self._is_serving, nodes))
        return [node.name for node, does in zip(nodes, serves, strict=True) if does]

    async def _is_serving(self, node: Node) -> bool:
        request = "list" if self.has_own_sets else "read"
        key = self.keys.key(next(iter(self.use.keys), "k0"))
        with suppress(Failed, TimeoutError):
            async with (
                asyncio.timeout(QUERY_TIMEOUT),
                aclosing(Operations(node, self.requests, self.keys)) as own,
            ):
                response = await own.query(request, key)
            if not self.keys.sent:
                self.keys.absent = response
            return True
        return False

    async def replica(self, node: str) -> Session:
        """Returns a session on the node's own copy, once it shows a new marker and so has caught up."""
        needed = "local_list" if self.has_own_sets else "local_read"
        if not getattr(self.requests, needed):
            raise Unsupported(f"the service has no request {needed}")
        if not self.target.connection.leader:
            raise Unsupported("without a leader request, it is unknown when a node has caught up")
        marker = self.keys.key(MARKER)
        if marker not in self.keys.written:
            async with self.session(0, last=True) as session:
                leader = await session.next_node()
                await leader.write(marker, MARKER, "add" if self.has_own_sets else "write")
        local = replace(self.requests, read=self.requests.local_read, list=self.requests.local_list, add="")
        async with aclosing(Operations(self.target.node(node), local, self.keys)) as own:
            shown = await own.elements(marker) if self.has_own_sets else [(await own.read(marker)).value]
        if str(MARKER) not in map(str, shown):
            raise Behind("it does not show the latest write yet")
        return _Session(self, [Operations(own.node, local, self.keys)], Place(1, 0, "pinned"), last=True)

    def _can_update(self) -> bool:
        """Returns whether single keys can be written. A service with its own sets may not allow it."""
        return not self.has_own_sets

    def _reads_each_key(self) -> bool:
        return not self.requests.list

    def data_place(self) -> DataPlace:
        return DataPlace(f"the keys that begin with `{self.keys.key('')}`")

    async def remove(self) -> None:
        if not self.requests.remove:
            return
        keys = sorted(self.keys.sent)
        async with self.session(next(self.attempts)) as session:
            node = await session.next_node()
            await for_each(keys if self.requests.uses("remove", "key") else keys[:1], node.remove)

    async def _remove_abandoned(self, operations: int) -> None:
        """Deletes every key that a dead run may have written. Elements count from 0, one per operation."""
        beside = range(FIRST_SIDE_VALUE, FIRST_SIDE_VALUE + min(operations, MAX_SIDE_VALUES))
        elements = [SET] if self.has_own_sets else [*range(operations), *beside]
        names = elements if self.use.what == "set" else ()
        self.keys.sent.update(map(self.keys.key, (*names, *self.use.keys, MARKER)))
        await self.remove()


@dataclass(eq=False)
class _Session(Session):
    dataset: HttpDataset
    nodes: Sequence[Operations]
    place: Place
    last: bool
    _leader: Operations | None = None
    _present: dict[tuple[Operations, int], bool] = field(default_factory=dict)  # of an unfinished last read
    _merge_ends: float = 0.0  # the monotonic time after which nodes that still disagree are not awaited

    async def call(self, call: Call) -> Answer:
        node = await self.next_node()
        self.asked, progress = node.node.name, self.keys_read
        try:
            return await self._perform(node, call)
        except Mismatch:
            raise
        except (Failed, Unknown, asyncio.CancelledError):
            if self.keys_read == progress:  # otherwise the node works, and the set is large
                self.place.failed()
                self._leader = None
            raise

    async def next_node(self) -> Operations:
        if self.last and self.dataset.target.connection.leader and len(self.nodes) > 1:
            self._leader = self._leader or await _leader_among(self.nodes)
            return self._leader
        return self.nodes[self.place.next()]

    async def _perform(self, node: Operations, call: Call) -> Answer:
        dataset, key = self.dataset, self.dataset.keys.key
        match call.f:
            case "read" if dataset.use.what == "set" and call.value:
                part = range(call.value["first"], call.value["last"] + 1)
                return Answer(await self._read_each(node, dataset.added.intersection(part)))
            case "read" if dataset.use.what == "set" and call.key is None:
                return Answer(await self._read_set(node))
            case "read" | "get":
                return await self._read(node, key(call.key))
            case "write" | "put":
                dataset.order[str(call.value)] = time.monotonic_ns()
                return await node.write(key(call.key), call.value)
            case "cas":
                dataset.order[str(call.value[1])] = time.monotonic_ns()
                return await node.compare_and_set(key(call.key), *call.value)
            case "add" if dataset.has_own_sets:
                return await node.write(key(SET), call.value, "add")
            case "add":
                dataset.added.add(call.value)
                return await node.write(key(call.value), call.value)
        raise Failed(f"a service over HTTP has no {call.f}")

    async def _others_to_read(self, node: Operations) -> list[Operations]:
        """Returns the other nodes for the final read. Without a known leader, a write is lost only if none has it."""
        if not self.last or self.dataset.target.connection.leader or len(self.nodes) == 1:
            return []
        serving = await self.dataset.serving()
        return [other for other in self.nodes if other is not node and other.node.name in serving]

    async def _read(self, node: Operations, key: str) -> Answer:
        nodes = (node, *await self._others_to_read(node))
        while True:
            answers = {each.node.name: await each.read(key) for each in nodes}
            if not self._awaits_merge([answer.value for answer in answers.values()]):
                break
            await asyncio.sleep(MERGE_INTERVAL)
        self.asked = max(answers, key=lambda name: self.dataset.order.get(str(answers[name].value), -1))
        return answers[self.asked]

    def _awaits_merge(self, values: list[Any]) -> bool:
        """Returns whether to wait for nodes that disagree on an update, which may still spread or be dropped."""
        if self.dataset.use.what != "set" or values.count(NEW_VALUE) in (0, len(values)):
            return False
        self._merge_ends = self._merge_ends or time.monotonic() + MERGE_TIMEOUT
        return time.monotonic() < self._merge_ends

    async def _read_set(self, node: Operations) -> list[Any]:
        found: list[Any] = []
        for each in (node, *await self._others_to_read(node)):
            if each.requests.list:
                known = {MARKER, OLD_VALUE, NEW_VALUE, *self.dataset.use.keys, *found}
                found += [
                    element for element in await each.elements(each.keys.key(SET)) if element not in known
                ]
            if self.last or not each.requests.list:  # a list may be only the first page
                found += await self._read_each(each, self.dataset.added.difference(found))
        self._present = {}
        return found

    async def _read_each(self, node: Operations, elements: set[int]) -> list[int]:
        """Returns the elements whose keys exist. The final read resumes where a timeout stopped it."""
        present = self._present if self.last else {}

        async def read(element: int) -> None:
            if (node, element) not in present:
                present[node, element] = (await node.read(node.keys.key(element))).value == element
                self.keys_read += self.last

        await for_each(elements, read)
        return sorted(element for element in elements if present[node, element])

    async def close(self) -> None:
        for node in self.nodes:
            await node.aclose()


async def _leader_among(nodes: Sequence[Operations]) -> Operations:
    """Returns the node that claims to lead in the latest term. Raises Failed for none or several."""
    terms = await asyncio.gather(*(_term_as_leader(each.node) for each in nodes))
    latest = max((term for term in terms if term is not None), default=None)
    if latest is None:
        raise Failed("no node says that it is the leader")
    if terms.count(latest) > 1:
        raise Failed("several nodes say that they are the leader")
    return nodes[terms.index(latest)]


async def _term_as_leader(node: Node) -> int | None:
    with suppress(WireError, TimeoutError):
        async with asyncio.timeout(QUERY_TIMEOUT), aclosing(roles.RoleReader(node)) as reader:
            role = await reader.read()
        if role.leader == role.me:
            return role.term or 0
    return None
