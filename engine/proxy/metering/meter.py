"""Measures calls from the caller's side: when each began, and how and when its wait ended.

It is told what passes, and knows no sockets. Times are monotonic nanoseconds.
"""

import os
import re
from array import array
from base64 import b64decode, b64encode
from collections import deque
from enum import IntEnum
from typing import TypedDict

from engine.formats.json_object import Json
from engine.host.processes import Identity
from engine.proxy.http2 import heads
from engine.proxy.metering import _grpc_client
from engine.proxy.metering._exits import GRACE, Exits
from engine.proxy.metering.calls import BLOCKING, MAX_GAP, TURN, Calls
from engine.proxy.metering.silenced_connections import Silence
from engine.runtime.clock import NS

MAX_CALLS = 10_000  # that end between two readings, and that are listed as waiting
MIN_WAIT = 10_000_000  # ns; what is sent less long before the caller closes is a farewell
SLOW_CONNECT = 900_000_000  # ns; TCP repeats its first packet after a second
FIELDS = 3  # of a call in a reading: when it began, when it ended, its Outcome
_ERROR = re.compile(rb"HTTP/1\.[01] (?:5\d\d|429)|-[A-Z]+ ")  # of HTTP or Redis
_USER_AGENT = re.compile(
    rb"[A-Z]+ \S+ HTTP/1\.[01]\r\n(?:[^\r\n]+\r\n)*?(?i:user-agent): *([A-Za-z][A-Za-z.-]{0,23})[/ \r]"
)
_MAX_HEAD = 4096  # bytes that are searched for it
_MAX_CLIENTS = 4
_MAX_SILENCES = 500
_SILENCES_KEPT = 5 * NS  # after the last of them has ended
_DATA, _HEADERS, _RST_STREAM, _END_STREAM = 0, 1, 3, 0x1  # of HTTP/2


class Outcome(IntEnum):
    ANSWERED = 0
    FAILED = 1  # an error, or the other side ended the connection
    GAVE_UP = 2  # the caller closed the connection, or reset the stream
    WAITING = 3
    SHARED = 4  # later calls followed on its connection, so the caller may have given up unseen
    UNTIMED = 5  # it waits on purpose, as BRPOP does, or its connection came too late to be used
    CONNECTING = 6  # it still waits to connect, to shake hands or to log in
    GAVE_UP_CONNECTING = 7
    DIED = 8  # the process of the caller exited while it waited


class Reading(TypedDict):
    """`ended` has the calls since the reading before the last one, so that one reading may get lost."""

    meter: str  # another one numbers its calls anew
    now: int
    connections: int  # opened since the meter began
    open: int
    tls: bool
    clients: list[str]  # the products in the User-Agent of plain HTTP/1 and gRPC, without versions
    lacks_deadline: bool  # the first gRPC call of some connection did
    first: int  # the number of the first call in `ended`
    ended: str  # FIELDS integers of 64 bits for each call, in base64
    waiting: str  # likewise, up to `now`; and calls that were just given up, whose process may yet exit
    silences: list[Silence]  # the connections that `half-open` has hit


def as_died(last: Json) -> Json:
    """Returns a final reading for a meter that ended with its caller, in which the waiting calls count as DIED."""
    ended, waiting = array("q", b64decode(last["ended"])), array("q", b64decode(last["waiting"]))
    for i in range(FIELDS - 1, len(waiting), FIELDS):
        waiting[i] = waiting[i] if waiting[i] == Outcome.UNTIMED else Outcome.DIED
    return {**last, "ended": b64encode(ended + waiting).decode(), "waiting": ""}


