"""When the next call of a heartbeat is expected. Nothing here uses the database."""

from datetime import UTC, datetime, timedelta
from typing import TypedDict
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

from apps.monitors.models import Heartbeat
from engine.formats import units

EARLY = 0.1  # the share of its interval by which a job may call before it is due
SKEW = timedelta(seconds=5)  # by which the clock of a cron job may be ahead
CRON_FIELDS = 5


class Deadline(TypedDict):
    """Fields of `Heartbeat`."""

    late_at: datetime
    excusable_from: datetime


def interval(schedule: str) -> float | None:
    """Returns the seconds between two calls, or None for a cron expression."""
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
    """Returns when the next call after `after` is late, and from when an outage of chaosboard excuses it."""
    grace = timedelta(seconds=heartbeat.grace)
    if seconds := interval(heartbeat.schedule):
        due, early = after + timedelta(seconds=seconds), timedelta(seconds=EARLY * seconds) + grace
    else:
        due, early = _next_cron_time(heartbeat, after + SKEW), timedelta()
    return {"late_at": due + grace, "excusable_from": due - early}


def expect_next(heartbeat: Heartbeat, now: datetime) -> None:
    """Sets the deadline of the next call. The caller saves the heartbeat."""
    scheduled = deadline(heartbeat, now)
    heartbeat.late_at, heartbeat.excusable_from = scheduled["late_at"], scheduled["excusable_from"]
    expect_end(heartbeat)


def expect_end(heartbeat: Heartbeat) -> None:
    """Gives a running job the grace period to report its end. This never postpones the deadline."""
    if (started_at := heartbeat.started_at) and heartbeat.running:
        late_at = started_at + timedelta(seconds=heartbeat.grace)
        heartbeat.late_at = min(heartbeat.late_at or late_at, late_at)
        heartbeat.excusable_from = min(heartbeat.excusable_from or started_at, started_at)


def _next_cron_time(heartbeat: Heartbeat, after: datetime) -> datetime:
    """Returns the next cron time, skipping two answers of CronSim at which cron runs no job.

    In a repeated hour, CronSim returns the first of two equal times, even if it is past.
    If the clocks skip midnight, it may return a time that does not exist.
    """
    zone = ZoneInfo(heartbeat.timezone)
    times = CronSim(heartbeat.schedule, after.astimezone(zone))
    existing = (time for time in times if time.astimezone(UTC).astimezone(zone).time() == time.time())
    return next(due for time in existing if (due := time.astimezone(UTC)) > after)
