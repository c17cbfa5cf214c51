import asyncio
import time
from dataclasses import dataclass, field
from typing import Any, ClassVar

from engine.clients import EVERYTHING, Client, Dataset, Failed, Session
from engine.host.simulated import active_faults
from engine.records.calls import (
    BUSY,
    FENCED,
    INSUFFICIENT,
    MISMATCH,
    NOT_HOLDER,
    Answer,
    Call,
    DataSpec,
    Place,
)
from engine.target import Target

POLL_INTERVAL = 0.002  # seconds


@dataclass(frozen=True)
class Memory(Client):
    """Objects of simulated nodes."""

    keeps: ClassVar[frozenset[str]] = EVERYTHING | {"lock"}
    _has_leases: ClassVar[bool] = True
    replicas: ClassVar[str] = "simulated nodes have no replicas; leave read_from at leader"

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return _Dataset(target, use)


@dataclass(eq=False)
class _Dataset(Dataset):
    objects: dict[str | None, Any] = field(default_factory=dict)

    def session(self, number: int, *, last: bool = False) -> Session:
        return _Session(self, None if last or self.use.placement == "failover" else self.place(number))

    async def holders(self) -> list[str]:
        """Returns no nodes: simulated nodes share their objects, so there are no copies to compare."""
        return []

    async def prepare(self) -> None:
        self.objects.clear()
        self.objects.update(self.use.given)

    async def remove(self) -> None:
        self.objects.clear()


@dataclass(eq=False)
class _Session(Session):
    dataset: _Dataset
    place: Place | None  # without one, the first node that is up answers

    async def call(self, call: Call) -> Answer:
        nodes = self.dataset.target.nodes
        candidates = [nodes[self.place.next()]] if self.place else nodes
        node = next((node for node in candidates if not active_faults(node).get("down")), None)
        if node is None:
            raise Failed("connection refused")
        self.asked = node.name
        while active_faults(node).get("paused"):
            await asyncio.sleep(POLL_INTERVAL)
        return Answer(OBJECTS[self.dataset.use.what](self.dataset.objects, call))

    async def close(self) -> None:
        pass


Objects = dict[Any, Any]


def _perform_on_register(objects: Objects, call: Call) -> Any:
    value = objects.get(call.key)
    if call.f in ("read", "get"):
        return value
    if call.f == "cas":
        if value != call.value[0]:
            raise Failed(MISMATCH)
        objects[call.key] = call.value[1]
    elif call.f == "append":
        objects[call.key] = (value or "") + call.value
    else:
        objects[call.key] = call.value
    return call.value


def _perform_on_set(objects: Objects, call: Call) -> Any:
    if call.key is not None:
        return _perform_on_register(objects, call)
    elements = objects.setdefault(None, set())
    if call.f == "read":
        return sorted(elements)
    elements.add(call.value)
    return call.value


def _perform_on_queue(objects: Objects, call: Call) -> Any:
    queue: list[Any] = objects.setdefault(None, [])
    if call.f == "enqueue":
        queue.append(call.value)
        return call.value
    if call.f == "dequeue":
        return queue.pop(0) if queue else None
    taken = list(queue)
    queue.clear()
    return taken


def _perform_on_counter(objects: Objects, call: Call) -> Any:
    if call.f == "read":
        return objects.get(call.key, 0)
    objects[call.key] = objects.get(call.key, 0) + call.value
    return call.value


def _perform_on_bank(objects: Objects, call: Call) -> Any:
    if call.f == "read":
        return dict(objects)
    source, to, amount = (call.value[name] for name in ("from", "to", "amount"))
    if objects[source] < amount:
        raise Failed(INSUFFICIENT)
    objects[source] -= amount
    objects[to] += amount
    return call.value


def _perform_transaction(objects: Objects, call: Call) -> Any:
    done = []
    for f, key, value in call.value:
        if f == "append":
            objects[key] = [*objects.get(key, ()), value]
        elif f == "w":
            objects[key] = value
        done.append([f, key, objects.get(key) if f == "r" else value])
    return done


def _perform_on_lock(objects: Objects, call: Call) -> Any:
    if call.f in ("read", "write"):
        return _perform_on_register(objects, call)
    token, expires = objects.get("lock", (0, 0.0))
    is_taken = time.monotonic() < expires
    if call.f == "acquire":
        if is_taken:
            raise Failed(BUSY)
        objects["lock"] = token + 1, time.monotonic() + call.value["lease"]
        return {"token": token + 1, "lease": call.value["lease"]}
    is_holder = is_taken and token == call.value["token"]
    if call.f == "release":
        if not is_holder:
            raise Failed(NOT_HOLDER)
        objects["lock"] = token, 0.0
    elif call.value["fenced"] and not is_holder:
        raise Failed(FENCED)
    else:
        objects[call.key] = call.value["to"]
    return call.value


OBJECTS = {
    "register": _perform_on_register,
    "cas-register": _perform_on_register,
    "kv": _perform_on_register,
    "set": _perform_on_set,
    "queue": _perform_on_queue,
    "counter": _perform_on_counter,
    "bank": _perform_on_bank,
    "list-append": _perform_transaction,
    "rw-register": _perform_transaction,
    "lock": _perform_on_lock,
}
