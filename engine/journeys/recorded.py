"""What the journeys of a run leave in its directory.

`passes.bin` has a sample for each pass. Its `probe` is the number of the journey, and its `node` the position of the
request that failed, with three flags.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, NotRequired, TypedDict, cast

import numpy as np
from numpy.typing import NDArray

from engine import state
from engine.formats.json_object import JsonObject
from engine.journeys.marks import Marks
from engine.records.samples import LineTail, Samples

PASSES, ERRORS, STALLS, JOURNEYS = (
    "passes.bin",
    "passes-strings.jsonl",
    "passes-stalls.jsonl",
    "journeys.json",
)
START = "pace.json"  # with `pace`, or after a reset: the fields of `OwnLoad` that no sample shows
FAILURES = "failed-requests.jsonl"  # a `FailedPass` on each line; it quotes the answers of services
BROKEN = "broken-requests.jsonl"  # a `BrokenRequest` on each line
BLAMED = "blamed-requests.jsonl"  # a `BlamedPass` on each line; it quotes answers too
SENT_AGAIN = "sent-again.jsonl"  # a `SentAgain` on each line
ACKNOWLEDGED = 0x8000
UNMEASURED = 0x4000  # it counts for the effects alone: a first try, or one that this machine held up
HELD_BACK = 0x2000  # it timed out without being sent, since the service was silent
REQUEST = HELD_BACK - 1
SHAPE = np.dtype(
    [("began", "<i8"), ("ended", "<i8"), ("step", "<i2"), ("shape", "<i8")]
)  # see `answers.shapes`
ARRIVAL = np.dtype([("number", "<i8"), ("absent_at", "<i8"), ("listed_at", "<i8")])  # monotonic ns
Numbers = NDArray[np.int64]  # of passes, see `Marks`


@dataclass(frozen=True)
class RequestCost(JsonObject):
    """One step of a journey, in its quickest pass before the baseline."""

    line: Annotated[str, "as in `GET /names`"]
    took: float
    size: Annotated[int, "bytes of its answer"]


class EffectState(TypedDict, total=False):
    """How far the reading of an effect got."""

    proven: bool  # it listed the first passes, before the baseline
    read: bool  # after the passes had ended; the marks are in `effect_file`
    in_time: bool  # that reading began when `within` was over
    error: str  # of the latest attempt
    prompt: bool  # the very first reading listed the first passes
    early_at: int  # monotonic ns at which the reading in `early_file` began
    idle: bool  # before that reading, marks were awaited for the whole `within`, and none arrived
    arriving: bool  # marks still arrived when the time was over
    capped: bool  # a new entry pushes an old one out of the list
    page: int  # entries in the answer, if it was the only page
    has_more: bool  # that answer announced further entries
    requires: list[int]  # the positions of the effects of which one must list each mark of this one
    settled: bool  # the time is over in which a mark without these could vanish, or arrive there
    read_at: int  # monotonic ns at which the latest reading after the passes began
    held: int  # jobs that a queue held for a redelivery at that time; see `held_jobs`
    found_later: int  # passes that a `later_look` has found
    given_up: bool  # the last such look is over


class JourneyState(TypedDict):
    """An entry of `journeys.json`."""

    prefix: str
    origin: int
    effects: list[EffectState]
    traced: NotRequired[bool]  # its passes sent the trace ids of their marks
    blames: NotRequired[bool]  # the run wrote `BLAMED`


class FailedPass(TypedDict):
    """The request at which a pass failed. Times are monotonic ns."""

    journey: int
    began: int
    ended: int
    node: str
    text: str
    trace_id: str
    step: NotRequired[int]  # only of a good answer that had lost content


class BrokenRequest(TypedDict):
    """A request that a server may have read, and then dropped or failed. Times are monotonic ns."""

    journey: int
    sent: int
    ended: int
    status: int  # 0 without an answer


class BlamedPass(TypedDict):
    """A pass that got status 401, 403 or 404, or the login page."""

    journey: int
    ended: int
    blame: str
    request: NotRequired[FailedPass]  # of the first one after each injection and rollback


class SentAgain(TypedDict):
    """A failed pass that was sent again after the run."""

    journey: int
    began: int  # its first attempt
    never_done: str  # an effect that it lacks, if it was refused


def failures(directory: Path, journey: int) -> list[FailedPass]:
    return [row for row in _requests(directory, journey) if "step" not in row]


def examples(directory: Path, journey: int) -> list[FailedPass]:
    """Returns the stored examples of answers that had a good status but lacked their usual content."""
    return [row for row in _requests(directory, journey) if "step" in row]


def _requests(directory: Path, journey: int) -> list[FailedPass]:
    return [row for row in LineTail(directory / FAILURES).read() if row["journey"] == journey]


def shapes_file(directory: Path, journey: int) -> Path:
    """Returns the file with a `SHAPE` for each good answer that was read, and the times of its pass."""
    return directory / f"shapes-{journey}.bin"


def shapes(directory: Path, journey: int) -> NDArray[np.void]:
    file = shapes_file(directory, journey)
    return np.fromfile(file, SHAPE) if file.exists() else np.zeros(0, SHAPE)


def states(directory: Path) -> list[JourneyState]:
    """Returns the stored state of each journey, or an empty list if the journeys never began."""
    return cast("list[JourneyState]", state.read(directory / JOURNEYS) or [])


def effect_file(directory: Path, journey: int, effect: int) -> Path:
    """Returns the file with the pass number of each entry that has a mark, as sorted 64-bit integers."""
    return directory / f"effect-{journey}-{effect}.bin"


def early_file(directory: Path, journey: int, effect: int) -> Path:
    """Returns the file like `effect_file` for the reading just before the first fault."""
    return directory / f"effect-{journey}-{effect}-early.bin"


def arrivals_file(directory: Path, journey: int, effect: int) -> Path:
    """Returns the file with an `ARRIVAL` for each listed pass, if the effect was read throughout the run."""
    return directory / f"effect-{journey}-{effect}-arrivals.bin"


def arrivals(directory: Path, journey: int, effect: int) -> NDArray[np.void]:
    file = arrivals_file(directory, journey, effect)
    return np.fromfile(file, ARRIVAL) if file.exists() else np.zeros(0, ARRIVAL)


def measured_passes(passes: Samples) -> Samples:
    counted: Samples = passes[(passes["node"] & UNMEASURED) == 0]
    return counted


def sent(passes: Samples) -> Samples:
    """Returns the passes that were really sent, without those held back because the service was silent."""
    chosen: Samples = passes[(passes["node"] & HELD_BACK) == 0]
    return chosen


def acknowledged_passes(passes: Samples, journey: int, marks: Marks) -> Numbers:
    """Returns the sorted numbers of the journey's acknowledged passes."""
    own = (passes["probe"] == journey) & ((passes["node"] & ACKNOWLEDGED) != 0)
    return np.sort(marks.number(passes["scheduled"][own]))


def failed_passes(passes: Samples, journey: int, marks: Marks) -> Numbers:
    """Returns the sorted numbers of the journey's passes that were not acknowledged."""
    own = (passes["probe"] == journey) & ((passes["node"] & ACKNOWLEDGED) == 0)
    return np.sort(marks.number(passes["scheduled"][own]))


def alone(passes: Numbers, listed: Numbers, required: Sequence[Numbers]) -> Numbers:
    """Returns those of the passes that are `listed`, but in none of the `required` lists."""
    return np.setdiff1d(np.intersect1d(passes, listed), np.concatenate(required))
