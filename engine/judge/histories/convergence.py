"""Finds out when all replicas gave the same answers again, and which keys differed."""

from collections.abc import Iterable
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np

from engine.history import History
from engine.history.columns import NEVER
from engine.history.specs import freeze
from engine.judge.result import Difference
from engine.records.samples import Outcome


class Look(NamedTuple):
    """What a node answered, and when the answer came."""

    at: float
    node: str
    key: Any
    value: Any


@dataclass
class Converged:
    """`at` is None where the nodes still differed at the last look.

    `differed` has each key on which the nodes differed after the rollback.
    """

    healed: float
    at: float | None
    nodes: list[str]
    differed: list[Difference] = field(default_factory=list)

    @property
    def took(self) -> float | None:
        return None if self.at is None else self.at - self.healed


def convergence(looks: Iterable[Look], healed: float) -> Converged | None:
    """Finds when the replicas agreed again after `healed`. Returns None unless two nodes or more were all read again.

    Compares the last answer of each node. While writes go on, replicas differ by what is being replicated:
    `at` is then the first moment from which they agreed until the end.
    """
    ordered = sorted(looks, key=lambda look: look.at)
    nodes: dict[Any, set[str]] = {}  # by key
    for look in ordered:
        nodes.setdefault(look.key, set()).add(look.node)
    comparison = _Comparison({key: names for key, names in nodes.items() if len(names) > 1})
    for look in ordered:
        if look.at >= healed and look.key in comparison.nodes:
            comparison.take(look)
    return comparison.result(healed)


Answers = dict[str, Any]  # the values that nodes gave for a key, by the name of the node


class _Comparison:
    """The last answers of the nodes, key by key."""

    def __init__(self, nodes: dict[Any, set[str]]) -> None:
        self.nodes = nodes  # by key
        self.answers: dict[Any, Answers] = {key: {} for key in nodes}
        self.apart: dict[Any, Answers] = {}  # the answers to the keys that differ now
        self.ended: dict[Any, Difference] = {}  # by key that differed
        self.silent = sum(map(len, nodes.values()))  # answers still awaited
        self.since: float | None = None  # when all came to agree

    def take(self, look: Look) -> None:
        """Records a node's answer, and notes since when all nodes agree."""
        answers = self.answers[look.key]
        self.silent -= look.node not in answers
        answers[look.node] = look.value
        if len(set(map(freeze, answers.values()))) > 1:
            self.apart[look.key] = dict(answers)
        elif (before := self.apart.pop(look.key, None)) is not None:
            self.ended[look.key] = Difference(look.key, before, look.at)
        level = not self.apart and not self.silent
        self.since = (look.at if self.since is None else self.since) if level else None

    def result(self, healed: float) -> Converged | None:
        if not self.nodes or self.silent:
            return None
        differing = [Difference(key, answers, None) for key, answers in self.apart.items()]
        ended = [difference for key, difference in self.ended.items() if key not in self.apart]
        names = sorted(set().union(*self.nodes.values()))
        return Converged(healed, self.since, names, [*differing, *ended])


def looks_of(history: History) -> list[Look]:
    """Returns the reads that began after all changes of their key had ended, so replicas should agree.

    Empty where the history does not tell which node answered. Times in monotonic ns.
    """
    c = history.columns
    if c.node is None:
        return []
    names = [name for name in ("read", "get") if c.fs.known(name) >= 0]
    changes = ~c.named("read", "get") & (c.outcome != Outcome.FAIL)
    last = np.full(len(c.keys), -NEVER, np.int64)
    np.maximum.at(last, c.key[changes], np.where(c.completed == NEVER, c.invoked, c.completed)[changes])
    rows = c.named(*names) & (c.outcome == Outcome.OK) & (c.node > 0) & (c.invoked > last[c.key])
    return [Look(op.completed or 0, op.node, op.key, op.result) for op in history.at(rows.nonzero()[0])]
