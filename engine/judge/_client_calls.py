"""The operations of a workload as the requests of users, and the pauses in its writes. Times are monotonic ns."""

from collections.abc import Sequence

import numpy as np

from engine.judge.availability.readings import Flags
from engine.judge.availability.workload_flow import Flow, Usual, without_broken_kept
from engine.records.calls import INSUFFICIENT, MISMATCH
from engine.records.samples import WRITE, Outcome, Samples, Status
from engine.runtime.clock import NS


def as_checks(ops: Samples, errors: Sequence[str], timeout: float, *, fails_over: bool) -> dict[str, Samples]:
    """Returns the writes and the reads of `ops.bin`, each in the form of one probe's checks.

    An operation that waited behind others for longer than `timeout` seconds counts as timed out.
    """
    refusals = [number for number, error in enumerate(errors) if error in (MISMATCH, INSUFFICIENT)]
    ops = without_broken_kept(ops)
    ops = ops[np.lexsort((ops["scheduled"], ops["node"] % WRITE))]
    answered = (ops["status"] == Outcome.OK) | np.isin(ops["error"], refusals)
    is_late = (ops["status"] == Outcome.INFO) | (ops["latency"] > timeout * NS)
    checks = ops.copy()
    checks["status"] = np.select([is_late, answered], [Status.TIMEOUT, Status.OK], Status.BAD)
    checks["probe"] = checks["node"] = 0
    counts = ~(_moved_on(ops, answered) & ~is_late & fails_over)
    is_write = ops["node"] >= WRITE
    return {"writes": checks[counts & is_write], "reads": checks[counts & ~is_write]}


def _moved_on(ops: Samples, answered: Flags) -> Flags:
    """Marks the errors after which the client succeeded on another node. A library hides these with a retry."""
    client, node = ops["node"] % WRITE, ops["probe"]
    moved = np.zeros(len(ops), bool)
    moved[:-1] = ~answered[:-1] & answered[1:] & (client[:-1] == client[1:]) & (node[:-1] != node[1:])
    return moved


def pauses(writes: Flow, usual: Usual, zero: int, injected: int, end: int) -> list[tuple[int, int]]:
    """Returns the periods after `injected` in which no write was acknowledged for unusually long.

    A pause that lasts exactly until `end` never ended. One of the last open writes may end it later.
    """
    acknowledged = writes.ended[writes.good & (writes.ended >= zero) & (writes.ended < end)]
    longest_before = int(np.diff(acknowledged[acknowledged <= injected]).max(initial=0))
    shortest = max(usual.shortest_pause, 2 * longest_before)
    last = min(writes.ended[writes.good & (writes.ended > end)], default=end)
    times = np.concatenate(([injected], acknowledged[acknowledged > injected], [last]))
    return [(int(times[i]), int(times[i + 1])) for i in np.flatnonzero(np.diff(times) > shortest)]
