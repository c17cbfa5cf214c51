"""The key figures of a run in words. Pages, messages, exports and the terminal all take them from here."""

from math import inf

from engine import text
from engine.judge import _alerting, _journey_words
from engine.judge._users import cluster_tiles
from engine.judge._users.basis import PROCESS_CHECKS, impact_label
from engine.judge._users.impact import MIN_FOR_PERCENTILE, UNAFFECTED, slow_above
from engine.judge._users.limits import AFTER_ROLLBACK, IMPACT, P99, RECOVER
from engine.judge._users.tile import NOT_MEASURED, Tile, limit_in_words, limit_of, tone_of
from engine.judge._users.words import waited
from engine.judge.result import Recovery, Result, Users
from engine.verdict import Verdict

RECOVERY, FAILED, LATENCY, LOST = "Recovery time", "Failed requests", "Latency, p99", "Lost writes"
REQUESTS = {"journeys": "requests", "workload": "operations"}  # by the source of the users
ABOVE_P99 = 0.01  # share of requests


def tiles(result: Result, last_recovery: str = "") -> dict[str, Tile]:
    """`last_recovery` is the recovery time of the previous run in words, or empty."""
    if not (result.cluster and result.is_about_cluster):
        return request_tiles(result, last_recovery)
    return {
        "lost": _lost(result),
        "writes": cluster_tiles.writes(result, result.cluster, last_recovery),
        "leader": cluster_tiles.leader(result, result.cluster),
        "reads": cluster_tiles.reads(result, result.cluster),
    }


def request_tiles(result: Result, last_recovery: str = "") -> dict[str, Tile]:
    """The tiles about requests, which every run has."""
    if (users := result.users) and users.requests:
        failed, latency = _failed(result, users), _latency(result, users)
        if result.doubt and not result.impact:
            failed, latency = (_in_doubt(tile, result.doubt) for tile in (failed, latency))
    else:
        failed, latency = (_unknown(name, _why_no_requests(result)) for name in (FAILED, LATENCY))
    return {
        "recovery": _recovery(result, last_recovery),
        "failed": failed,
        "latency": latency,
        "lost": _lost(result),
    }


def key_figures(result: Result) -> list[str]:
    """The tiles as lines of text, without those that have nothing to tell."""
    lines = []
    has_lost = result.is_about_cluster and result.operations and result.operations.lost
    if result.impact == UNAFFECTED and has_lost:
        lines.append("Impact on users: no errors, but lost writes")
    elif result.impact:
        words = impact_label(result.impact, result.impact_basis).lower() if result.impact_basis else ""
        lines.append(f"Impact on users: {words or result.slower_for or result.impact}")
    elif result.impact_basis == PROCESS_CHECKS:
        lines.append(f"Impact on users: not measured ({_why_no_requests(result)})")
    if result.faults or result.is_about_cluster:
        lines += [str(tile) for tile in tiles(result).values() if tile.value != NOT_MEASURED]
    injected = _alerting.injected_at(result)
    if (alerting := result.alerting) and (alert := _alerting.deciding(alerting.alerts, injected)):
        resolved = alerting.resolved_after and f", resolved after {text.seconds(alerting.resolved_after)}"
        lines.append(f"Alert: {_alerting.story(alert, injected)}{_alerting.caveat(alert)}{resolved or ''}")
        lines += filter(None, [_alerting.route(alert)])
    return [*lines, result.outage_end_text] if result.outage_end_text else lines


def severity(recovery: Recovery) -> tuple[bool, float]:
    return recovery.broken, recovery.time_to_recover_from_injected or inf


def recovery_note(recovery: Recovery) -> str:
    """For a recovery after an outage."""
    took = recovery.time_to_recover_from_injected
    if recovery.in_doubt:
        return "recovery not measured"
    return "not recovered" if took is None else f"recovered in {recovery.in_words}"


def has_no_stale_read(result: Result) -> bool:
    return any(check.name == "linearizable" and check.verdict is Verdict.HELD for check in result.checks)


def failed_requests(users: Users, tone: str) -> Tile:
    """A request that chaosboard gave up on got no error. `tone` applies if any request went wrong."""
    total = f"{users.requests:,} {REQUESTS.get(users.source, 'health checks')}"
    if users.timed_out and not users.errors:
        notes = [f"{users.timed_out:,} of {total} {waited(users)}", "none got an error"]
        return Tile("Unanswered requests", text.share(users.timed_out / users.requests), tone, notes)
    notes = [f"{users.errors:,} of {total}"]
    if users.timed_out:
        notes.append(f"{users.timed_out:,} more {waited(users)}")
    return Tile(FAILED, text.share(users.errors / users.requests), tone if users.failed else "ok", notes)


def too_few_succeeded(users: Users) -> str:
    """Returns why there is no percentile, or ""."""
    good = users.requests - users.failed
    if good >= MIN_FOR_PERCENTILE:
        return ""
    return f"only {text.count(good, 'request')} succeeded" if good else "no request succeeded"


def _unknown(name: str, *notes: str) -> Tile:
    return Tile(name, NOT_MEASURED, "unknown", list(filter(None, notes)))


def _in_doubt(tile: Tile, why: str) -> Tile:
    return tile._replace(tone="plain", notes=[*tile.notes, f"in doubt: {why}"])


def _why_no_requests(result: Result) -> str:
    if result.impact_basis == PROCESS_CHECKS:
        return "a worker gets no requests: add a journey"
    return "no request met the fault: make it longer" if result.faults else "no fault was recorded"


def _why_missing(result: Result) -> str:
    return "the run ended too early" if result.started else "the run did not start"


