"""The link proxies through which one service calls one dependency, and the file that records the tries."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path
from typing import TypedDict, cast

import orjson

from engine import undo
from engine.errors import EngineError
from engine.journeys._call_tries import FILE_NAME, ArrowState
from engine.json_object import Json
from engine.proxy._call_tracing import Aim, Exchange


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
    def __init__(self, spec: ArrowSpec, state: Path) -> None:
        self.spec, self.skip = spec, set(spec["skip"])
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
        records = filter(None, (undo.record_of(state, id) for id in spec["records"]))
        self._nodes = [(record, *undo.parts(record)[1:]) for record in records]

    async def aim(self, aim: Aim | None, mark: str = "") -> None:
        await asyncio.to_thread(self._order, {"aim": aim, "mark": mark})

    async def since(self, time: int) -> list[Exchange]:
        return await asyncio.to_thread(self._order, {"since": time})

    def _order(self, order: Json) -> list[Exchange]:
        found: list[Exchange] = []
        for record, driver, node in self._nodes:
            with suppress(EngineError):  # a node that is down makes no calls
                exchanges = driver.trace_calls(node, record.captured["calls"], record.id, order)
                found += cast("list[Exchange]", exchanges)
        return found


async def exchanges(arrows: Sequence[Arrow], since: int) -> list[tuple[Arrow, Exchange]]:
    """Returns those of all arrows in the order in which they began."""
    lists = await asyncio.gather(*(arrow.since(since) for arrow in arrows))
    pairs = ((arrow, each) for arrow, own in zip(arrows, lists, strict=True) for each in own)
    return sorted(pairs, key=lambda pair: pair[1]["began"])
