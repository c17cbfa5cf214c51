"""Words the result of a run as one sentence, which names the worst that happened to users or their data."""

from collections.abc import Sequence
from dataclasses import replace

from engine import alerts
from engine.formats import text
from engine.judge import users
from engine.judge._passed_headline import passed_headline
from engine.judge.clusters import analysis
from engine.judge.expectations import NOT_RECOVERED, lost_writes
from engine.judge.histories import locks
from engine.judge.histories.anomalies import plain_headline
from engine.judge.journey_outcomes import journey_words
from engine.judge.journey_outcomes.journey_effects import is_of_effect, repeated_judgements
from engine.judge.recording import Recording
from engine.judge.result import (
    HEADLINE_LENGTH,
    Operations,
    Recovery,
    Result,
    beyond_headline,
    first_sentence,
    not_started,
)
from engine.judge.result_parts import alert_result, power_result
from engine.judge.result_parts.fault_result import join_parts
from engine.records.causes import Cause, aborts, cause_of
from engine.records.verdict import Judgement, Verdict

OTHER = "other"
CLUSTER_LENGTH = 120  # characters at most: the headline of a cluster has a second sentence
RANKS = (  # the kinds of failure, the worst first; OTHER stands for all that are not named
    "clean",
    power_result.MOVED_BACK,
    "host not blocked",
    power_result.STARTS,
    "effects",
    "lock",
    "lost writes",
    "leaders",
    "one leader",
    analysis.REPLICAS,
    "consistency",
    "staleness",
    "other nodes",
    "not recovered",
    "nodes recovered",
    "nodes caught up",
    "crashes",
    "new leader",
    "failover",
    *alerts.JUDGEMENTS,
    *users.LIMITS,
    "recovers",
    "writes resume",
    "gives up",
    "calls per pass",
    "responsive",
    "availability during faults",
    "availability",
    OTHER,
    "steady state",
    "p99 during faults",
    "p99",
    "detects",
    "test data",
)
CHECKED = {  # what each checker tests
    "linearizable": "Linearizability",
    "sequential": "Sequential consistency",
    "sessions": "Session consistency",
    "versions": "Version order",
    "staleness": "Staleness",
    "list-append": "Isolation",
    "rw-register": "Isolation",
    "set": "Lost writes",
    "bank": "Totals",
    "counter": "Counts",
    "lock": "Lock",
    "queue": "Queue order",
    "at-least-once": "Lost writes",
}
Reason = tuple[str, str]  # one of RANKS, and its text


def headline(
    run: Recording,
    recovery: Recovery,
    operations: Operations | None,
    expected: Sequence[Judgement],
    checks: Sequence[Judgement],
    verdict: Verdict,
    ending: str,
    ending_reason: str,
    met: Result | None = None,
) -> str:
    """Returns the sentence that explains the verdict of a run.

    `recovery` is that of the worst affected service, and `ending_reason` says why the run ended early. `met` is the
    result so far, with the impact on users and the journeys.
    """
    met = met or Result()
    counted = [check for check in checks if check.counted]
    if verdict is Verdict.VIOLATED:
        violations, suffix = _violations(run, operations, expected, counted), _early_end_suffix(run, ending)
        if met.locks and violations[0][0] == "lock":
            return _first_that_fits(
                locks.failed_headlines(run, met, met.locks, checks[0]), suffix, CLUSTER_LENGTH
            )
        if sentences := _failed_workload_headlines(run, met, operations, [rank for rank, _ in violations]):
            return _first_that_fits(sentences, suffix, CLUSTER_LENGTH)
        return _failed_headline(run, met, violations, suffix)
    if ending != "finished":
        return _early_end_headline(run, ending, ending_reason)
    if verdict is Verdict.UNKNOWN:
        return _first_that_fits(
            [_inconclusive_headline(expected, counted)],
            length=CLUSTER_LENGTH if met.cluster else HEADLINE_LENGTH,
        )
    if met.locks and _leads_with_lock(met, counted):
        line = _first_that_fits(locks.passed_headlines(run, met, met.locks), length=CLUSTER_LENGTH)
    elif met.cluster and run.faults and _leads_with_writes(met):
        line = _first_that_fits(analysis.sentences(run, met.cluster, operations), length=CLUSTER_LENGTH)
    else:
        line = _first_that_fits(*passed_headline(run, met, recovery, operations))
    return _with_alert(line, met) if run.experiment.expect.alert_within else line


