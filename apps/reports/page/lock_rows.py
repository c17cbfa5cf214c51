"""The rows that a lock adds to the timeline: for each client, when it had the lock."""

from apps.reports.page.state_strip import StateStrip, state_strip
from apps.reports.page.tracks import Scale
from engine.formats import text
from engine.judge.result_parts.lock_result import Locks
from engine.judge.result_parts.timeline_result import Period

MAX_CLIENTS = 8
STATES = {
    "valid": "has the lock",
    "overlap": "two holders",
    "expired": "lease ended",
    "unconfirmed": "unconfirmed",
}


def lock_rows(locks: Locks, scale: Scale) -> list[StateStrip]:
    """Returns a strip for each client of the lock. Of many, those with an overlap or an ended lease stay."""
    by_client: dict[int, list[Period]] = {}
    for one in locks.periods:
        if one.start < scale.end:
            period = Period(STATES[one.state], one.start, min(one.end, scale.end))
            by_client.setdefault(one.client, []).append(period)
    notes = {client: _note(periods) for client, periods in by_client.items()}
    shown = sorted(by_client, key=lambda client: (not notes[client], client))[:MAX_CLIENTS]
    return [
        state_strip(f"Client {client}", notes[client], by_client[client], scale) for client in sorted(shown)
    ]


def _note(periods: list[Period]) -> str:
    states = [period.state for period in periods]
    if STATES["overlap"] in states:
        return "two holders"
    expired = states.count(STATES["expired"])
    return f"lease ended {text.count(expired, 'time')}" if expired else ""
