"""The latest exchanges on a link, and the one that is to fail next. Times are monotonic ns."""

import random
from collections import deque
from itertools import takewhile
from typing import NotRequired, TypedDict

from engine.proxy._call_tracing.names import Named
from engine.proxy.toxics import Toxic

MAX_EXCHANGES = 5000


class Exchange(TypedDict):
    name: str
    protocol: str
    writes: bool
    refusable: bool  # it can get a server error
    marked: bool  # the caller sent the mark of the present pass in it
    began: int
    ended: int  # 0 without an answer
    hit: int  # when a fault took effect; 0 for none
    unread: NotRequired[str]  # why it can't be read, as in `Named`
    cut: NotRequired[str]  # what a cut has met, as in `engine.proxy._cuts`
    status: NotRequired[int]  # of the HTTP error that the caller got


class Aim(TypedDict):
    """Fails `times` exchanges of this name in a row, after `skip` others. With `marked`, only marked ones count."""

    name: str
    how: str
    status: int  # of a server error in HTTP
    skip: int
    times: int
    marked: bool


class TraceOrder(TypedDict, total=False):
    since: int  # the answer has the exchanges that began from then on
    mark: str  # of the pass that comes next
    aim: Aim | None


class Tracer:
    """Without an order, it fails a `share` of the exchanges called `call`, or of all if that is empty."""

    def __init__(self, call: str, how: str, status: int, share: float) -> None:
        self._usual: Aim = {
            "name": call,
            "how": how,
            "status": status,
            "skip": 0,
            "times": 1,
            "marked": False,
        }
        self._share = share
        self._aim: Aim | None = None
        self._mark = b""
        self.longest_pause = 0.0  # seconds, within an encrypted answer
        self._exchanges: deque[Exchange] = deque(maxlen=MAX_EXCHANGES)

    def follow(self, order: TraceOrder) -> list[Exchange]:
        if "aim" in order:
            self._aim, self._mark = order["aim"], order.get("mark", "").encode()
        since = order.get("since")
        return (
            list(takewhile(lambda each: each["began"] >= since, reversed(self._exchanges)))[::-1]
            if since
            else []
        )

    def add(self, named: Named, data: bytes, now: int) -> tuple[Exchange, Aim | None]:
        """Records an exchange that begins with `data`. Also returns how it is to fail."""
        exchange: Exchange = {
            "name": named.name,
            "protocol": named.protocol,
            "writes": named.writes,
            "refusable": named.refusal is not None,
            "marked": bool(self._mark) and self._mark in data,
            "began": now,
            "ended": 0,
            "hit": 0,
            "unread": named.unread,
        }
        self._exchanges.append(exchange)
        return exchange, self._pick(exchange)

    def _pick(self, exchange: Exchange) -> Aim | None:
        if self._share and self._usual["name"] in ("", exchange["name"]):
            return self._usual if random.random() < self._share else None
        aim = self._aim
        if not aim or aim["name"] != exchange["name"] or (aim["marked"] and not exchange["marked"]):
            return None
        if aim["skip"]:
            aim["skip"] -= 1
            return None
        aim["times"] -= 1
        self._aim = aim if aim["times"] else None
        return aim


def tracer_of(toxic: Toxic) -> Tracer:
    if not isinstance(toxic.shared, Tracer):
        given = toxic.attributes
        toxic.shared = Tracer(
            given["call"], given["how"], given["status"], 0.0 if given["each"] else given["share"]
        )
    return toxic.shared