def _leads_with_lock(result: Result, counted: Sequence[Judgement]) -> bool:
    """Returns whether a passed run's headline is about the distributed lock that its workload has tested.

    An outage matters more, unless it is a cluster's pause in writes, which the lock's headline also gives.
    """
    is_calm = not result.recovery.broken and result.impact in (None, "", "unaffected")
    return bool(counted) and (is_calm or _leads_with_writes(result))


def _leads_with_writes(result: Result) -> bool:
    """Returns whether a passed run's headline is about a cluster's writes.

    It is not if writes continued under the same leader, while requests became slower or a watched service failed.
    """
    if not (result.cluster and result.is_about_cluster):
        return False
    watched_service_failed = result.recovery.broken and result.recovery.service
    has_other_impact = result.impact == "slower" or watched_service_failed
    return bool(result.cluster.pause or result.cluster.takeovers or not has_other_impact)


def _with_alert(line: str, result: Result) -> str:
    """Adds to a passed run's headline when the expected alert fired or was sent."""
    if not result.alerting or not (
        alert := alert_result.deciding_alert(result.alerting.alerts, alert_result.injected_at(result))
    ):
        return line
    if result.alerting.sent_after is not None:
        fact = f"was sent after {text.seconds(result.alerting.sent_after)}"
    else:
        fact = f"fired after {text.seconds(result.alerting.fired_after)}{alert_result.caveat(alert)}"
    return _first_that_fits([f"{line}, and an alert {fact}", f"An alert {fact}"])


def failed_judgements(result: Result) -> list[Judgement]:
    """Returns the expectations and checks that failed the run, the worst first."""
    named = {judgement.name for judgement in result.expectations}
    ranked = [(rank_of(judgement), judgement) for judgement in result.expectations]
    ranked += [
        (_rank_of_check(check), check)
        for check in result.checks
        if check.counted and check.name not in named and not ("lost writes" in named and only_lost(check))
    ]
    ranked.sort(key=lambda pair: RANKS.index(pair[0]))
    return [judgement for _, judgement in ranked if judgement.verdict is Verdict.VIOLATED]


def _rank_of_check(check: Judgement) -> str:
    """Returns the entry of RANKS that a checker's judgement belongs to."""
    if check.name == "lock":
        return "lock"
    return "lost writes" if only_lost(check) else "consistency"


def reasons(result: Result) -> list[str]:
    """Returns the limits that a failed run missed, or the evidence that an inconclusive one lacks."""
    if result.verdict is Verdict.VIOLATED:
        repeated = set(repeated_judgements(result.journeys))
        distinct = (each for each in failed_judgements(result) if each.name not in repeated)
        return list(dict.fromkeys(_with_limit(_as_sentence(each, result)) for each in distinct))
    if result.verdict is Verdict.UNKNOWN and result.ending == "finished":
        unknown = _inconclusive([*result.expectations, *result.checks])
        return list(dict.fromkeys(_as_sentence(j, result).headline for j in unknown if j.counted))
    return []


def _as_sentence(judgement: Judgement, result: Result) -> Judgement:
    """Capitalizes the headline if a checker wrote it. Other headlines may begin with a name, which keeps its case."""
    is_of_checker = any(check.headline == judgement.headline for check in result.checks)
    return replace(judgement, headline=text.capitalize(judgement.headline)) if is_of_checker else judgement


def _with_limit(judgement: Judgement) -> str:
    """Returns the headline of a failed expectation, and appends the limit if the headline does not name it."""
    line = judgement.headline or text.expectation(judgement.name)
    headline_lacks_limit = judgement.name in ("impact", "lost writes")
    return f"{line} (limit: {text.bound(judgement.expected)})" if headline_lacks_limit else line


