"""The key figures of a run whose clients take a lock."""

from engine.formats import text
from engine.judge.result import Result
from engine.judge.result_parts.lock_result import Locks
from engine.judge.users.tile import Tile, not_measured
from engine.records.verdict import Verdict

HOLDERS, TAKEN, UPDATES = "Lock holders", "Lock taken", "Lost updates"


def holders(result: Result, locks: Locks) -> Tile:
    if locks.overlaps:
        note = f"for {text.seconds(locks.overlap_time)} in total"
        return Tile(HOLDERS, "Two at once", _tone_of_harm(result), [note])
    if result.checks[0].verdict is Verdict.UNKNOWN:
        return not_measured(HOLDERS, "see the Data tab")
    return Tile(HOLDERS, "One at a time", "ok", ["with a valid lease"] if locks.updates else [])


def work(result: Result, locks: Locks) -> Tile:
    """Returns the tile on lost updates in the stall test, and otherwise on how often the lock was taken."""
    if not locks.updates:
        notes = [f"{locks.overlaps:,} with a second holder"] if locks.overlaps else []
        return Tile(TAKEN, text.count(locks.taken, "time"), "plain", notes)
    notes = [f"of {locks.updates:,} acknowledged"]
    if locks.fenced:
        notes.append(f"fencing rejected {locks.fenced:,}")
    if locks.lost_updates:
        return Tile(UPDATES, f"{locks.lost_updates:,}", _tone_of_harm(result), notes)
    if result.checks[0].verdict is not Verdict.HELD:
        return not_measured(UPDATES, "see the Data tab")
    return Tile(UPDATES, "0", "ok", notes)


def worst(result: Result, locks: Locks) -> Tile:
    """Returns the more telling of the lock's two tiles, for a report that has room for only one."""
    return work(result, locks) if locks.updates and not locks.overlaps else holders(result, locks)


def _tone_of_harm(result: Result) -> str:
    return "bad" if result.checks[0].counted else "warn"
