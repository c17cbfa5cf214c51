"""One key figure of a run, and the limit that gives it its color."""

from collections.abc import Sequence
from typing import NamedTuple

from engine import text
from engine.judge.result import Result
from engine.verdict import Judgement, Verdict

NOT_MEASURED = "Not measured"


class Tile(NamedTuple):
    """`tone` is ok, warn, bad, plain or unknown. Each of `notes` is a line."""

    name: str
    value: str
    tone: str
    notes: Sequence[str] = ()

    def __str__(self) -> str:
        return f"{self.name}: {self.value}" + (f" ({'; '.join(self.notes)})" if self.notes else "")


def limit_of(result: Result, *names: str) -> Judgement | None:
    """A missed one, or else the first."""
    found = [judgement for name in names for judgement in result.expectations if judgement.name == name]
    return min(found, key=lambda judgement: judgement.verdict is not Verdict.VIOLATED, default=None)


def tone_of(limit: Judgement | None, *, affected: bool) -> str:
    if limit and limit.verdict is Verdict.VIOLATED:
        return "bad"
    return "warn" if affected else "ok"


def limit_in_words(limit: Judgement | None) -> str:
    bound = text.bound(limit.expected).partition("≤ ")[2] if limit else ""
    return bound and f"limit {bound}"
