"""The sources of discovery: each file lists the services that are known in one place."""

import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Iterable
from dataclasses import dataclass
from queue import Empty, SimpleQueue
from typing import ClassVar

from engine.errors import EngineError
from engine.formats.text import seconds
from engine.inspection.endpoint import Endpoint
from engine.registry import Registry

DEADLINE = 10.0  # seconds in which a source must answer; a busy host takes a few


class Source(ABC):
    """`label` is its name for people. Of sources that know the same address, the one with the lowest `rank` counts."""

    label: ClassVar[str]
    rank: ClassVar[int]
    problem = ""  # set by `endpoints`, where they may be incomplete

    @abstractmethod
    def endpoints(self) -> Iterable[Endpoint]:
        """Returns the ports that this source knows. Raises EngineError if it is missing or doesn't answer."""


@dataclass(frozen=True)
class Searched:
    """What a source has told; `problem` says why it has told nothing, or not all."""

    source: type[Source]
    endpoints: tuple[Endpoint, ...] = ()
    problem: str = ""


REGISTRY: Registry[Source] = Registry(__name__, Source, "source")  # type: ignore[type-abstract]  # its members are not


def search(deadline: float = DEADLINE) -> list[Searched]:
    """Asks all sources side by side, and gives up those that take too long."""
    end = time.monotonic() + deadline
    answers: dict[type[Source], SimpleQueue[Searched]] = {}
    for _, source in sorted(REGISTRY, key=lambda member: member[1].rank):
        answers[source] = _ask_in_background(source())
    return [
        _wait_for_answer(answer, end) or _timeout_result(source, deadline)
        for source, answer in answers.items()
    ]


def ask(source: Source, deadline: float) -> Searched:
    """Asks one source, and gives it up if it takes too long."""
    return _wait_for_answer(_ask_in_background(source), time.monotonic() + deadline) or _timeout_result(
        type(source), deadline
    )


def _ask_in_background(source: Source) -> "SimpleQueue[Searched]":
    answer: SimpleQueue[Searched] = SimpleQueue()
    threading.Thread(target=_ask, args=(source, answer), name="discovery", daemon=True).start()
    return answer


def _timeout_result(source: type[Source], deadline: float) -> Searched:
    return Searched(source, problem=f"No answer within {seconds(deadline)}.")


def _ask(asked: Source, answer: "SimpleQueue[Searched]") -> None:
    source = type(asked)
    try:
        answer.put(Searched(source, tuple(asked.endpoints()), asked.problem))
    except EngineError as error:
        answer.put(Searched(source, problem=error.message))
    except Exception as error:  # a broken source must not hide the others
        answer.put(Searched(source, problem=f"{type(error).__name__}: {error}"))


def _wait_for_answer(answer: "SimpleQueue[Searched]", end: float) -> Searched | None:
    try:
        return answer.get(timeout=max(0.01, end - time.monotonic()))
    except Empty:
        return None
