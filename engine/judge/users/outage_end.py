"""Who ended the outage: the service itself, or chaosboard by its rollback."""

import math
from dataclasses import replace

from engine.faults import FaultTrait
from engine.formats import text
from engine.judge.recording import Recording
from engine.judge.result import Fault, Result
from engine.judge.result_parts.recovery_result import ENDS_WITH_BACKLOG
from engine.judge.users.words import fault_of, words_of

START, ROLLBACK, SERVICE = "start", "rollback", "service"
SAME_MOMENT = 0.5  # seconds


def with_outage_end(run: Recording, result: Result) -> Result:
    """Returns the result with `outage_ended_by`, `service_recovery_time` and `outage_end_text`."""
    recovery = result.user_recovery
    back, took = recovery.recovered_at, recovery.time_to_recover_from_injected
    begun = [fault for fault in result.faults if back is None or fault.injected_at < back]
    if not begun or (fault := begun[-1]).healing_at is None:
        return result
    ended = fault.ended_at or fault.healing_at + fault.own_wait
    words = _start_in_words(run, result, fault, ended) if fault.started_by_rollback else ""
    if back is None or took is None or recovery.in_doubt or recovery.at_least:
        return replace(result, outage_end_text=words)
    rollback = fault.healing_at + fault.own_wait
    was_out = back >= rollback and any(
        fault.injected_at <= (o.end or back) and o.start < rollback for o in recovery.outages
    )
    if not was_out or fault.started_by_rollback is False or _ended_with_failover(result, fault, ended):
        return replace(result, outage_ended_by=SERVICE, service_recovery_time=took, outage_end_text=words)
    if fault.has(FaultTrait.LEAVES_DOWN) and fault.started_by_rollback is None:
        return result
    rest = round(min(max(back - ended, 0.0), took), 6)
    if fault.started_by_rollback:
        return replace(result, outage_ended_by=START, service_recovery_time=rest, outage_end_text=words)
    lasted = text.seconds(ended - fault.injected_at)
    words = f"The outage lasted until chaosboard ended the fault after {lasted}"
    words += f", and {text.seconds(rest)} more." if rest >= SAME_MOMENT else "."
    return replace(result, outage_ended_by=ROLLBACK, service_recovery_time=rest, outage_end_text=words)


def mark_needed_rollbacks(run: Recording, result: Result) -> Result:
    """Marks each fault under which the users' errors or late work lasted until its rollback."""
    users = result.users
    journeys = [probe for probe in result.probes if probe.journey and users and users.source == "journeys"]
    outages = [outage for recovery in (result.user_recovery, *journeys) for outage in recovery.outages]
    periods = [(outage.start, math.inf if outage.end is None else outage.end) for outage in outages]
    periods += [(backlog.start, backlog.end) for backlog in result.backlogs]

    def was_needed(fault: Fault) -> bool:
        moves_leader = fault.has(FaultTrait.FAILS_OVER | FaultTrait.HANDS_OVER)
        if fault.healing_at is None or fault.started_by_rollback is False or moves_leader:
            return False
        # Where only some requests fail, the last ones before the rollback may succeed by chance.
        proof = run.experiment.recovery.stable / 2 if awaits_recovery(run, fault) else 0.0
        lasts_beyond = max(fault.healing_at + fault.own_wait - proof, fault.injected_at)
        begins_before = fault.healing_at - proof / 2  # a later outage may come from the rollback itself
        return any(start < begins_before and end > lasts_beyond for start, end in periods)

    faults = tuple(replace(fault, needed_rollback=was_needed(fault)) for fault in result.faults)
    return replace(result, faults=faults)


def awaits_recovery(run: Recording, fault: Fault) -> bool:
    """Returns whether the fault was to stay until users had recovered."""
    planned = fault_of(run, fault)
    return any(
        step.fault is planned and step.until and step.until.recovered for step in run.experiment.faults
    )


def _ended_with_failover(result: Result, fault: Fault, ended: float) -> bool:
    """Returns whether users waited for a new leader or for the way to it, so that the rollback did not help them."""
    if fault.has(FaultTrait.FAILS_OVER | FaultTrait.HANDS_OVER):
        return True
    if not (parts := result.outage_parts):
        return False
    elected = parts.start + parts.failover
    return elected < ended < elected + (parts.routing or 0.0)


def lasted_as_the_fault(result: Result) -> bool:
    """Returns whether the outage began with the only fault, and ended with its rollback."""
    recovery = result.user_recovery
    if result.outage_ended_by != ROLLBACK or len(result.faults) > 1 or len(recovery.outages) > 1:
        return False
    began_after = recovery.outages[0].start - result.faults[0].injected_at
    return max(began_after, result.service_recovery_time or 0.0) < _precision(result)


def service_back_with_users(result: Result) -> str:
    """Returns the service that chaosboard started again, if users recovered as soon as it answered."""
    back = result.users and result.users.recovery.recovered_at
    if result.outage_ended_by != START or not back:
        return ""
    fault = [fault for fault in result.faults if fault.injected_at < back][-1]
    nodes = (node for node in result.nodes if node.service == fault.service and node.node in fault.nodes)
    ready = max((node.recovered_at or 0.0 for node in nodes), default=0.0)
    return fault.service or result.target if abs(back - ready) < _precision(result) else ""


def _precision(result: Result) -> float:
    return SAME_MOMENT + (result.user_recovery.uncertainty or 0.0)


def _start_in_words(run: Recording, result: Result, fault: Fault, started: float) -> str:
    """Returns sentences on when chaosboard started the nodes again, and when they and users recovered."""
    _, _, name, is_singular = words_of(run, fault)
    it, they = ("it", "it") if is_singular else ("them", "they")
    after = text.seconds(started - fault.injected_at)
    if (planned := fault_of(run, fault)) and planned.allows_restart:
        words = f"Nothing restarted {name}. chaosboard started {it} after {after}"
    else:
        words = f"chaosboard kept {name} down, and started {it} after {after}"
    nodes = [n for n in result.nodes if n.broken and n.service == fault.service and n.node in fault.nodes]
    times = [node.recovered_at for node in nodes if node.recovered_at is not None and not node.in_doubt]
    if not times or len(times) < len(nodes):
        return f"{words}."
    ready, users_back = max(*times, started), result.users and result.users.recovery.recovered_at
    words += f", and {they} needed {text.seconds(ready - started)} more."
    is_exact = not (result.user_recovery.in_doubt or result.user_recovery.at_least)
    if users_back and is_exact and users_back - ready >= SAME_MOMENT:
        what = (
            "The slowest write arrived"
            if result.user_recovery.work in ENDS_WITH_BACKLOG
            else "Requests succeeded again"
        )
        words += f" {what} {text.seconds(users_back - ready)} after that."
    return words
