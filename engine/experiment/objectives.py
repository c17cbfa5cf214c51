"""The objectives of an application, and how documents state them."""

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Annotated, Any, NamedTuple

from engine.errors import BadInput, Problem
from engine.formats import text, units
from engine.formats.json_object import Json, JsonObject

RTO_RANGE = (0.1, 30 * 86400.0)  # seconds: the shortest and the longest
RTO_MARGIN = 10.0  # seconds that a fault needs beyond the RTO, to confirm a recovery at the last moment
MAX_WRITES = 10**9
OTHER_NAMES = {"max_downtime": "rto"}


@dataclass(frozen=True)
class Objectives(JsonObject):
    """What one failure may cost an application. An objective that is not set is null."""

    rto: Annotated[float | None, "the longest recovery time, in seconds"] = None
    rpo: Annotated[float | None, "the longest time from the first lost write to the last"] = None
    max_lost_writes: int | None = None

    def __bool__(self) -> bool:
        return any(limit is not None for limit in vars(self).values())

    @property
    def limits_loss(self) -> bool:
        return self.rpo is not None or self.max_lost_writes is not None

    @property
    def loss_in_words(self) -> str:
        """Returns words such as `at most 5 lost`, or "" if no write may be lost."""
        if not self.allows_loss(1, 0.0):
            return ""
        count = "" if self.max_lost_writes is None else f"at most {self.max_lost_writes:,} lost"
        time = "" if self.rpo is None else f"at most {text.limit(self.rpo, 'duration')} of writes lost"
        return " and ".join(filter(None, (count, time)))

    def allows_loss(self, writes: int, seconds: float | None) -> bool | None:
        """Returns whether this loss is within both limits, or None if that depends on its unknown time.

        Without any limit, or with an RPO of 0, no write may be lost.
        """
        if not writes:
            return True
        is_too_many = self.max_lost_writes is not None and writes > self.max_lost_writes
        if is_too_many or not self.limits_loss or self.rpo == 0:
            return False
        if self.rpo is None:
            return True
        return None if seconds is None else seconds <= self.rpo


def strictest(given: Iterable[Objectives]) -> Objectives:
    """Returns the lowest limit of each kind."""
    rows = [vars(each) for each in given]
    return Objectives(
        **{key: min((row[key] for row in rows if row[key] is not None), default=None) for key in KINDS}
    )


class Kind(NamedTuple):
    """`read` raises ValueError, and `write` is its inverse."""

    read: Callable[[Any], float]
    write: Callable[[float], object]


def _read_time(shortest: float, value: Any) -> float:
    try:
        is_number = type(value) in (int, float) or value == "0"
        seconds = float(value) if is_number else units.parse(value, "duration")
    except (ValueError, OverflowError):
        seconds = -1.0
    if not shortest <= seconds <= RTO_RANGE[1]:
        raise ValueError(
            f"Enter a time with its unit, from {_write_time(shortest)} to 30d, for example 30s or 4h."
        )
    return seconds


def _write_time(seconds: float) -> str:
    for unit, length in (("h", 3600), ("m", 60)):
        if seconds > length and seconds % length == 0:
            return f"{seconds / length:.0f}{unit}"
    return units.show(seconds, "duration")


def _read_count(value: object) -> int:
    if not str(value).isdecimal() or len(str(value)) > len(str(MAX_WRITES)) or int(str(value)) > MAX_WRITES:
        raise ValueError("Enter a whole number, for example 0.")
    return int(str(value))


KINDS = {
    "rto": Kind(partial(_read_time, RTO_RANGE[0]), _write_time),
    "rpo": Kind(partial(_read_time, 0.0), _write_time),
    "max_lost_writes": Kind(_read_count, int),
}
KEYS = (*KINDS, *OTHER_NAMES)


def read(data: Mapping[Any, Any], where: str = "") -> Json:
    """Returns the objectives among these keys, by their names in `KINDS`. An empty value removes one. Raises BadInput."""
    limits: Json = {}
    problems = []
    for key in filter(data.__contains__, KEYS):
        name, place = OTHER_NAMES.get(key, key), f"{where}.{key}".lstrip(".")
        try:
            limit = None if data[key] in (None, "") else KINDS[name].read(data[key])
        except ValueError as error:
            problems.append(Problem(place, str(error)))
            continue
        if limits.setdefault(name, limit) != limit:
            problems.append(Problem(place, f"This is another name of `{name}`. Remove one of the two."))
    if problems:
        raise BadInput(problems)
    return limits


def write(limits: Objectives) -> Json:
    """Returns the objectives that are set, as a document has them."""
    return {key: KINDS[key].write(limit) for key, limit in vars(limits).items() if limit is not None}
