"""The periods of an iCalendar file, and what was left out.

A short rule can cost hours or gigabytes, and the libraries can't be interrupted. So `read` starts this module
as a process with limits. That also keeps the time zones that one file defines from applying to the next.
"""

import json
import re
import resource
import signal
import subprocess
import sys
from collections import defaultdict
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from datetime import UTC, date, datetime, time, timedelta
from functools import partial
from itertools import islice
from typing import Any, NoReturn
from zoneinfo import ZoneInfo

from engine import ROOT
from engine.errors import BadInput, Problem

MAX_PERIODS = 5_000  # of one calendar
MAX_EVENT_SECONDS = 0.5  # of processor time, for the repeats of one event
MAX_SECONDS = 10  # of processor time, for one calendar
MAX_MEMORY = 1 << 30  # bytes
TOO_FREQUENT = {"SECONDLY", "MINUTELY"}  # without an end
INVALID = "the address does not return a valid iCalendar file. Use the address that ends in .ics."
TOO_MANY = f"it has more than {MAX_PERIODS:,} events in the next year. Use a calendar with fewer events."

# What is said about events
CANCELED = "Left out as canceled"
NO_LENGTH = "Left out because the duration is missing"
UNREADABLE = "Left out because the times are unreadable"
NO_EVENT = "Left out as not an event"
UNKNOWN_ZONE = "Unknown time zone, replaced by the calendar's time zone"
UNINTENDED = (NO_LENGTH, UNREADABLE)

_OF_TIME = "DTSTART|DTEND|DURATION|RRULE|RDATE|EXDATE|RECURRENCE-ID"
_NEEDED = re.compile(  # lines: descriptions and attendees are most of a file
    rf"^[ \t]*((?:BEGIN|END|UID|SEQUENCE|STATUS|SUMMARY|TZ\w+|X-WR-TIMEZONE|CALSCALE|{_OF_TIME})\b.*)",
    re.IGNORECASE | re.MULTILINE,
)
_REPEATS = re.compile(r"^(?:DURATION|RRULE|RDATE|RECURRENCE-ID)", re.IGNORECASE | re.MULTILINE)
_DAYS = re.compile(r"^DT(?:START|END)\b.*:(?:((?:19|20)\d\d[01]\d[0-3]\d)(?:T\d{6}Z?)?|.*)$", re.MULTILINE)

Period = tuple[datetime, datetime, str]


@dataclass
class Reading:
    periods: list[Period] = field(default_factory=list)
    left_out: dict[str, list[str]] = field(default_factory=dict)  # names of events, by reason

    def leave_out(self, reason: str, event: Any) -> None:
        self.left_out.setdefault(reason, []).append(_event_name(event) or "without a name")


class _TooSlow(BaseException):
    """Not an Exception, which the libraries catch."""


def read(data: bytes, zone: ZoneInfo, start: datetime, end: datetime) -> Reading:
    """Returns the calendar's events between two times, read in a process with limits. Raises BadInput.

    `zone` applies to whole days, and to times without a zone.
    """
    command = [sys.executable, "-m", __name__, zone.key, start.isoformat(), end.isoformat()]
    done = subprocess.run(command, cwd=ROOT, input=data, capture_output=True)
    if done.returncode:
        _refuse(f"it takes more than {MAX_SECONDS} s or too much memory. Use a smaller calendar.")
    answer = json.loads(done.stdout)
    if isinstance(answer, str):
        _refuse(answer)
    at = datetime.fromisoformat
    return Reading([(at(begin), at(until), name) for begin, until, name in answer[0]], answer[1])


