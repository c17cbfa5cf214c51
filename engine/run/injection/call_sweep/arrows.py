"""The link proxies through which one service calls one dependency, and the file that records the tries."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TypedDict, cast

import orjson

from engine import proxy, undo
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.journeys.call_tries import FILE_NAME, ArrowState
from engine.journeys.passes import trails
from engine.proxy.call_tracing import Aim, Exchange
from engine.run.injection.call_sweep.relay import RelayClient, align_clocks


class ArrowSpec(TypedDict):
    """What the runner tells the journey generator of a fault that has become active."""

    id: str
    service: str
    dependency: str
    is_optional: bool
    may_stream: bool  # the dependency speaks HTTP, or is no known service
    hides_names: bool  # the service has `logs: false`
    records: list[str]
    only: list[str]
    skip: list[str]
    continues: bool
    last: list[str]
    avoid: list[str]
    one_per_group: bool
    began: int  # monotonic ns
    ends: int
    planned: float  # seconds


class Recorder:
    def __init__(self, directory: Path) -> None:
        self._file = directory / FILE_NAME

    def write(self, key: str, value: object) -> None:
        with suppress(OSError), self._file.open("ab") as file:  # the run notices a full disk by itself
            file.write(orjson.dumps({key: value}) + b"\n")


class Arrow:
    def __init__(self, spec: ArrowSpec, state: Path, relay: RelayClient | None = None) -> None:
        self.spec, self.skip, self._relay = spec, set(spec["skip"]), relay
        self.last, self.avoided = set(spec["last"]), set(spec["avoid"])
        self.lacks_proxy = False  # at the latest order; under `exec`, a proxy ends with its node
        self.state: ArrowState = {
            "id": spec["id"],
            "service": spec["service"],
            "dependency": spec["dependency"],
            "is_optional": spec["is_optional"],
            "is_traced": False,
            "is_steady": True,
            "is_narrowed": False,
            "stopped": "",
            "continues": spec["continues"],
        }
        records = list(filter(None, (undo.record_of(state, id) for id in spec["records"])))
        self._remote = [record.id for record in records if undo.is_remote(record)]
        self._local = [
            (record, *undo.parts(record)[1:]) for record in records if record.id not in self._remote
        ]

    async def why_not_traced(self) -> str:
        """Returns why the caller's remote host can't trace calls, such as an older chaosboard there, or ""."""
        try:
            await asyncio.gather(*(self._relay.ask(id, {}) for id in self._remote if self._relay))
        except EngineError as error:
            why = error.message.rstrip(".")
            return f"The host of {self.spec['service']} can't trace calls, and may need an upgrade: {why}."
        return ""

    async def aim(self, aim: Aim | None, mark: str = "") -> None:
        """Tells the proxies which call to fail next, if any. `mark` is the test ID that identifies the pass."""
        await self._send_order({"aim": aim, "mark": mark, "trace_id": mark and trails.trace_id_of(mark)})

    async def since(self, time: int) -> list[Exchange]:
        """Returns the calls that the proxies have seen since this time, in monotonic ns."""
        return await self._send_order({"since": time})

    async def _send_order(self, order: Json) -> list[Exchange]:
        remote = (self._order_remote_proxy(id, order) for id in self._remote)
        lists = await asyncio.gather(asyncio.to_thread(self._order_local_proxies, order), *remote)
        return cast("list[Exchange]", [each for own in lists for each in own])

    def _order_local_proxies(self, order: Json) -> list[Json]:
        found, lacks_proxy = [], False
        for record, driver, node in self._local:
            try:
                found += driver.trace_calls(node, record.captured["calls"], record.id, order)
            except EngineError as error:  # a node that is down makes no calls
                lacks_proxy |= isinstance(error, proxy.Gone)
        self.lacks_proxy = lacks_proxy
        return found

    async def _order_remote_proxy(self, record: str, order: Json) -> list[Json]:
        with suppress(EngineError):  # a node that is down makes no calls
            return await self._relay.ask(record, order) if self._relay else []
        return []


async def exchanges_since(arrows: Sequence[Arrow], since: int) -> list[tuple[Arrow, Exchange]]:
    """Returns the calls of all arrows since this time, in the order in which they began."""
    lists = await asyncio.gather(*(arrow.since(since) for arrow in arrows))
    pairs = [(arrow, each) for arrow, own in zip(arrows, lists, strict=True) for each in own]
    align_clocks([cast("Json", each) for _, each in pairs])
    return sorted(pairs, key=lambda pair: pair[1]["began"])
