"""The key figures of a run in words. Pages, messages, exports and the terminal all take them from here."""

from engine.formats import text
from engine.judge.journey_outcomes import journey_words
from engine.judge.result import Result, Users
from engine.judge.result_parts import alert_result
from engine.judge.users import cluster_tiles, failover_tiles, lock_tiles
from engine.judge.users.basis import PROCESS_CHECKS, UNMEASURED, UNUSED, impact_label
from engine.judge.users.impact import MIN_FOR_PERCENTILE, UNAFFECTED, slow_above
from engine.judge.users.limits import IMPACT, P99, RECOVER
from engine.judge.users.recovery_tile import recovery_tile
from engine.judge.users.tile import (
    NO_USE,
    NOT_MEASURED,
    UNCERTAIN,
    Tile,
    fit_notes,
    limit_in_words,
    limit_of,
    not_measured,
    tone_of,
    users_limit_name,
    why_missing,
)
from engine.judge.users.words import timeout_phrase
from engine.records.verdict import Verdict

FAILED, LATENCY, LOST = "Failed requests", "Latency, p99", "Lost writes"
REQUESTS = {"journeys": "requests", "workload": "operations"}  # by the source of the users
ABOVE_P99 = 0.01  # share of requests


def tiles(result: Result, last_recovery: str = "") -> dict[str, Tile]:
    """Returns the four key figures of a run. `last_recovery` is the previous run's recovery time in words."""
    if parts := result.users_outage_parts:
        usual = request_tiles(result, last_recovery)
        users = result.users
        failed = [f"{text.count(users.failed, 'request')} failed"] if users and users.failed else []
        recovery = usual["recovery"]._replace(notes=[*usual["recovery"].notes, *failed])
        failover, delay = failover_tiles.failover(result, parts), failover_tiles.delay(parts)
        return {"recovery": recovery, "failover": failover, "delay": delay, "lost": usual["lost"]}
    if not (result.cluster and result.is_about_cluster):
        return request_tiles(result, last_recovery)
    locks = result.locks
    return {
        "lost": lock_tiles.holders(result, locks) if locks else _lost_writes_tile(result),
        "writes": cluster_tiles.writes(result, result.cluster, last_recovery),
        "leader": cluster_tiles.leader(result, result.cluster),
        "reads": lock_tiles.work(result, locks) if locks else cluster_tiles.reads(result, result.cluster),
    }


def request_tiles(result: Result, last_recovery: str = "") -> dict[str, Tile]:
    """Returns the tiles that every run has: recovery time, failed requests, latency and lost writes."""
    if (users := result.users) and users.requests and result.impact_basis != UNUSED:
        failed, latency = _failed_requests_tile(result, users), _latency_tile(result, users)
        if result.doubt and not result.impact:
            failed, latency = _in_doubt(failed), _in_doubt(latency)
    else:
        failed, latency = (not_measured(name, _why_no_requests(result)) for name in (FAILED, LATENCY))
    return {
        "recovery": recovery_tile(result, last_recovery),
        "failed": failed,
        "latency": latency,
        "lost": lock_tiles.worst(result, result.locks) if result.locks else _lost_writes_tile(result),
    }


def key_figures(result: Result) -> list[str]:
    """Returns the run's key figures as lines of text, without those that were not measured."""
    lines = []
    has_lost = result.is_about_cluster and result.operations and result.operations.lost
    if result.impact == UNAFFECTED and has_lost:
        lines.append("Impact on users: no errors, but lost writes")
    elif result.impact == UNAFFECTED and result.locks and result.locks.has_failed:
        lines.append("Impact on users: no errors, but the lock failed")
    elif result.impact:
        words = impact_label(result.impact, result.impact_basis).lower() if result.impact_basis else ""
        lines.append(f"Impact on users: {words or result.slower_for or result.impact}")
    elif result.impact_basis in UNMEASURED:
        lines.append(f"Impact on users: not measured ({_why_no_requests(result)})")
    if result.faults or result.is_about_cluster:
        lines += [str(tile) for tile in tiles(result).values() if tile.value != NOT_MEASURED]
    injected = alert_result.injected_at(result)
    if (alerting := result.alerting) and (alert := alert_result.deciding_alert(alerting.alerts, injected)):
        resolved = alerting.resolved_after and f", resolved after {text.seconds(alerting.resolved_after)}"
        lines.append(
            f"Alert: {alert_result.story(alert, injected)}{alert_result.caveat(alert)}{resolved or ''}"
        )
        lines += filter(None, [alert_result.route(alert)])
    return [*lines, result.outage_end_text] if result.outage_end_text else lines


def has_no_stale_read(result: Result) -> bool:
    return any(check.name == "linearizable" and check.verdict is Verdict.HELD for check in result.checks)


def failed_requests(users: Users, tone: str) -> Tile:
    """Returns the tile on failed requests, which include timeouts. `tone` applies if any failed."""
    notes = [f"{users.failed:,} of {users.requests:,} {REQUESTS.get(users.source, 'health checks')}"]
    if users.timed_out and not users.errors:
        notes = [f"{notes[0]} {timeout_phrase(users)}", "none got an error"]
    elif users.timed_out:
        notes[0] += f", {users.timed_out:,} by timeout"
    return Tile(FAILED, text.share(users.failed / users.requests), tone if users.failed else "ok", notes)


def too_few_succeeded(users: Users) -> str:
    """Returns a note if too few requests succeeded to give a percentile, or else ""."""
    good = users.requests - users.failed
    if good >= MIN_FOR_PERCENTILE:
        return ""
    return f"only {text.count(good, 'request')} succeeded" if good else "no request succeeded"


