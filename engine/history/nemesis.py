"""The times of faults in a history, from the events of its nemesis."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import TypedDict

import orjson

from engine.formats.json_object import Json
from engine.history import source

MAX_WINDOWS = 200
_START = re.compile(r"^(start|begin|kill|pause|isolate|inject)\b")
_STOP = re.compile(r"^(stop|end|heal|resume|recover|restart)\b")


class Window(TypedDict):
    """When a fault was active, in ns; `end` is None for one without an end, `told` is its first event."""

    name: str
    start: int
    end: int | None
    told: str


def windows(path: Path) -> list[Window]:
    """Returns one window per fault, from the first event that starts it to the last that stops it."""
    faults: list[Window] = []
    for event in _events(path):
        f, time = event.get("f"), event.get("time")
        if not isinstance(f, str) or not isinstance(time, int):
            continue
        if _STOP.match(f):
            _close(faults, _fault_name(f), time)
        elif _START.match(f) and len(faults) <= MAX_WINDOWS and not _is_open(faults, _fault_name(f)):
            faults.append({"name": _fault_name(f), "start": time, "end": None, "told": f})
    return faults[:MAX_WINDOWS]


def _fault_name(f: str) -> str:
    """Returns `partition` for `start-partition` and `stop-partition`, and "" for `start`."""
    return re.sub(r"^[a-z]+[-_ ]?", "", f)


def _is_open(faults: list[Window], name: str) -> bool:
    """Returns whether this fault is active. A nemesis writes two events per step, which start only one."""
    return any(fault["end"] is None and fault["name"] == name for fault in faults)


def _close(faults: list[Window], name: str, time: int) -> None:
    same = [fault for fault in faults if not name or not fault["name"] or fault["name"] == name]
    still_open = [fault for fault in same if fault["end"] is None]
    for fault in still_open or same[-1:]:
        fault["end"] = time


def _events(path: Path) -> Iterator[Json]:
    for piece in source.pieces(path):
        for line in piece.split(b"\n") if b"nemesis" in piece else ():
            if b"nemesis" not in line or len(line) > 1 << 16:
                continue
            event = _json(line) if b'"' in line[:12] else _parse_edn_event(line)
            if event and str(event.get("process", "")).lstrip(":") == "nemesis":
                yield event


def _json(line: bytes) -> Json | None:
    try:
        event = orjson.loads(line)
    except orjson.JSONDecodeError:
        return None
    return event if isinstance(event, dict) else None


def _parse_edn_event(line: bytes) -> Json | None:
    """Reads only the f and the time of a nemesis event, whose other fields may have any shape."""
    f = re.search(rb":f\s+:([\w-]+)", line)
    time = re.search(rb":time\s+(\d+)", line)
    if not f or not time or not re.search(rb":process\s+:nemesis", line):
        return None
    return {"process": "nemesis", "f": f[1].decode(), "time": int(time[1])}
