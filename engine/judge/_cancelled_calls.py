"""Calls that a service closed only because chaosboard's health check had timed out and hung up, as nginx does."""

import numpy as np

from engine.clock import NS
from engine.judge.call_log import UNTIMED, Calls
from engine.proxy.meter import Outcome
from engine.samples import Samples, Status

NEAR = NS // 4  # by which such a call begins and ends apart from its check
SEEN_LATE = NS  # more by which the end of an attempt to connect may be seen
OUTLASTS = 1.5  # times the wait of such a call, from which on another call shows that it was no timeout


def cancelled_as_untimed(
    calls: Calls, end: int, attempts: list[int], checks: Samples, *, has_journeys: bool
) -> Calls:
    """Returns a copy in which these calls are UNTIMED. `attempts` to connect began then, and were open at `end`.

    A service may have the same timeout as the check. The calls of journeys show that, since none waits much longer.
    """
    calls = calls.copy()
    late = np.sort(checks[checks["status"] == Status.TIMEOUT], order="scheduled")
    waits, timed = np.minimum(calls["ended"], end) - calls["began"], ~np.isin(calls["outcome"], UNTIMED)
    connects = (calls["outcome"] == Outcome.GAVE_UP_CONNECTING) | np.isin(calls["began"], attempts)
    for own, how, seen_late in (
        (~connects, Outcome.GAVE_UP, 0),
        (connects, Outcome.GAVE_UP_CONNECTING, SEEN_LATE),
    ):
        is_suspect = (calls["outcome"] == how) & (calls["ended"] < end)
        if has_journeys:
            is_suspect &= waits * OUTLASTS < waits[own & timed].max(initial=0)
        for i in np.flatnonzero(is_suspect):
            first, last = np.searchsorted(late["scheduled"], calls["began"][i] + np.array((-NEAR, NEAR)))
            after = calls["ended"][i] - late["scheduled"][first:last] - late["latency"][first:last]
            if ((after >= -NEAR) & (after <= NEAR + seen_late)).any():
                calls["outcome"][i] = Outcome.UNTIMED
    return calls
