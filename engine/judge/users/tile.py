"""One key figure of a run, and the limit that gives it its color."""

from collections.abc import Sequence
from typing import NamedTuple

from engine.formats import text
from engine.judge.result import Result
from engine.records.verdict import Judgement, Verdict

NOT_MEASURED = "Not measured"
NO_USE = "no measured request uses the service"
UNCERTAIN = "uncertain: this host was overloaded"
LINE_LENGTH = 42  # characters that fit below a figure


class Tile(NamedTuple):
    """`tone` is ok, warn, bad, plain or unknown. A tile shows the first of `notes`, and *Details* shows all."""

    name: str
    value: str
    tone: str
    notes: Sequence[str] = ()

    def __str__(self) -> str:
        return f"{self.name}: {self.value}" + (f" ({'; '.join(self.notes)})" if self.notes else "")


def fit_notes(*parts: str) -> list[str]:
    """Returns the parts as lines below a tile, with as many joined in the first line as fit."""
    notes = list(filter(None, parts))
    while len(notes) > 1 and len(line := " · ".join(notes[:2])) <= LINE_LENGTH:
        notes[:2] = [line]
    return notes


def not_measured(name: str, *notes: str) -> Tile:
    return Tile(name, NOT_MEASURED, "unknown", list(filter(None, notes)))


def why_missing(result: Result) -> str:
    return "the run ended too early" if result.started else "the run did not start"


def users_limit_name(result: Result, name: str) -> str:
    """Returns the full name of a limit of the journey or service that stands for users."""
    recovery = result.user_recovery
    subject = recovery.probe if recovery.journey else recovery.service
    return f"{subject}: {name}" if subject else name


def limit_of(result: Result, *names: str) -> Judgement | None:
    """Returns the judgement on one of the limits with these names, preferring a failed one, or None."""
    found = [judgement for name in names for judgement in result.expectations if judgement.name == name]
    return min(found, key=lambda judgement: judgement.verdict is not Verdict.VIOLATED, default=None)


def tone_of(limit: Judgement | None, *, affected: bool) -> str:
    if limit and limit.verdict is Verdict.VIOLATED:
        return "bad"
    return "warn" if affected else "ok"


def limit_in_words(limit: Judgement | None) -> str:
    bound = text.bound(limit.expected).partition("≤ ")[2] if limit else ""
    return bound and f"limit {bound}"
