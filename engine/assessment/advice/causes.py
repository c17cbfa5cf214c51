"""Tells from a result why a store lost writes, gave wrong answers or failed over late, and advises for that."""

import math
from collections.abc import Sequence
from dataclasses import replace
from typing import Literal

from engine import kinds, managers
from engine.assessment.advice.advice import Advice
from engine.assessment.advice.choice import Store
from engine.faults import FaultTrait
from engine.judge.clusters.leadership import leaders
from engine.judge.histories.anomalies import is_stale_read
from engine.judge.result import Fault, Result
from engine.judge.result_parts import power_result
from engine.judge.result_parts.journey_result import LOST, EffectResult, JourneyResult
from engine.records.verdict import Finding, Verdict

ENDS = FaultTrait.ENDS_NODE | FaultTrait.MAY_END_NODE | FaultTrait.EXHAUSTS_MEMORY
WITHOUT_SHUTDOWN = FaultTrait.ABSENT | FaultTrait.EXHAUSTS_MEMORY
PLANNED = FaultTrait.HANDS_OVER | FaultTrait.FAILS_OVER
UNISOLATED = ("wrong total", "overdrawn", "lost update", "non-repeatable read", "no serial order")

DAMAGED = Advice("Check that a node notices damaged files, and rebuilds them from another node or a backup.")
OWN_FILES = Advice(
    "Sync each write to disk before you acknowledge it. With SQLite, check for `PRAGMA synchronous=FULL`. "
    "With files of your own, call `fsync` on the file, and on its directory if the file is new."
)
NO_START = Advice(
    "Check which file the node could not read. "
    "To replace a file safely, write a new one, call `fsync` on it, and then rename it."
)
AFTER_SHUTDOWN = Advice(
    "Check that the data directory survives a restart, and that the nodes finish their shutdown in time. "
    "They were asked to shut down, and did not crash."
)
AFTER_SWITCHOVER = Advice(
    "Check what delayed the switchover, or allow it more time. "
    "Look for a slow shutdown, or a replica that had to catch up."
)
IN_PROGRESS = 1.0  # seconds after an injection in which a leader may still acknowledge a write
UNEXPLAINED = Advice(
    "Check whether the data expired, or was evicted or deleted. No crash or failover was seen."
)


def has_failed_over(result: Result) -> bool:
    """Returns whether another node took over as the leader, even if only briefly and without a majority."""
    took_writes = result.cluster and any(takeover.took_writes for takeover in result.cluster.takeovers)
    has_changed = any(change.to not in (None, change.from_) for change in result.leader_changes)
    return bool(took_writes or result.outage_parts) or has_changed


def lost_in_failover(result: Result) -> list[tuple[JourneyResult, EffectResult]]:
    """Returns the effects whose writes the target is known to have lost in a failover, the worst first."""
    if (
        not has_failed_over(result)
        or any(fault.service for fault in result.faults)
        or power_result.had_power_failure(result)
    ):
        return []
    lost = [
        (journey, effect)
        for journey in result.journeys
        for effect in journey.effects
        if effect.lost and effect.verdict is Verdict.VIOLATED and _was_stored(effect, result)
    ]
    return sorted(lost, key=lambda pair: -(pair[1].lost or 0))


def _was_stored(effect: EffectResult, result: Result) -> bool:
    """Returns whether the former leader had the lost writes. An application may also have hidden its errors."""
    times = [mark.at for mark in effect.marks if mark.kind == LOST]
    if not (times and result.faults) or effect.lost_without_fault or effect.still_arriving or effect.stalled:
        return False
    if effect.vanished:
        return True
    former = {change.from_ for change in result.leader_changes}
    is_while_leader = not former or all(
        former & {*leaders(result.leadership, at - IN_PROGRESS), *leaders(result.leadership, at)}
        for at in times
    )
    if result.operations and result.operations.acknowledged and result.operations.lost is not None:
        return is_while_leader and result.operations.lost > 0
    return is_while_leader and any(change.to for change in result.leader_changes) and not effect.usual_delay


def advise_on_loss(store: Store, *, alone: bool) -> Advice:
    """Advises on lost writes. The store is `alone` if the faults left no node that could take over."""
    result = store.result
    if any(fault.has(FaultTrait.DAMAGES_DATA) for fault in result.faults):
        return DAMAGED
    cause = cause_of_loss(result, alone=alone)
    if cause != "crash":
        return store.advice(cause) if cause else UNEXPLAINED
    if not _crash_faults(result):
        return advise_on_loss_at_shutdown(store)
    durable = (
        advise_on_unsynced_writes(store) if power_result.had_power_failure(result) else store.advice(cause)
    )
    # After a crash of all nodes, a replica that was behind can be elected although every disk kept its data.
    has_kept_files = not durable.changes or (
        _is_persistent(store) and not power_result.had_power_failure(result)
    )
    if has_kept_files and has_failed_over(result) and (replicated := store.advice("failover")).changes:
        return replicated
    return durable


def advise_on_deleted_data(result: Result) -> Advice | None:
    """Returns advice if the whole stream or table is gone, unless a power failure explains that."""
    gone = result.operations.gone if result.operations else ""
    if not gone or power_result.had_power_failure(result):
        return None
    return Advice(f"Check why the {gone} was deleted or not restored.")


def advise_on_remaining_loss(store: Store, *, alone: bool) -> Advice:
    """Advises on a loss that the settings in `store.tried` did not prevent.

    Replication can't help if all copies have crashed, so durability is advised then.
    """
    advice = advise_on_loss(store, alone=alone)
    have_several_crashed = any(len(fault.nodes) > 1 for fault in _crash_faults(store.result))
    if not advice.changes and have_several_crashed and (durable := store.advice("crash")).changes:
        return durable
    return advice


