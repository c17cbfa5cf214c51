"""The four figures at the top of a report. The result has their values; this module only words them."""

from collections.abc import Sequence
from typing import NamedTuple

from apps.reports._page.timeline import recovery_note, severity
from engine import text
from engine.judge._users import slow_above
from engine.judge.journey_result import EffectResult
from engine.judge.result import Operations, Result, Users
from engine.verdict import Judgement, Verdict

NOT_MEASURED = "Not measured"
AFTER_ROLLBACK = "users recover after rollback"


class Tile(NamedTuple):
    """`tone` is ok, warn, bad, plain or unknown. Each of `notes` is a line."""

    value: str
    tone: str
    notes: Sequence[str] = ()


def tiles(result: Result, last_recovery: str) -> dict[str, Tile]:
    """`last_recovery` is the recovery time of the previous run in words, or empty."""
    if result.users and result.users.requests:
        measured = {"failed": _failed(result, result.users), "latency": _latency(result, result.users)}
    else:
        why = "no request met the fault: make it longer" if result.faults else "no fault was recorded"
        measured = dict.fromkeys(("failed", "latency"), Tile(NOT_MEASURED, "unknown", [why]))
    return {"recovery": _recovery(result, last_recovery), **measured, "lost": _lost(result)}


def _why_missing(result: Result) -> str:
    return "the run ended too early" if result.started else "the run did not start"


def _limit(result: Result, *names: str) -> Judgement | None:
    """A missed one, or else the first."""
    found = [judgement for name in names for judgement in result.expectations if judgement.name == name]
    return min(found, key=lambda judgement: judgement.verdict is not Verdict.VIOLATED, default=None)


def _of_users(result: Result, name: str) -> str:
    """The name of a limit of the journey or service that stands for users."""
    recovery = result.user_recovery
    subject = recovery.probe if recovery.journey else recovery.service
    return f"{subject}: {name}" if subject else name


def _tone(limit: Judgement | None, *, affected: bool) -> str:
    return "bad" if limit and limit.verdict is Verdict.VIOLATED else "warn" if affected else "ok"


def _in_words(limit: Judgement | None) -> str:
    bound = text.bound(limit.expected).partition("≤ ")[2] if limit else ""
    return bound and f"limit {bound}"


def _line(*parts: str) -> str:
    return " · ".join(filter(None, parts))


def _recovery(result: Result, last: str) -> Tile:
    recovery = result.user_recovery
    if not result.started or recovery.availability is None:
        return Tile(NOT_MEASURED, "unknown", [_why_missing(result)])
    limit = _limit(result, "users recover", AFTER_ROLLBACK, _of_users(result, "recovers"))
    hit = {(fault.service, node) for fault in result.faults for node in fault.nodes}
    nodes = [node for node in result.nodes if node.broken and (node.service, node.node) in hit and node.node]
    slowest = max(nodes, key=severity, default=None)
    bound = _in_words(limit)
    if limit and limit.name == AFTER_ROLLBACK:  # it applies to another figure than the large one
        took = text.seconds(recovery.time_to_recover_from_healed)
        bound = f"after the rollback: {took}, {bound}" if recovery.broken else ""
    whose = "for users" if result.users and not (recovery.broken or result.slower_for) else ""
    notes = [
        result.slower_for and f"but requests were {result.slower_for}",
        _line(whose, bound, last and f"last run: {text.uncapitalize(last)}"),
        f"node {slowest.node} {recovery_note(slowest)}" if slowest else "",
    ]
    return Tile(recovery.in_words, _tone(limit, affected=recovery.broken), list(filter(None, notes)))


def _failed(result: Result, users: Users) -> Tile:
    own = (_of_users(result, name) for name in ("recovers", "availability", "availability during faults"))
    tone = _tone(_limit(result, "impact", "users recover", *own), affected=True) if users.failed else "ok"
    counted = "requests" if users.source == "journeys" else "health checks"
    return Tile(text.share(users.failed_share), tone, [f"{users.failed:,} of {users.requests:,} {counted}"])


def _latency(result: Result, users: Users) -> Tile:
    limit = _limit(result, "users p99")
    usual = "" if users.usual_p99 is None else f"usually {text.seconds(users.usual_p99)}"
    if users.p99 is None:
        return Tile(NOT_MEASURED, "unknown", [_line("no request succeeded", usual)])
    slow = (
        users.usual_p99 is not None
        and result.impact != "unaffected"
        and users.p99 > slow_above(users.usual_p99)
    )
    tone = _tone(limit, affected=slow or users.slowdown is not None)
    notes = [_line(usual, _in_words(limit))]
    if result.impact == "slower" and users.slowdown and (median := users.usual_p50):  # the headline's factor
        which = "the median" if users.slow_share >= 0.5 else "slow requests"
        notes.append(f"{which} rose from {text.seconds(median)} to {text.seconds(users.slowdown * median)}")
    if tone == "ok" and result.impact == "down":
        tone = "plain"
        notes.append(f"only {text.count(users.requests - users.failed, 'request')} succeeded")
    return Tile(text.seconds(users.p99), tone, notes)


def has_no_stale_read(result: Result) -> bool:
    return any(check.name == "linearizable" and check.verdict is Verdict.HELD for check in result.checks)


def _lost(result: Result) -> Tile:
    """Of the workload, or else of the journey's effect that lost the most."""
    operations = result.operations
    effects = [effect for journey in result.journeys for effect in journey.effects if effect.lost is not None]
    counted: list[Operations | EffectResult] = [*effects]
    if operations and operations.lost is not None:
        counted.insert(0, operations)
    if worst := max(counted, key=lambda each: each.lost or 0, default=None):
        notes = [f"of {worst.acknowledged or 0:,} acknowledged"]
        if duplicated := max((effect.duplicated or 0 for effect in effects), default=0):
            notes.append(f"{duplicated:,} duplicated")
        if has_no_stale_read(result):
            notes.append("no stale reads")
        failed = worst.lost and result.verdict is Verdict.VIOLATED
        return Tile(f"{worst.lost:,}", "bad" if failed else "warn" if worst.lost else "ok", notes)
    if result.ending != "finished":
        return Tile(NOT_MEASURED, "unknown", [_why_missing(result)])
    return Tile(NOT_MEASURED, "unknown", ["see the Data tab"] if operations else [])
