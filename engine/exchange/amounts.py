"""Numbers, durations and sizes as other tools write them. What can't be read as a whole raises NotKept."""

import math
import re

from engine.exchange.parts import NotKept, Part
from engine.formats import units
from engine.formats.json_object import Json

MIB = 2**20
_NUMBER = r"(?:\d{1,15}(?:\.\d{0,15})?|\.\d{1,15})"
_SIZE = re.compile(rf"({_NUMBER})(?:([kmgt])(i?)b?|(b))?", re.ASCII | re.IGNORECASE)


def parse_duration(text: str, unit: float | None) -> float | None:
    """Returns the seconds of a Go duration such as `1m30s`, or of a number of `unit` seconds, else None."""
    if re.fullmatch(_NUMBER, text, re.ASCII) and (unit or not float(text)):
        return float(text) * (unit or 0)
    try:
        return units.parse(text, "duration")
    except ValueError:
        return None


def seconds(part: Part, default: str = "", unit: float | None = 1.0) -> float:
    """Reads a duration in seconds. With `unit` None, a bare number is an error, as in Go."""
    result = parse_duration(part.text(default), unit)
    if result is None:
        raise _unreadable_error(part, "a duration")
    return result


def fault_duration(part: Part, default: str = "", unit: float | None = 1.0) -> float | None:
    """Reads the duration of a fault in seconds, or None if there is none. Raises NotKept for 0."""
    if not part and not default:
        return None
    if not (result := seconds(part, default, unit)):
        raise NotKept(f"{part.key} is 0.")
    return result


def whole_number(part: Part, default: str = "") -> int:
    text = part.text(default)
    if not re.fullmatch(r"\d{1,9}", text, re.ASCII):
        raise _unreadable_error(part, "a whole number")
    return int(text)


def percent(part: Part, default: str = "") -> float:
    text = part.text(default).removesuffix("%")
    if not re.fullmatch(_NUMBER, text, re.ASCII) or float(text) > 100:
        raise _unreadable_error(part, "a percentage")
    return float(text)


def share(part: Part, default: str = "") -> str:
    return units.show(percent(part, default) / 100, "share")


def size(part: Part, default: str = "", unit: int = 1, base: int = 1000) -> int:
    """Reads the bytes of a quantity such as `64Mi`, or of a number of `unit` bytes. `1k` is `base` bytes."""
    match = _SIZE.fullmatch(part.text(default))
    if not match or (match[2] == "m" and base == 1000):  # milli, to Kubernetes
        raise _unreadable_error(part, "a size")
    number, prefix, binary, in_bytes = match.groups()
    if prefix:
        unit = (1024 if binary else base) ** ("kmgt".index(prefix.lower()) + 1)
    return int(float(number) * (1 if in_bytes else unit))


def _unreadable_error(part: Part, what: str) -> NotKept:
    return NotKept(f"{part.key} isn't {what}: {str(part.value)[:40]}." if part else f"{part.key} is missing.")


def split_delay(key: str, delay: float, jitter: float) -> tuple[Json, str]:
    """Returns the parameters of `latency` and a note. A one-way delay is halved, as both ways get it."""
    params = {"delay": units.show(delay / 2, "duration")}
    if jitter:
        params["jitter"] = units.show(jitter / 2, "duration")
    whole_delay = units.show(delay, "duration")
    return (
        params,
        f"{key} delays one direction by {whole_delay}. chaosboard delays both, by {params['delay']} each.",
    )


def split_share(part: Part, default: str = "") -> tuple[Json, str]:
    """Returns the two-way share of packets that hits as many round trips as a one-way one, and a note."""
    one_way = percent(part, default) / 100
    each = math.floor((1 - math.sqrt(1 - one_way)) * 1e5 + 1e-6) / 1e5
    before, after = units.show(one_way, "share"), units.show(each, "share")
    note = f"{part.key} hits {before} of packets in one direction. chaosboard hits {after} in each direction."
    return {"share": after}, note if after != before else ""
