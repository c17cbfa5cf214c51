"""Checkers judge a history: was every answer one that a correct system could have given?"""

from abc import ABC, abstractmethod
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.history import History, Op
from engine.history.online import OnlineChecker
from engine.records.verdict import FindingDetails, Judgement, ShownOperation
from engine.registry import Registry


@dataclass(frozen=True)
class Checker(ABC):
    """The base of all checkers."""

    judges: ClassVar[tuple[str, ...]] = ()  # the specs for which this is the default checker

    @abstractmethod
    def check(self, history: History) -> Judgement:
        """Returns the verdict and findings, with times in monotonic ns. Raises BadInput for an unknown operation."""

    def live(self) -> OnlineChecker | None:
        """Returns a checker for a growing history, or None if only a whole one can be checked."""
        return None


def describe_operation(op: Op, *, maybe: bool | None = None, version: int | None = None) -> ShownOperation:
    """Returns an operation for a finding. Times are monotonic ns; `completed` is None if it never ended."""
    operation: ShownOperation = {
        "index": op.index,
        "process": op.process,
        "type": op.outcome.name.lower(),
        "f": op.f,
        "value": op.value,
        "result": op.result,
        "invoked": op.invoked,
        "completed": op.completed,
    }
    if op.key is not None:
        operation["key"] = op.key
    if op.error:
        operation["error"] = op.error
    if op.node:
        operation["node"] = op.node
    if maybe is not None:
        operation["maybe"] = maybe
    if version is not None:
        operation["version"] = version
    return operation


def key_details(key: Any) -> FindingDetails:
    """Returns a finding's `key` entry, or no entry if the history has only one object."""
    return {} if key is None else {"key": key}


REGISTRY: Registry[Checker] = Registry(__name__, Checker, "checker", family="checkers")  # type: ignore[type-abstract]  # the family's base
