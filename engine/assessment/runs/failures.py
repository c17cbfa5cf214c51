"""Findings that follow from a run's verdict: wrong data of its workload, or a missed limit that no rule explains.

They have no step, so only their own experiment can clear them.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace

from engine import alerts
from engine.assessment import advice, kinds, rules
from engine.assessment.advice import diagnosis, remedies
from engine.assessment.finding_evidence import recorded_evidence
from engine.assessment.questions import Trait
from engine.assessment.result import Finding
from engine.assessment.runs.record import RunRecord
from engine.assessment.signs import sign
from engine.assessment.signs.call_signs import read_timeout
from engine.assessment.signs.observations import Observation, Seen
from engine.formats import text
from engine.judge import users
from engine.judge.expectations import lost_writes
from engine.judge.fault_effects.traffic_signs import host_bans
from engine.judge.headline import failed_judgements, only_lost, rank_of
from engine.judge.histories.anomalies import short_name
from engine.judge.journey_outcomes import journey_words
from engine.judge.journey_outcomes.journey_words import Fate
from engine.judge.result import Fault, Result
from engine.judge.result_parts import power_result
from engine.judge.result_parts.recovery_result import LATE
from engine.records.verdict import Judgement, Verdict

OF_ROLLBACK = ("clean", "test data", "other nodes", "leaders", host_bans.NAME, power_result.MOVED_BACK)
OF_RECOVERY = ("recovers", "recovery after rollback", "users recover", "users recover after rollback")
OF_QUEUES = ("effects", "not recovered", "new leader", "failover")  # ranks that a stopped broker may explain
OF_WORKLOAD = ("lock", "lost writes", "consistency", "staleness")
# Limits that a person sets, and that a passed run lists too.
STATED = (
    *users.LIMITS,
    "recovers",
    "availability",
    "availability during faults",
    "p99",
    "p99 during faults",
)
UNANSWERED = Trait.SILENT | Trait.FREEZES_NODE
INCONSISTENT = 75  # harm
SLOW = "Slow requests", 25
BY_RANK = {  # the title and the harm of a missed limit
    power_result.STARTS: ("No start after a power failure", 85),
    "one leader": ("Split brain", 80),
    "effects": ("Wrong data", 80),
    "not recovered": ("Failed recovery", 65),
    "nodes recovered": ("Failed restart", 45),
    "crashes": ("Crash", 60),
    "replicas": ("Replicas differ", INCONSISTENT),
    "new leader": ("Late failover", 40),
    "failover": ("No failover", 60),
    **dict.fromkeys(("users p99", "p99 during faults", "p99"), SLOW),
}
SLOW_RECOVERY = "Recovery too slow", 45
BY_IMPACT = {"down": ("Outage", 45), "errors": ("Failed requests", 35), "slower": SLOW}
WAITED = "Long waits", 35  # no request got an error, but chaosboard gave some up
# No write is known to be lost.
BY_FATE = {
    Fate.OVERDUE: ("Late writes", 35),
    Fate.STALLED: ("Stalled writes", 65),
}
CHARTS = {SLOW: kinds.LATENCY, BY_FATE[Fate.OVERDUE]: kinds.DELAY}
OTHER = "Missed limit", 20
LOOK_CLOSER = "Find the cause in the run's errors and logs, or accept the finding."
OF_BALANCER = "Check how soon the load balancer uses a node again after it has failed."
STILL_THERE = "The run still shows this finding."
OTHER_FAULT = "The run did not test the same fault."
SHORTER_FAULT = "The run's fault was shorter than the fault that revealed the problem."


def missed_by_service(result: Result) -> list[Judgement]:
    """Returns the service's failed expectations, worst first. After a chaosboard error, only wrong data counts."""
    if result.verdict is not Verdict.VIOLATED:
        return []
    is_sound = result.ending != "failed" and all(fault.state == "clean" for fault in result.faults)
    own = [each for each in failed_judgements(result) if each.name.rpartition(": ")[2] not in OF_ROLLBACK]
    own = [each for each in own if each.name not in alerts.JUDGEMENTS]  # see `alerts`
    return [each for each in own if is_sound or _is_of_workload(each, result)]


