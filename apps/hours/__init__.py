"""Times as people write them: hours of the week such as `Mon-Fri 09:00-17:00`, time zones, and cron lines."""

import re
from dataclasses import dataclass
from datetime import datetime, time
from functools import cache
from zoneinfo import available_timezones

from django.core.exceptions import ValidationError

from engine.errors import BadInput, Problem

DAYS = ("mon", "tue", "wed", "thu", "fri", "sat", "sun")
_DAY = "(?:" + "|".join(DAYS) + ")"
_WINDOW = re.compile(
    rf"(?:(?P<days>{_DAY}(?:-{_DAY})?(?:(?: ?, ?| ){_DAY}(?:-{_DAY})?)*) )?(?P<start>\d\d:\d\d)-(?P<end>\d\d:\d\d)",
    re.IGNORECASE,
)
EXAMPLE = "Mon-Fri 09:00-17:00"


@dataclass(frozen=True)
class Window:
    """Hours of a day on some weekdays, counted from Monday as 0. One over midnight belongs to the day it begins on."""

    days: frozenset[int]
    start: time
    end: time

    def holds(self, local: datetime) -> bool:
        day, now = local.weekday(), local.time()
        if self.start < self.end:
            return day in self.days and self.start <= now < self.end
        return (day in self.days and now >= self.start) or ((day - 1) % 7 in self.days and now < self.end)


def parse_window(text: str) -> Window | None:
    """Parses `Mon-Fri 09:00-17:00` or `22:00-04:00`. Returns None for "", and raises BadInput."""
    if not text:
        return None
    match = _WINDOW.fullmatch(text)
    try:
        if match is None:
            raise ValueError
        start, end = time.fromisoformat(match["start"]), time.fromisoformat(match["end"])
    except ValueError:
        raise BadInput([Problem("window", f"Enter days and hours, for example {EXAMPLE}.")]) from None
    return Window(_parse_weekdays(match["days"]), start, end)


def _parse_weekdays(text: str | None) -> frozenset[int]:
    days: set[int] = set()
    for part in (text or "mon-sun").lower().replace(",", " ").split():
        first, _, last = part.partition("-")
        begin = DAYS.index(first)
        length = (DAYS.index(last or first) - begin) % 7 + 1
        days |= {(begin + i) % 7 for i in range(length)}
    return frozenset(days)


@cache
def zones() -> frozenset[str]:
    """Returns the names of all time zones. It is cached, because the lookup reads hundreds of files."""
    return frozenset(available_timezones())


@cache
def common_zones() -> tuple[str, ...]:
    """Returns UTC and the time zones that are named after a place."""
    return ("UTC", *sorted(zone for zone in zones() if "/" in zone and not zone.startswith("Etc/")))


def zone_problems(zone: str) -> list[Problem]:
    if zone in zones():
        return []
    return [Problem("timezone", f"Unknown time zone {zone!r}. Example: Europe/Berlin")]


def clean_window(text: object) -> str:
    """Returns the hours in a form's field, with normalized spaces. Raises ValidationError."""
    hours = " ".join(str(text).split())
    try:
        parse_window(hours)
    except BadInput as error:
        raise ValidationError(error.problems[0].message) from None
    return hours


def clean_zone(text: object) -> str:
    """Returns the time zone in a form's field. Raises ValidationError if it is unknown."""
    zone = str(text).strip()
    if problems := zone_problems(zone):
        raise ValidationError(problems[0].message)
    return zone


def why_out_of_range(moment: datetime) -> str:
    """Returns an error for a time so far away that converting it to another zone might overflow, or ""."""
    return "" if 2000 <= moment.year < 2200 else "Enter a year from 2000 to 2199."
