"""What usually helps against the failures in a result, where no rule knows their cause.

Each advice begins with what to do, since lists show only its first sentence.
"""

from collections.abc import Collection, Iterator

from engine import kinds, managers
from engine.alerts import ALERT
from engine.assessment import rules
from engine.assessment.advice import causes, diagnosis, outage
from engine.assessment.advice.advice import Advice
from engine.assessment.advice.balancers import advise_on_skipped_nodes
from engine.assessment.advice.causes import has_failed_over
from engine.assessment.advice.choice import Store
from engine.assessment.advice.locks import advise_on_lock
from engine.assessment.kinds import DUPLICATE_EFFECT, PARTIAL_EFFECT
from engine.assessment.signs.proof import roles
from engine.faults import FaultTrait
from engine.formats import text
from engine.judge.clusters.cluster_limits import NEW_LEADER
from engine.judge.clusters.single_leader import AT_ONCE
from engine.judge.headline import only_lost
from engine.judge.result import Fault, Result
from engine.judge.result_parts import power_result
from engine.judge.result_parts.cluster_result import Takeover
from engine.judge.result_parts.recovery_result import LATE
from engine.judge.users import LIMITS as USER_LIMITS
from engine.judge.users import slow_above
from engine.records.verdict import Verdict
from engine.target import WORKER
from engine.workloads import REGISTRY as WORKLOADS

LONG_WAIT = 0.9  # seconds: just below the usual timeout of a check
MAKES_WAIT = FaultTrait.NO_ANSWER | FaultTrait.SLOWS | FaultTrait.ONLY_DELAYS


def advise_on_run(result: Result, kind: str, nodes: Collection[str]) -> list[Advice]:
    """Returns all advice on a run's failures, without repeats. `kind` and `nodes` are the target's."""
    writes = advise_on_writes(result, kind, alone=is_alone(result, nodes))
    first = (
        [*writes, *_advise_on_leaders(result, kind)]
        if result.locks
        else [*_advise_on_leaders(result, kind), *writes]
    )
    return list(dict.fromkeys([*first, *advise_on_missed_limits(result, kind, nodes)]))


def advise_on_missed_limits(
    result: Result, kind: str, nodes: Collection[str], *, with_effects: bool = True
) -> list[Advice]:
    """Advises on the expectations that a run missed. `with_effects` includes what data checks found."""
    single = len(nodes) == 1
    missed = {each.name for each in result.expectations if each.verdict is Verdict.VIOLATED}
    if missed <= {ALERT} and any(each.name == ALERT for each in result.expectations):
        return []  # an alert test causes its outage on purpose
    if power_result.STARTS in missed:
        return [causes.NO_START]
    of_data = [*_advise_on_leaders(result, kind), *_advise_on_replicas(result, kind)]
    of_data += _advise_on_effects(result, kind) if with_effects else []
    if missed and (weakness := diagnosis.find_weakness(result)):
        return [Advice(weakness.fix), *of_data]
    if parts := outage.split_failover_outage(result):
        delay = outage.main_delay(Store(result, kind), parts)
        is_worth_saying = delay.title != outage.UNAVOIDABLE or bool(missed)
        return [*of_data, delay.advice.followed_by(delay.sentence)] if is_worth_saying else of_data
    return [
        *of_data,
        *filter(None, [advise_on_skipped_nodes(result)]),
        *_advise_on_user_impact(result, kind, single=single),
        *_advise_on_recovery(result, kind, single=single, alone=is_alone(result, nodes)),
    ]


def is_alone(result: Result, nodes: Collection[str]) -> bool:
    """Returns whether no other node of the target could take over."""
    if result.cluster and any(map(_is_during_fault, result.cluster.takeovers)):
        return False  # a partition lists the nodes of both sides
    return len(nodes) == 1 or any(
        nodes and set(f.nodes) >= set(nodes) for f in result.faults if not f.service
    )


def _is_during_fault(takeover: Takeover) -> bool:
    return takeover.took_writes or (takeover.after is not None and takeover.after <= takeover.fault_lasted)


