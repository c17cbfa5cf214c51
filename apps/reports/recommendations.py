"""What to try next, by rules from a result alone. Pure: the same result gives the same advice."""

from collections.abc import Collection, Iterator
from dataclasses import dataclass

from engine import kinds, text
from engine.experiment.compatibility import why_not_compatible
from engine.judge._users import LIMITS as USER_LIMITS
from engine.judge._users import slow_above
from engine.judge.cluster_limits import NEW_LEADER
from engine.judge.headline import only_lost
from engine.judge.result import Load, Result
from engine.judge.single_leader import AT_ONCE
from engine.kinds import Finding, Remedy
from engine.verdict import Verdict
from engine.workloads import REGISTRY as WORKLOADS

SHOWN = 5
LONG_WAIT = 0.9  # seconds: just below the usual timeout of a check
MAX_ENTRY_LAG = 2.0  # seconds
WANTED = ("kill", "pause", "partition", "latency")  # what every service should be tested with
TRIES = {
    "kill": "Try a kill to test a crash.",
    "pause": "Try a pause to test a node that hangs.",
    "partition": "Try a network partition to test for split brain.",
    "latency": "Try latency to test a slow network.",
}
USUAL: dict[Finding, Remedy] = {  # where the kind of service has no advice of its own
    "failover": Remedy("Acknowledge writes only after enough nodes have them."),
    "crash": Remedy("Acknowledge writes only after they are on disk."),
    "anomaly": Remedy("Read from the leader only, or use linearizable reads."),
    "slow-failover": Remedy("Try shorter failure-detection timeouts."),
    "no-recovery": Remedy("Restart the affected nodes and check what blocks failover."),
}


@dataclass(frozen=True)
class Advice:
    """`code` is a setting to change, `fault` a kind of harm to try. `assess` recommends an assessment."""

    words: str
    code: str = ""
    fault: str = ""
    assess: bool = False


TRY_MORE = Advice("All expectations passed. Try a longer fault, more nodes or more load.")


def advice(
    result: Result,
    kind: str,
    tested: Collection[str],
    supported: Collection[str] | None = None,
    nodes: Collection[str] = (),
    entry: str = "",
) -> list[Advice]:
    """`tested` are the faults that runs of this service have had; `supported` those it can have, None: any.

    `nodes` are all of the service, so that nobody is told to fail over where no other node could take over.
    `entry` is the service whose assessment would try the other faults.
    """
    single = len(nodes) == 1
    alone = single or any(
        nodes and set(fault.nodes) >= set(nodes) for fault in result.faults if not fault.service
    )
    tips = [
        *_ending(result),
        *_effects(result),
        *_writes(result, kind, alone=alone),
        *_users(result, kind, single=single),
        *_recovery(result, kind, single=single, alone=alone),
        *_entry(result),
        *_load(result.load),
        *_workload(result, kind),
    ]
    wanted = [fault for fault in WANTED if not (single and fault == "partition")]
    untested = [f for f in wanted if f not in tested and (supported is None or f in supported)]
    if untested and entry:
        words = f"Assess {entry} to test each dependency while it is down, hanging, slow or failing."
        tips.append(Advice(words, assess=True))
    else:
        tips += [Advice(TRIES[fault], fault=fault) for fault in untested]
    if not tips and result.verdict is not Verdict.HELD and result.evidence:
        return [Advice("Fix the cause above and run the experiment again.")]
    return tips[:SHOWN] or [TRY_MORE]


def _remedy(result: Result, kind: str, finding: Finding) -> Remedy:
    facts, versions = kinds.of(kind), " ".join(result.versions.target.values() if result.versions else ())
    special = [remedies for word, remedies in facts.advice_with.items() if word in versions]
    return next(remedies[finding] for remedies in (*special, facts.advice, USUAL) if finding in remedies)


