"""Reads and writes the objectives of an application. Each is a key of a service's document, and an entry of `KINDS`."""

from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from engine.errors import BadInput, Problem
from engine.formats import units

DOWNTIMES = (0.1, 30 * 86400.0)  # seconds: the shortest and the longest
MAX_WRITES = 10**9


class Kind(NamedTuple):
    """`read` raises ValueError, and `write` is its inverse. A lower limit is stricter."""

    read: Callable[[Any], float]
    write: Callable[[float], object]


def _read_time(value: Any) -> float:
    try:
        seconds = float(value) if type(value) in (int, float) else units.parse(value, "duration")
    except ValueError:
        seconds = 0.0
    if not DOWNTIMES[0] <= seconds <= DOWNTIMES[1]:
        raise ValueError("Enter a time with its unit, from 100ms to 30d, for example 30s or 4h.")
    return seconds


def _read_count(value: object) -> int:
    if not str(value).isdecimal() or len(str(value)) > len(str(MAX_WRITES)) or int(str(value)) > MAX_WRITES:
        raise ValueError("Enter a whole number, for example 0.")
    return int(str(value))


KINDS = {
    "max_downtime": Kind(_read_time, lambda seconds: units.show(seconds, "duration")),
    "max_lost_writes": Kind(_read_count, int),
}


def read(data: Mapping[Any, Any], where: str = "") -> dict[str, float | None]:
    """Returns the objectives among these keys. An empty value removes one. Raises BadInput."""
    limits, problems = dict[str, float | None](), []
    for key in filter(data.__contains__, KINDS):
        try:
            limits[key] = None if data[key] in (None, "") else KINDS[key].read(data[key])
        except ValueError as error:
            problems.append(Problem(f"{where}.{key}".lstrip("."), str(error)))
    if problems:
        raise BadInput(problems)
    return limits


def write(limits: Mapping[str, float | None]) -> dict[str, object]:
    """Returns the objectives that are set, as a document has them."""
    return {key: KINDS[key].write(limit) for key, limit in limits.items() if limit is not None}
