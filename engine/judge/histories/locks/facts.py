"""Reads the facts about a lock from the recording of a run."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace

from engine.history import locks
from engine.history.locks import Holding, Overlap
from engine.judge.recording import Recording
from engine.judge.result_parts.cluster_result import Cluster
from engine.judge.result_parts.lock_result import LockPeriod, Locks
from engine.records.verdict import Judgement, Verdict
from engine.runtime.clock import NS

MAX_PERIODS = 1000  # of each state


def from_recording(run: Recording, cluster: Cluster | None) -> Locks | None:
    """Returns the facts about the lock that the run's workload takes, or None if it takes none."""
    workload = run.experiment.workload
    if not (workload and workload[1].keeps == "lock" and run.history and run.zero is not None):
        return None
    holdings, updates = locks.holdings(run.history.ops), locks.updates(run.history.ops)
    overlaps = locks.overlaps(holdings)
    periods = list(_periods(run, holdings, overlaps))
    shown = _thin_out_periods(periods)
    return Locks(
        taken=len(holdings),
        overlaps=len(overlaps),
        overlap_time=round(_total_overlap(overlaps) / NS, 6),
        overlaps_before_faults=sum(
            not run.faults or overlap.start < run.first_injection for overlap in overlaps
        ),
        handovers_after_failover=_count_handovers_after_failover(run, cluster, holdings) if cluster else 0,
        updates=updates.acknowledged,
        lost_updates=updates.lost,
        fenced=updates.fenced,
        periods=tuple(shown),
        thinned=len(shown) < len(periods),
    )


def with_evidence(run: Recording, check: Judgement) -> Judgement:
    """Makes a passed lock check inconclusive unless the lock changed hands after the last injection."""
    if not (check.name == "lock" and check.verdict is Verdict.HELD and run.windows and run.history):
        return check
    last_injection = max(injected for injected, _ in run.windows)
    handovers = locks.handovers(locks.holdings(run.history.ops))
    if any(holding.acquire.invoked > last_injection for holding in handovers):
        return check
    why = "no other client got the lock after the fault began"
    return replace(check, verdict=Verdict.UNKNOWN, headline=why, measured="not tested")


def _count_handovers_after_failover(run: Recording, cluster: Cluster, holdings: Sequence[Holding]) -> int:
    injected = {fault.id: fault.injected_at for fault in run.faults}
    return sum(
        takeover.after < run.at(holding.start) - injected[takeover.fault] < takeover.fault_lasted
        for holding in locks.handovers(holdings)
        for takeover in cluster.takeovers
        if takeover.after is not None and holding.acquire.node != takeover.from_
    )


def _total_overlap(overlaps: Sequence[Overlap]) -> int:
    """Returns for how many ns several clients had the lock. A moment with three holders counts once."""
    total = counted_until = 0
    for overlap in overlaps:
        total += max(overlap.end - max(overlap.start, counted_until), 0)
        counted_until = max(counted_until, overlap.end)
    return total


def _periods(
    run: Recording, holdings: Sequence[Holding], overlaps: Sequence[Overlap]
) -> Iterator[LockPeriod]:
    spans = [(holding, "valid", holding.start, holding.end) for holding in holdings]
    for holding in holdings:
        state = "unconfirmed" if holding.acquire.result.get("session") else "expired"
        spans.append((holding, state, holding.end, holding.left))
    spans += [(holding, "overlap", both.start, both.end) for both in overlaps for holding in both]
    for holding, state, start, end in spans:
        first, last = max(run.at(start), 0.0), run.at(min(end, run.end))
        if last > first:
            yield LockPeriod(holding.client, state, first, last, holding.acquire.node)


def _thin_out_periods(periods: Sequence[LockPeriod]) -> list[LockPeriod]:
    shown = []
    for state in dict.fromkeys(period.state for period in periods):
        own = sorted((period for period in periods if period.state == state), key=lambda each: each.client)
        shown += own[:: math.ceil(len(own) / MAX_PERIODS)]
    return shown