def _ending(result: Result) -> Iterator[Advice]:
    faults_left = not result.evidence or any(fault.state != "clean" for fault in result.faults)
    if result.clean is False and faults_left:
        yield Advice("Rollback not verified. Check the active faults first.")
    elif result.clean is False:
        yield Advice("The service is not as before the run. Repair it before the next one.")
    if any(fault.untested for fault in result.faults):
        yield Advice(
            "A fault did not take effect. Check its nodes and parameters, and that traffic reaches it."
        )
    if any(
        judgement.name == AT_ONCE and judgement.verdict is Verdict.VIOLATED
        for judgement in result.expectations
    ):
        yield Advice(
            "Fence the former leader, so that it stops accepting writes before a new leader is elected."
        )
    if not result.started:
        yield Advice("Fix the cause above and run the experiment again.")
    elif result.ending == "failed":
        yield Advice("The run had an error. Fix the cause and run it again.")
    elif result.ending in ("aborted", "halted"):
        yield Advice("The run stopped early. Run it again to get a verdict.")


def _effects(result: Result) -> Iterator[Advice]:
    effects = [effect for journey in result.journeys for effect in journey.effects]
    if any(effect.duplicated for effect in effects):
        yield Advice(
            "Make retries safe: send the same idempotency key with each attempt, and check it on arrival."
        )
    if any(effect.partial for effect in effects):
        yield Advice(
            "Store a pending record before you call another party, or undo the call when the rest fails."
        )
    if any(effect.lost and effect.verdict is Verdict.VIOLATED for effect in effects):
        yield Advice(
            "Acknowledge a request only after it is stored durably, and a job only after it is done."
        )


def _counts_lost_writes(result: Result, kind: str) -> bool:
    first = result.checks[0].name if result.checks else ""
    own = WORKLOADS.get(kinds.of(kind).workload).checkers
    return first in own or any(
        workload.tells_lost and workload.checkers[0] == first for _, workload in WORKLOADS
    )


def _writes(result: Result, kind: str, *, alone: bool) -> Iterator[Advice]:
    operations = result.operations
    if operations is None or not operations.acknowledged:
        pass  # nothing was written
    elif operations.lost and (alone or (result.leadership and not _failed_over(result))):
        yield Advice(*_remedy(result, kind, "crash"))
    elif operations.lost:
        yield Advice(*_remedy(result, kind, "failover"))
    elif operations.lost is None and result.ending == "finished" and _counts_lost_writes(result, kind):
        yield Advice(
            "Lost writes not checked: the service did not respond in time. Increase the recovery timeout."
        )
    violated = [
        check for check in result.checks if check.verdict is Verdict.VIOLATED and not only_lost(check)
    ]
    # A kind's own advice, such as an isolation level, also fits findings without a story.
    if any(check.stories or "anomaly" in kinds.of(kind).advice for check in violated):
        yield Advice(*_remedy(result, kind, "anomaly"))


def _failed_over(result: Result) -> bool:
    return any(change.to not in (None, change.from_) for change in result.leader_changes)


def _users(result: Result, kind: str, *, single: bool) -> Iterator[Advice]:
    """Says how to keep from users the fault that affected them most."""
    if not (users := result.users) or not users.faults:
        return
    if users.source == "target" and not any(
        judgement.name in USER_LIMITS for judgement in result.expectations
    ):
        return  # `_recovery` has the advice for the target's own limits
    fault = next(fault for fault in result.faults if fault.id == users.faults[0])
    called = next((calls.to for calls in result.calls if calls.fault == fault.id), fault.service)
    service = called or result.target
    is_behind = bool(called or users.recovery.service)
    if users.recovery.broken and users.recovery.time_to_recover_from_injected is None:
        return
    if result.impact == "slower" and is_behind:
        yield Advice(
            f"Requests wait for {service}. If that is too slow, give its callers a timeout "
            "and a fallback, such as another node or an earlier answer."
        )
    elif result.impact == "slower":
        yield Advice(f"Users call {service} directly. Put a balancer in front that avoids slow nodes.")
    elif is_behind and users.p99 and users.p99 >= max(LONG_WAIT, slow_above(users.usual_p99 or 0.0)):
        yield Advice(
            f"Requests hung while they waited for {service}. "
            "Set a shorter timeout on these calls, then use another node or answer without it."
        )
    elif called:
        yield Advice(
            f"Requests fail without {service}. Handle its errors, and answer without it where you can."
        )
    elif single:
        yield Advice(
            f"Requests fail without {service}, which has one node. Add a second node that takes over."
        )
    elif _failed_over(result):
        words, setting = _remedy(result, kind, "slow-failover")
        yield Advice(f"Requests failed during the failover of {service}. {words}", setting)
    elif result.leadership:
        yield Advice(
            f"No other node of {service} took over. Set up automatic failover, or answer without it."
        )
    else:
        yield Advice(f"Requests to {service} failed. Let its callers retry on another node.")


