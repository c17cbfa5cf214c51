"""The key figures of a failover under an application: the failover itself, and the longest delay after it."""

from engine.formats import text
from engine.judge.result import Result
from engine.judge.result_parts.outage_result import NOTICEABLE, OutageParts
from engine.judge.users.tile import Tile, fit_notes


def failover(result: Result, parts: OutageParts) -> Tile:
    took = text.seconds(parts.failover)
    if parts.routing is None:
        return Tile("Failover", took, "plain", ["until all new connections could write"])
    if not parts.failover:
        return Tile(
            "Failover", "No pause", "plain", fit_notes(f"{parts.from_} → {parts.to}", "before the outage")
        )
    injected = next(fault.injected_at for fault in result.faults if fault.id == parts.fault)
    is_later = parts.start - injected >= NOTICEABLE
    since = f"outage began after {text.seconds(parts.start - injected)}" if is_later else ""
    return Tile("Failover", took, "plain", fit_notes(f"{parts.from_} → {parts.to}", since))


def delay(parts: OutageParts) -> Tile:
    """Returns the tile on the longer delay after the failover: that of the routing or the application."""
    routing, application = parts.routing or 0.0, parts.application or 0.0
    if routing > application:
        name, took, note = "Routing delay", routing, "until all new connections could write"
    else:
        name, took, note = "Application's delay", application, "after new connections could write"
    if routing > application and parts.failed_again >= NOTICEABLE:
        note = f"connections failed again later, for {text.seconds(parts.failed_again)}"
    if not parts.is_over:
        return Tile(name, f"> {text.seconds(took)}", "warn", ["until the end of the run"])
    return Tile(name, text.seconds(took) if took else "None", "warn" if took >= NOTICEABLE else "ok", [note])
