"""The base of the readers, one for each type of service, and their result."""

from collections.abc import Collection, Mapping
from dataclasses import dataclass, field
from enum import Enum, auto
from typing import ClassVar, Generic, TypeVar

from engine.errors import BadInput, Problem, Refused
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.records.calls import READ_FROM
from engine.target import Node, Target

T = TypeVar("T")
MAX_NAMES = 10  # in an error
FROM_URL = "as the URL says"
FROM_REPLICAS = "reads from replicas"
USUAL_REPLICAS = 3


class Volatile(Enum):
    """Whose end can destroy data that the store has only in memory."""

    NONE = auto()
    LEADER = auto()
    UNREPLICATED = auto()  # the leader's end, and also a failover, since no replica has that data
    ANY_NODE = auto()


@dataclass(frozen=True)
class Usage:
    options: Json = field(default_factory=dict)  # the workload's `client`
    read_from: str = "leader"
    words: str = (
        ""  # completes "Tested with …", as in "3 replicas and file storage, as the stream ORDERS has"
    )
    volatile: Volatile = Volatile.NONE
    why_volatile: str = ""  # a sentence, as in "redis has no append-only file."
    behind_routers: Refused | None = None  # if the nodes only route requests: why the rest is not tested


class Reader(Generic[T]):
    """Finds the usage of one service. `T` is what a node tells."""

    noun: ClassVar[str] = ""  # for what `like` names; also the connection's option that names one

    def __init__(self, service: Target, like: str) -> None:
        self.service = service
        self.url = {name: str(value) for name, value in service.for_clients().connection.options.items()}
        self.like = like or self.url.get(self.noun, "")
        self.has_copied = False  # the usage has the settings of `like`
        self.obstacle = ""  # a sentence that says why no node answered, if that is known

    async def read(self, node: Node) -> T:
        """Asks one node about its data. Raises Refused, Failed or WireError. Unless overridden, none is asked."""
        raise NotImplementedError

    def is_complete(self, answer: T) -> bool:
        """Returns whether an answer is complete. Incomplete ones count only if no node gave a complete one."""
        return True

    def usage(self, answers: Mapping[str, T]) -> Usage:
        """Returns the usage that the nodes' `answers` show, which may be none. Raises Refused or BadInput."""
        return Usage(
            words="the requests of the service" if self.service.connection.requests else "default options"
        )

    def volatile(self, answers: Mapping[str, T]) -> tuple[Volatile, str]:
        """Returns which data the running servers have, or may have, only in memory, and a sentence that says why.

        A store that always writes its data to files needs no such method.
        """
        return Volatile.NONE, ""

    def without_files(self, answers: Mapping[str, T]) -> Volatile:
        """Returns which nodes destroy data if they end and come back with an empty disk."""
        return Volatile.ANY_NODE

    def unread(self, answers: Collection[str], what: str) -> str:
        """Returns "Can't check whether SERVICE `what`" and why if a node did not answer, or else ""."""
        silent = [node.name for node in self.service.nodes if node.name not in answers]
        if not silent:
            return ""
        why = self.obstacle or f"{join(silent)} did not answer."
        return f"Can't check whether {self.service.name} {what}. {why}"

    def names(self, answer: T) -> Collection[str]:
        """Returns the topics, streams, queues or indexes in a node's answer, which `like` may name."""
        return ()

    def read_from(self, usual: str = "leader") -> str:
        """Returns the URL's `read_from` option, or `usual`. Raises Refused for an unknown value."""
        value = self.url.get("read_from", usual)
        if value not in READ_FROM:
            raise Refused(f"read_from: {value} is not known.", f"Use {' or '.join(READ_FROM)}.")
        return value

    def asked(self, *names: str) -> Json:
        """Returns the URL's values for these options, with numbers and booleans parsed."""
        given = {name: self.url[name].lower() for name in names if name in self.url}
        switches = {"true": True, "false": False}
        return {
            name: int(text) if text.isdecimal() else switches.get(text, text) for name, text in given.items()
        }

    def unknown_like(self, answer: T) -> BadInput:
        names = sorted(self.names(answer))
        remedy = (
            f"It has {join(names, most=MAX_NAMES)}."
            if names
            else "There are none yet. Create one, or assess without a name."
        )
        return BadInput([Problem("like", f"{self.service.name} has no {self.noun} {self.like}. {remedy}")])

    def as_like_has(self, settings: str) -> str:
        """Notes that the settings of an existing topic or queue were copied, and returns words for it."""
        self.has_copied = True
        return f"{settings}, as the {self.noun} {self.like} has"


def first(answers: Mapping[str, T]) -> T | None:
    return next(iter(answers.values()), None)


def words_of(from_url: list[str], *others: str) -> str:
    """Joins phrases into one, and marks those in `from_url` with "as the URL says"."""
    asked = f"{join(from_url)}, {FROM_URL}" if from_url else ""
    return ", and ".join(filter(None, (asked, *others)))
