"""Three verdicts, of which the worst wins, and what they are given for."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Annotated, Any, NotRequired, TypedDict

from engine.formats.json_object import Json, JsonObject


class Verdict(StrEnum):
    """From best to worst, which is also the order of the words: `max` is the worst."""

    HELD = "held"
    UNKNOWN = "unknown"
    VIOLATED = "violated"

    @property
    def word(self) -> str:
        return self.value

    @property
    def exit_status(self) -> int:
        return {Verdict.HELD: 0, Verdict.VIOLATED: 1, Verdict.UNKNOWN: 2}[self]

    @classmethod
    def of(cls, word: str) -> "Verdict":
        return cls(word)


def worst(verdicts: Iterable[Verdict]) -> Verdict:
    """Returns the worst verdict, or UNKNOWN without any, since nothing was tested then."""
    return max(verdicts, default=Verdict.UNKNOWN)


class ShownOperation(TypedDict):
    """An operation of a finding."""

    index: Annotated[int, "its place in the history"]
    process: Annotated[int, "the client"]
    type: Annotated[str, "ok, fail or info"]
    f: Annotated[str, "the call"]
    value: Annotated[Any, "what was asked for"]
    result: Annotated[Any, "the answer"]
    invoked: Annotated[int, "monotonic ns; in an event seconds"]
    completed: Annotated[int | None, "likewise; null where no answer came"]
    key: NotRequired[Any]
    error: NotRequired[str]
    maybe: Annotated[NotRequired[bool], "whether it may have had no part in the finding"]
    version: Annotated[NotRequired[int], "of the value, as the store counts them"]
    node: Annotated[NotRequired[str], "that was asked"]


# `from` is a keyword, which no class body can name
CycleEdge = TypedDict(
    "CycleEdge",
    {
        "from": Annotated[int, "the index of a transaction"],
        "to": Annotated[int, "the index of the one that comes after it"],
        "edge": Annotated[str, "ww, wr, rw, process or real time"],
        "why": str,
        "key": NotRequired[Any],
    },
)
_Span = TypedDict(
    "_Span",
    {"from": Annotated[NotRequired[int], "monotonic ns"], "to": Annotated[NotRequired[int], "monotonic ns"]},
)


class WrongAnswer(TypedDict):
    """An answer that cannot be, and what was possible instead."""

    index: Annotated[int, "of the operation"]
    answered: Any
    possible: list[Any]


class FindingDetails(_Span):
    """What a finding may tell, depending on its kind."""

    why: NotRequired[str]
    origin: Annotated[NotRequired[str], "why an unexpected value can't be in the queue"]
    key: NotRequired[Any]
    operations: Annotated[NotRequired[list[ShownOperation]], "that show it"]
    cycle: Annotated[NotRequired[list[CycleEdge]], "which transaction must have come before which, and why"]
    rules_out: Annotated[NotRequired[list[str]], "isolation levels"]
    needed: Annotated[NotRequired[WrongAnswer], "the answer that is wrong"]
    certified: Annotated[NotRequired[str], "how it was proven"]
    element: Annotated[NotRequired[Any], "of a set"]
    value: Annotated[NotRequired[Any], "of a queue"]
    index: Annotated[NotRequired[int | None], "of the operation that it is about"]
    process: Annotated[NotRequired[int], "the client"]
    acknowledged_at: Annotated[NotRequired[int | None], "monotonic ns"]
    node: Annotated[NotRequired[str], "that answered"]
    stale_for: Annotated[NotRequired[float], "seconds"]
    behind: Annotated[NotRequired[int], "newer values that had been acknowledged"]


class _Kind(TypedDict):  # a base of its own, so that it is described first
    kind: str


class Finding(_Kind, FindingDetails):
    """What a checker found."""


@dataclass(frozen=True)
class StoryOperation(JsonObject):
    """An operation, and in words what its client asked for and was answered."""

    index: Annotated[int, "its place in the history"]
    process: Annotated[int, "the client"]
    f: Annotated[str, "the call"]
    type: Annotated[str, "ok, fail or info"]
    label: Annotated[str, "the call and its answer"]
    told: Annotated[str, "the same as a clause whose subject is the client"]
    maybe: Annotated[bool, "whether it may have had no part in the finding"]
    key: Any
    error: str
    steps: Annotated[tuple[str, ...], "of a transaction"]
    start: float
    end: Annotated[float | None, "null where no answer came"]
    node: Annotated[str, "that was asked; empty if unknown"] = ""


@dataclass(frozen=True)
class Story(JsonObject):
    """A finding in words, with the smallest set of operations that shows it."""

    kind: str
    title: str
    means: Annotated[str, "for a user of the system"]
    sentences: tuple[str, ...]
    operations: tuple[StoryOperation, ...]
    start: float
    end: float
    culprits: Annotated[tuple[int, ...], "indices of the operations that cannot be"] = ()
    cycle: Annotated[tuple[CycleEdge, ...], "which transaction must have come before which, and why"] = ()
    rules_out: Annotated[tuple[str, ...], "isolation levels"] = ()
    key: Any = None
    more: Annotated[int, "findings of the same kind without a story"] = 0
    example: Annotated[str, "which client wrote what on which node, and what was read"] = ""


@dataclass(frozen=True)
class Judgement(JsonObject):
    """What was measured for one expectation, or what one checker found."""

    name: str
    verdict: Verdict
    headline: Annotated[str, "the reason in one sentence"]
    expected: Annotated[str, "with its unit"] = ""
    measured: Annotated[str, "with its unit"] = ""
    findings: Annotated[list[Finding], "what a checker found, with the operations that show it"] = field(
        default_factory=list
    )
    counted: Annotated[bool, "whether it is part of the verdict of the run"] = True
    stories: Annotated[tuple[Story, ...], "some findings in words; absent where there is none"] = ()

    def to_dict(self) -> Json:
        data = super().to_dict()
        return data if self.stories else {key: value for key, value in data.items() if key != "stories"}
