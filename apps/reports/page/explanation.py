"""Why a run got its verdict: the missed limit, the services that the fault reached, and the first error."""

from dataclasses import dataclass, replace

from apps.reports._evidence import Entry
from apps.reports.page.callers import paths_to_callers
from apps.reports.templatetags.evidence import why
from apps.runs.access import log_patterns
from engine import alerts
from engine.formats import text
from engine.formats.json_object import Json
from engine.judge import users as _users
from engine.judge.clusters import analysis
from engine.judge.headline import details, failed_judgements, rank_of
from engine.judge.journey_outcomes import journey_words
from engine.judge.result import Cause, Fault, Recovery, Result
from engine.judge.result_parts.fault_result import join_parts
from engine.records.verdict import Story, Verdict

SAME_MOMENT = 0.5  # seconds
MAX_FAULTS = 2  # that are named
ON_TILES = (
    "effects",
    "lock",
    "lost writes",
    "consistency",
    _users.IMPACT,
    _users.P99,
    _users.RECOVER,
)  # ranks


@dataclass(frozen=True)
class Explanation:
    """`more` counts the other reasons. `chain` begins with the fault and leads toward users.

    `loss` says how writes were lost, and `scope` how far the data was checked.
    """

    heading: str
    reason: str
    more: int
    chain: list[str]
    error: Cause | None = None
    excerpt: Entry | None = None
    loss: str = ""
    anomaly: Story | None = None
    scope: str = ""
    recovery: str = ""
    is_stated: bool = False  # the headline or a tile has the reason already
    is_of_data: bool = False
    outlasts_fault: bool = False  # an outage does, so the figures count later requests too


def explanation(result: Result, summary: Json, excerpt: Entry | None) -> Explanation:
    """Builds the report's box on why the run passed, failed or has no verdict."""
    found = why(result)
    reasons = found.reasons if found else ()
    if not result.started:
        heading, reason = "Not started", ". ".join(filter(None, ["No fault was injected", details(result)]))
    elif result.verdict is Verdict.VIOLATED:
        heading, reason = "Why it failed", reasons[0] if reasons else result.headline
    elif result.ending != "finished":
        rest = _describe_early_end(result) if result.faults else details(result)
        heading, reason = text.display_word(result.ending), rest or "The run has no measurements of a fault"
    elif result.verdict is Verdict.UNKNOWN:
        heading, reason = "Missing evidence", reasons[0] if reasons else "This run does not count as passed"
    else:
        heading, reason = "Why it passed", _why_passed(result)
    more = len(reasons[1:]) + found.more if found else 0
    reason, chain = reason.removesuffix("."), _chain_of_effects(result, summary)
    loss, scope = analysis.how_lost(result), " ".join(analysis.claims(result))
    explained = Explanation(
        heading,
        reason,
        more,
        chain,
        loss=loss,
        anomaly=_example_anomaly(result),
        scope=scope,
        recovery=f"Users recovered as soon as {back} was back."
        if (back := _users.service_back_with_users(result))
        else "",
        is_stated=_is_stated(result, reason),
        is_of_data=bool(_describe_wrong_data(result)),
        outlasts_fault=_outlasts_fault(result),
    )
    is_of_alerts = any(each.name in alerts.JUDGEMENTS for each in failed_judgements(result)[:1])
    if is_of_alerts or explained.is_of_data:  # the errors of requests don't explain that
        return explained
    excerpt = excerpt if result.impact != "unaffected" else None
    return replace(explained, error=_main_error(result), excerpt=excerpt)


def _describe_early_end(result: Result) -> str:
    figures = "The figures cover only the time until the run stopped"
    if any(fault.state != "clean" for fault in result.faults):
        return figures
    return f"{'The fault was' if len(join_parts(result.faults)) == 1 else 'All faults were'} rolled back. {figures}"


