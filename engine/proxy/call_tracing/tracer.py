"""The latest exchanges on a link, and the one that is to fail next. Times are monotonic ns."""

import random
from collections import deque
from itertools import takewhile
from typing import NotRequired, TypedDict

from engine.proxy.call_tracing.names import Named
from engine.proxy.toxics import Toxic

MAX_EXCHANGES = 5000
BODY_TIMEOUT = 0.1  # seconds for which a request waits for its body, which may have the mark


class Exchange(TypedDict):
    name: str
    protocol: str
    writes: bool
    refusable: bool  # it can get a server error
    marked: bool  # the caller sent the mark of the present pass in it, or the id of its trace
    has_trace: NotRequired[bool]  # it was that id
    began: int
    ended: int  # 0 without an answer
    hit: int  # when a fault took effect; 0 for none
    unread: NotRequired[str]  # why it can't be read, as in `Named`
    cut: NotRequired[str]  # what a cut has met, as in `engine.proxy.cuts`
    status: NotRequired[int]  # of the HTTP or gRPC error that the caller got
    is_ok: NotRequired[bool]  # whether the answer was a success, where the proxy can tell
    deadline: NotRequired[float]  # seconds, of a gRPC call; 0 without one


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
    trace_id: str  # in its `traceparent`
    aim: Aim | None


class Tracer:
    """Records exchanges and picks those to fail. Without an order, it fails a `share` of those called `call`, or of all
    if that is empty.
    """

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
        self._mark = self._trace_id = b""
        self.longest_pause = 0.0  # seconds, within an encrypted answer
        self._exchanges: deque[Exchange] = deque(maxlen=MAX_EXCHANGES)

    def follow(self, order: TraceOrder) -> list[Exchange]:
        """Sets the exchange to fail next if the order names one, and returns the exchanges since the order's time."""
        if "aim" in order:
            self._aim, self._mark = order["aim"], order.get("mark", "").encode()
            self._trace_id = order.get("trace_id", "").encode()
        since = order.get("since")
        return (
            list(takewhile(lambda each: each["began"] >= since, reversed(self._exchanges)))[::-1]
            if since
            else []
        )

    def add(self, named: Named, data: bytes, now: int) -> Exchange:
        """Records an exchange that begins with `data`."""
        exchange: Exchange = {
            "name": named.name,
            "protocol": named.protocol,
            "writes": named.writes,
            "refusable": named.refusal is not None,
            "marked": False,
            "began": now,
            "ended": 0,
            "hit": 0,
            "unread": named.unread,
        }
        self._exchanges.append(exchange)
        self.find_marks(exchange, data)
        return exchange

    def find_marks(self, exchange: Exchange, data: bytes) -> None:
        """Marks the exchange if `data` has the pass's mark or trace id. That id also shows in B3 and Jaeger headers, and
        in SQL comments.
        """
        if self._trace_id and self._trace_id in data:
            exchange["marked"] = exchange["has_trace"] = True
        elif self._mark and self._mark in data:
            exchange["marked"] = True

    def awaits_mark(self, exchange: Exchange) -> bool:
        """Returns whether the fault would hit this exchange if its body turned out to have the mark."""
        aim = self._aim
        return bool(aim and aim["marked"] and aim["name"] == exchange["name"] and not exchange["marked"])

    def pick(self, exchange: Exchange, named: Named) -> Aim | None:
        """Returns how the exchange is to fail, or None. Call it only once for each exchange, since it counts."""
        if self._share and self._usual["name"] in ("", named.name, named.former):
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