class Meter:
    def __init__(self) -> None:
        self.open: set[Conversation] = set()
        self.tls = self.lacks_deadline = False
        self.clients: set[str] = set()
        self.silences: deque[Silence] = deque(maxlen=_MAX_SILENCES)
        self._id = os.urandom(8).hex()
        self._connections = 0
        self._count = 0  # of calls that have ended
        self._new = array("q")
        self._old = array("q")  # in the last reading
        self._exits = Exits()
        self._given_up: deque[tuple[int, int, Outcome, Identity]] = deque()  # within the last GRACE

    def opened(self, now: int, midstream: bool = False, pid: int = 0) -> "Conversation":
        """Starts measuring an attempt to connect, or with `midstream` a connection that is older than the meter."""
        self._connections += not midstream
        conversation = Conversation(self, now, midstream, self._exits.owner(pid))
        self.open.add(conversation)
        return conversation

    def add(self, began: int, ended: int, outcome: Outcome) -> None:
        if len(self._new) >= MAX_CALLS * FIELDS:  # the numbers show the gap
            self._old, self._new = array("q"), array("q")
        self._count += 1
        self._new.extend((began, ended, outcome))

    def give_up(self, began: int, ended: int, outcome: Outcome, owner: Identity) -> None:
        """Queues a call that its caller gave up, until it is known whether the process `owner` lives on."""
        self._given_up.append((began, ended, outcome, owner))
        if len(self._given_up) > MAX_CALLS:
            self.add(*self._given_up.popleft()[:3])

    def _settle_given_up_calls(self, now: int) -> None:
        calls, self._given_up = self._given_up, deque()
        died: dict[int, bool] = {}  # by pid
        for began, ended, outcome, owner in calls:
            if owner["pid"] not in died:
                died[owner["pid"]] = self._exits.has_died(owner, (now - began) / NS)
            if died[owner["pid"]]:
                self.add(began, ended, Outcome.DIED)
            elif now - ended >= GRACE:
                self.add(began, ended, outcome)
            else:
                self._given_up.append((began, ended, outcome, owner))

    def note_client(self, request: bytes) -> None:
        if match := _USER_AGENT.match(request, 0, _MAX_HEAD):
            self.note_product(match[1].decode())

    def note_product(self, name: str) -> None:
        if name and len(self.clients) < _MAX_CLIENTS:
            self.clients.add(name)

    def withdraw(self, conversation: "Conversation") -> None:
        self.open.discard(conversation)
        self._connections -= 1

    def reading(self, now: int) -> Reading:
        """Returns the calls that ended since the reading before the last one, and those that still wait."""
        self._settle_given_up_calls(now)
        if all(now - silence["until"] > _SILENCES_KEPT for silence in self.silences):
            self.silences.clear()
        ended, self._old, self._new = self._old + self._new, self._new, array("q")
        waits = sorted(wait for conversation in self.open for wait in conversation.waits())[:MAX_CALLS]
        waiting = array("q", [value for began, outcome in waits for value in (began, now, outcome)])
        waiting.extend(value for call in self._given_up for value in call[:3])
        return {
            "meter": self._id,
            "now": now,
            "connections": self._connections,
            "open": len(self.open),
            "tls": self.tls,
            "clients": sorted(self.clients),
            "lacks_deadline": self.lacks_deadline,
            "first": self._count - len(ended) // FIELDS,
            "ended": b64encode(ended).decode(),
            "waiting": b64encode(waiting).decode(),
            "silences": list(self.silences),
        }


