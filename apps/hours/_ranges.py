"""Ranges of cron that pass the end of their field, such as 22-6, FRI-MON and NOV-FEB. Cron itself refuses them."""

import re

BOUNDS = {"minute": (0, 59), "hour": (0, 23), "day": (1, 31), "month": (1, 12), "weekday": (0, 6)}
NAMES = {
    "month": ("JAN", "FEB", "MAR", "APR", "MAY", "JUN", "JUL", "AUG", "SEP", "OCT", "NOV", "DEC"),
    "weekday": ("SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"),
}
SUNDAY = 7  # as well as 0
_RANGE = re.compile(r"([0-9]{1,2}|[A-Z]{3})-([0-9]{1,2}|[A-Z]{3})(?:/([1-9][0-9]?))?")


def expand_wrapping_ranges(text: str, field: str) -> str:
    """Returns the cron field with each range that wraps around, such as 22-6, in a form that cron accepts."""
    return ",".join(_expand_wrapping_range(part, field) for part in text.split(","))


def _expand_wrapping_range(part: str, field: str) -> str:
    if not (found := _RANGE.fullmatch(part.upper())):
        return part
    start, end = _parse_field_value(found[1], field), _parse_field_value(found[2], field)
    if start is None or end is None or start <= end:
        return part
    if field == "day" and found[3]:  # months differ in length, so the step has no one meaning
        return part
    first, last = BOUNDS[field]
    if field == "minute" and not found[3]:  # a list would be too long
        return f"{start}-{last},{first}-{end}"
    values = [*range(start, last + 1), *range(first, end + 1)]
    return ",".join(map(str, values[:: int(found[3] or 1)]))


def _parse_field_value(text: str, field: str) -> int | None:
    first, last = BOUNDS[field]
    if text in NAMES.get(field, ()):
        return first + NAMES[field].index(text)
    highest = SUNDAY if field == "weekday" else last
    return int(text) if text.isdecimal() and first <= int(text) <= highest else None