def details(result: Result) -> str:
    """Returns the line below the headline, as in `1 fault · 3 of 5 expectations passed · 0 of 1,779 writes lost`.

    If the run ended before its first fault, the line has the part of the reason that the headline leaves out.
    """
    if result.ending != "finished" and not result.faults:
        return beyond_headline(result.headline, result.ending_reason)
    named = {judgement.name for judgement in result.expectations}
    judged = [*result.expectations, *(c for c in result.checks if c.counted and c.name not in named)]
    passed = sum(judgement.verdict is Verdict.HELD for judgement in judged)
    operations = result.operations
    parts = [text.count(len(join_parts(result.faults)), "fault")]
    if result.expectations:
        parts.append(f"{passed} of {text.count(len(judged), 'expectation')} passed")
    if operations and operations.acknowledged and operations.lost is not None:
        parts.append(
            f"{operations.lost:,} of {text.count(operations.acknowledged - operations.overwritten, 'write')} lost"
        )
    return " · ".join(parts)


def only_lost(check: Judgement) -> bool:
    """Returns whether the checker found lost writes and nothing else."""
    return bool(check.findings) and all(finding["kind"] == "lost" for finding in check.findings)


def _first_that_fits(sentences: Sequence[str], suffix: str = "", length: int = HEADLINE_LENGTH) -> str:
    """Returns the first sentence that fits into `length` together with the suffix. If none fits, it shortens the last."""
    room = length - len(suffix)
    return (
        next((line for line in sentences if len(line) <= room), text.shorten_sentence(sentences[-1], room))
        + suffix
    )


# Failed


def _failed_workload_headlines(
    run: Recording, result: Result, operations: Operations | None, ranks: Sequence[str]
) -> list[str]:
    """Returns headlines about lost or paused writes, the most detailed first, or none if something else is worse."""
    cluster = result.cluster if result.is_about_cluster else None
    if not operations or not (cluster or operations.gone):  # `gone` says that all test data has vanished
        return []
    worst_failure = ranks[0]
    if worst_failure in ("clean", power_result.STARTS):  # a rollback or a node's start has failed
        return []
    if "lost writes" in ranks:
        return analysis.losses(run, cluster, operations)
    failures_from_pause = (*users.LIMITS, "recovers", "writes resume")
    pause_is_worst = worst_failure in failures_from_pause and not result.recovery.service
    return (
        analysis.sentences(run, cluster, operations) if cluster and cluster.pause and pause_is_worst else []
    )


def _failed_headline(run: Recording, result: Result, reasons: Sequence[Reason], suffix: str) -> str:
    """Returns the headline of a failed run: the impact on users, unless the first of the `reasons` is worse."""
    rank, line = reasons[0]
    # A data check of a journey has failed. The headline names the faults too, if they explain all the wrong writes.
    if rank == "effects" and (writes := journey_words.worst(result.journeys)):
        effects = [effect for journey in result.journeys for effect in journey.effects]
        blamed = {mark.fault for effect in effects for mark in effect.marks}
        blames_faults = len(writes.clauses) == 1 and blamed and blamed <= {fault.id for fault in run.faults}
        is_plain = not any(effect.stalled or effect.lost_without_fault for effect in effects)
        with_fault = (
            [f"{writes.sentence} {users.when_lost(run, blamed)}"] if blames_faults and is_plain else []
        )
        return _first_that_fits([*with_fault, writes.sentence], suffix)
    if rank == "lost writes" and run.faults and not suffix:
        loss = f"{line} {users.when_lost(run)}"
        return _first_that_fits(
            [*_loss_with_outage(loss, result), loss, line],
            length=CLUSTER_LENGTH if result.outage_parts else HEADLINE_LENGTH,
        )
    is_worse_than_impact = RANKS.index(rank) < RANKS.index(users.IMPACT)
    if not (result.users and result.users.faults) or is_worse_than_impact:
        return _first_that_fits([line], suffix)
    # If the target's own checks stand for the users, its missed limit already describes their impact.
    adds_to_limit = result.users.source in ("journeys", "entry") or run.experiment.has_user_limits
    return _first_that_fits(users.sentences(run, result) if adds_to_limit else [line], suffix)


def _loss_with_outage(loss: str, result: Result) -> list[str]:
    """Returns a headline with both the lost writes and the users' outage, if a failover caused one.

    A few lost writes of the test clients must not hide what happened to the application's users.
    """
    if not (result.users_outage_parts and result.users and result.users.recovery.broken):
        return []
    return [f"{loss.replace('acknowledged', 'test', 1)}. {users.outage_in_words(result, result.users)}"]


