"""Counts accepted work that was late or went missing as an impact on users, although their requests succeeded."""

from dataclasses import replace

from engine.judge.journey_outcomes import journey_words
from engine.judge.result import Outage, Recovery, Result
from engine.judge.result_parts.journey_result import Backlog
from engine.judge.result_parts.recovery_result import LATE, LATE_AFTER_OUTAGE, WRONG
from engine.judge.users.basis import LATE_WORK, UNUSED, WRONG_DATA
from engine.judge.users.impact import SLOWER, UNAFFECTED

MAX_GAP = 2.0  # seconds between the end of an outage and a backlog that continues it


def with_late_work(result: Result) -> Result:
    """Returns the result with the impact and the recovery time that its data checks show."""
    if not (users := result.users):
        return result
    has_wrong_data = _has_wrong_data(result)
    if has_wrong_data:
        users = replace(users, recovery=replace(users.recovery, work=WRONG))
    if not (backlog := max(result.backlogs, key=lambda each: each.excess, default=None)):
        if has_wrong_data and (result.impact == UNAFFECTED or result.impact_basis == UNUSED):
            return replace(result, users=users, impact=UNAFFECTED, impact_basis=WRONG_DATA)
        return replace(result, users=users)
    users = replace(
        users, recovery=_extend_by_backlog(users.recovery, backlog), faults=users.faults or (backlog.fault,)
    )
    if result.impact in ("", UNAFFECTED):
        return replace(result, users=users, impact=SLOWER, impact_basis=LATE_WORK)
    return replace(result, users=users)


def _has_wrong_data(result: Result) -> bool:
    effects = (effect for journey in result.journeys for effect in journey.effects)
    is_wrong = any(journey_words.describe_writes("", effect).fate.is_wrong for effect in effects)
    return is_wrong or bool(result.operations and result.operations.lost)


def _extend_by_backlog(recovery: Recovery, backlog: Backlog) -> Recovery:
    """Extends the recovery time until the slowest write has arrived. Only then have users recovered."""
    took = recovery.time_to_recover_from_injected
    if recovery.broken and took is None:
        return recovery
    after_rollback = max(recovery.time_to_recover_from_healed or 0.0, backlog.after_rollback)
    recovery = replace(recovery, time_to_recover_from_healed=after_rollback)
    total = max(backlog.excess, _time_until_arrival(recovery, backlog))
    if took is not None and took >= total:
        return recovery
    waited = Outage(backlog.start, backlog.end, round(backlog.end - backlog.start, 6), recovery.interval)
    return replace(
        recovery,
        broken=True,
        work=LATE if backlog.excess > (took or 0.0) else LATE_AFTER_OUTAGE,
        time_to_recover_from_injected=total,
        recovered_at=backlog.end,
        outages=tuple(sorted((*recovery.outages, waited), key=lambda outage: outage.start)),
        own_wait=backlog.own_wait if total == backlog.excess else max(backlog.own_wait, recovery.own_wait),
        in_doubt=False,
        at_least=total if backlog.is_lower_bound else None,
    )


def _time_until_arrival(recovery: Recovery, backlog: Backlog) -> float:
    """Returns the recovery time of an outage of requests that the backlog continues, or 0 if there is none."""
    took, back = recovery.time_to_recover_from_injected, recovery.recovered_at
    if not took or back is None or not backlog.start - MAX_GAP <= back < backlog.end:
        return 0.0
    further_wait = max(backlog.own_wait - recovery.own_wait, 0.0)
    return round(took + backlog.end - back - further_wait, 3)