def advise_on_violated_checks(result: Result, kind: str, *, alone: bool) -> Advice:
    """Advises on a violated consistency check. Lost writes come first, since they also make reads wrong."""
    if result.locks:
        return advise_on_lock(Store(result, kind), alone=alone)
    if result.operations and result.operations.lost:
        return causes.advise_on_loss(Store(result, kind), alone=alone)
    checks = (check for check in result.checks if check.verdict is Verdict.VIOLATED)
    return causes.advise_on_anomaly(
        Store(result, kind), [each for check in checks for each in check.findings]
    )


def _advise_on_leaders(result: Result, kind: str) -> Iterator[Advice]:
    if any(fault.demoted for fault in result.faults if not fault.service):
        yield Advice(managers.usual(kind).demotion_fix)
    elif any(
        judgement.name == AT_ONCE and judgement.verdict is Verdict.VIOLATED
        for judgement in result.expectations
    ):
        yield Advice(
            "Fence the former leader, so that it stops accepting writes before a new leader is elected."
        )


def _advise_on_replicas(result: Result, kind: str) -> Iterator[Advice]:
    if any(each.at is None for each in result.catch_ups):
        yield Store(result, kind).advice("catch-up")
    if differing := result.cluster.replicas_that("differs") if result.cluster else []:
        yield Advice(
            f"Rebuild the data of {text.join(differing)} from another node. "
            "If a replica with different data becomes the leader, writes can be lost permanently."
        )


def _advise_on_effects(result: Result, kind: str) -> Iterator[Advice]:
    effects = [effect for journey in result.journeys for effect in journey.effects]
    if any(effect.duplicated for effect in effects):
        yield Advice(rules.get_rule(DUPLICATE_EFFECT).fix)
    if halves := [each for each in result.journeys if any(effect.partial for effect in each.effects)]:
        yield Advice(rules.get_rule(PARTIAL_EFFECT).fix.format(service=halves[0].service or result.target))
    if any(effect.stalled for effect in effects):
        fix = _fix_for_dead_consumer(result, kind) or (
            "Check that the workers have resumed, "
            "and shorten the time after which the queue hands out a dead worker's jobs again."
        )
        yield Advice(f"The missing work may still be queued. {fix}")
    if not any(effect.certainly_lost and effect.verdict is Verdict.VIOLATED for effect in effects):
        return
    if power_result.had_power_failure(result) and not any(fault.service for fault in result.faults):
        yield causes.advise_on_unsynced_writes(Store(result, kind, by_workload=False))
    elif causes.lost_in_failover(result):
        if not (result.operations and result.operations.lost):  # else `advise_on_writes` has this advice
            yield causes.advise_on_loss(Store(result, kind, by_workload=False), alone=False)
    else:
        yield Advice(
            "Acknowledge a request only after it is stored durably, and a job only after it is done."
        )


def _counts_lost_writes(result: Result, kind: str) -> bool:
    first = result.checks[0].name if result.checks else ""
    own = WORKLOADS.get(kinds.facts_of(kind).workload).checkers
    return first in own or any(
        workload.tells_lost and workload.checkers[0] == first for _, workload in WORKLOADS
    )


def advise_on_writes(result: Result, kind: str, *, alone: bool) -> Iterator[Advice]:
    operations = result.operations
    if operations is None or not operations.acknowledged or power_result.restored_nodes(result.faults):
        pass  # nothing was written, or the loss is not the store's
    elif deleted := causes.advise_on_deleted_data(result):
        yield deleted
    elif operations.lost:
        yield causes.advise_on_loss(Store(result, kind), alone=alone)
    elif operations.lost is None and result.ending == "finished" and _counts_lost_writes(result, kind):
        yield Advice(
            "Lost writes not checked: the service did not respond in time. Increase the recovery timeout."
        )
    violated = [
        check for check in result.checks if check.verdict is Verdict.VIOLATED and not only_lost(check)
    ]
    # A kind's own advice, such as an isolation level, also fits findings without a story.
    if any(check.stories or _has_advice_on_anomalies(kind) for check in violated):
        yield advise_on_violated_checks(result, kind, alone=alone)


