"""Cron lines in a time zone: fire times, correct when clocks change, and the line in words. Pure."""

import itertools
import random
import re
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import UTC, datetime, timedelta
from functools import lru_cache
from zoneinfo import ZoneInfo

from cronsim import CronSim, CronSimError

from apps import hours
from apps.hours import _ranges, phrases
from engine.errors import BadInput, Problem

EXAMPLE = "30 2 * * 1-5"
FIELDS = ("minute", "hour", "day", "month", "weekday")
NICKNAMES = {
    "@hourly": "0 * * * *",
    "@daily": "0 0 * * *",
    "@midnight": "0 0 * * *",
    "@weekly": "0 0 * * 0",
    "@monthly": "0 0 1 * *",
    "@yearly": "0 0 1 1 *",
    "@annually": "0 0 1 1 *",
}
ONCE = "%Y-%m-%d %H:%M"
EVERY = re.compile(r"@every ([1-9]\d{0,5})([mhd])")
UNITS = {"m": "minutes", "h": "hours", "d": "days"}
EPOCH = datetime.fromtimestamp(0, UTC)
MAX_LISTED = 100  # missed fire times that are recorded one by one
MAX_STEPS = 20_000  # fire times computed from the start of an absence: 14 days of every minute
LISTED_SPAN = timedelta(days=1)  # the end of a longer absence, of which fire times are recorded


@dataclass(frozen=True)
class Delay:
    """Moves each fire time by up to `most` seconds: random, but the same for every scheduler that shares the `seed`."""

    most: float = 0.0
    seed: str = ""

    def add_to(self, time: datetime) -> datetime:
        share = random.Random(f"{self.seed} {time.isoformat()}").random()
        return time + timedelta(seconds=int(share * self.most))


PUNCTUAL = Delay()


@dataclass(frozen=True)
class FireTimes:
    """The newest fire times in a span, oldest first. `more`: whether there are older ones."""

    times: tuple[datetime, ...]
    more: bool = False


def check(cron: str, zone: str) -> None:
    """Raises BadInput if the cron line or the time zone is invalid."""
    problems = [Problem("cron", why)] if (why := _why_invalid(cron)) else []
    problems += hours.zone_problems(zone)
    if problems:
        raise BadInput(problems)


def to_cron_line(line: str) -> str:
    """Returns the five cron fields for a nickname such as @daily, for plain words, or for ranges such as 22-6."""
    line = " ".join(line.split())
    if _is_cron(line):
        return " ".join(map(_ranges.expand_wrapping_ranges, line.split(), FIELDS))
    return NICKNAMES.get(line.lower()) or phrases.phrase_to_cron(line) or line


def _is_cron(line: str) -> bool:
    """Returns whether the line has five fields, with no letter or colon in the minute and the hour."""
    parts = line.split()
    return len(parts) == len(FIELDS) and not re.search("[a-zA-Z:]", parts[0] + parts[1])


def parse_single_time(line: str) -> datetime | None:
    """Returns the local time of a line such as `2026-12-24 03:00`, or None for other lines."""
    try:
        return datetime.strptime(line, ONCE)
    except ValueError:
        return None


def interval(line: str) -> timedelta | None:
    """Returns the time between two starts of a line such as `@every 45m`, or None for other lines."""
    every = EVERY.fullmatch(line)
    return timedelta(minutes=int(every[1]) * phrases.MINUTES[every[2]]) if every else None


def _why_invalid(cron: str) -> str:
    if step := interval(cron):
        return "Use at most 365 days." if step.days > 365 else ""
    if moment := parse_single_time(cron):
        return hours.why_out_of_range(moment)
    if cron.startswith("@"):
        return f"Unknown expression {cron}. Use {', '.join(NICKNAMES)} or five fields like {EXAMPLE}"
    if not _is_cron(cron):
        if re.search("[a-zA-Z]", cron) and "*" not in cron and (why := phrases.why_unclear(cron)):
            return why
        return f"Enter words like “weekdays at 9:30”, or five fields: {', '.join(FIELDS)}. Example: {EXAMPLE}"
    try:
        next(CronSim(cron, datetime.now(UTC)))
    except CronSimError as error:
        field = str(error).removeprefix("Bad ").replace("day-of-month", "day")
        return f"Invalid {field.replace('day-of-week', 'weekday')}. Example: {EXAMPLE}"
    except StopIteration:
        return "This date never occurs."
    return ""


@lru_cache(maxsize=1000)
def words(cron: str) -> str:
    """Returns words such as `At 02:30 on Monday through Friday`, or the line itself if it is invalid."""
    if moment := parse_single_time(cron):
        return f"Once, on {moment:%a %-d %b %Y at %H:%M}"
    if every := EVERY.fullmatch(cron):
        return f"Every {every[1]} {UNITS[every[2]]}"
    try:
        return str(CronSim(cron, EPOCH).explain())
    except CronSimError:
        return cron


def times_after(cron: str, zone: str, moment: datetime, delay: Delay = PUNCTUAL) -> Iterator[datetime]:
    """Yields the fire times after `moment` in UTC, in order and without duplicates, also when clocks change.

    The `delay` has to be shorter than the time between two of them.
    """
    for time in _undelayed_times_after(cron, zone, moment - timedelta(seconds=delay.most)):
        if (moved := delay.add_to(time)) > moment:
            yield moved


def _undelayed_times_after(cron: str, zone: str, moment: datetime) -> Iterator[datetime]:
    last = moment.astimezone(UTC)
    if single := parse_single_time(cron):
        time = single.replace(tzinfo=ZoneInfo(zone)).astimezone(UTC)
        if time > last:
            yield time
        return
    step = interval(cron)
    if step and cron.endswith("d"):  # counted in local days from 1970, so that all schedulers agree
        days = (last.astimezone(ZoneInfo(zone)).date() - EPOCH.date()).days
        first = EPOCH.replace(tzinfo=ZoneInfo(zone))
        yield from ((first + n * step).astimezone(UTC) for n in itertools.count(days // step.days + 1))
    if step:  # counted from 1970, so that all schedulers agree, whatever clocks do in the zone
        yield from (EPOCH + n * step for n in itertools.count((last - EPOCH) // step + 1))
    for local in CronSim(cron, moment.astimezone(ZoneInfo(zone))):
        time = local.astimezone(UTC)
        if time > last:  # when clocks go back, a local time comes twice: only the first counts
            yield (last := time)


def next_times(
    cron: str, zone: str, moment: datetime, count: int = 5, delay: Delay = PUNCTUAL
) -> list[datetime]:
    times = times_after(cron, zone, moment, delay)
    return [time for _, time in zip(range(count), times, strict=False)]


def times_between(cron: str, zone: str, start: datetime, end: datetime, delay: Delay = PUNCTUAL) -> FireTimes:
    """Returns the newest fire times after `start` up to `end`. The work is bounded for any span."""
    times: deque[datetime] = deque(maxlen=MAX_LISTED)
    seen = 0
    for time in times_after(cron, zone, start, delay):
        if time > end:
            return FireTimes(tuple(times), seen > MAX_LISTED)
        times.append(time)
        seen += 1
        if seen >= MAX_STEPS and time < end - LISTED_SPAN:
            return FireTimes(times_between(cron, zone, end - LISTED_SPAN, end, delay).times, True)
    return FireTimes(tuple(times), seen > MAX_LISTED)
