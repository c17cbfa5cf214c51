"""Quantities as people write them: `100ms`, `1m30s`, `200/s`, `99.9%`, `64KiB`."""

import math
import re

DURATIONS = {
    "ns": 1e-9,
    "us": 1e-6,
    "µs": 1e-6,
    "μs": 1e-6,  # with the Greek letter
    "ms": 1e-3,
    "s": 1.0,
    "m": 60.0,
    "min": 60.0,
    "h": 3600.0,
    "d": 86400.0,
    "w": 7 * 86400.0,
    "y": 365 * 86400.0,
}
RATES = {"/s": 1.0, "/min": 1 / 60, "/m": 1 / 60, "/h": 1 / 3600}
SIZES = {"B": 1.0, "kB": 1e3, "MB": 1e6, "GB": 1e9, "KiB": 2.0**10, "MiB": 2.0**20, "GiB": 2.0**30}
SHARES = {"%": 0.01}
TABLES = {"duration": DURATIONS, "rate": RATES, "size": SIZES, "share": SHARES}
EXAMPLES = {
    "duration": "100ms, 10s or 5m",
    "rate": "200/s",
    "size": "64KiB or 10MB",
    "share": "99.9%",
}
_QUANTITY = re.compile(r"(-?(?:\d+(?:\.\d+)?|\.\d+)(?:e-?\d+)?)\s*([a-zA-Zµμ/%]*)\Z")
_PART = re.compile(rf"\d{{1,15}}(?:\.\d+)?\s*(?:{'|'.join(sorted(DURATIONS, key=len, reverse=True))})\s*")
_SEVERAL_PARTS = re.compile(rf"(?:{_PART.pattern}){{2,7}}")


def parse(text: object, unit: str) -> float:
    """Converts `text` to seconds, events a second, bytes, or a share between 0 and 1.

    Raises ValueError, with what would be right, for anything else. A bare 0 needs no unit.
    """
    table, example = TABLES[unit], EXAMPLES[unit]
    if unit == "duration" and _SEVERAL_PARTS.fullmatch(str(text).strip()):
        return sum(parse(part, unit) for part in _PART.findall(str(text)))
    match = _QUANTITY.match(str(text).strip())
    if isinstance(text, bool) or not match:
        raise ValueError(f"{text!r} is not a {unit}. Example: {example}")
    number, suffix = float(match[1]), match[2]
    if not suffix:
        if number == 0:
            return 0.0
        raise ValueError(f"Add a unit, for example {example}.")
    if suffix not in table:
        raise ValueError(f"{suffix!r} is not a unit of a {unit}. Example: {example}")
    if number < 0:
        raise ValueError(f"{text!r} must not be negative")
    if not math.isfinite(number * table[suffix]):
        raise ValueError(f"{text!r} is too large")
    return number * table[suffix]


def show(value: float, unit: str) -> str:
    """Returns the shortest text that `parse` reads back as `value`."""
    if value == 0:
        return {"duration": "0s", "rate": "0/s", "size": "0B", "share": "0%"}[unit]
    if unit == "share":
        return f"{_format_number(value * 100)}%"
    if unit == "rate":
        return f"{_format_number(value)}/s"
    if unit == "size":
        steps = [("GiB", 2.0**30), ("MiB", 2.0**20), ("KiB", 2.0**10), ("B", 1.0)]
        for suffix, factor in steps:
            if value >= factor and (value / factor).is_integer():
                return f"{_format_number(value / factor)}{suffix}"
        return f"{_format_number(value)}B"
    for suffix, factor in [("s", 1.0), ("ms", 1e-3), ("us", 1e-6), ("ns", 1e-9)]:
        if value >= factor:
            return f"{_format_number(value / factor)}{suffix}"
    return f"{_format_number(value)}s"


def _format_number(value: float) -> str:
    return f"{round(value, 9):.10g}"