def read_here(
    data: bytes,
    zone: ZoneInfo,
    start: datetime,
    end: datetime,
    allow: Callable[[float], object] = lambda seconds: None,
) -> Reading:
    """Reads the calendar in this process. `allow` is told the time limit of the next step, or 0 for none."""
    reading, periods = Reading(), set[Period]()
    start, end = start.astimezone(zone), end.astimezone(zone)
    for calendar in _parse(_keep_needed_lines(data, start, end)):
        for other in calendar.subcomponents:
            if other.name not in ("VEVENT", "VTIMEZONE"):
                reading.leave_out(NO_EVENT, other)
        for series in _event_series(calendar):
            try:
                events = _occurrences(_build_query(calendar, series), start, end, allow)
                periods.update(_periods(events, zone, reading))
                if events and any(map(_has_unknown_zone, series)):
                    reading.leave_out(UNKNOWN_ZONE, series[0])
            except _TooSlow:
                _refuse(f"“{_event_name(series[0])}” has too many repeats. Use fewer or longer events.")
            except BadInput:
                raise
            except Exception:  # the libraries raise many kinds
                reading.leave_out(UNREADABLE, series[0])
            if len(periods) > MAX_PERIODS:
                _refuse(TOO_MANY)
    if not periods and UNREADABLE in reading.left_out:
        _refuse(f"“{reading.left_out[UNREADABLE][0]}” is not a valid iCalendar event. Check its times.")
    reading.periods = sorted(periods)
    return reading


def _keep_needed_lines(data: bytes, start: datetime, end: datetime) -> str:
    """Returns the calendar without unused lines and events of other times, as the library is slow per line."""
    data = data.replace(b"\r\n", b"\n").replace(b"\r", b"\n").replace(b"\0", b"")
    data = data.replace(b"\n ", b"").replace(b"\n\t", b"")  # a line may be folded within a character
    text = data.decode("utf-8-sig", "replace")
    lines = "\n".join(line.rstrip() for line in _NEEDED.findall(text))
    lines = re.sub(
        r"(?m)^RRULE.*", lambda rule: rule[0].replace(" ", ""), lines
    )  # Exchange writes BYDAY=MO, TU
    lines = re.sub(r"(?m)^(?:EXDATE|RDATE)[^:\n]*:\n", "", lines)  # empty lists
    first, last = f"{start - timedelta(days=2):%Y%m%d}", f"{end + timedelta(days=2):%Y%m%d}"
    head, *events = re.split(r"(?im)^(?=BEGIN:VEVENT$)", lines)
    kept, count = [head], 0
    for part in events:
        event, closed, rest = part.partition("\nEND:VEVENT\n")
        days = _DAYS.findall(event)
        elsewhen = days and all(days) and (max(days) < first or min(days) > last)
        if closed and elsewhen and not _REPEATS.search(event):
            kept.append(rest)
        else:
            kept.append(part)
            if (count := count + 1) > MAX_PERIODS:
                _refuse(TOO_MANY)
    return "".join(kept)


def _parse(text: str) -> list[Any]:
    import icalendar  # both libraries take a while, and only the reading process needs them

    try:
        calendars: list[Any] = icalendar.Calendar.from_ical(f"{text}\n".encode(), multiple=True)
    except Exception:  # as above
        _refuse(INVALID)
    events = sum(len(calendar.walk("VEVENT")) for calendar in calendars)
    is_whole = (
        events == len(re.findall(r"(?im)^BEGIN:VEVENT$", text)) == len(re.findall(r"(?im)^END:VEVENT$", text))
    )
    if {calendar.name for calendar in calendars} != {"VCALENDAR"} or not is_whole:
        _refuse(INVALID)
    return calendars


def _event_series(calendar: Any) -> Iterator[list[Any]]:
    """Yields each event with the changes to its repeats. Feeds often give several events the same UID."""
    by_uid = defaultdict(list)
    for event in calendar.walk("VEVENT"):
        by_uid[str(event.get("UID") or id(event))].append(event)
    for events in by_uid.values():
        changes = [event for event in events if "RECURRENCE-ID" in event]
        versions = [event for event in events if "RECURRENCE-ID" not in event]
        newest = max(map(_sequence_number, versions), default=0)
        yield from [[event, *changes] for event in versions if _sequence_number(event) == newest] or [changes]


def _sequence_number(event: Any) -> int:
    number = event.get("SEQUENCE")
    return number if isinstance(number, int) else 0


