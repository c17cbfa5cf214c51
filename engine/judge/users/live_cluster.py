"""The tiles of an active run on a cluster."""

from collections.abc import Sequence

from engine.formats import text
from engine.judge.clusters.leadership import leaders
from engine.judge.clusters.timeline import two_leaders
from engine.judge.result import Result
from engine.judge.result_parts.timeline_result import Period
from engine.judge.users.cluster_tiles import LEADER, READS, WRITES
from engine.judge.users.live import LATER, PENDING
from engine.judge.users.tile import Tile
from engine.judge.users.tiles import LOST
from engine.records.events import Interval


def live_cluster_tiles(
    so_far: Result, intervals: Sequence[Interval], *, has_violation: bool
) -> dict[str, Tile]:
    """Returns the tiles of an active run on a cluster. `so_far` is from `result_so_far`."""
    operations = [ops for interval in intervals if (ops := interval.get("ops"))]
    writes = sum(ops["writes"]["ok"] for ops in operations if "writes" in ops)
    reads = sum(ops["ok"] for ops in operations) - writes
    now = intervals[-1]["t"] + intervals[-1]["width"] if intervals else 0.0
    return {
        "lost": Tile(LOST, PENDING, "unknown", [f"{writes:,} acknowledged, checked at the end"]),
        "writes": _writes_tile(so_far.timeline.writes if so_far.timeline else ()),
        "leader": _leader_tile(so_far, now),
        "reads": _reads_tile(reads, has_violation),
    }


def _writes_tile(periods: Sequence[Period]) -> Tile:
    if not periods:
        return Tile(WRITES, PENDING, "unknown", ["no data yet"])
    if periods[-1].state == "stopped":
        return Tile(WRITES, text.seconds(periods[-1].end - periods[-1].start), "warn", ["still stopped"])
    if pauses := [period.end - period.start for period in periods if period.state == "stopped"]:
        return Tile(WRITES, f"≥ {text.seconds(max(pauses))}", "warn", ["the longest pause so far"])
    return Tile(WRITES, "No pause", "ok", ["so far"])


def _leader_tile(so_far: Result, now: float) -> Tile:
    if not any(view.sees for view in so_far.leadership):
        return Tile("Leader", PENDING, "unknown", ["no single leader was found" if now else "no data yet"])
    if split := next((period for period in two_leaders(so_far, now) if period.end >= now), None):
        return Tile("Leader", "Two leaders", "warn", [text.join(split.nodes)])
    if not (current := leaders(so_far.leadership, now)):
        return Tile("Leader", "None", "warn", ["at the moment"])
    for change in so_far.leader_changes[-1:]:
        elected = change.elected_at or 0.0
        injections = [fault.injected_at for fault in so_far.faults if fault.injected_at <= elected]
        if injections and change.to in current:
            return Tile(
                LEADER, text.seconds(elected - max(injections)), "plain", [f"{change.from_} → {change.to}"]
            )
    if len(current) > 1:
        return Tile("Leaders", str(len(current)), "plain", [text.join(current)])
    return Tile("Leader", current[0], "plain", ["at the moment"])


def _reads_tile(answered: int, has_violation: bool) -> Tile:
    if has_violation:
        return Tile(READS, "Inconsistent", "bad", ["see the Data tab"])
    if not answered:
        return Tile("Replicas", PENDING, "unknown", [LATER])
    return Tile(READS, PENDING, "unknown", [f"{answered:,} answered, checked at the end"])
