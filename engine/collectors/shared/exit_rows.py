"""The rows of `exits`. Its recording has the lives that polls saw, and the exits that a kernel or manager reported."""

import math
from collections.abc import Iterator, Sequence
from itertools import pairwise

from engine.collectors import Entry, NodeRecording
from engine.faults import FaultTrait, find_fault_class
from engine.formats.json_object import Json

UNKNOWN: Json = {"status": None, "signal": None, "out_of_memory": None, "worker": False}
STOPPED = (None, "SIGKILL", "SIGTERM", "SIGINT", 0, 130, 137, 143)  # how a process ends that is told to
MAX_DELAY = 3.0  # seconds by which a poll may see an exit late


def rows(recording: NodeRecording) -> list[Json]:
    """Returns a row for each exit: when, how, when the node was back, and whether a fault caused it."""
    lives = [entry for entry in recording.entries if "life" in entry.data]
    by_life: dict[str, Json] = {}
    for at, data in recording.entries:
        if "exit" in data:
            started = None if data["lived"] is None else at - data["lived"]
            by_life[data["exit"]] = merge(
                by_life.get(data["exit"], {}), {**data, "at": at, "started": started}
            )
    exits = [{**UNKNOWN, **turn, **by_life.pop(id, {})} for id, turn in _ended_lives(lives)]
    exits += [
        {**end, "back_at": None if end["worker"] else _next_life(lives, end)} for end in by_life.values()
    ]
    exits.sort(key=lambda end: end["at"])
    for end, following in pairwise(end for end in exits if not end["worker"]):
        starts = (end["back_at"], following.get("started"), following["at"])
        end["back_at"] = min(start for start in starts if start is not None)
    for fault in recording.own_faults:
        for end in _exits_caused_by(fault, exits):
            end["caused"] = True
    return [
        {
            "at": end["at"],
            "back_at": None if end["back_at"] is None else max(end["at"], round(end["back_at"], 6)),
            **{key: end[key] for key in UNKNOWN},
            "how": describe_exit(end),
            "caused": "caused" in end,
        }
        for end in exits
        if end["at"] >= 0
    ]


def merge(first: Json, second: Json) -> Json:
    """Merges two reports of one exit. Docker reports a signal as a status, so a known signal replaces it."""
    merged = second | {key: value for key, value in first.items() if value is not None}
    merged["out_of_memory"] = second["out_of_memory"] or merged["out_of_memory"]
    return merged | {"status": None} if merged["signal"] else merged


def describe_exit(end: Json) -> str:
    """Returns how a process ended, as the rest of a sentence that begins with the node's name."""
    if end["out_of_memory"]:
        return "ran out of memory"
    if end["signal"]:
        return f"was killed by {end['signal']}"
    return "ended" if end["status"] is None else f"exited with status {end['status']}"


def _ended_lives(lives: Sequence[Entry]) -> Iterator[tuple[str, Json]]:
    """Yields the id, the end and the time of return of each process whose end a poll saw."""
    for i, (before, after) in enumerate(pairwise(lives), 1):
        back = next((entry for entry in lives[i : i + 2] if entry.data["life"]), None)
        # A process that only closed its port for a while comes back with the same life.
        if not before.data["life"] or (back and back.data == before.data):
            continue
        at = min(after.at, back.at) if back else after.at  # the successor may be older than the poll
        yield before.data["life"], {"at": at, "back_at": back.at if back else None}


def _next_life(lives: Sequence[Entry], end: Json) -> float | None:
    """Returns when the node's next process started after an exit that no poll saw, or None."""
    others = [entry for entry in lives if entry.data["life"] not in ("", end["exit"])]
    return next((entry.at for entry in others if entry.at >= end["at"] or entry is lives[-1]), None)


def _exits_caused_by(fault: Json, exits: Sequence[Json]) -> Iterator[Json]:
    """Yields the exits that the fault caused, but not that of a successor that fails by itself."""
    traits, until = find_fault_class(fault["name"]).traits, fault.get("healed_at") or math.inf
    is_due = FaultTrait.ENDS_NODE in traits
    for end in exits:
        if not fault["injected_at"] <= end["at"] <= until + (MAX_DELAY if is_due else 0):
            continue
        was_stopped = (end["signal"] or end["status"]) in STOPPED or f"({end['signal']})" in fault["line"]
        if end["out_of_memory"]:
            if FaultTrait.EXHAUSTS_MEMORY in traits:
                yield end
        elif is_due or (was_stopped and traits & (FaultTrait.ENDS_NODE | FaultTrait.MAY_END_NODE)):
            yield end
        is_due = is_due and end["worker"]