def advise_on_loss_at_shutdown(store: Store) -> Advice:
    """Advises to turn persistence on. A clean shutdown syncs the files, so no other setting helps."""
    persistence = kinds.facts_of(store.kind)._persistence
    if not persistence:
        return AFTER_SHUTDOWN
    names = {setting.name for each in managers.safeguards(store.kind) for setting in each.settings}
    advice = replace(store, tried=tuple(names - {persistence[0]})).advice("crash")
    return advice if advice.changes else AFTER_SHUTDOWN


def _is_persistent(store: Store) -> bool:
    """Returns whether the store's persistence is optional, and is known to be turned on."""
    persistence = kinds.facts_of(store.kind)._persistence
    return persistence is not None and {row.value for row in store.values(persistence[0])} == {persistence[1]}


def _crash_faults(result: Result) -> list[Fault]:
    """Returns the faults that crashed the target's nodes, or [] if only later writes were lost."""
    if result.cluster and result.cluster.lost_after_crash:
        return []
    return [fault for fault in result.faults if fault.has(ENDS) and not (fault.service or fault.is_graceful)]


def advise_on_unsynced_writes(store: Store) -> Advice:
    """Advises on writes lost in a power failure. A service that is no known store writes its own files."""
    return store.advice("power-failure") if kinds.facts_of(store.kind).safeguards else OWN_FILES


def cause_of_loss(result: Result, *, alone: bool) -> Literal["crash", "failover"] | None:
    """Returns why writes were lost, if known. `crash` also stands for a clean shutdown that lost data."""
    if any(fault.has(FaultTrait.FAILS_OVER) for fault in result.faults):
        return "failover"
    if _crash_faults(result) and alone:
        return "crash"
    is_late = result.cluster and result.cluster.lost_after_crash
    if is_late or has_failed_over(result) or not (alone or result.leadership):
        return "failover"
    return "crash" if any(fault.has(ENDS) for fault in result.faults if not fault.service) else None


def suffix_of_loss(result: Result, *, alone: bool) -> str:
    """Returns the end of a finding's key that names the cause of a loss, such as `:in-crash`, or ""."""
    cause = cause_of_loss(result, alone=alone)
    if cause == "failover" and any(fault.has(FaultTrait.HANDS_OVER) for fault in result.faults):
        return ":in-switchover"
    return f":in-{cause}" if cause else ""


def advise_on_anomaly(store: Store, anomalies: Sequence[Finding]) -> Advice:
    if any(map(is_stale_read, anomalies)):
        return store.advice("stale-read")
    if any(each["kind"] in UNISOLATED or each.get("rules_out") for each in anomalies):
        return store.advice("isolation")
    return store.advice("stale-read" if store.reads_replicas else "anomaly")


def advise_on_slow_failover(store: Store, faults: Sequence[Fault], outage: float | None) -> Advice:
    """Advises on a slow failover: check the clients if the election was the short part, else the timeouts."""
    result = store.result
    election = _longest_election(result, faults) if store.name in ("", result.target) else None
    if election is not None and outage and outage > 2 * election + 1:
        return Advice(
            "Check how your clients find the new leader. Most of the outage came after its election."
        )
    return advise_on_detection_time(store, faults, election or outage or math.inf)


def advise_on_detection_time(store: Store, faults: Sequence[Fault], waited: float) -> Advice:
    """Advises on the timeouts that delayed a failover under these faults. A planned switchover has none."""
    if advice := advise_on_slow_shutdown(store, faults):
        return advice
    if faults and all(fault.has(PLANNED) for fault in faults):
        return AFTER_SWITCHOVER
    of_crash = store.advice("slow-failover", waited=waited)
    applies = of_crash.is_decisive and not _is_timeout_bypassed(store, of_crash)
    if has_silent_fault(faults) or (of_crash.changes and not applies):
        return store.advice("slow-detection", waited=waited)
    return of_crash


def _is_timeout_bypassed(store: Store, advice: Advice) -> bool:
    """Returns whether the setting's current timeout exceeds this failover's limit, so it played no part."""
    limit = store.result.cluster.failover_timeout if store.result.cluster else None
    units = {
        setting.name: setting.unit for each in managers.safeguards(store.kind) for setting in each.settings
    }
    change = advice.changes[0]
    timeouts = (int(value) * units[change.setting] for value in change.current if value.isdecimal())
    return max(timeouts, default=0.0) > (limit or math.inf)


def has_silent_fault(faults: Sequence[Fault]) -> bool:
    """Returns whether a fault made a node stop answering without ending it."""
    return any(fault.has(FaultTrait.NO_ANSWER) and not fault.has(ENDS) for fault in faults)


def advise_on_slow_shutdown(store: Store, faults: Sequence[Fault]) -> Advice | None:
    """Returns advice if the faults let the leader shut down, and its settings make that wait for its clients."""
    if any(fault.has(WITHOUT_SHUTDOWN) and not fault.is_graceful for fault in faults):
        return None
    return advice if (advice := store.advice("slow-shutdown")).changes else None


def _longest_election(result: Result, faults: Sequence[Fault]) -> float | None:
    """Returns the longest time in seconds from a fault until another node was the leader, or None."""
    times = []
    for change in result.leader_changes:
        if change.elected_at is None or change.to in (None, change.from_):
            continue
        if earlier := [fault.injected_at for fault in faults if fault.injected_at < change.elected_at]:
            times.append(change.elected_at - max(earlier))
    return max(times, default=None)