def find_wrong_data(record: RunRecord) -> Finding | None:
    """Returns the finding for the writes that the workload lost or read wrongly, if that failed the run."""
    result, store = record.result, record.service()
    if not (wrong := [each for each in missed_by_service(result) if _is_of_workload(each, result)]):
        return None
    alone = remedies.is_alone(result, [node.name for node in store.nodes])
    if (
        result.operations
        and result.operations.lost
        and (wrong[0].name == "lost writes" or only_lost(wrong[0]))
    ):
        harm, sentence = rules.get_rule(kinds.LOST_WRITES).harm, lost_writes(result.operations)
        if result.outage_parts and result.has_application:  # the application's own writes are counted apart
            sentence = sentence.replace("acknowledged", "acknowledged test", 1)
        return replace(
            build_run_finding(record, kinds.LOST_WRITES, "", harm, sentence, result.faults),
            key=key_of_loss(record),
            limit=limit_of(wrong[0]),
            fix=next(remedies.advise_on_writes(result, store.kind, alone=alone)).as_fix,
        )
    checks = (check for check in result.checks if check.counted and check.verdict is Verdict.VIOLATED)
    title = next((short_name(each) for check in checks for each in check.findings), "inconsistent data")
    sentence = text.capitalize(wrong[0].headline)
    harm = rules.get_rule(kinds.UNSAFE_LOCK).harm if result.locks else INCONSISTENT
    found = build_run_finding(record, kinds.INCONSISTENT_DATA, title, harm, sentence, result.faults)
    return replace(
        found,
        fix=remedies.advise_on_violated_checks(result, store.kind, alone=alone).as_fix,
        limit=limit_of(wrong[0]),
    )


def key_of_loss(record: RunRecord) -> str:
    """Returns the key for the writes that the target lost in this run."""
    store = record.service()
    alone = remedies.is_alone(record.result, [node.name for node in store.nodes])
    suffix = advice.suffix_of_loss(record.result, alone=alone)
    return sign.finding_key(kinds.LOST_WRITES, store.name, store.name) + suffix


def open_limits(result: Result) -> list[Judgement]:
    """Returns the missed limits that are not about the workload's data, the worst first."""
    if result.operations and result.operations.gone:  # which explains the failed writes too
        return []
    return [each for each in missed_by_service(result) if not _is_of_workload(each, result)]


def is_own_problem(rank: str) -> bool:
    """Returns whether a missed limit of this kind is a problem in itself, such as a crash or split brain."""
    return BY_RANK.get(rank, SLOW) != SLOW


def key_of_problem(service: str, dependency: str, problem: str) -> str:
    """Returns a key that no other problem has, and that is the same for each experiment."""
    return f"{kinds.MISSED_LIMIT}:{service}:{dependency}:#{problem.lower().replace(' ', '-')}"


def present_key(finding: Finding) -> str:
    """Returns the finding's key. A missed limit that is a problem in itself has one key for all experiments."""
    own_titles = {title for title, _ in (*BY_RANK.values(), *BY_FATE.values())} - {SLOW[0]}
    if finding.kind != kinds.MISSED_LIMIT or finding.label not in own_titles:
        return finding.key
    target = finding.key.split(":")[1]
    return key_of_problem(target, finding.dependency, " ".join([finding.label, *finding.fault_kinds]))


def find_missed_limit(
    record: RunRecord, known: Sequence[Finding], is_explained: Callable[[str], bool]
) -> Finding | None:
    """Returns a finding for the worst missed limit that neither `known` nor `is_explained(rank)` covers."""
    result, target = record.result, record.service()
    limits = [each for each in open_limits(result) if not is_explained(rank_of(each))]
    if has_data_finding := any(each.effect for each in known):
        limits = [each for each in limits if rank_of(each) != "effects"]
    if not limits:
        return None
    title, harm = _title_and_harm(result, rank_of(limits[0]))
    faults = [f for f in result.faults if result.users and f.id in result.users.faults] or result.faults
    nodes = [node.name for node in target.nodes]
    tips = remedies.advise_on_missed_limits(result, target.kind, nodes, with_effects=not has_data_finding)
    found = build_run_finding(record, kinds.MISSED_LIMIT, title, harm, limits[0].headline, faults)
    found = replace(found, fix=tips[0].as_fix if tips else LOOK_CLOSER)
    if rank_of(limits[0]) in STATED:
        found = replace(found, limit=limit_of(limits[0]))
    observation = next((each for each in record.observations if [each.fault] == list(faults)), None)
    is_about_users = result.impact in BY_IMPACT and (title, harm) in (
        *BY_IMPACT.values(),
        SLOW_RECOVERY,
        WAITED,
    )
    if observation and (is_about_users or not observation.has_recovered):
        found = _trace_to_caller(found, observation)
    if is_about_users and (balancer := advice.advise_on_skipped_nodes(result)):
        return replace(
            found,
            service=balancer.service,
            library=balancer.library,
            fix=balancer.words,
            general_fix=OF_BALANCER,
            missing="",
        )
    found = replace(found, key=present_key(found))
    if is_own_problem(rank := rank_of(limits[0])) and rank not in OF_QUEUES:
        return found
    return _add_broker_cause(found, result, faults)


