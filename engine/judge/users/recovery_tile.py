"""The one recovery time of a report, and the line that explains it."""

from math import inf

from engine.faults import FaultTrait
from engine.formats import text
from engine.judge.journey_outcomes import journey_words
from engine.judge.result import Recovery, Result, Users
from engine.judge.result_parts.recovery_result import ENDS_WITH_BACKLOG
from engine.judge.users.basis import HEALTH_CHECKS, PROCESS_CHECKS, UNUSED
from engine.judge.users.limits import AFTER_ROLLBACK, RECOVER
from engine.judge.users.outage_end import ROLLBACK, SAME_MOMENT, lasted_as_the_fault, service_back_with_users
from engine.judge.users.tile import (
    NO_USE,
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

RECOVERY = "Recovery time"
AT_THE_STOP = "at the stop"
MOSTLY = 0.5  # share of a recovery time that outages must fill to count as one


def recovery_tile(result: Result, last: str) -> Tile:
    recovery = result.user_recovery
    if not result.started or recovery.availability is None:
        return not_measured(RECOVERY, why_missing(result))
    if result.impact_basis == UNUSED and not recovery.broken:
        return not_measured(RECOVERY, NO_USE)
    if recovery.is_cut_short:
        return not_measured(RECOVERY, f"the run was {result.ending} first", *_slowest_node_note(result))
    if not recovery.broken and any(f.untested and f.has(FaultTrait.FAILS_OVER) for f in result.faults):
        return not_measured(RECOVERY, "no failover was seen")
    for_users = (RECOVER, AFTER_ROLLBACK) if result.users else ()
    limit = limit_of(result, *for_users, users_limit_name(result, "recovers"))
    tone, bound = tone_of(limit, affected=recovery.broken or bool(recovery.work)), limit_in_words(limit)
    if limit and limit.name == AFTER_ROLLBACK:
        bound = f"{bound} after the fault ends" if recovery.broken else ""
    if recovery.in_doubt and not recovery.at_least:
        return Tile(RECOVERY, recovery.in_words, "unknown", [UNCERTAIN])
    notes = fit_notes(_explain_recovery_time(result), bound, last and f"last run: {text.uncapitalize(last)}")
    if tone == "bad" and bound and limit and limit.name != AFTER_ROLLBACK and bound not in notes[0]:
        notes[:2] = [" · ".join(notes[:2])]  # a missed limit stays in sight
    return Tile(
        RECOVERY,
        recovery.in_words,
        tone,
        [*(notes or ["from the start of the fault"]), *_slowest_node_note(result)],
    )


def severity(recovery: Recovery) -> tuple[bool, float]:
    return recovery.broken, recovery.time_to_recover_from_injected or inf


def recovery_note(recovery: Recovery, state: str = "down") -> str:
    """Returns a note such as `down 11.0 s`. Like the timeline, it includes chaosboard's own wait."""
    took, total = recovery.time_to_recover_from_injected, recovery.out_of_tolerance
    if recovery.is_cut_short:
        return f"{state} {AT_THE_STOP}"
    if recovery.in_doubt:
        return f"{state} {recovery.in_words}" if recovery.at_least else "length uncertain"
    if took is None:
        return "not recovered"
    lasted = took + recovery.own_wait - recovery.onset
    is_one_outage = not total or MOSTLY * lasted <= total <= lasted + SAME_MOMENT
    return f"{state} {text.seconds(lasted if is_one_outage else total)}"


def users_note(users: Users, state: str) -> str:
    """Returns the note on the users' strip of the timeline. Errors last as long there as in the headline."""
    recovery = users.recovery
    if not users.errors_lasted or recovery.in_doubt or recovery.time_to_recover_from_injected is None:
        return recovery_note(recovery, state)
    if users.timed_out and users.failures_lasted != users.errors_lasted:
        return f"{text.seconds(users.failures_lasted)} with timeouts"
    return f"{state} {text.seconds(users.errors_lasted)}"


def _explain_recovery_time(result: Result) -> str:
    """Returns a short note that explains the recovery time, or why it differs from the headline's."""
    recovery = result.user_recovery
    if result.impact_basis == PROCESS_CHECKS:
        return f"of {recovery.service or result.target}, not of users"
    if recovery.in_doubt:
        return "this host was overloaded"
    late = journey_words.latest(result.journeys)
    if recovery.work in ENDS_WITH_BACKLOG:
        waited = (
            f", plus {text.seconds(recovery.own_wait)} waiting for a restart" if recovery.own_wait else ""
        )
        return f"{late.noun if late else 'write'}s were delayed{waited}"
    if result.slower_for:
        return f"{'' if recovery.broken else 'but '}requests were {result.slower_for}"
    if not recovery.broken:
        if late:
            return f"but {late.noun}s were {late.amount}"
        if recovery.work:
            return "but see the data check"
        return "for health checks" if result.impact_basis == HEALTH_CHECKS else "for users"
    took = recovery.time_to_recover_from_injected
    return "by the end of the run" if took is None else _explain_outage_length(result, took)


def _explain_outage_length(result: Result, took: float) -> str:
    recovery, service = result.user_recovery, service_back_with_users(result)
    failures = result.users.failures_lasted if result.users else 0.0
    if len(recovery.outages) > 1 and failures > took + recovery.own_wait + SAME_MOMENT:
        return "longest of several outages"
    errors = result.users.errors_lasted if result.users else 0.0
    if errors and not recovery.onset and took - errors > SAME_MOMENT > recovery.own_wait:
        return "from the fault to the first good answer"
    # Unless it is about a loss, the headline has the whole outage, which includes the wait.
    if recovery.own_wait and not (service and _has_lost_writes(result)):
        return f"plus {text.seconds(recovery.own_wait)} waiting for a restart"
    if recovery.onset:
        return f"the outage began after {text.seconds(recovery.onset)}"
    if service:
        return f"until {service} was back"
    if lasted_as_the_fault(result):
        return "as long as the fault lasted"
    if (
        result.outage_ended_by == ROLLBACK
        and (rest := recovery.time_to_recover_from_healed or 0.0) >= SAME_MOMENT
    ):
        return f"ended {text.seconds(rest)} after the rollback"
    return ""


def _has_lost_writes(result: Result) -> bool:
    return any(writes and writes.lost for writes in (result.operations, journey_words.worst(result.journeys)))


def _slowest_node_note(result: Result) -> list[str]:
    if result.outage_parts and not result.outage_parts.to:
        return []  # the only node is the address of a managed store, whose outage is the failover
    hit = {(fault.service, node) for fault in result.faults for node in fault.nodes if node}
    nodes = [node for node in result.nodes if node.broken and (node.service, node.node) in hit]
    slowest = max(nodes, key=severity, default=None)
    return [f"node {slowest.node} {recovery_note(slowest)}"] if slowest and not slowest.in_doubt else []
