"""What became of the messages of a queue that may deliver each more than once, and in any order."""

from collections import Counter
from dataclasses import dataclass, field
from typing import Any

from engine.history import History, Op
from engine.history.register_counts import tally
from engine.records.samples import Outcome


@dataclass
class Messages:
    """Of one queue. The keys of the mappings are the values of messages."""

    acknowledged: dict[Any, Op] = field(default_factory=dict)  # the last such enqueue of each
    possible: set[Any] = field(default_factory=set)  # acknowledged, or without an answer
    failed: set[Any] = field(default_factory=set)
    deliveries: Counter[Any] = field(default_factory=Counter)
    first_taken: dict[Any, Op] = field(default_factory=dict)
    final: Op | None = None  # the last drain that was answered
    unanswered: list[Op] = field(default_factory=list)  # dequeues and drains

    @property
    def missing(self) -> list[Op]:
        """Returns the acknowledged enqueues whose values never came out."""
        return [op for value, op in self.acknowledged.items() if value not in self.deliveries]

    @property
    def lost(self) -> list[Op]:
        """Returns the enqueues of messages that were acknowledged before the last drain and never came out. Returns none
        if unanswered calls may have taken them all.
        """
        if self.final is None or any(op.f == "drain" for op in self.unanswered):
            return []
        due = [op for op in self.missing if (op.completed or 0) <= self.final.invoked]
        return due if len(due) > len(self.unanswered) else []

    @property
    def why_undecided(self) -> str:
        """Returns why it is not known whether messages were lost, or "" if it is known."""
        if self.lost or not self.missing:
            return ""
        if self.final is None:
            return "the queue could not be drained at the end"
        if self.unanswered:
            return "a dequeue without an answer may have taken what is missing"
        return "messages were acknowledged after the last drain began"


def messages(ops: list[Op]) -> Messages:
    """Tallies what became of the messages of one queue. `ops` are in the order of their calls."""
    result = Messages()
    for op in ops:
        if op.f == "enqueue":
            (result.failed if op.outcome is Outcome.FAIL else result.possible).add(_hashable(op.value))
            if op.outcome is Outcome.OK:
                result.acknowledged[_hashable(op.value)] = op
        elif op.outcome is Outcome.INFO:
            result.unanswered.append(op)
        elif op.outcome is Outcome.OK:
            result.final = op if op.f == "drain" else result.final
            for value in map(_hashable, taken_by(op)):
                result.deliveries[value] += 1
                result.first_taken.setdefault(value, op)
    return result


def taken_by(op: Op) -> list[Any]:
    """Returns the values that an answered dequeue or drain took out."""
    if op.f == "drain" and isinstance(op.result, list | tuple):
        return list(op.result)
    return [] if op.result is None else [op.result]


def counts(history: History) -> dict[str, int | None]:
    """Returns the totals over all queues. `read_back` and `lost` are None if any queue is undecided."""
    queues = [messages(ops) for ops in history.by_key().values()]
    totals = tally(history.columns, ("enqueue",))
    if not queues or any(queue.why_undecided for queue in queues):
        return totals
    read_back, lost = sum(len(q.deliveries) for q in queues), sum(len(q.lost) for q in queues)
    return totals | {"read_back": read_back, "lost": lost}


def _hashable(value: Any) -> Any:
    return repr(value) if isinstance(value, list | dict) else value