def _violations(
    run: Recording, operations: Operations | None, expected: Sequence[Judgement], counted: Sequence[Judgement]
) -> list[Reason]:
    """Returns the rank and the text of each failure, the worst first. A checker's finding replaces its expectation."""
    violated = [check for check in counted if check.verdict is Verdict.VIOLATED]
    repeated_by_checks = ("linearizable", "isolation", "staleness")
    reasons = [
        (rank_of(judgement), judgement.headline)
        for judgement in expected
        if judgement.verdict is Verdict.VIOLATED and judgement.name not in repeated_by_checks
    ]
    judges_lost = any(judgement.name == "lost writes" for judgement in expected)
    if not judges_lost and operations and operations.lost:
        reasons.append(("lost writes", lost_writes(operations)))
    anomalies = [_anomaly_reason(run, check) for check in violated if not only_lost(check)]
    stale = [reason for reason in anomalies if reason[0] == "staleness"]
    # One anomaly is enough, since the other checkers show the same operations.
    reasons += [reason for reason in anomalies if reason not in stale][:1]
    reasons += stale
    return sorted(reasons, key=lambda reason: RANKS.index(reason[0]))


def rank_of(judgement: Judgement) -> str:
    """Returns the entry of RANKS that an expectation's judgement belongs to."""
    if is_of_effect(judgement):
        return "effects"
    if judgement.name in ("linearizable", "isolation"):
        return "consistency"
    name = judgement.name.rpartition(": ")[2]  # without the watched service
    if judgement.measured == NOT_RECOVERED:
        return "not recovered"
    return name if name in RANKS else OTHER


def _anomaly_reason(run: Recording, check: Judgement) -> Reason:
    """Returns the rank and the text of a checker's first finding that is not a lost write."""
    findings = [finding for finding in check.findings if finding["kind"] != "lost"]
    if not findings:
        return "consistency", text.capitalize(check.headline)
    limit = run.experiment.expect.max_staleness
    if check.name == "staleness" and limit is not None:
        stale = text.seconds(max(finding["stale_for"] for finding in findings))
        return "staleness", f"Reads up to {stale} stale (limit {text.limit(limit, 'duration')})"
    return _rank_of_check(check), plain_headline(findings[0])


def _early_end_suffix(run: Recording, ending: str) -> str:
    """Returns the end of a failed run's headline, such as ` (run aborted after 12 s)`, or "" if the run finished."""
    how = {"finished": "", "aborted": "run aborted", "halted": "run halted"}.get(ending, "run error")
    return f" ({how} after {_duration_text(run)})" if how else ""


# Inconclusive


def _inconclusive(judgements: Sequence[Judgement]) -> list[Judgement]:
    """Returns the inconclusive judgements. A fault without effect comes first, since it explains the others."""
    unknown = (judgement for judgement in judgements if judgement.verdict is Verdict.UNKNOWN)
    return sorted(unknown, key=lambda judgement: judgement.name != "in effect")  # False sorts first


def _inconclusive_headline(expected: Sequence[Judgement], counted: Sequence[Judgement]) -> str:
    """Returns the headline of an inconclusive run: the first thing that was not tested, and why."""
    if unknown := _inconclusive(expected):
        return unknown[0].headline
    check = next((check for check in counted if check.verdict is Verdict.UNKNOWN), None)
    if check is None:
        return "Nothing was tested"
    what = CHECKED.get(check.name, text.capitalize(check.name))
    is_undecided = cause_of(check.headline) is Cause.UNDECIDED
    return f"{what} {check.headline}" if is_undecided else f"{what} not tested: {check.headline}"


def _early_end_headline(run: Recording, ending: str, reason: str) -> str:
    """Returns the headline of a run that was refused, aborted or halted, or that ended with an error."""
    cause = first_sentence(reason)
    if not run.started(ending):
        return not_started(reason)
    if ending == "failed":
        return text.shorten_sentence(f"Run error: {cause}", HEADLINE_LENGTH)
    if ending == "halted":
        who, colon, why = reason.strip().partition(": ")
        quoted_why = f"“{why}”" if why else ""
        return text.shorten_sentence(f"{text.capitalize(who)}{colon}{quoted_why}", HEADLINE_LENGTH)
    return text.shorten_sentence(aborts.headline(cause, _duration_text(run)), HEADLINE_LENGTH)


def _duration_text(run: Recording) -> str:
    return text.seconds(run.at(run.end))
