"""Evaluates Alertmanager's time intervals, in the form in which its API prints them."""

import calendar
from collections.abc import Callable
from datetime import UTC, datetime
from zoneinfo import ZoneInfo

from engine.formats.json_object import Json

WEEKDAYS = ("sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday")


def contains(interval: Json, epoch: float) -> bool:
    """Returns whether the time `epoch` is within Alertmanager's time interval.

    Raises LookupError for an unknown time zone, such as `Local`, and ValueError for an unknown range.
    """
    zone = interval.get("location")
    moment = datetime.fromtimestamp(epoch, ZoneInfo(zone) if zone else UTC)
    days = calendar.monthrange(moment.year, moment.month)[1]

    def day_of_month(text: str) -> int:
        return int(text) if int(text) > 0 else days + 1 + int(text)

    def is_in_ranges(key: str, value: int, number: Callable[[str], int] = int) -> bool:
        ranges = [each.split(":") for each in interval.get(key, ())]
        return not ranges or any(number(ends[0]) <= value <= number(ends[-1]) for ends in ranges)

    times = interval.get("times")
    return (
        (not times or any(each["start_time"] <= f"{moment:%H:%M}" < each["end_time"] for each in times))
        and is_in_ranges("weekdays", moment.isoweekday() % 7, WEEKDAYS.index)
        and is_in_ranges("days_of_month", moment.day, day_of_month)
        and is_in_ranges("months", moment.month)
        and is_in_ranges("years", moment.year)
    )
