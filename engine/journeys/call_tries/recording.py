"""The lines of `call-tries.jsonl`. A later line with the same `id` replaces an earlier one. Times are monotonic ns."""

from collections.abc import Iterable
from typing import Literal, NotRequired, TypedDict

from engine.formats.json_object import Json
from engine.journeys.recorded import FailedPass

BACKGROUND = "background"  # in an entry, in place of a journey
FILE_NAME = "call-tries.jsonl"
OPEN_CONNECTIONS = (
    "Open connections"  # in place of a call, where the reset before the trace broke the application
)


class ArrowState(TypedDict):
    """The calls from one service to one dependency."""

    id: str  # of the fault that traces them
    service: str
    dependency: str
    is_optional: bool
    is_traced: bool
    is_steady: bool  # each pass makes the same calls
    is_narrowed: bool  # only the entries of `only` are tried
    stopped: str  # why the tries ended early, as a sentence
    is_out_of_time: NotRequired[bool]  # that was the reason
    continues: NotRequired[bool]  # an earlier run has tried the faults that it skips


class Call(TypedDict):
    id: int
    arrow: str
    journey: str  # empty for a background call
    name: str  # as people see it
    number: int  # among the calls of this name in one pass, from 1
    repeats: int  # of a loop that it stands for
    protocol: str
    writes: bool
    at: float  # seconds from the start of the pass
    took: float | None
    pass_took: float
    faults: list[str]  # that are to be tried
    unread: NotRequired[str]  # `encrypted` or `compressed`
    group: NotRequired[int]  # the id of the first call of its class
    deadline: NotRequired[float]  # seconds, of a gRPC call; 0 without one
    follows_write: NotRequired[bool]  # its tries look for a `left_write`


class Reply(TypedDict):
    """How a pass ended."""

    ok: bool
    acknowledged: bool
    dropped: bool  # the connection ended without an answer
    blame: str  # as in `Trail`
    loss: str  # what a good answer lacked, as a key of `LOSSES`, or `entries` or `own-write`
    request: FailedPass | None


class LeftWrite(TypedDict):
    """A call to another service that succeeded in a request that then failed, and that nothing undid."""

    call: str
    dependency: str


class Try(TypedDict):
    """One fault on one call of one pass. Effects are listed by name."""

    id: int
    call: int
    fault: str
    status: int  # of a server error in HTTP
    times: int  # that the call was to fail in a row
    mark: str
    began: int
    ended: int
    is_hit: bool
    is_isolated: bool  # pauses before and after it keep its log lines apart
    has_key: bool  # the journey sends an idempotency key
    has_effects: bool  # that can be read for this pass
    first: Reply | None
    again: Reply | None  # the same pass, sent again after it failed
    present: list[str]
    missing: list[str]
    repeated: dict[str, int]
    alone: dict[str, str]  # present without the effect that it requires
    left_write: NotRequired[LeftWrite]
    is_settled: bool  # the time is over in which effects could still arrive or be reversed
    outage: float  # seconds for which the following passes failed
    broken: Literal["", "requests", "effects", "background"]  # what never came back
    is_cut_short: NotRequired[bool]  # the time ran out before the application worked again
    sent_status: NotRequired[int]  # that the caller got, where its provider never sends `status`
    unverified: NotRequired[str]  # `other-traffic`, or of a cut: `part-used`, `encrypted` or `no-body`


class CallLog:
    def __init__(self, lines: Iterable[Json] = ()) -> None:
        self.arrows: dict[str, ArrowState] = {}
        self.calls: dict[int, Call] = {}
        self.tries: dict[int, Try] = {}
        self.borders: list[int] = []  # of the isolated tries
        self.add(lines)

    def add(self, lines: Iterable[Json]) -> None:
        for line in lines:
            if "border" in line:
                self.borders.append(line["border"])
            for key, known in (("arrow", self.arrows), ("call", self.calls), ("try", self.tries)):
                if key in line:
                    known[line[key]["id"]] = line[key]


def entry_of(journey: str, call: str, number: int, fault: str) -> str:
    """Returns a name for a call and its fault that is the same in every run: `order: INSERT INTO orders #2:
    response-lost`.
    """
    return f"{journey or BACKGROUND}: {call}{f' #{number}' if number > 1 else ''}: {fault}"