def _in_doubt(tile: Tile) -> Tile:
    return tile._replace(tone="plain", notes=[UNCERTAIN, *tile.notes])


def _why_no_requests(result: Result) -> str:
    if result.impact_basis == PROCESS_CHECKS:
        return "a worker gets no requests: add a journey"
    if result.impact_basis == UNUSED:
        return NO_USE
    return "no request met the fault: make it longer" if result.faults else "no fault was recorded"


def _failed_requests_tile(result: Result, users: Users) -> Tile:
    own = (
        users_limit_name(result, name) for name in ("recovers", "availability", "availability during faults")
    )
    return failed_requests(users, tone_of(limit_of(result, IMPACT, RECOVER, *own), affected=True))


def _latency_tile(result: Result, users: Users) -> Tile:
    limit = limit_of(result, P99)
    usual = "" if users.usual_p99 is None else f"usually {text.seconds(users.usual_p99)}"
    notes = fit_notes(usual, limit_in_words(limit))
    if result.impact == "slower" and users.slowdown and (median := users.usual_p50):  # the headline's factor
        which = "the median" if users.slow_share >= 0.5 else "slow requests"
        notes.append(f"{which} rose from {text.seconds(median)} to {text.seconds(users.slowdown * median)}")
    if users.timeout and users.timed_out > ABOVE_P99 * users.requests:
        value = f"> {text.limit(users.timeout, 'duration')}"
        return Tile(LATENCY, value, tone_of(limit, affected=True), notes or ["requests timed out"])
    if limit and users.p99_wait not in (None, users.p99):  # the figure that the limit was compared with
        return Tile(
            "Longest waits", limit.measured, tone_of(limit, affected=result.impact != UNAFFECTED), notes
        )
    if (why := too_few_succeeded(users)) or users.p99 is None:
        return not_measured(LATENCY, why or "too few slow requests succeeded", *notes)
    if (users.failed and users.p99_wait) or not notes:
        notes = fit_notes("of successful requests", *notes)
    is_slow = users.usual_p99 is not None and users.p99 > slow_above(users.usual_p99)
    is_affected = (is_slow and result.impact != UNAFFECTED) or users.slowdown is not None
    return Tile(LATENCY, text.seconds(users.p99), tone_of(limit, affected=is_affected), notes)


def _lost_writes_tile(result: Result) -> Tile:
    """Returns the tile on lost writes, with the time of the loss and the RPO that it was compared with."""
    tile, rpo = _lost_count(result), result.limits and result.limits.rpo
    if not result.lost_for:
        return tile
    suffix = f", limit {text.limit(rpo, 'duration')}" if rpo else " of data"
    first = " · ".join([*tile.notes[:1], f"{text.seconds(result.lost_for)}{suffix}"])
    return tile._replace(notes=[first, *tile.notes[1:]])


def _lost_count(result: Result) -> Tile:
    """Returns the tile on the worst journey's lost writes, or the workload's if no journey lost any."""
    writes, operations = journey_words.worst(result.journeys), result.operations
    lost, total = (operations.lost, operations.acknowledged or 0) if operations else (None, 0)
    stale = ["no stale reads"] if has_no_stale_read(result) and not result.is_about_cluster else []
    if lost is not None and not (writes and (writes.lost or not lost)):
        notes = [
            f"of {total:,} acknowledged",
            *stale,
            *map(text.uncapitalize, writes.clauses if writes else ()),
        ]
        if operations and operations.overwritten:
            notes[:1] = [f"{notes[0]}, {operations.checked:,} checked", "the others were overwritten"]
        return Tile(LOST, f"{lost:,}", _data_tone(result, is_wrong=lost > 0), notes)
    if writes:
        tile = _lost_of_journey(result, writes)
        of_workload = [] if lost is None else [f"test data: {lost:,} of {total:,} lost"]
        return tile._replace(notes=[*tile.notes, *of_workload, *stale])
    if result.ending != "finished":
        return not_measured(LOST, why_missing(result))
    return not_measured(LOST, "see the Data tab" if operations else "")


def _lost_of_journey(result: Result, writes: journey_words.Writes) -> Tile:
    fates, total = journey_words.Fate, f"of {text.count(writes.total, writes.noun)}"
    clauses = [text.uncapitalize(clause) for clause in writes.clauses]
    if writes.lost is None:
        is_wrong = writes.fate in (fates.STALLED, fates.OVERDUE)
        tone = _data_tone(result, is_wrong=True) if is_wrong else "unknown"
        if writes.missing and (is_wrong or writes.fate is fates.QUEUED):
            return Tile(LOST, f"≤ {writes.missing:,}", tone, [f"{total}, may still be queued", *clauses])
        return Tile(LOST, "Not counted", tone, ["see the Data tab", *clauses])
    if writes.fate is fates.LOST and writes.missing > writes.lost:  # the others may still be queued
        total = f"{total}, {writes.missing - writes.lost:,} more missing"
    news = clauses[1:] if writes.fate in (fates.LOST, fates.INTACT) else clauses
    tone = _data_tone(result, is_wrong=writes.lost > 0)
    return Tile(LOST, f"{writes.lost:,}", tone, [total, *news])


def _data_tone(result: Result, *, is_wrong: bool) -> str:
    if not is_wrong:
        return "ok"
    return "bad" if result.verdict is Verdict.VIOLATED else "warn"