def _is_stated(result: Result, reason: str) -> bool:
    """Returns whether the headline or a tile already gives this reason."""
    rank = next(map(rank_of, failed_judgements(result)), "")
    if rank == _users.RECOVER and result.user_recovery.in_doubt and not result.user_recovery.at_least:
        return False  # earlier releases stored the certain part only in the reason
    return reason == result.headline or rank in ON_TILES


def _outlasts_fault(result: Result) -> bool:
    outages = [outage for own in (result.user_recovery, *result.nodes) for outage in own.outages]
    ends = [fault.healing_at for fault in result.faults if fault.healing_at]
    return any(outage.end is None or outage.end > min(ends) + SAME_MOMENT for outage in outages if ends)


def _example_anomaly(result: Result) -> Story | None:
    """Returns one consistency anomaly, preferring one that failed the run. A lost write needs no example."""
    checks = sorted(result.checks, key=lambda check: not check.counted)
    return next((story for check in checks for story in check.stories if story.kind != "lost"), None)


def _why_passed(result: Result) -> str:
    met = "".join(f"{each.headline}. " for each in result.expectations if each.name in alerts.JUDGEMENTS)
    met += "No read was stale. " if _users.has_no_stale_read(result) else ""
    if result.is_about_cluster and result.cluster and result.cluster.pause:
        return f"{met}Writes stopped, but the limits of this experiment allow that"
    if result.impact_basis == _users.LATE_WORK:
        return f"{met}Accepted work was late, but the limits of this experiment allow that"
    if result.impact_basis == _users.HEALTH_CHECKS and result.impact != "unaffected":
        return f"{met}Health checks failed, but the limits of this experiment allow that"
    if result.impact not in ("", "unaffected"):
        return f"{met}Users were affected, but the limits of this experiment allow that"
    return f"{met}All limits were met"


def _describe_failover(result: Result) -> list[str]:
    """Names the last leader. If that node had lost the role before, the node in between comes first."""
    changes = [change for change in result.leader_changes if change.to and change.to != change.from_]
    if not changes:
        return []
    last = changes[-1]
    if any(change.from_ == last.to for change in changes):
        return [f"{last.from_} took over", f"{last.to} became the leader again"]
    return [f"{last.to} took over"]


def _is_without_effect(result: Result) -> bool:
    """Returns whether no fault is known to have taken effect, and no harm was seen either."""
    is_unproven = any(each.name == "effect" and each.verdict is Verdict.UNKNOWN for each in result.evidence)
    is_harmless = result.verdict is not Verdict.VIOLATED and result.impact in ("", "unaffected")
    return is_unproven and is_harmless and all(fault.untested or not fault.effect for fault in result.faults)


def _chain_of_effects(result: Result, summary: Json) -> list[str]:
    """Returns the steps from the fault to its effect on users or data, each as a phrase."""
    if not result.faults or _is_without_effect(result):
        return []
    blamed = [fault for fault in result.faults if result.users and fault.id in result.users.faults]
    faults = list(dict.fromkeys(fault.summary or fault.line for fault in blamed or result.faults))
    rest = [text.count(len(faults) - MAX_FAULTS, "other fault")] if len(faults) > MAX_FAULTS else []
    chain = [text.join([*faults[:MAX_FAULTS], *rest])]
    failover = _describe_failover(result)
    if wrong := _describe_wrong_data(result):
        exits = log_patterns.rows_of(result.measurements, "exits")
        restarted = {row["node"] for row in exits if row.get("back_at") and not row.get("worker")} - {""}
        restart = [f"{text.join(sorted(restarted))} restarted"] if restarted else []
        return [*chain, *(failover or restart), wrong]
    if result.is_about_cluster and result.cluster and not result.stopped:
        if (pause := result.cluster.pause) is None:
            return [*chain, *failover, "writes continued"]
        return [*chain, "writes stopped", *failover, *(["writes resumed"] if pause.resumed else [])]
    late = journey_words.latest(result.journeys)
    if result.impact not in ("", "unaffected") and result.impact_basis != _users.LATE_WORK:
        callers = _callers(result, summary, (blamed or result.faults)[0])
        return [
            *chain,
            *callers,
            _describe_user_impact(result),
            *([text.uncapitalize(late.sentence)] if late else []),
        ]
    hit = {fault.service for fault in result.faults}
    chain += failover
    if result.stopped:
        return [*chain, result.stopped[0].text]
    if failed := [
        own for own in result.services if own.broken and not own.in_doubt and own.service not in hit
    ]:
        chain.append(_failed_checks(result, failed))
    if late:
        succeeded = [] if result.users and result.users.failed else ["the requests of users still succeeded"]
        return [*chain, *succeeded, text.uncapitalize(late.sentence)]
    if result.impact_basis in _users.UNMEASURED:
        return [*chain, "the impact on users was not measured"]
    if result.impact and result.impact_basis == _users.HEALTH_CHECKS:
        return [*chain, "health checks still passed"]
    return [*chain, "the requests of users still succeeded"] if result.impact else chain


