"""Calls that a service closed only because a health check or a journey of chaosboard hung up, as nginx does."""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from engine.judge.calls.call_log import GIVEN_UP, UNTIMED, Calls
from engine.proxy.metering.meter import Outcome
from engine.records.samples import Samples, Status
from engine.runtime.clock import NS
from engine.wire.http import STALE_NS

NEAR = NS // 4  # by which such a call begins and ends apart from its request
JITTER = NS // 20  # by which a request may be sent after its scheduled time
SEEN_LATE = NS  # more by which the end of an attempt to connect may be seen
OUTLASTS = 1.5  # times the wait of such a call, from which on another call shows that it was no timeout


class Requests(NamedTuple):
    """All that chaosboard has sent in a run."""

    checks: Samples
    passes: Samples
    first_injection: int
    is_patient: bool  # passes stayed open beyond their timeout under this fault


def find_canceled_calls(calls: Calls, end: int, attempts: list[int], sent: Requests) -> NDArray[np.bool_]:
    """Marks the calls that a service closed only because a check or journey hung up.

    `attempts` are the start times of the attempts to connect that were open at `end`.

    A service may have the same timeout as the check. Journeys show that: they wait as long, and no call much longer.
    """
    found = np.zeros(len(calls), bool)
    is_closed = np.isin(calls["outcome"], GIVEN_UP) & (calls["ended"] < end)
    if not is_closed.any():
        return found
    waits, timed = np.minimum(calls["ended"], end) - calls["began"], ~np.isin(calls["outcome"], UNTIMED)
    connects = (calls["outcome"] == Outcome.GAVE_UP_CONNECTING) | np.isin(calls["began"], attempts)
    start = int(calls["began"].min())
    hang_ups, held = _hang_ups(sent, start - NEAR, end), _longest_delay(sent, start, end)
    for own, how, seen_late in (
        (~connects, Outcome.GAVE_UP, 0),
        (connects, Outcome.GAVE_UP_CONNECTING, SEEN_LATE),
    ):
        is_unproven = (waits > held * OUTLASTS) | (waits * OUTLASTS < waits[own & timed].max(initial=0))
        suspects = np.flatnonzero((calls["outcome"] == how) & is_closed & is_unproven)
        for i in suspects:
            first, last = np.searchsorted(hang_ups[:, 0], calls["began"][i] + np.array((-NEAR, NEAR)))
            after = calls["ended"][i] - hang_ups[first:last, 1]
            found[i] = ((after >= -NEAR) & (after <= NEAR + seen_late)).any()
        sure = waits[suspects[found[suspects]]]
        if 2 * len(sure) > len(suspects):  # a stall of this machine may have shifted the others
            found[suspects] |= waits[suspects] < np.median(sure) * OUTLASTS
    return found


def _hang_ups(sent: Requests, start: int, end: int) -> NDArray[np.int64]:
    """Returns (start, possible close) for each request on which chaosboard hung up, sorted by start."""
    checks, passes = (
        own[(own["scheduled"] >= start) & (own["scheduled"] < end)]
        for own in (sent.checks, sent.passes[:0] if sent.is_patient else sent.passes)
    )
    series = [checks[checks[["probe", "node"]] == key] for key in np.unique(checks[["probe", "node"]])]
    series += [passes[passes["probe"] == journey] for journey in np.unique(passes["probe"])]
    rows = np.concatenate([np.empty((0, 2), np.int64), *(part for one in series for part in _closings(one))])
    return rows[np.argsort(rows[:, 0])]


def _closings(series: Samples) -> Iterator[NDArray[np.int64]]:
    """Yields, for each late request, its start and the times at which its connection may have been closed.

    The HTTP client closes it when it sends another request. At a silent server, that may be the second one after it: see
    `engine.wire.silence`.
    """
    starts = np.sort(series["scheduled"][series["status"] != Status.OVERLOAD])
    late = series[series["status"] == Status.TIMEOUT]
    began, ended = late["scheduled"], late["scheduled"] + late["latency"]
    yield np.column_stack((began, ended))
    second_next = (np.searchsorted(starts, began) + 2).clip(max=len(starts) - 1)
    yield np.column_stack((began, np.maximum(ended, starts[second_next])))
    for closable in (ended, np.maximum(ended, began + STALE_NS)):
        for jitter in (-JITTER, JITTER):
            following = np.searchsorted(starts, closable + jitter).clip(max=len(starts) - 1)
            yield np.column_stack((began, np.maximum(ended, starts[following])))


def _longest_delay(sent: Requests, start: int, end: int) -> int:
    """Returns the most ns by which a pass took longer than usual, in the journeys that never hung up."""
    passes, longest = sent.passes, 0
    for journey in np.unique(passes["probe"]):
        own = passes[passes["probe"] == journey]
        usual = own["latency"][own["scheduled"] + own["latency"] < sent.first_injection]
        during = own[(own["scheduled"] + own["latency"] >= start) & (own["scheduled"] < end)]
        if sent.is_patient or not (during["status"] == Status.TIMEOUT).any():
            longest = max(longest, during["latency"].max(initial=0) - (np.median(usual) if len(usual) else 0))
    return int(longest)
