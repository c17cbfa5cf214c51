"""The part of a result that is about single calls. Times are in seconds."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Annotated, Any, Self

from engine.formats.json_object import JsonObject
from engine.journeys.call_tries import entry_of
from engine.judge import _stored_sentences
from engine.judge.result_parts.journey_result import FailedRequest

SOUND, DOUBT, RISK, DEFECT, UNTESTED = "sound", "doubt", "risk", "defect", "untested"
PENDING, LEFT_OUT, NOT_HIT, UNSETTLED = "pending", "left-out", "not-hit", "unsettled"
ENCRYPTED, COMPRESSED = "encrypted", "compressed"  # the proxy could not read the call
PART_USED = "part-used"  # the request succeeded with a part of a stream
OTHER_TRAFFIC = "other-traffic"  # the fault may have hit the same call of another request


@dataclass(frozen=True)
class CallProblem(JsonObject):
    """A check that failed."""

    kind: Annotated[str, "of finding, such as duplicate-effect"]
    level: Annotated[
        str, "defect or risk if 3 of 3 tries showed it, or the application stayed broken; else doubt"
    ]
    text: Annotated[str, "what happened, without the fault"]
    effect: Annotated[str, "that was lost, duplicated or partial"] = ""
    service: Annotated[str, "that exited, of a crash"] = ""
    agreeing: Annotated[int, "tries that showed it"] = 0
    is_lasting: Annotated[bool, "whether the application stayed broken, which ended the tries"] = False


@dataclass(frozen=True)
class CallResult(JsonObject):
    """What one fault on one call did."""

    fault: Annotated[str, "request-lost, response-lost, response-cut or server-error"]
    result: Annotated[
        str,
        "the kind of its worst problem; or handled, clean-error, stored, fallback, slow-recovery; "
        "or pending, left-out, not-hit, unsettled, encrypted, compressed, part-used, other-traffic",
    ]
    level: Annotated[str, "sound, doubt, risk, defect or untested"]
    label: Annotated[str, "the result in a few words"]
    tries: int = 0
    status: Annotated[
        int, "of a server error: 503 or 429 in HTTP, 14 or 8 in gRPC, whichever had the worse result"
    ] = 0
    problems: tuple[CallProblem, ...] = ()
    marks: Annotated[tuple[str, ...], "of the passes"] = ()
    period: Annotated[str, "the `fault` of the log rows of one try; empty where they were not kept apart"] = (
        ""
    )
    began: Annotated[float, "when that try, or else the last one, began"] = 0.0
    ended: float = 0.0
    request: Annotated[FailedRequest | None, "what the user got in it; only in the result of a run"] = None
    times: Annotated[int, "that the call failed in a row in each try"] = 1


@dataclass(frozen=True)
class TracedCall(JsonObject):
    """One call that each pass of a journey makes, or that a service repeats in the background."""

    id: Annotated[int, "within its run"]
    journey: Annotated[str, "empty for a background call"]
    service: Annotated[str, "the caller"]
    dependency: str
    call: Annotated[str, "without values, such as `INSERT INTO orders`; numbered where it can't be read"]
    number: Annotated[int, "among the calls of this name in the pass, from 1"] = 1
    repeats: Annotated[int, "calls in the loop of which it is the first or the last"] = 1
    protocol: Annotated[str, "http, grpc, postgres, mysql, redis, mongodb or smtp; empty for others"] = ""
    writes: bool = False
    at: Annotated[float, "when it begins, from the start of the pass"] = 0.0
    took: Annotated[float | None, "until its answer began; null without one"] = None
    pass_took: Annotated[float, "that the whole pass takes"] = 0.0
    results: Annotated[tuple[CallResult, ...], "of the faults that apply to it"] = ()
    deadline: Annotated[float | None, "of a gRPC call; 0 without one, and null for other protocols"] = None
    follows_write: Annotated[bool, "whether its faults show if an earlier write to a service is reversed"] = (
        False
    )
    group: Annotated[str, "the first of the similar calls that it belongs to; empty for none"] = ""

    def entry(self, fault: str) -> str:
        return entry_of(self.journey, self.call, self.number, fault)

    def public(self) -> "TracedCall":
        """Returns a copy without the answers that users got."""
        return replace(self, results=tuple(replace(each, request=None) for each in self.results))


@dataclass(frozen=True)
class CallArrow(JsonObject):
    """How the calls from one service to one dependency were traced."""

    fault: Annotated[str, "its id"]
    service: str
    dependency: str
    traced: bool = False
    steady: Annotated[bool, "whether each pass made the same calls"] = False
    narrowed: Annotated[bool, "whether `only` or `skip` has left out faults"] = False
    stopped: Annotated[str, "why the tries ended early"] = ""
    out_of_time: Annotated[bool, "whether they ended because the time ran out"] = False
    continues: Annotated[bool, "whether an earlier run has tried the faults that this one skips"] = False

    @classmethod
    def from_dict(cls, data: Mapping[str, Any]) -> Self:
        is_out_of_time = _stored_sentences.is_out_of_time(data.get("stopped", ""))
        return super().from_dict({"out_of_time": is_out_of_time, **data})