def _describe_user_impact(result: Result) -> str:
    """Returns how users were affected, as the last step of the chain of effects."""
    users = result.users
    if result.impact == "slower":
        return "users waited longer"
    if result.impact_basis == _users.HEALTH_CHECKS:
        return "health checks failed"
    if not users or not users.timed_out:
        return "users got errors"
    return (
        f"users got errors or {_users.timeout_phrase(users)}"
        if users.errors
        else f"users {_users.timeout_phrase(users)}"
    )


def _failed_checks(result: Result, failed: list[Recovery]) -> str:
    """Returns a phrase such as `health checks of nginx failed for 319 ms after the fault`."""
    outages = [outage for own in failed for outage in own.outages]
    words = f"health checks of {text.join([own.service or result.target for own in failed])} failed"
    if outages and all(outage.end is not None for outage in outages):
        longest = text.seconds(max(own.out_of_tolerance for own in failed))
        words += f" for up to {longest}" if len(failed) > 1 else f" for {longest}"
    ended = result.faults[-1].healing_at
    is_late = ended and outages and all(outage.start >= ended for outage in outages)
    return f"{words} after the fault" if is_late else words


def _describe_wrong_data(result: Result) -> str:
    """Returns what happened to the data if that failed the run, or else ""."""
    if result.verdict is not Verdict.VIOLATED:
        return ""
    effects = (effect for journey in result.journeys for effect in journey.effects)
    if any(e.verdict is Verdict.VIOLATED for e in effects) and (
        writes := journey_words.worst(result.journeys)
    ):
        return text.uncapitalize(writes.sentence)
    if result.operations and result.operations.lost:
        return f"{result.target} no longer had writes that it had acknowledged"
    if result.locks and result.locks.has_failed and result.checks[0].counted:
        return (
            "two clients had the lock at once"
            if result.locks.overlaps
            else "updates under the lock were lost"
        )
    if any(check.counted and check.verdict is Verdict.VIOLATED for check in result.checks):
        return "clients read inconsistent data"
    return ""


def _callers(result: Result, summary: Json, fault: Fault) -> list[str]:
    """Returns the services between the fault and users. A fault on outgoing calls hits its own service first."""
    paths = paths_to_callers(fault.service or result.target, result.target, summary)
    path = paths.get(result.user_recovery.service or result.target, [])
    return path if any(row.fault == fault.id for row in result.calls) else path[1:]


def _main_error(result: Result) -> Cause | None:
    """Returns the error that users got, or else the earliest. It is None if no error explains the result."""
    if result.verdict is Verdict.HELD and result.impact in ("unaffected", "slower"):
        return None
    if result.users and result.users.timed_out and not result.users.errors:
        return None  # chaosboard's own timeout is no error of the application
    users = result.user_recovery
    own = (users.service, users.probe if users.journey else "")
    return min(
        result.causes, key=lambda cause: ((cause.service, cause.journey) != own, cause.at), default=None
    )
