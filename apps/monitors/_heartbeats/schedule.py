"""When the next call of a heartbeat is expected. Pure."""

from datetime import UTC, datetime, timedelta
from typing import TypedDict
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

from apps.monitors.models import Heartbeat
from engine import units

EARLY = 0.1  # the share of its interval by which a job may call before it is due
SKEW = timedelta(seconds=5)  # by which the clock of a cron job may be ahead
CRON_FIELDS = 5


class Deadline(TypedDict):
    """Fields of `Heartbeat`."""

    late_at: datetime
    excusable_from: datetime


def interval(schedule: str) -> float | None:
    """The seconds between two calls; None for a cron expression."""
    try:
        return units.parse(schedule, "duration")
    except ValueError:
        return None


def is_cron(schedule: str) -> bool:
    try:
        return len(schedule.split()) == CRON_FIELDS and bool(next(CronSim(schedule, datetime.now(UTC))))
    except (CronSimError, StopIteration):
        return False


def deadline(heartbeat: Heartbeat, after: datetime) -> Deadline:
    grace = timedelta(seconds=heartbeat.grace)
    if seconds := interval(heartbeat.schedule):
        due, early = after + timedelta(seconds=seconds), timedelta(seconds=EARLY * seconds) + grace
    else:
        local = (after + SKEW).astimezone(ZoneInfo(heartbeat.timezone))
        due, early = next(CronSim(heartbeat.schedule, local)).astimezone(UTC), timedelta()
    return {"late_at": due + grace, "excusable_from": due - early}
