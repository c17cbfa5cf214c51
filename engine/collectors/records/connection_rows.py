"""The rows of the collector `connections`: one for each fault and peer."""

import math
from collections.abc import Iterator, Sequence

from engine.collectors import Collector, Entry
from engine.formats.json_object import Json

MAX_PEERS = 20  # of one node
LEAD_UP = 1.5  # seconds before a fault, which show how connections grow without it
UNKNOWN = ""  # the peer of a socket that was reset before the collector saw it
OPEN, CLOSE_WAIT, RESET = STATES = ("open", "close_wait", "reset")


def rows_of(fault: Json, faults: Sequence[Json], counts: Sequence[Entry], last: Entry) -> Iterator[Json]:
    """Yields a row for each peer: its connections before and after a fault, and those never closed."""
    start, end = fault["injected_at"], (fault["healed_at"] or last.at) + Collector.interval
    following = min(
        (other["injected_at"] for other in faults if other["injected_at"] > end), default=math.inf
    )
    earlier, before, after = (
        next((entry for entry in reversed(counts) if entry.at <= at), counts[0]).data["counts"]
        for at in (start - LEAD_UP, start, following)
    )
    for peer in list({**before, **after})[:MAX_PEERS] or [UNKNOWN]:
        held = [(last.at - age, state, n) for to, state, age, n in last.data["held"] if to == peer]
        kept = {own: sum(n for at, state, n in held if state == own and start < at <= end) for own in STATES}
        yield {
            "fault": fault["id"],
            "to": peer,
            "earlier": earlier.get(peer, 0),
            "before": before.get(peer, 0),
            "after": after.get(peer, 0),
            **kept,
            "throughout": sum(n for at, _, n in held if at < counts[0].at + Collector.interval / 2),
            "pid": last.data["pid"],
            "threads": last.data["threads"],
        }
