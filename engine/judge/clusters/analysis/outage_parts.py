"""Splits the outage of a failover into its parts: failover, routing and application. Times are seconds of the run."""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from engine.judge import users as _users
from engine.judge.availability.readings import Integers
from engine.judge.clusters.analysis.application_clients import MIN_PAUSE
from engine.judge.recording import Recording
from engine.judge.result import Fault, Result
from engine.judge.result_parts.outage_result import OutageParts
from engine.records.samples import DIRECT, KEPT, ROUTED, WRITE, Outcome, Samples
from engine.runtime.clock import NS

PRECISION = 1.5  # seconds by which test clients may be late: they connect once a second
CALM = 3.0  # seconds without a failure, after which the next failure belongs to another outage
SLOW_BY = 1.0  # seconds that a request of users must lose to count as waiting for the failover


class Span(NamedTuple):
    start: float
    end: float


class NewLeader(NamedTuple):
    """`at` is when it accepted writes. The names are empty if the nodes are hidden behind one address."""

    fault: Fault
    at: float
    from_: str = ""
    to: str = ""


def split_failover_outage(run: Recording, met: Result) -> OutageParts | None:
    """Splits the outage into failover, routing and application. It needs test clients and exactly one failover.

    Returns None without these, or if neither test clients nor users had an outage.
    """
    leaders = list(_new_leaders(run, met)) if run.has_test_clients else []
    if len(leaders) != 1 or len(run.faults) != 1:
        return None
    (leader,) = leaders
    users = _user_outage(run, met)
    # A store may fail writes for a moment long before a failover, or when the former leader returns.
    around = users or Span(leader.at, leader.at)
    outages = _new_connection_outages(run, leader)
    near = (each for each in outages if each.start - CALM <= around.end and around.start <= each.end + CALM)
    clients = max(near, key=lambda each: each.end - each.start, default=None)
    if users and not clients and users.start > leader.at + CALM:
        return None  # the store had no part in the users' worst outage
    if not (first := users or clients):
        return None
    start = clients.start if clients and clients.start < first.start - PRECISION else first.start
    routed = clients.end if clients else leader.at
    if users and routed - PRECISION <= users.end < routed:
        routed = users.end
    routed = max(routed, start)
    elected = min(max(leader.at, start), routed) if leader.to else routed
    application = max(users.end - routed, 0.0) if users else 0.0
    return OutageParts(
        fault=leader.fault.id,
        start=round(start, 6),
        failover=round(elected - start, 6),
        routing=round(routed - elected, 6) if leader.to else None,
        application=round(application, 6) if met.has_application else None,
        from_=leader.from_,
        to=leader.to,
        address=run.target.entry or "",
        is_over=all(span.end < run.at(run.end) for span in (clients, users) if span),
        in_doubt=met.user_recovery.in_doubt,
        failed_again=round(sum(each.end - each.start for each in outages if each.start > routed), 6),
    )


def _new_leaders(run: Recording, met: Result) -> Iterator[NewLeader]:
    faults = {fault.id: fault for fault in met.faults}
    takeovers = [each for each in (met.cluster.takeovers if met.cluster else ()) if each.to]
    for takeover in takeovers:
        fault, to = faults[takeover.fault], takeover.to or ""
        claimed = fault.injected_at + (takeover.after or 0.0)
        yield NewLeader(fault, _writable_since(run, to, claimed), takeover.from_, to)
    for event in () if takeovers else run.events:
        if event.kind == "fault" and event.data["state"] == "healing":
            changes = (each.get("changed_ns") for each in event.data.get("observed", {}).values())
            if changed := next(filter(None, changes), None):
                yield NewLeader(faults[event.data["id"]], run.at(changed))


def _writable_since(run: Recording, node: str, claimed: float) -> float:
    """Returns when a new leader first accepted writes: when it `claimed` the role, unless writes then failed."""
    number = [each.name for each in run.target.nodes].index(node) + 1
    writes = run.side_writes(DIRECT)
    writes = writes[(writes["probe"] == number) & (writes["scheduled"] > run.ns(claimed))]
    is_good = writes["status"] == Outcome.OK
    if not is_good.any() or is_good[0]:
        return claimed
    return run.at(int(_end_times(writes)[is_good.argmax()]))


def _new_connection_outages(run: Recording, leader: NewLeader) -> list[Span]:
    """Returns the periods in which new connections failed to write. Failures close together count as one."""
    routed, injected = _routed_writes(run), run.ns(leader.fault.injected_at)
    ops = run.operation_samples
    writes = routed if len(routed) else ops[ops["node"] & (WRITE | KEPT) == WRITE]
    ended, is_good = _end_times(writes), writes["status"] == Outcome.OK
    counts = (ended > injected) & (ended < run.end)
    times = np.concatenate(([injected], np.sort(ended[counts & is_good]), [run.end]))
    failed = np.maximum(
        (writes["scheduled"] if len(routed) else _send_times(writes))[counts & ~is_good], injected
    )
    spans = [(int(sent), int(times[np.searchsorted(times, sent, side="right")])) for sent in failed]
    if not len(routed):  # a test client may wait for as long as its library does, and never fail
        spans += [(int(times[i]), int(times[i + 1])) for i in np.flatnonzero(np.diff(times) > MIN_PAUSE)]
    return [Span(run.at(start), run.at(end)) for start, end in _users.merge_periods(spans, int(CALM * NS))]


def _routed_writes(run: Recording) -> Samples:
    """Returns the writes of the client that connects for each of them, or none if it failed before the fault.

    That client is more exact than the test clients.
    """
    writes = run.side_writes(ROUTED)
    before = writes["status"][(_end_times(writes) > run.ns(0)) & (_end_times(writes) < run.first_injection)]
    return writes if len(before) and (before == Outcome.OK).all() else writes[:0]


def _end_times(ops: Samples) -> Integers:
    ended: Integers = ops["scheduled"] + ops["latency"]
    return ended


def _send_times(ops: Samples) -> Integers:
    """Returns when each operation was sent. A client sends one at a time, so that can be later than scheduled."""
    began: Integers = ops["scheduled"].copy()
    for client in np.unique(ops["node"]):
        own = np.flatnonzero(ops["node"] == client)
        own = own[np.argsort(_end_times(ops[own]))]
        began[own[1:]] = np.maximum(began[own[1:]], _end_times(ops[own[:-1]]))
    return began


def _user_outage(run: Recording, met: Result) -> Span | None:
    """Returns the time in which the requests of users failed, or else the time in which they had to wait."""
    if not (met.users and met.has_application):
        return None
    recovery = met.users.recovery
    took, back = recovery.time_to_recover_from_injected, recovery.recovered_at
    if recovery.broken and recovery.outages:
        if took is None or back is None:
            return Span(recovery.outages[0].start, run.at(run.end))
        return Span(back - took - recovery.own_wait + recovery.onset, back)
    limit = _users.slow_above(met.users.usual_p99 or 0.0, SLOW_BY) * NS
    waits = [
        (int(sent), int(sent + latency))
        for probe in met.users.probes
        for sent, latency in zip(*run.readings[probe].good_answers(), strict=True)
        if latency > limit and sent + latency > run.first_injection
    ]
    longest = max(_users.merge_periods(waits), key=lambda wait: wait[1] - wait[0], default=None)
    return Span(run.at(longest[0]), run.at(longest[1])) if longest else None