def _has_advice_on_anomalies(kind: str) -> bool:
    facts = kinds.facts_of(kind)
    findings = {*facts.advice, *(finding for each in facts.safeguards for finding in each.against)}
    return not findings.isdisjoint({"anomaly", "isolation"})


def _advise_on_failover_time(result: Result, kind: str) -> Advice:
    took = result.user_recovery.time_to_recover_from_injected
    return causes.advise_on_slow_failover(Store(result, kind), result.faults, took)


def _advise_on_user_impact(result: Result, kind: str, *, single: bool) -> Iterator[Advice]:
    """Yields advice on how to shield users from the fault that affected them most."""
    if not (users := result.users) or not users.faults:
        return
    if users.source in ("target", "workload") and not any(
        judgement.name in USER_LIMITS for judgement in result.expectations
    ):
        return  # `_advise_on_recovery` has the advice for the target's own limits
    fault = next(fault for fault in result.faults if fault.id == users.faults[0])
    called = next((calls.to for calls in result.calls if calls.fault == fault.id), fault.service)
    service = called or result.target
    is_behind = bool(called or users.recovery.service)
    wait = users.p99_wait or users.p99 or 0.0  # earlier releases stored it as `p99`
    if users.recovery.broken and users.recovery.time_to_recover_from_injected is None:
        return
    if users.recovery.work == LATE:
        yield _advise_on_late_work(result, fault, service, kind)
        return
    has_hung = fault.has(MAKES_WAIT) and not fault.has(FaultTrait.ENDS_NODE)
    if result.impact == "slower" and fault.has(FaultTrait.ENDS_NODE):
        if result.verdict is Verdict.VIOLATED:
            yield Advice(
                f"Check what requests waited for while {service} restarted, such as a retry or a busy node."
            )
    elif result.impact == "slower" and is_behind and fault.has(FaultTrait.NO_ANSWER):
        if result.verdict is Verdict.VIOLATED:
            yield Advice(f"Set a shorter timeout on the calls to {service}, or add a circuit breaker.")
    elif result.impact == "slower" and is_behind:
        yield Advice(
            f"Set a timeout on the calls to {service}, so that callers wait less. "
            "After a timeout, a read can fall back to another node or to cached data. "
            "A write must fail clearly, or be repeated with an idempotency key."
        )
    elif result.impact == "slower":
        yield Advice(f"Put a balancer that avoids slow nodes in front of {service}.")
    elif is_behind and users.timed_out > users.errors:
        yield Advice(
            f"Limit how long requests wait for {service}, so that users get an answer or a clear error. "
            "If a longer wait is acceptable, raise the timeout of the journey or check."
        )
    elif is_behind and has_hung and wait >= max(LONG_WAIT, slow_above(users.usual_p99 or 0.0)):
        yield Advice(
            f"Set a shorter timeout on the calls to {service}. "
            "When a call times out, try another node or respond without the result."
        )
    elif called:
        yield Advice(f"Handle the errors of {service}, and answer without it where you can.")
    elif single:
        yield Advice(f"Add a second node to {service} that can take over.")
    elif has_failed_over(result):
        yield _advise_on_failover_time(result, kind)
    elif result.leadership:
        yield _advise_on_missing_takeover(result, kind)
    else:
        yield Advice(f"Let the callers of {service} retry on another node.")


