"""Sums up what callers did with the connections that `half-open` silenced."""

from collections.abc import Iterable

from engine.judge.calls.call_log import Metered
from engine.judge.result_parts.call_result import DeadConnections
from engine.proxy.metering import silenced_connections
from engine.runtime.clock import NS


def between(meters: Iterable[Metered], start: int, end: int) -> DeadConnections | None:
    """Sums up the connections that went silent from `start` to `end` (monotonic ns), or returns None without any."""
    silences = [
        silence
        for meter in meters
        for began, together in meter.silences.items()
        if start <= began + meter.offset < end
        for silence in together
    ]
    if not silences:
        return None
    kept = [s for s in silences if not s["closed"]]
    deaf = (s for s in kept if s["missed"] and not s["writes"] and not s["keepalive"])
    return DeadConnections(
        count=len(silences),
        discarded=len(silences) - len(kept),
        discarded_after=_longest_use(s for s in silences if s["closed"]),
        kept_for=_longest_use(kept),
        reused_for=_longest_use(s for s in kept if s["writes"] >= silenced_connections.MIN_WRITES),
        listened_for=max(((s["until"] - s["began"]) / NS for s in deaf), default=None),
    )


def _longest_use(silences: Iterable[silenced_connections.Silence]) -> float | None:
    return max(((s["until"] - s["first_write"]) / NS for s in silences if s["writes"]), default=None)
