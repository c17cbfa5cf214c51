"""The findings of a run whose target failed over: one for the outage, and one for the writes that the store lost."""

from collections.abc import Sequence
from dataclasses import replace

from engine.assessment import advice, kinds, rules
from engine.assessment.advice import Store, outage
from engine.assessment.result import Finding
from engine.assessment.rules import About
from engine.assessment.runs import failures
from engine.assessment.runs.record import RunRecord
from engine.assessment.signs.proof import situations
from engine.formats import text
from engine.judge.clusters.single_leader import AT_ONCE
from engine.judge.headline import rank_of
from engine.judge.journey_outcomes.journey_effects import Words
from engine.judge.result_parts.journey_result import LOST
from engine.judge.result_parts.outage_result import APPLICATION, FAILOVER, ROUTING, OutageParts
from engine.target import normalize_address

HARM, LASTING_HARM = 45, 65
MAX_MARKS = 5  # in a finding
GENERAL_FIX = "Check how soon the connections to {} leave a former leader, and reach the new one."


def find_outage_cause(record: RunRecord) -> Finding | None:
    """Returns a finding for the main cause of a failover's outage that missed a limit, or None."""
    result, store = record.result, record.service()
    if not (parts := outage.split_failover_outage(result)):
        return None
    if not (
        limits := [each for each in failures.open_limits(result) if explains_limit(parts, rank_of(each))]
    ):
        return None
    delay = outage.main_delay(Store(result, store.kind), parts)
    what = "Writes stopped" if parts.application is None else "Users were out"
    sentence = f"{what} for {'' if parts.is_over else 'at least '}{text.seconds(parts.total)}"
    faults = [fault for fault in result.faults if fault.id == parts.fault]
    harm = HARM if parts.is_over else LASTING_HARM
    found = failures.build_run_finding(record, kinds.MISSED_LIMIT, delay.title, harm, sentence, faults)
    service, users = delay.advice.service or _service_to_blame(record, parts, delay), result.user_recovery
    journeys = (users.probe,) if users.journey else ()
    return replace(
        found,
        service=service,
        key=failures.key_of_problem(service, store.name, delay.title),
        text=f"{found.text} {delay.sentence}",
        fix=delay.advice.as_fix,
        library=delay.advice.library,
        general_fix=GENERAL_FIX.format(store.name) if delay.advice.library else "",
        limit=failures.limit_of(limits[0]),
        journey=journeys[0] if journeys else "",
        journeys=journeys,
    )


def explains_limit(parts: OutageParts, rank: str) -> bool:
    """Returns whether the failover's outage explains a missed limit. `rank` names the kind of limit."""
    if rank == "not recovered":
        return not parts.is_over
    return rank == "new leader" or not failures.is_own_problem(rank)


def is_part_of_loss(record: RunRecord, rank: str) -> bool:
    """Returns whether this missed limit only tells how writes were lost: the former leader still took them."""
    operations = record.result.operations
    return rank == AT_ONCE and bool(operations and operations.lost)


def _service_to_blame(record: RunRecord, parts: OutageParts, delay: outage.Delay) -> str:
    """Returns the service that must change. A balancer that is no service of its own counts as part of the store."""
    store = record.service().name
    at_address = (
        service.name
        for service in record.services
        if any(normalize_address(node.address) == normalize_address(parts.address) for node in service.nodes)
    )
    balancer = next(at_address, store) if parts.address else store
    if delay.part == FAILOVER:
        return store
    if delay.part == ROUTING or delay.advice.library:
        return balancer
    callers = (each.name for each in record.services if {store, balancer} & set(each.depends_on))
    users = record.service(record.result.user_recovery.service).name
    return next((name for name in callers if name not in (store, balancer)), users)


def is_gone(record: RunRecord, finding: Finding) -> bool:
    """Returns whether this run repeated the finding's failover without the delay that the finding is about."""
    result, store = record.result, record.service()
    if finding.label not in outage.TITLES or finding.dependency != store.name:
        return False
    if (
        not (parts := outage.split_failover_outage(result))
        or not parts.is_over
        or failures.why_milder(record, finding)
    ):
        return False
    if finding.label in outage.OF_APPLICATION:
        names = ("", *(journey.name for journey in result.journeys))
        if APPLICATION not in parts.seconds or finding.journey not in names:
            return False
    return all(
        each.title != finding.label for each in outage.avoidable_delays(Store(result, store.kind), parts)
    )


def merge_loss_findings(record: RunRecord, findings: Sequence[Finding]) -> list[Finding]:
    """Replaces the findings about writes that the store lost in a failover with one, which has the store's advice."""
    result, store = record.result, record.service()
    if not (lost := advice.lost_in_failover(result)):
        return list(findings)
    key, effects = failures.key_of_loss(record), {e.name for _, e in lost}
    of_store = [
        f
        for f in findings
        if f.is_about(About.LOSSES) and f.is_about(About.STORE) and f.service == store.name
    ]
    same = [f for f in findings if f in of_store or (f.is_about(About.LOSSES) and f.effect in effects)]
    journey, effect = lost[0]
    number = effect.lost or 0
    sentence = Words(journey.name, effect.name).lost(number, effect.acknowledged)
    harm = rules.get_rule(kinds.LOST_WRITES).harm
    own = replace(
        failures.build_run_finding(record, kinds.LOST_WRITES, "", harm, sentence, result.faults),
        key=key,
        journey=journey.name,
        journeys=tuple(dict.fromkeys(each.name for each, _ in lost)),
        effect=effect.name,
        marks=tuple(mark.mark for mark in effect.marks if mark.kind == LOST)[:MAX_MARKS],
        chart=kinds.MARKS,
        situation=situations.BUSY_FAILOVER if number < situations.SEVERAL and result.leader_changes else "",
    )
    found = next((each for each in of_store if each.step), own)  # an assessment can close that
    if result.operations and (writes := result.operations.lost):
        total = text.count(result.operations.acknowledged or 0, "acknowledged write")
        found = replace(found, text=f"{found.text} The test clients lost {writes:,} of {total}.")
    fix = advice.advise_on_loss(Store(result, store.kind, by_workload=False), alone=False).as_fix
    return [replace(found, key=key, fix=fix), *(each for each in findings if each not in same)]