def _add_broker_cause(finding: Finding, result: Result, faults: Sequence[Fault]) -> Finding:
    """Adds the weakness of a broker that explains the outage, or else the lag of a group that stopped."""
    if weakness := diagnosis.find_weakness(result):
        sentences = f"{finding.text} {weakness.sentence}."
        # In another run, the rule may find the same weakness. One change fixes both, so they share a key.
        key = sign.finding_key(weakness.kind, weakness.service, weakness.service)
        return replace(
            finding, key=key, label=weakness.title, text=sentences, fix=weakness.fix, library="", missing=""
        )
    lag = next(filter(None, (diagnosis.describe_lag(result, fault) for fault in faults)), "")
    return replace(finding, text=f"{finding.text} {lag}.") if lag else finding


def _title_and_harm(result: Result, rank: str) -> tuple[str, int]:
    writes = journey_words.worst(result.journeys)
    if rank == "effects" and writes and writes.fate in BY_FATE and len(writes.clauses) == 1:
        return BY_FATE[writes.fate]
    if rank not in BY_RANK and result.user_recovery.work == LATE:
        return BY_FATE[Fate.OVERDUE]
    if rank not in BY_RANK and result.impact == "errors" and _only_waited(result):
        return WAITED
    if rank not in BY_RANK and result.impact == "down" and _recovered_late(result):
        return SLOW_RECOVERY
    return BY_RANK.get(rank) or BY_IMPACT.get(result.impact, OTHER)


def _recovered_late(result: Result) -> bool:
    return any(each.name.rpartition(": ")[2] in OF_RECOVERY for each in failed_judgements(result))


def _only_waited(result: Result) -> bool:
    return bool(result.users and result.users.failed and result.users.timed_out == result.users.failed)


def why_milder(record: RunRecord, finding: Finding) -> str:
    """Returns why this run's faults were milder than those of the finding, or "" if they were not."""
    result = record.result
    tested = {fault.name for fault in result.faults if not fault.untested}
    if result.ending != "finished":
        return "The run ended early."
    if not tested.issuperset(finding.fault_kinds):
        return OTHER_FAULT
    lasted = _longest_fault(record)
    if finding.ends_early is False and any(step.until for step in record.experiment.faults):
        lasted = max(((f.healing_at or 0.0) - f.injected_at for f in result.faults), default=0.0)
    return SHORTER_FAULT if lasted < finding.fault_duration else ""


def why_not_gone(record: RunRecord, finding: Finding) -> str:
    """Returns why a later run of the same experiment doesn't close the finding, or "" if it does."""
    result = record.result
    if why := why_milder(record, finding):
        return why
    if any(no_longer_waits(observation, finding) for observation in record.observations):
        return ""
    if finding.kind in (kinds.SILENT_OUTAGE, kinds.WRONG_ALERT):
        return (
            ""
            if _meets(result, finding.limit)
            else "The run did not meet the alert expectation that this finding is about."
        )
    if finding.kind == kinds.LOST_WRITES and finding.effect:
        return _why_effect_may_be_lost(result, finding)
    if finding.kind == kinds.LOST_WRITES:
        lost = result.operations.lost if result.operations and result.operations.acknowledged else None
        if lost is None:
            return "The run did not count lost writes."
        return STILL_THERE if lost and not _meets(result, finding.limit) else ""
    if finding.kind == kinds.MISSED_LIMIT:
        if result.verdict is not Verdict.HELD:
            return "The run did not pass."
    elif {check.verdict for check in result.checks if check.counted} != {Verdict.HELD}:
        return "The run's data check did not pass."
    is_unnoticed = finding.kind == kinds.MISSED_LIMIT and finding.journey and result.impact == "unaffected"
    if finding.limit and not (_meets(result, finding.limit) or is_unnoticed):
        return "The run passed, but the limit has changed. Restore the limit, or accept the finding."
    return ""


def _why_effect_may_be_lost(result: Result, finding: Finding) -> str:
    effects = (e for journey in result.journeys if journey.name == finding.journey for e in journey.effects)
    effect = next((each for each in effects if each.name == finding.effect and each.acknowledged), None)
    if effect is None or effect.lost is None:
        return "The run did not count lost writes."
    if effect.lost or (result.operations and result.operations.lost):
        return STILL_THERE
    return "" if advice.has_failed_over(result) else "No other node took over in this run."


def no_longer_waits(observation: Observation, finding: Finding) -> bool:
    """Returns whether the finding is about a timeout, and its journey now gets an answer while the calls hang."""
    return bool(observation.traits & UNANSWERED) and any(
        finding.key == sign.finding_key(kinds.NO_TIMEOUT, observation.caller(journey), observation.dependency)
        and not (journey.under.timed_out or _kept_waiting(observation, journey))
        for journey in observation.journeys
        if journey.name == finding.journey and (journey.whole.passes or read_timeout(observation))
    )