def _build_query(calendar: Any, series: list[Any]) -> Any:
    """Returns the library's query for one series. Raises BadInput, or another error for unreadable times."""
    import recurring_ical_events

    alone = calendar.copy()  # without its events
    for event in series:
        if any(re.search(_OF_TIME, name or why) for name, why in event.errors):
            raise ValueError
        rules = event.get("RRULE", [])
        for rule in rules if isinstance(rules, list) else [rules]:
            if TOO_FREQUENT.intersection(rule.get("FREQ", ())) and not {"COUNT", "UNTIL"} & {*rule}:
                _refuse(f"“{_event_name(event)}” repeats more than once an hour. Use longer events.")
            _include_last_day(rule, event["DTSTART"].dt)
        alone.add_component(event)
    return recurring_ical_events.of(alone)


def _occurrences(query: Any, start: datetime, end: datetime, allow: Callable[[float], object]) -> list[Any]:
    """Returns each repeat in the range as an event. It counts them as it goes, unlike `query.between`."""
    (series,) = query.series
    if zone := getattr(series.components[0].start, "tzinfo", None):  # times of one zone compare much faster
        start, end = start.astimezone(zone), end.astimezone(zone)
    allow(MAX_EVENT_SECONDS)
    try:
        found = list(islice(series.between(start, end), MAX_PERIODS + 1))
    finally:
        allow(0)
    if len(found) > MAX_PERIODS:
        _refuse(TOO_MANY)
    return [occurrence.as_component(keep_recurrence_attributes=False) for occurrence in found]


def _include_last_day(rule: Any, start: date) -> None:
    """Moves an UNTIL that is a day to that day's end. The library would end the rule at its beginning."""
    until = rule.get("UNTIL", [None])[0]
    if isinstance(start, datetime) and type(until) is date and until.year < date.max.year:
        last = datetime.combine(until, time(23, 59, 59), start.tzinfo)
        rule["UNTIL"] = [last.astimezone(UTC) if last.tzinfo else last]


def _has_unknown_zone(event: Any) -> bool:
    start = event["DTSTART"]
    return "TZID" in start.params and isinstance(start.dt, datetime) and start.dt.tzinfo is None


def _periods(events: list[Any], zone: ZoneInfo, reading: Reading) -> Iterator[Period]:
    for event in events:
        start, end = event["DTSTART"].dt, event["DTEND"].dt
        if start == end and not isinstance(start, datetime):  # many feeds of holidays end a day so
            end += timedelta(days=1)
        if str(event.get("STATUS", "")).upper() in ("CANCELLED", "CANCELED"):
            reading.leave_out(CANCELED, event)
        elif start == end:
            reading.leave_out(NO_LENGTH, event)
        else:
            yield _to_utc(start, zone), _to_utc(end, zone), _event_name(event)


def _to_utc(value: date, zone: ZoneInfo) -> datetime:
    if not isinstance(value, datetime):
        value = datetime.combine(value, time())
    return (value if value.tzinfo else value.replace(tzinfo=zone)).astimezone(UTC)


def _event_name(event: Any) -> str:
    name = event.get("SUMMARY", "")
    return " ".join(str(name[0] if isinstance(name, list) else name).split())[:100]


def _refuse(why: str) -> NoReturn:
    raise BadInput([Problem("", why)]) from None


def _interrupt(*_: object) -> NoReturn:
    raise _TooSlow


def _main(zone: str, start: str, end: str) -> None:
    """Prints the reading as JSON, or why the calendar is refused."""
    for kind, most in ((resource.RLIMIT_CPU, MAX_SECONDS), (resource.RLIMIT_AS, MAX_MEMORY)):
        with suppress(ValueError):  # the limit is lower already
            resource.setrlimit(kind, (most, most))
    signal.signal(signal.SIGVTALRM, _interrupt)
    times = datetime.fromisoformat(start), datetime.fromisoformat(end)
    allow = partial(signal.setitimer, signal.ITIMER_VIRTUAL)
    try:
        reading = read_here(sys.stdin.buffer.read(), ZoneInfo(zone), *times, allow=allow)
        answer: object = [reading.periods, reading.left_out]
    except BadInput as error:
        answer = error.problems[0].message
    json.dump(answer, sys.stdout, default=datetime.isoformat)


if __name__ == "__main__":
    _main(*sys.argv[1:])
