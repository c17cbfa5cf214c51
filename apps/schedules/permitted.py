"""When scheduled runs may start: the window of a schedule, and the hours and freeze periods of its
environment."""

from collections.abc import Iterable, Iterator
from datetime import datetime, timedelta
from itertools import islice
from operator import attrgetter
from zoneinfo import ZoneInfo

from apps import hours
from apps.hours import cron
from apps.schedules.models import Freeze, Schedule
from apps.targets.guard_rails import why_not_at
from apps.targets.models import Environment

MAX_STEPS = 2000  # fire times that are looked at for the next one that may start


def freezes() -> list[Freeze]:
    """All, also those that are over: few are ever made, and a calendar keeps those of the next year."""
    return list(Freeze.objects.select_related("environment", "calendar"))


def why_not(schedule: Schedule, moment: datetime, frozen: Iterable[Freeze]) -> str:
    """Why a run of the schedule may not start at that time; "" where it may."""
    environment = schedule.experiment.target.environment if hasattr(schedule, "experiment") else None
    if why := why_frozen(environment, moment, frozen):
        return why
    if environment and (why := why_not_at(moment, environment)):
        return why
    return why_outside_window(schedule, moment)


def why_outside_window(schedule: Schedule, moment: datetime) -> str:
    window = hours.parse_window(schedule.window)
    if window and not window.holds(moment.astimezone(ZoneInfo(schedule.timezone))):
        return f"Outside of {schedule.window}."
    return ""


def why_frozen(environment: Environment | None, moment: datetime, frozen: Iterable[Freeze]) -> str:
    for freeze in frozen:
        is_everywhere = freeze.environment_id is None
        if freeze.starts_at <= moment < freeze.ends_at and (
            is_everywhere or (environment and freeze.environment_id == environment.pk)
        ):
            return f"Freeze period: {freeze.name}."
    return ""


def upcoming(schedule: Schedule, now: datetime, count: int, frozen: Iterable[Freeze]) -> list[datetime]:
    """The next times at which a run will start."""
    free = (
        time
        for time in islice(_outside_freezes(schedule, now, frozen), MAX_STEPS)
        if not why_not(schedule, time, ())
    )
    return list(islice(free, count))


def _outside_freezes(schedule: Schedule, now: datetime, frozen: Iterable[Freeze]) -> Iterator[datetime]:
    """Yields the fire times after `now`, and jumps over each freeze period. A calendar may have thousands."""
    environment = schedule.experiment.target.environment_id if hasattr(schedule, "experiment") else None
    times = cron.times_after(schedule.cron, schedule.timezone, now)
    time = next(times, None)
    for freeze in sorted(frozen, key=attrgetter("starts_at")):
        if freeze.environment_id not in (None, environment):
            continue
        while time and time < freeze.starts_at:
            yield time
            time = next(times, None)
        if time and time < freeze.ends_at:
            times = cron.times_after(schedule.cron, schedule.timezone, freeze.ends_at - timedelta(seconds=1))
            time = next(times, None)
    if time:
        yield time
        yield from times
