"""The days that a recovery report or the Overview covers. They begin and end in the dashboard's time zone."""

from contextlib import suppress
from dataclasses import dataclass
from datetime import date, datetime, time, timedelta
from urllib.parse import urlencode

from django.utils import timezone

from engine.errors import BadInput, Problem

DAY = timedelta(days=1)
YEARS = range(2000, 2200)


@dataclass(frozen=True)
class Period:
    """A range of days that includes both `first` and `last`."""

    first: date
    last: date

    def __str__(self) -> str:
        last = f"{self.last.day} {self.last:%B %Y}"
        if self.first == self.last:
            return last
        year = "" if self.first.year == self.last.year else f" {self.first.year}"
        return f"{self.first.day} {self.first:%B}{year} to {last}"

    @property
    def start(self) -> datetime:
        return midnight_before(self.first)

    @property
    def end(self) -> datetime:
        return midnight_before(self.last + DAY)

    @property
    def query(self) -> str:
        return urlencode({"from": self.first, "to": self.last})


def midnight_before(day: date) -> datetime:
    return datetime.combine(day, time(), timezone.get_default_timezone())


def to_local_time(moment: datetime) -> datetime:
    return moment.astimezone(timezone.get_default_timezone())


def quarter_of(day: date) -> Period:
    first = date(day.year, day.month - (day.month - 1) % 3, 1)
    return Period(first, (first + 93 * DAY).replace(day=1) - DAY)


def quick_choices() -> dict[str, Period]:
    today = to_local_time(timezone.now()).date()
    return {
        "This quarter": quarter_of(today),
        "Last quarter": quarter_of(quarter_of(today).first - DAY),
        "Last 30 days": Period(today - 29 * DAY, today),
        "This year": Period(date(today.year, 1, 1), date(today.year, 12, 31)),
        "Last year": Period(date(today.year - 1, 1, 1), date(today.year - 1, 12, 31)),
    }


def read_period(first: object, last: object) -> Period:
    """Reads the days `from` and `to`, and raises BadInput.

    Without `to`, the period ends today. Without both, it is this quarter.
    """
    today = to_local_time(timezone.now()).date()
    if not first and not last:
        return quarter_of(today)
    period = Period(_read_day("from", first), _read_day("to", last) if last else today)
    if period.first > today:
        raise BadInput([Problem("from", f"{period.first} is in the future. Choose today or an earlier day.")])
    if period.last < period.first:
        message = f"{period.last} is before the first day, {period.first}. Choose a later day."
        raise BadInput([Problem("to", message)])
    return period


def _read_day(where: str, text: object) -> date:
    with suppress(ValueError):
        if (day := date.fromisoformat(str(text))).year in YEARS:
            return day
    wrong = f"“{str(text)[:30]}” is not a day from {YEARS[0]} to {YEARS[-1]}. " if text else ""
    raise BadInput([Problem(where, f"{wrong}Enter a date such as 2026-10-01.")])