def limit_of(judgement: Judgement) -> str:
    """Returns the limit's name and value, without the name of its service, which may change."""
    return f"{judgement.name.rpartition(': ')[2]} {judgement.expected}"


def _meets(result: Result, limit: str) -> bool:
    judged = (*result.expectations, *result.checks)
    return {each.verdict for each in judged if limit_of(each) == limit} == {Verdict.HELD}


def _longest_fault(record: RunRecord) -> float:
    return max((step.duration for step in record.experiment.faults), default=0.0)


def _is_of_workload(judgement: Judgement, result: Result) -> bool:
    return judgement in result.checks or rank_of(judgement) in OF_WORKLOAD


def build_run_finding(
    record: RunRecord, kind: str, title: str, harm: int, sentence: str, faults: Sequence[Fault]
) -> Finding:
    """Builds a finding of an ordinary run, and ends its sentence with words for the faults."""
    target, calls = record.service().name, {each.fault: each.to for each in record.result.calls}
    clauses = {
        users.fault_words(f.name, hit.name, f.nodes, len(hit.nodes), calls.get(f.id, "")).clause
        for f in faults
        for hit in [record.service(f.service)]
    }
    if kind == kinds.LOST_WRITES and record.result.outage_parts and record.result.has_application:
        clauses = {users.as_after(clause) for clause in clauses}
    when = [f"during {len(faults)} faults"] if len(clauses) > 1 else clauses
    services = {fault.service or target for fault in faults}
    service = services.pop() if len(services) == 1 and kind == kinds.MISSED_LIMIT else target
    return Finding(
        kind=kind,
        service=service,
        dependency=service,
        journey="",
        text=" ".join([sentence.removesuffix("."), *when]) + ".",
        run=record.run,
        key=f"{kind}:{target}:#{record.experiment_id}",
        fault=faults[0].id if faults else "",
        affected=record.service(record.result.user_recovery.service).name,
        harm=harm,
        severity=kinds.severity(harm),
        chart=CHARTS.get((title, harm), kinds.AVAILABILITY),
        runs=(record.run,),
        fault_duration=_longest_fault(record),
        label=text.capitalize(title),
        fault_kinds=tuple(dict.fromkeys(fault.name for fault in faults)),
    )


def _trace_to_caller(finding: Finding, observation: Observation) -> Finding:
    """Blames the finding on the service whose calls met the fault, and adds its evidence and fix."""
    journey, name = sign.worst_first(observation.journeys)[0], observation.dependency
    is_failover = observation.has(Trait.ENDS_NODE) and observation.has_recovered
    caller = name if is_failover else observation.caller(journey)
    finding = replace(
        finding, service=caller, dependency=name, journey=journey.name, journeys=(journey.name,)
    )
    if is_failover and len(observation.fault.nodes) == 1:
        found = _add_evidence_like(finding, observation, kinds.SINGLE_POINT)
        label = "Slow calls" if _only_waited(observation.result) else "Failed calls"
        return found if found.service == name else replace(found, label=label)
    if caller == name or not observation.has_recovered:
        return _add_evidence_like(finding, observation)
    if _kept_waiting(observation, journey):
        fix = rules.get_rule(kinds.NO_TIMEOUT).fix.format(service=caller, dependency=name)
        # Only a longer fault proves that there is no timeout at all. The same change fixes both, so they share a key.
        finding = replace(
            finding, label="Hanging calls", fix=fix, key=sign.finding_key(kinds.NO_TIMEOUT, caller, name)
        )
        return _add_evidence_like(finding, observation, kinds.NO_TIMEOUT)
    if (
        observation.result.impact == "slower"
        or observation.traits == Trait.WAITS
        or _only_waited(observation.result)
    ):
        return _add_evidence_like(replace(finding, label="Slow calls"), observation)
    fix = f"Make {caller} answer without {name}, or use another node. If neither is possible, accept the finding."
    like = "" if observation.has(Trait.WAITS) else kinds.HARD_DEPENDENCY
    return _add_evidence_like(replace(finding, label="Failed calls", fix=fix), observation, like)


def _add_evidence_like(finding: Finding, observation: Observation, like: str = "") -> Finding:
    """Adds the run's evidence, and the library fixes of the kind of finding that `like` names."""
    found = recorded_evidence.add_evidence(replace(finding, kind=like or finding.kind), [observation])
    return replace(found, kind=finding.kind, missing=found.missing if like else "")


def _kept_waiting(observation: Observation, journey: Seen) -> bool:
    """Returns whether calls got no answer, and the caller outwaited its users or half the fault."""
    if not observation.traits & UNANSWERED:
        return False
    if calls := observation.calls:
        return not calls.gave_up and 2 * (calls.waiting_for or 0.0) > observation.duration
    return bool(journey.under.timed_out) or 2 * (journey.under.longest or 0.0) > observation.duration