class Conversation:
    """One connection. Its first call begins with the connection, unless the caller has paused since.

    An attempt that fails before its first call, as in a handshake, counts as one call.
    """

    def __init__(self, meter: Meter, now: int, midstream: bool, owner: Identity | None = None) -> None:
        self._owner = owner
        self._meter: Meter | None = meter
        self._calls = Calls()
        self._frames: tuple[heads.Heads, heads.Heads] | None = None  # of HTTP/2: sent and received
        self._start = b""  # of HTTP/2, from the preface until the first request
        self._waiting: dict[int, int] = {}  # when each call began, by its stream or number
        self._latest = 0  # the newest of those keys
        self._fresh = not midstream  # it has had no call
        self._sets_up = not midstream  # the caller waits to connect, to shake hands or to log in
        self._since = now  # from when the caller has waited without a pause
        self._heard = now
        self._spoke = 0  # when the caller began a turn that may be its farewell
        self._shared = False
        self._unused = (
            False  # it took long to connect, and nothing was sent since: the caller may have given up
        )

    @property
    def waiting_since(self) -> int:
        """Returns the monotonic ns since which the caller has waited, or 0 if it doesn't wait."""
        return next(iter(self._waiting.values()), self._since if self._sets_up else 0)

    @property
    def is_fresh(self) -> bool:
        """Returns whether the connection has had no call yet."""
        return self._fresh

    def withdraw(self) -> None:
        """Forgets an attempt to connect that goes on as another conversation."""
        if self._meter is not None:
            self._meter.withdraw(self)
            self._meter = None

    def waits(self) -> list[tuple[int, Outcome]]:
        if self._unused:
            return [(self._since, Outcome.UNTIMED)]
        if self._sets_up:
            return [(self._since, Outcome.CONNECTING)]
        outcome = Outcome.SHARED if self._shared else Outcome.WAITING
        return [(began, outcome) for began in self._waiting.values()]

    def connected(self, now: int) -> None:
        self._unused = self._sets_up and now - self._since > SLOW_CONNECT
        self._sets_up, self._heard = False, now

    def note_decrypted(self) -> None:
        self._calls = Calls()

    def sent(self, now: int, data: bytes) -> None:
        """Records the calls that begin in data from the caller."""
        if self._meter is None or not data:
            return
        self._count_unused(used=now - self._heard <= MAX_GAP)
        if not self._fresh or not (self._sets_up or now - self._heard <= MAX_GAP):
            self._since = now
        if self._frames is None and not self._waiting and not self._calls.is_known and heads.begin(data):
            self._frames = heads.Heads(), heads.Heads()
        if self._frames is not None:
            self._sets_up = self._fresh and not self._latest and data.startswith(b"PRI")
            if self._sets_up or self._start:
                self._read_start(self._meter, self._start + data)
            return self._sent_frames(now, self._frames[0], data)
        calls, tls = self._calls.sent(data, now), self._calls.tls
        self._meter.tls |= tls is not None
        if calls and not self._latest:
            self._meter.note_client(data)
        if calls and self._waiting and now - self.waiting_since > MAX_GAP:
            self._shared = True
        self._spoke = now if calls == [TURN] or (self._fresh and not calls) else self._spoke
        self._sets_up = self._fresh and (tls is None or tls.shakes or self._calls.logs_in)
        for call in calls:
            self._begin(self._latest + 1)
            if call is BLOCKING:
                self._end(self._latest, now, Outcome.UNTIMED)
        return None

    def _read_start(self, meter: Meter, start: bytes) -> None:
        client = _grpc_client.client_in(start)
        self._start = b"" if client else start
        if client:
            meter.note_product(client.library)
            meter.lacks_deadline |= client.lacks_deadline

    def _sent_frames(self, now: int, frames: heads.Heads, data: bytes) -> None:
        for head in frames.read(data):
            if head.kind == _HEADERS and head.stream > self._latest:
                self._begin(head.stream)
            elif head.kind == _RST_STREAM:
                self._end(head.stream, now, Outcome.GAVE_UP)

    def answered(self, now: int, data: bytes) -> None:
        """Ends the waiting calls that data from the dependency answers."""
        self._heard, self._sets_up = now, False
        if self._frames is not None:
            for head in self._frames[1].read(data):
                if head.kind in (_DATA, _HEADERS, _RST_STREAM):  # gRPC's errors have only headers
                    failed = head.kind == _RST_STREAM or (head.kind == _HEADERS and head.flags & _END_STREAM)
                    self._end(head.stream, now, Outcome.FAILED if failed else Outcome.ANSWERED)
        elif self._calls.received(data):
            outcome = Outcome.FAILED if _ERROR.match(data) else Outcome.ANSWERED
            self._end_all(now, Outcome.SHARED if self._shared else outcome)

    def closed(self, now: int, by_caller: bool, reset: bool = False) -> None:
        """Ends all waiting calls when either side first closes. Calling it again does no harm."""
        if self._meter is None:
            return
        self._count_unused(used=False)
        gave_up = Outcome.GAVE_UP_CONNECTING if self._sets_up else Outcome.GAVE_UP
        if self._sets_up or (self._fresh and reset and not by_caller and now - self._heard <= MAX_GAP):
            self._begin(self._latest + 1)
        if by_caller and self._spoke and now - self._spoke < MIN_WAIT and self._waiting:
            self._waiting.popitem()
        if by_caller and self._shared and self._waiting:  # the others only shared its fate
            self._end(next(iter(self._waiting)), now, Outcome.GAVE_UP)
            self._end_all(now, Outcome.FAILED)
        lost = Outcome.SHARED if self._shared else Outcome.FAILED
        self._end_all(now, gave_up if by_caller else lost)
        self._meter.open.discard(self)
        self._meter = None

    def _count_unused(self, *, used: bool) -> None:
        if self._unused and not used and self._meter is not None:
            self._meter.add(self._since, self._heard, Outcome.UNTIMED)
        self._unused = False

    def _begin(self, key: int) -> None:
        self._waiting[key], self._latest = self._since, key
        self._fresh = self._sets_up = False

    def _end(self, key: int, now: int, outcome: Outcome) -> None:
        if (began := self._waiting.pop(key, None)) is None or self._meter is None:
            return
        if self._owner and outcome in (Outcome.GAVE_UP, Outcome.GAVE_UP_CONNECTING):
            self._meter.give_up(began, now, outcome, self._owner)
        else:
            self._meter.add(began, now, outcome)

    def _end_all(self, now: int, outcome: Outcome) -> None:
        for key in list(self._waiting):
            self._end(key, now, outcome)
        self._shared = False
