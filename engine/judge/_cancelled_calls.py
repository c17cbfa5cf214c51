"""Calls that a service closed only because chaosboard's health check had timed out and hung up, as nginx does."""

import numpy as np

from engine.clock import NS
from engine.judge.call_log import Calls
from engine.samples import Samples, Status

NEAR = NS // 4  # by which such a call begins and ends apart from its check
SEEN_LATE = NS  # more by which the end of an attempt to connect may be seen
OUTLASTS = 1.5  # times the wait of such a call, from which on another call shows that it was no timeout


def without_cancelled(given_up: Calls, still_waiting: int, checks: Samples) -> Calls:
    """Returns the calls whose wait can be a timeout. `still_waiting` is the longest open wait of their kind, in ns.

    If no call waited much longer, all stay: the service may have the same timeout as the check.
    """
    late = np.sort(checks[checks["status"] == Status.TIMEOUT], order="scheduled")
    waits = given_up["ended"] - given_up["began"]
    starts, ends = late["scheduled"], late["scheduled"] + late["latency"]
    first, last = (np.searchsorted(starts, given_up["began"] + shift) for shift in (-NEAR, NEAR))
    is_cancelled = waits * OUTLASTS < waits.max(initial=still_waiting)
    for i in np.flatnonzero(is_cancelled):
        after = given_up["ended"][i] - ends[first[i] : last[i]]
        is_cancelled[i] = ((after >= -NEAR) & (after <= NEAR + SEEN_LATE)).any()
    kept: Calls = given_up[~is_cancelled]
    return kept
