"""The phrases that several parts of a recovery report share."""

from collections.abc import Iterable
from datetime import datetime

from apps.assessments.lists.period import RunOfTest
from apps.hours.periods import Period, to_local_time
from engine.formats import text
from engine.formats.text import count
from engine.records.verdict import Verdict

NOTHING = "–"
OBJECTIVES = {"rto": "RTO", "rpo": "RPO", "max_lost_writes": "limit on lost writes"}
MAX_NAMED = 6  # days, runs or tests in one phrase


def day_in_words(moment: datetime, period: Period) -> str:
    """Returns a date such as `21 Dec`, with the year unless the whole period lies in that year."""
    day = to_local_time(moment)
    is_plain = period.first.year == period.last.year == day.year
    return f"{day.day}\N{NO-BREAK SPACE}{day:%b}" + ("" if is_plain else f" {day.year}")


def time_in_words(moment: datetime, period: Period) -> str:
    return f"{day_in_words(moment, period)}, {to_local_time(moment):%H:%M}"


def day_and_run(moment: datetime, run: int | None, period: Period) -> str:
    return day_in_words(moment, period) + (f", run\N{NO-BREAK SPACE}{run}" if run else "")


def list_in_words(items: Iterable[str]) -> str:
    return text.join(list(dict.fromkeys(items)), most=MAX_NAMED)


def limit_in_words(key: str, limit: float | None) -> str:
    if limit is None:
        return "not set"
    return count(int(limit), "write") if key == "max_lost_writes" else text.limit(limit, "duration")


def recovery_in_words(run: RunOfTest) -> str:
    if run.recovery_time is None and run.has_recovered:
        return NOTHING
    took = run.recovery_time if run.has_recovered else None
    return text.recovery_time(
        took or None, broken=not run.has_recovered, measured=True, has_wrong_data=bool(run.lost)
    )


def loss_in_words(run: RunOfTest) -> str:
    if not run.lost:
        return "Not checked" if run.lost is None else "None"
    writes = count(run.lost, "write")
    return f"{text.seconds(run.lost_for)} ({writes})" if run.lost_for else writes


def is_loss_too_high(run: RunOfTest) -> bool:
    return False in (run.meets_rpo, run.meets_max_lost_writes)


def why_failed(run: RunOfTest) -> str:
    """Names the measurements that made a run fail, with their objectives. It quotes no error."""
    if run.verdict != Verdict.VIOLATED:
        return ""
    limits, reasons = run.objectives, []
    rto = "" if limits.rto is None else f" (RTO {limit_in_words('rto', limits.rto)})"
    if not run.has_recovered:
        reasons.append(f"Not recovered{rto}")
    elif run.meets_rto is False:
        until = ", and needed the rollback" if run.needed_rollback else ""
        reasons.append(f"Recovery took {recovery_in_words(run)}{rto}{until}")
    elif run.needed_rollback:
        reasons.append("Recovered only after the rollback")
    if run.lost:
        span = f" over {text.seconds(run.lost_for)}" if run.lost_for else ""
        if run.meets_max_lost_writes is False:
            span += f" (max {limits.max_lost_writes:,})"
        elif limits.rpo is not None:
            span += f" ({'within the ' if run.meets_rpo else ''}RPO {limit_in_words('rpo', limits.rpo)})"
        reasons.append(f"{count(run.lost, 'write')} lost{span}")
    if run.is_rolled_back is False:
        reasons.append("Rollback not verified")
    return " · ".join(reasons) or "Failed on another expectation of the test"