def _recovery(result: Result, kind: str, *, single: bool, alone: bool) -> Iterator[Advice]:
    recovery = result.recovery
    subject = recovery.probe if recovery.journey else recovery.service
    own = f"{subject}: " if subject else ""
    replaced = not alone and bool(result.leader_changes)
    violated = {e.name.removeprefix(own) for e in result.expectations if e.verdict is Verdict.VIOLATED}
    detect, took = recovery.time_to_detect, recovery.time_to_recover_from_injected
    is_other = recovery.probe != result.user_recovery.probe  # then the run has another recovery time
    slow = f"Recovery {f'of {subject or result.target} ' if is_other else ''}took {text.seconds(took)}"
    if "recovers" in violated and took is None and recovery.journey:
        yield Advice(f"Journey {subject} did not recover. Check that its clients replace broken connections.")
    elif "recovers" in violated and took is None:
        words, setting = _remedy(result, kind, "no-recovery")
        yield Advice(f"The service did not recover on its own. {words}", setting)
    elif "recovers" in violated and single:
        yield Advice(f"{slow}. Speed up the restart, or add a node for failover.")
    elif "recovers" in violated and replaced:
        words, setting = _remedy(result, kind, "slow-failover")
        yield Advice(f"{slow}. {words}", setting)
    elif "recovers" in violated:
        yield Advice(f"{slow}, and no other node took over.")
    elif NEW_LEADER in violated and not alone:
        words, setting = _remedy(result, kind, "slow-failover")
        yield Advice(f"No new leader took over in time. {words}", setting)
    elif replaced and took and detect is not None and took > 4 * max(detect, 0.25) and recovery.broken:
        yield Advice(
            f"Detected after {text.seconds(detect)}, recovered after {text.seconds(took)}. Speed up the failover."
        )
    if "availability" in violated and not alone:
        yield Advice("Let clients retry on another node to hide most of the outage.")


def _entry(result: Result) -> Iterator[Advice]:
    """Where clients waited for the entry address long after the new leader was there."""
    outages = [o for probe in result.probes if probe.entry and not probe.service for o in probe.outages]
    elected = [change.elected_at for change in result.leader_changes if change.elected_at is not None]
    lags = (o.end - at for o in outages for at in elected if o.end is not None and o.start <= at <= o.end)
    if (lag := max(lags, default=0.0)) >= MAX_ENTRY_LAG:
        words = (
            f"The entry address found the new leader {text.seconds(lag)} late. Check the nodes more often."
        )
        yield Advice(words, "HAProxy: default-server inter 1s fall 2 rise 1")


def _load(load: Load | None) -> Iterator[Advice]:
    nodes = load.balanced if load else ()
    shares = [node.after_share for node in nodes if node.after_share is not None]
    if len(shares) > 1 and max(shares) > 0.9 and any(node.before and not node.after for node in nodes):
        yield Advice("One node serves nearly all requests after rollback. Check client rebalancing.")


def _workload(result: Result, kind: str) -> Iterator[Advice]:
    keeps_data = not why_not_compatible(kinds.of(kind).workload, kind)
    if (
        keeps_data
        and result.ending == "finished"
        and not (result.operations or result.journeys)
        and result.faults
    ):
        yield Advice("No workload ran. Add one to check for lost data.")