def _advise_on_late_work(result: Result, fault: Fault, service: str, kind: str) -> Advice:
    """Advises on accepted work that waited for a slow worker, a failover, or the end of the fault."""
    recovery = result.user_recovery
    after = recovery.time_to_recover_from_healed or 0.0
    if 2 * after > (recovery.time_to_recover_from_injected or 0.0):
        fix = _fix_for_dead_consumer(result, kind)
        if not fix and kind == WORKER and not fault.service and fault.has(FaultTrait.ENDS_NODE):
            return Advice(  # that a worker's process runs does not show that it takes jobs
                f"Run another node of {service} that can take over, or make it start faster. "
                "If it starts quickly, check after what time the queue hands out a dead worker's jobs again. "
                f"Accepted work still waited {text.seconds(after)} after the rollback."
            )
        fix = fix or (
            "Check how soon the workers reconnect, and after what time the queue hands out a dead worker's jobs again."
        )
        return Advice(f"{fix} Accepted work still waited {text.seconds(after)} after {service} was back.")
    others = {view.node for view in result.leadership}.difference(fault.nodes)
    if others and not fault.service and fault.has(FaultTrait.ENDS_NODE | FaultTrait.NO_ANSWER):
        return (
            _advise_on_failover_time(result, kind)
            if has_failed_over(result)
            else _advise_on_missing_takeover(result, kind)
        )
    restart = f", or have a supervisor restart {service}" if fault.started_by_rollback else ""
    return Advice(f"Accepted work waited for {service}. Run another node that can take over{restart}.")


def _fix_for_dead_consumer(result: Result, kind: str) -> str:
    """Returns the broker's fix for work that stalled when a fault ended the target worker, or ""."""
    endings = (fault for fault in result.faults if not fault.service and fault.has(FaultTrait.ENDS_NODE))
    fixes = (diagnosis.advise_on_dead_consumer(result, fault) for fault in endings)
    return next(filter(None, fixes), "") if kind == WORKER else ""


def _advise_on_missing_takeover(result: Result, kind: str) -> Advice:
    """Advises when no node took over. A failover may be set up, and only take longer than the fault."""
    advice = _advise_on_failover_time(result, kind)
    if not advice.changes:
        setting = managers.stock_failover(kind).setting
        is_unread = not (result.settings or managers.is_of_one_setup(kind, setting))
        unread = setting if is_unread else ""
        question = f"whether {unread} can be lower" if unread else "what delayed it"
        advice = Advice(f"Check that automatic failover is set up, and {question}.")
    has_hit_leader = any(roles.LEADER in roles.roles_hit(result, fault, (), kind) for fault in result.faults)
    return advice.followed_by("No other node took over in time.") if has_hit_leader else advice


def _advise_on_recovery(result: Result, kind: str, *, single: bool, alone: bool) -> Iterator[Advice]:
    recovery = result.recovery
    subject = recovery.probe if recovery.journey else recovery.service
    own = f"{subject}: " if subject else ""
    replaced = not alone and bool(result.leader_changes)
    violated = {e.name.removeprefix(own) for e in result.expectations if e.verdict is Verdict.VIOLATED}
    detect, took = recovery.time_to_detect, recovery.time_to_recover_from_injected
    if "recovers" in violated and took is None and recovery.journey:
        yield Advice(
            f"Check that your clients replace broken connections. Journey {subject} did not recover."
        )
    elif "recovers" in violated and took is None:
        yield Store(result, kind).advice("no-recovery").followed_by("The service did not recover on its own.")
    elif "recovers" in violated and single:
        yield Advice("Speed up the restart, or add a node for failover.")
    elif "recovers" in violated and replaced:
        yield _advise_on_failover_time(result, kind)
    elif "recovers" in violated and result.leadership and not alone:
        yield _advise_on_missing_takeover(result, kind)
    elif "recovers" in violated:
        yield Advice("Let another node take over, or restart sooner.")
    elif NEW_LEADER in violated and not single:
        yield (
            _advise_on_failover_time(result, kind)
            if has_failed_over(result)
            else _advise_on_missing_takeover(result, kind)
        )
    elif replaced and took and detect is not None and took > 4 * max(detect, 0.25) and recovery.broken:
        advice = _advise_on_failover_time(result, kind)
        yield advice if advice.changes else Advice("For a shorter outage, check what delays the failover.")
    if "availability" in violated and not alone:
        yield Advice("Let clients retry on another node to hide most of the outage.")
