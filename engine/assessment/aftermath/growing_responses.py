"""Notices a request that gets slower during an assessment, as a page does that lists all that the journeys have saved."""

from collections.abc import Sequence

from engine.formats import text
from engine.judge.result_parts.journey_result import RequestCost

GROWN = 1.5  # times the duration, or the size of the answer
MIN_ADDED = 0.02  # seconds


def describe_slowed_request(
    before: Sequence[RequestCost], now: Sequence[RequestCost], *, after_outage: bool
) -> str:
    """Returns `GET /names now takes 412 ms, up from 8 ms`, or "" if no request is clearly slower.

    After an outage, the fault may have left it slow. Then only a longer answer shows that the data is the cause.
    """
    slower = [
        (new.took - old.took, old, new)
        for old, new in zip(before, now, strict=False)
        if old.line == new.line and new.took >= max(GROWN * old.took, old.took + MIN_ADDED)
        if new.size > GROWN * old.size or not after_outage
    ]
    if not slower:
        return ""
    _, old, new = max(slower, key=lambda each: each[0])
    return f"{new.line} now takes {text.seconds(new.took)}, up from {text.seconds(old.took)}"
