"""Reads periods such as `Friday 18:00 to Sunday 18:00`, and finds when they occur. Nothing here uses the database."""

import re
from datetime import datetime, timedelta

from apps.hours import cron
from apps.monitors.models import PlannedMaintenance
from engine.errors import BadInput, Problem
from engine.formats import units

MAX_LENGTH = timedelta(days=30)
MAX_TEXT = 200  # characters
EXAMPLES = "“Friday 18:00 to Sunday 18:00” or “daily at 2:00 for 1h”"
CHECKED_STARTS = 10  # of a new plan, since the gaps between them may differ
# The start takes as much as it can, since it may have a range of days, as in `mon to fri at 22:00`.
PERIOD = re.compile(r"(?:from )?(?P<start>.+) (?:for (?P<length>.+)|(?:to|until) (?P<end>.+))", re.IGNORECASE)
TIME_OF_DAY = re.compile(r"\d|noon|midday|midnight", re.IGNORECASE)


def bad_period(message: str) -> BadInput:
    return BadInput([Problem("maintenance", message)])


def read_length(text: object) -> timedelta:
    """Parses a duration of up to 30 days. Raises BadInput."""
    try:
        seconds = units.parse(text, "duration")
    except ValueError:
        seconds = 0.0
    if not 0 < seconds <= MAX_LENGTH.total_seconds():
        raise bad_period("Enter a duration up to 30 days, for example 2h.")
    return timedelta(seconds=seconds)


def read_plan(text: str, zone: str, now: datetime) -> PlannedMaintenance:
    """Parses a period into a plan that has no service yet. Raises BadInput."""
    text = " ".join(text.split())
    if len(text) > MAX_TEXT or not text.isprintable():
        raise bad_period(f"Enter up to {MAX_TEXT} characters.")
    if not (period := PERIOD.fullmatch(text)):
        raise bad_period(f"Enter a start and an end, such as {EXAMPLES}.")
    plan = PlannedMaintenance(when=text, timezone=zone, starts=_parse_cron_line(period["start"], zone))
    if period["length"]:
        plan.length = read_length(period["length"])
    elif TIME_OF_DAY.search(period["start"]) and TIME_OF_DAY.search(period["end"]):
        plan.ends = _parse_cron_line(period["end"], zone)
    else:
        raise bad_period(f"Give the start and the end a time of day, such as {EXAMPLES}.")
    try:
        _check_occurrences(plan, now)
    except OverflowError:
        raise bad_period("This date is too far away. Check its year.") from None
    return plan


def _parse_cron_line(text: str, zone: str) -> str:
    line = cron.to_cron_line(text)
    try:
        cron.check(line, zone)
    except BadInput as error:
        problems = [
            one if one.where == "timezone" else Problem("maintenance", one.message) for one in error.problems
        ]
        raise BadInput(problems) from None
    return line


def _check_occurrences(plan: PlannedMaintenance, now: datetime) -> None:
    starts = cron.next_times(plan.starts, plan.timezone, now, CHECKED_STARTS)
    if (last := latest_start(plan, now)) and (end_of(plan, last) > now or end_of(plan, last) == last):
        starts.insert(0, last)
    if not starts:
        raise bad_period("This time has passed.")
    for start, following in zip(starts, [*starts[1:], None], strict=True):
        end = end_of(plan, start)
        if not start < end <= start + MAX_LENGTH:
            raise bad_period("Maintenance must end after its start, and within 30 days.")
        if following and following < end:
            raise bad_period("Maintenance must end before it starts again.")


def latest_start(plan: PlannedMaintenance, now: datetime) -> datetime | None:
    """Returns the last start up to now, unless it is too long ago to matter."""
    starts = cron.times_between(plan.starts, plan.timezone, now - (plan.length or MAX_LENGTH), now).times
    return starts[-1] if starts else None


def next_start(plan: PlannedMaintenance, now: datetime) -> datetime | None:
    return next(cron.times_after(plan.starts, plan.timezone, now), None)


def end_of(plan: PlannedMaintenance, start: datetime) -> datetime:
    """Returns when the maintenance that begins at `start` ends, or `start` itself if no end follows."""
    if plan.length:
        return start + plan.length
    return next(cron.times_after(plan.ends, plan.timezone, start), start)
