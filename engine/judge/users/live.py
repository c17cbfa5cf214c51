"""The tiles of an active run, from its events so far. The report replaces them with those of the analysis."""

from collections.abc import Iterable, Sequence

from engine.formats import text
from engine.formats.json_object import Json
from engine.judge.result import Fault, Recovery, Users
from engine.judge.users.audience import user_probes
from engine.judge.users.lock_tiles import HOLDERS, TAKEN
from engine.judge.users.recovery_tile import RECOVERY
from engine.judge.users.tile import NOT_MEASURED, Tile
from engine.judge.users.tiles import (
    FAILED,
    LATENCY,
    LOST,
    failed_requests,
    too_few_succeeded,
)
from engine.records.events import Interval

PENDING, LATER = "–", "known when the run ends"


def live_tiles(summary: Json, faults: Sequence[Fault], intervals: Iterable[Interval]) -> dict[str, Tile]:
    """Returns the tiles of an active run. `summary` is its first event, or empty before that."""
    source, probes = user_probes(summary)
    met = (
        interval["probes"]
        for interval in intervals
        if any(_overlaps_fault(interval, fault) for fault in faults)
    )
    checks = [by_probe[name] for by_probe in met for name in probes if name in by_probe]
    total = sum(own["total"] for own in checks)
    failed = sum(own["total"] - own["good"] for own in checks if "failed_after" in own)
    timed_out = sum(own.get("timed_out", 0) for own in checks)
    users = Users(source, probes, Recovery(), total, failed, timed_out=timed_out)
    waiting = "a worker gets no requests" if summary and not probes else "no data yet"
    tiles = {
        "recovery": Tile(RECOVERY, PENDING, "unknown", [LATER]),
        "failed": Tile(FAILED, PENDING, "unknown", [waiting]),
        "latency": Tile(LATENCY, PENDING, "unknown", [waiting]),
        "lost": Tile(LOST, PENDING, "unknown", [LATER]),
    }
    if summary and not summary.get("workload") and source != "journeys":
        tiles["lost"] = Tile(LOST, NOT_MEASURED, "unknown", ["no test data written"])
    if total:
        tiles["failed"] = failed_requests(users, "bad")
        slowest = max(own["p99"] or 0.0 for own in checks)
        if why := too_few_succeeded(users):
            tiles["latency"] = Tile(LATENCY, PENDING, "unknown", [f"{why} so far"])
        else:
            tiles["latency"] = Tile(LATENCY, text.seconds(slowest), "plain", ["the slowest success so far"])
    return tiles


def _overlaps_fault(interval: Interval, fault: Fault) -> bool:
    is_over = fault.healed_at is not None and fault.healed_at <= interval["t"]
    return fault.injected_at < interval["t"] + interval["width"] and not is_over


def with_pending_lock(tiles: dict[str, Tile], summary: Json) -> dict[str, Tile]:
    """Returns the tiles with those on data replaced by pending lock tiles, if the workload takes a lock."""
    if (summary.get("workload") or {}).get("name") != "lock":
        return tiles
    names = {"lost": HOLDERS, "reads": TAKEN}
    return tiles | {
        key: Tile(name, PENDING, "unknown", [LATER]) for key, name in names.items() if key in tiles
    }
