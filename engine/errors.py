"""Exceptions whose texts are shown to people.

EngineError          message and remedy
├── BadInput         one or more problems in a document or form, each with its place
├── Refused          possible, but not allowed: it is unsafe, or could not be rolled back
└── Unreachable      the system does not answer, or does not exist
"""

import difflib
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any, Literal

from engine.records.causes import Cause, Reason, cause_of, with_same_cause


@dataclass(frozen=True)
class Fix:
    """A remedy as a value, from which a page makes a button or a command to copy.

    calls    inject the fault into the calls from `service` to `to`
    exec     the same, after `service` was restarted with `command` in front of its own command
    root     restart chaosboard with `command`
    install  run `command`
    driver   choose a driver for the nodes of `service`
    journey  add a journey
    """

    kind: Literal["calls", "exec", "root", "install", "driver", "journey"]
    command: str = ""
    service: str = ""
    to: str = ""


class EngineError(Exception):
    """`message` names the thing that failed and why, `remedy` what a person can do."""

    fix: Fix | None = None

    def __init__(self, message: str, remedy: str = "", *, fix: Fix | None = None) -> None:
        text = f"{message} {remedy}".strip()
        super().__init__(with_same_cause(message, text) if isinstance(message, Reason) else text)
        self.message = message
        self.remedy = remedy
        self.fix = fix


@dataclass(frozen=True)
class Problem:
    """One mistake in an input.

    `where` is the path of the field, joined by dots (`faults.0.kill.nodes`); `line` is its line in
    the file, counted from 1, or None where there is no file.
    """

    where: str
    message: str
    line: int | None = None

    def __str__(self) -> str:
        place = f"line {self.line}, {self.where}".removesuffix(", ") if self.line else self.where
        return f"{place}: {self.message}" if place else self.message


class BadInput(EngineError):
    def __init__(self, problems: Iterable[Problem]) -> None:
        self.problems = tuple(problems)
        super().__init__("\n".join(map(str, self.problems)))


class Refused(EngineError):
    pass


class NotYet(Refused):
    """What a fault needs is missing, but the service may still create it."""


class Unreachable(EngineError):
    pass


class NodeNotStarted(Unreachable):
    """A node that chaosboard has ended did not start again."""


class TimedOut(Unreachable):
    """Something was too slow, which an overloaded host may explain."""


def suggest(name: object, known: Iterable[str]) -> str:
    """Returns the end of an error about an unknown name: the known names, and the most similar one."""
    names = list(known)
    near = difflib.get_close_matches(str(name).replace("_", "-").lower(), names, 1, 0.7)
    near = near or difflib.get_close_matches(str(name), names, 1, 0.7)
    return f"there are: {', '.join(names) or 'none'}" + (f"; did you mean {near[0]!r}?" if near else "")


def shape(value: object) -> str:
    """Names the type of a value for an error, as in `a list`. The value itself may hold a password."""
    if isinstance(value, Mapping):
        return "a mapping"
    if isinstance(value, list | tuple):
        return "a list"
    if isinstance(value, bool):
        return "yes or no"
    if isinstance(value, int | float):
        return "a number"
    return "empty" if value is None else "a text"


_SENT: dict[str, type[EngineError]] = {"Refused": Refused, "Unreachable": Unreachable}


def to_answer(error: EngineError) -> dict[str, str]:
    """Returns the error as the JSON that a remote engine sends in place of an answer."""
    kind = next((name for name, sent in _SENT.items() if isinstance(error, sent)), "")
    answer = {"error": error.message, "remedy": error.remedy, "kind": kind}
    cause = cause_of(error.message)
    return answer if cause is Cause.OTHER else {**answer, "cause": cause}


def raise_from_answer(answer: Mapping[str, Any]) -> None:
    """Raises the error that `to_answer` put into `answer`; returns where the answer is no error."""
    if "error" in answer:
        cause = next((one for one in Cause if one == answer.get("cause")), None)  # a newer engine has more
        message = Reason(answer["error"], cause) if cause else answer["error"]
        raise _SENT.get(answer.get("kind", ""), EngineError)(message, answer["remedy"])
