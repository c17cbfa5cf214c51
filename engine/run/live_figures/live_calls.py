"""Records what the meters of outgoing calls read, and gives the charts their figures."""

import json
import threading
from base64 import b64encode
from collections import deque
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import numpy as np

from engine.formats.json_object import Json
from engine.judge.calls import call_log
from engine.judge.calls.call_log import CallLog, Line, Metered, begun_between, calls_of
from engine.records.events import CallsInterval, IntervalFigures
from engine.runtime.clock import NS, now_ns

MAX_DELAY = 2 * NS  # for which an interval waits for the readings
AVERAGED = 2 * NS  # over which calls per pass are averaged: one interval has too few passes


class LiveCalls:
    def __init__(self, directory: Path) -> None:
        self._path = directory / call_log.FILE_NAME
        self._log = CallLog()
        self._lock = threading.Lock()
        self._seen: dict[str, tuple[int, int]] = {}  # calls and connections so far, by meter
        self._recent: deque[tuple[int, int, dict[str, int]]] = deque()  # end, passes and calls of intervals

    def record(self, node: str, to: str, readings: Iterable[Json]) -> None:
        """Logs one node's `engine.proxy.metering.meter.Reading`s of its calls. Any thread may call it."""
        at = now_ns()
        with self._lock:
            lines = [self._build_log_line(node, to, at, reading) for reading in readings]
            self._log.add(lines)
            with suppress(OSError), self._path.open("a") as file:  # the run notices a full disk by itself
                file.write("".join(f"{json.dumps(line)}\n" for line in lines))

    def _build_log_line(self, node: str, to: str, at: int, reading: Json) -> Line:
        calls, connections = self._seen.get(reading["meter"], (0, 0))
        ended, first = call_log.unpack(reading["ended"]), reading["first"]
        self._seen[reading["meter"]] = first + len(ended), reading["connections"]
        return {
            "service": reading.get("service", ""),
            "node": node,
            "to": to,
            "meter": reading["meter"],
            "at": at,
            "now": reading["now"],
            "opened": reading["connections"] - connections,
            "missed": max(0, first - calls),
            "ended": b64encode(ended[max(0, calls - first) :].tobytes()).decode(),
            "waiting": reading["waiting"],
            "clients": reading.get("clients", []),  # the proxy of another host may be older
            "silences": reading.get("silences", []),
            "ports": reading.get("ports", []),
        }

    def is_complete(self, end: int) -> bool:
        """Returns whether each meter that still answers has been read after `end`."""
        with self._lock:
            read = [meter.until + meter.offset for meter in self._log.meters.values()]
        return all(at >= end or at < now_ns() - MAX_DELAY for at in read)

    def add_to(self, figures: IntervalFigures, start: int, end: int) -> None:
        """Adds one interval's calls to `figures`, which must have its passes already. Call it in time order."""
        with self._lock:
            names = dict.fromkeys(meter.to for meter in self._log.meters.values())
            rows = [_call_figures(to, self._log.to(to), start, end) for to in names]
            for meter in self._log.meters.values():
                meter.forget(end)
        if not rows:
            return
        passes = sum(figures.get("passes", {}).values())
        self._recent.append((end, passes, {row["to"]: row["calls"] for row in rows}))
        while self._recent[0][0] <= end - AVERAGED:
            self._recent.popleft()
        if passes := sum(passes for _, passes, _ in self._recent):
            for row in rows:
                row["per_pass"] = round(
                    sum(calls.get(row["to"], 0) for *_, calls in self._recent) / passes, 2
                )
        figures["calls"] = rows


def _call_figures(to: str, meters: list[Metered], start: int, end: int) -> CallsInterval:
    calls = calls_of(meters)
    timed = calls[~np.isin(calls["outcome"], call_log.UNTIMED) & (calls["ended"] >= start)]
    gave_up = timed[np.isin(timed["outcome"], call_log.GIVEN_UP) & (timed["ended"] < end)]
    waits = np.minimum(timed["ended"], end) - timed["began"]
    return {
        "to": to,
        "calls": len(begun_between(calls, start, end)),
        "per_pass": None,
        "connections": sum(meter.connections(start, end) for meter in meters),
        "wait": round(int(waits.max()) / NS, 6) if (waits >= 0).any() else None,
        "gave_up": len(gave_up),
        "gave_up_after": round(float(np.median(gave_up["ended"] - gave_up["began"])) / NS, 6)
        if len(gave_up)
        else None,
    }