def _of_users(result: Result, name: str) -> str:
    """The name of a limit of the journey or service that stands for users."""
    recovery = result.user_recovery
    subject = recovery.probe if recovery.journey else recovery.service
    return f"{subject}: {name}" if subject else name


def _line(*parts: str) -> str:
    return " · ".join(filter(None, parts))


def _recovery(result: Result, last: str) -> Tile:
    recovery = result.user_recovery
    if not result.started or recovery.availability is None:
        return _unknown(RECOVERY, _why_missing(result))
    if recovery.in_doubt:
        return Tile(RECOVERY, recovery.in_words, "unknown", [result.doubt])
    for_users = (RECOVER, AFTER_ROLLBACK) if result.users else ()
    limit = limit_of(result, *for_users, _of_users(result, "recovers"))
    hit = {(fault.service, node) for fault in result.faults for node in fault.nodes}
    nodes = [node for node in result.nodes if node.broken and (node.service, node.node) in hit and node.node]
    slowest = max(nodes, key=severity, default=None)
    bound = limit_in_words(limit)
    if limit and limit.name == AFTER_ROLLBACK:  # it applies to another figure than the large one
        took = text.seconds(recovery.time_to_recover_from_healed)
        bound = f"after the rollback: {took}, {bound}" if recovery.broken else ""
    whose = "for users" if result.users and not (recovery.broken or result.slower_for) else ""
    if result.impact_basis == PROCESS_CHECKS:
        whose = f"of {recovery.service or result.target}, not of users"
    notes = [
        result.slower_for and f"but requests were {result.slower_for}",
        _line(whose, bound, last and f"last run: {text.uncapitalize(last)}"),
        f"without {text.seconds(recovery.own_wait)} that chaosboard waited" if recovery.own_wait else "",
        f"node {slowest.node} {recovery_note(slowest)}" if slowest else "",
    ]
    return Tile(RECOVERY, recovery.in_words, tone_of(limit, affected=recovery.broken), [*filter(None, notes)])


def _failed(result: Result, users: Users) -> Tile:
    own = (_of_users(result, name) for name in ("recovers", "availability", "availability during faults"))
    return failed_requests(users, tone_of(limit_of(result, IMPACT, RECOVER, *own), affected=True))


def _latency(result: Result, users: Users) -> Tile:
    limit = limit_of(result, P99)
    usual = "" if users.usual_p99 is None else f"usually {text.seconds(users.usual_p99)}"
    notes = [_line(usual, limit_in_words(limit))]
    if result.impact == "slower" and users.slowdown and (median := users.usual_p50):  # the headline's factor
        which = "the median" if users.slow_share >= 0.5 else "slow requests"
        notes.append(f"{which} rose from {text.seconds(median)} to {text.seconds(users.slowdown * median)}")
    if why := too_few_succeeded(users):
        return _unknown(LATENCY, why, *notes)
    if users.timeout and users.timed_out > ABOVE_P99 * users.requests:
        value, is_slow = f"> {text.limit(users.timeout, 'duration')}", True
    elif users.p99 is None:
        return _unknown(LATENCY, "too few of the slowest requests succeeded", *notes)
    else:
        value = text.seconds(users.p99)
        is_slow = users.usual_p99 is not None and users.p99 > slow_above(users.usual_p99)
        notes.append("of those that succeeded" if users.failed and users.p99_wait else "")
    is_affected = (is_slow and result.impact != UNAFFECTED) or users.slowdown is not None
    return Tile(LATENCY, value, tone_of(limit, affected=is_affected), [*filter(None, notes)])


def _lost(result: Result) -> Tile:
    """Of the journey with the worst fate. The workload's test data leads only where no other loss is known."""
    writes, operations = _journey_words.worst(result.journeys), result.operations
    lost, total = (operations.lost, operations.acknowledged or 0) if operations else (None, 0)
    stale = ["no stale reads"] if has_no_stale_read(result) and not result.is_about_cluster else []
    if lost is not None and not (writes and (writes.lost or not lost)):
        notes = [
            f"of {total:,} acknowledged",
            *(
                [f"{operations.checked:,} checked, the others were overwritten"]
                if operations and operations.overwritten
                else []
            ),
            *stale,
            *(map(text.uncapitalize, writes.clauses) if writes else ()),
        ]
        return Tile(LOST, f"{lost:,}", _data_tone(result, is_wrong=lost > 0), notes)
    if writes:
        tile = _lost_of_journey(result, writes)
        of_workload = [] if lost is None else [f"test data: {lost:,} of {total:,} lost"]
        return tile._replace(notes=[*tile.notes, *of_workload, *stale])
    if result.ending != "finished":
        return _unknown(LOST, _why_missing(result))
    return _unknown(LOST, "see the Data tab" if operations else "")


def _lost_of_journey(result: Result, writes: _journey_words.Writes) -> Tile:
    fates = _journey_words.Fate
    clauses = [text.uncapitalize(clause) for clause in writes.clauses]
    if writes.lost is None:
        is_wrong = writes.fate in (fates.STALLED, fates.OVERDUE)
        return Tile(LOST, "Can't tell", _data_tone(result, is_wrong=True) if is_wrong else "unknown", clauses)
    news = clauses[1:] if writes.fate in (fates.LOST, fates.INTACT) else clauses
    tone = _data_tone(result, is_wrong=writes.lost > 0)
    return Tile(LOST, f"{writes.lost:,}", tone, [f"of {text.count(writes.total, writes.noun)}", *news])


def _data_tone(result: Result, *, is_wrong: bool) -> str:
    if not is_wrong:
        return "ok"
    return "bad" if result.verdict is Verdict.VIOLATED else "warn"
