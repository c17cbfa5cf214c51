"""The outgoing calls of a run, as its meters have measured them: one line of a file for each reading."""

from base64 import b64decode
from collections.abc import Iterable
from dataclasses import dataclass, field
from itertools import groupby
from typing import Any, NotRequired, TypedDict

import numpy as np

from engine.faults import Fault
from engine.faults.links import link_faults
from engine.proxy.metering import silenced_connections
from engine.proxy.metering.meter import Outcome
from engine.runtime.clock import NS

FILE_NAME = "calls.jsonl"
CALL = np.dtype([("began", "<i8"), ("ended", "<i8"), ("outcome", "<i8")])  # monotonic ns, and an Outcome
Calls = np.ndarray[Any, np.dtype[np.void]]
UNTIMED = (Outcome.SHARED, Outcome.UNTIMED)  # how long these waited says nothing of a timeout
GIVEN_UP = (Outcome.GAVE_UP, Outcome.GAVE_UP_CONNECTING)
_BATCH, _JITTER = 4, NS // 20  # calls of a batch end that many times closer than they began, less these ns
IN_FLIGHT = NS  # an open call that is older than this when a hang begins may wait on purpose


class Line(TypedDict):
    """A reading of `engine.proxy.metering.meter`, without the calls that an earlier line has."""

    node: str
    to: str
    meter: str
    at: int  # when it was read, on this host's monotonic clock
    now: int  # the same on the clock of the meter
    opened: int  # connections since the line before
    missed: int  # calls since then that are in no line
    ended: str
    waiting: str
    clients: NotRequired[list[str]]
    silences: NotRequired[list[silenced_connections.Silence]]
    service: NotRequired[str]  # of the node; the target if empty
    ports: NotRequired[list[int]]  # of the destination


def unpack(text: str) -> Calls:
    return np.frombuffer(b64decode(text), CALL)


@dataclass
class Metered:
    """What one meter has seen. Its clock may be that of another host."""

    node: str
    to: str
    offset: int  # from its clock to ours: the least that a reading has shown
    until: int = 0  # its latest reading, on its clock
    ended: list[Calls] = field(default_factory=list)
    waiting: str = ""
    opened: list[tuple[int, int]] = field(default_factory=list)  # when, on its clock, and how many
    gaps: list[tuple[int, int]] = field(default_factory=list)  # in which calls were missed
    connecting: list[tuple[int, Calls]] = field(default_factory=list)  # each reading's time and open attempts
    clients: set[str] = field(default_factory=set)
    silences: dict[int, list[silenced_connections.Silence]] = field(
        default_factory=dict
    )  # as last read, by when they began
    service: str = ""  # of the node; the target if empty
    ports: list[int] = field(default_factory=list)

    def calls(self) -> Calls:
        """Returns all calls, on this host's clock. Those that still wait end with the latest reading."""
        return self._on_our_clock([*self.ended, unpack(self.waiting)])

    def unsettled(self) -> Calls:
        """Returns the calls that still wait, or were given up so recently that their outcome may yet change."""
        return self._on_our_clock([unpack(self.waiting)])

    def settled(self) -> Calls:
        return self._on_our_clock(self.ended)

    def connecting_at(self, moment: int) -> Calls:
        """Returns the attempts to connect that the last reading before `moment` shows, unless they ended since."""
        attempts = self._on_our_clock([own for at, own in self.connecting if at + self.offset <= moment][-1:])
        calls = self.calls()
        found: Calls = attempts[~np.isin(attempts["began"], calls["began"][calls["ended"] < moment])]
        return found

    def _on_our_clock(self, parts: list[Calls]) -> Calls:
        calls: Calls = np.concatenate([np.empty(0, CALL), *parts])
        calls["began"] += self.offset
        calls["ended"] += self.offset
        return calls

    def silent_since(self) -> int:
        """Returns when the latest call began, or else when the meter was first read."""
        return int(self.calls()["began"].max(initial=self.connecting[0][0] + self.offset))

    def connections(self, start: int, end: int) -> int:
        return sum(count for at, count in self.opened if start <= at + self.offset < end)

    def has_gap(self, start: int, end: int) -> bool:
        return any(since + self.offset < end and until + self.offset > start for since, until in self.gaps)

    def forget(self, before: int) -> None:
        """Drops the calls and readings from before `before`, in this host's monotonic ns."""
        self.ended = [calls for calls in self.ended if calls["ended"].max() + self.offset >= before]
        self.connecting = [(at, calls) for at, calls in self.connecting if at + self.offset >= before]
        self.opened = [(at, count) for at, count in self.opened if at + self.offset >= before]


class CallLog:
    def __init__(self, lines: Iterable[Line] = ()) -> None:
        self.meters: dict[str, Metered] = {}
        self.add(lines)

    def add(self, lines: Iterable[Line]) -> None:
        for line in lines:
            offset = line["at"] - line["now"]
            meter = self.meters.setdefault(line["meter"], Metered(line["node"], line["to"], offset))
            meter.service, meter.ports = line.get("service", ""), line.get("ports", [])
            if line["ended"]:
                meter.ended.append(unpack(line["ended"]))
            if line["opened"]:
                meter.opened.append((line["now"], line["opened"]))
            if line["missed"]:
                meter.gaps.append((meter.until, line["now"]))
            meter.clients.update(line.get("clients", ()))
            for began, together in groupby(line.get("silences", ()), lambda silence: silence["began"]):
                meter.silences[began] = list(together)
            waiting = unpack(line["waiting"])
            meter.connecting.append((line["now"], waiting[waiting["outcome"] == Outcome.CONNECTING]))
            meter.offset, meter.until, meter.waiting = min(meter.offset, offset), line["now"], line["waiting"]

    def between(self, service: str, destination: str) -> list[Metered]:
        """Returns the meters of one caller. `service` is empty for the target."""
        return [meter for meter in self.to(destination) if meter.service == service]

    def to(self, destination: str) -> list[Metered]:
        return [meter for meter in self.meters.values() if meter.to == destination]


def calls_of(meters: Iterable[Metered]) -> Calls:
    return np.concatenate([np.empty(0, CALL), *(meter.calls() for meter in meters)])


def begun_between(calls: Calls, start: int, end: int) -> Calls:
    found: Calls = calls[(calls["began"] >= start) & (calls["began"] < end)]
    return found


def closed_in_batches(calls: Calls) -> bool:
    """Returns whether calls of different ages ended together, as by a garbage collector or a coarse timer."""
    calls = np.sort(calls, order="ended")
    together = np.diff(calls["ended"]) * _BATCH < np.abs(np.diff(calls["began"])) - _JITTER
    return bool(3 * together.sum() > len(together))


def hangs_at(fault: Fault) -> str:
    """Returns where a fault makes calls hang, `read` or `connect`, or "" if it is not a hang."""
    return fault.how().get("hang", "") if isinstance(fault, link_faults.LinkFault) and fault.to else ""


def holds_one_call(fault: Fault) -> bool:
    return bool(hangs_at(fault)) and vars(fault).get("first_only", False)


def calls_under_fault(calls: Calls, start: int, end: int, fault: Fault) -> Calls:
    """Returns the calls that met a fault. A hang also holds those that are under way when it begins."""
    since = start - IN_FLIGHT if hangs_at(fault) else start
    return begun_between(calls[calls["ended"] >= start], since, end)
