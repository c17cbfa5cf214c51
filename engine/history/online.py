"""Checking while a history grows: each violation is reported as soon as it is certain.

A reported violation stays one, whatever comes later: if a whole history can be explained, so can each of its
prefixes. The memory of an online checker does not grow with the history, only with the state of the system.
"""

from abc import ABC, abstractmethod
from collections import deque
from collections.abc import Iterable
from dataclasses import replace

from engine.formats.json_object import Json
from engine.history import History, Op
from engine.history.columns import NEVER, Columns
from engine.history.pairing import TYPES
from engine.records.samples import Outcome
from engine.records.verdict import Finding

OUTCOMES = {name: Outcome(code) for name, code in TYPES.items() if name != "invoke"}


class OnlineChecker(ABC):
    """Gets each operation twice: with its invocation, and with its end.

    All operations that began before an operation ended have been passed to `begin` before its `end`.
    """

    @abstractmethod
    def begin(self, op: Op) -> None: ...

    @abstractmethod
    def end(self, op: Op, oldest: int) -> Finding | None:
        """Takes an ended operation, and returns a violation that is now certain, or None. No operation that may still
        succeed began before `oldest`.
        """


class EventFeed:
    """Passes events to an online checker in the order of time."""

    def __init__(self, checker: OnlineChecker) -> None:
        self._checker: OnlineChecker | None = checker  # None after an event that came out of order
        self._by_process: dict[int, Op] = {}  # the open operation of each process
        self._open: dict[int, Op] = {}  # by index, in the order in which they began
        self._ended: deque[Op] = deque()  # held back while an operation may begin at the same time
        self._count = 0  # events so far
        self._now = -NEVER

    def feed(self, events: Iterable[Json]) -> list[Finding]:
        """Passes events in Jepsen's shape to the checker, and returns the violations that are now certain."""
        findings: list[Finding] = []
        for event in events:
            if isinstance(event.get("process"), int):
                findings += self._take(event)
        return findings

    def columns(self, c: Columns) -> list[Finding]:
        """Returns the violations of a whole history, as if its events came one by one."""
        findings: list[Finding] = []
        ops = History(columns=c).ops
        moments = [(op.invoked, 0, i) for i, op in enumerate(ops)]
        moments += [(op.completed, 1, i) for i, op in enumerate(ops) if op.completed is not None]
        begun: dict[int, Op] = {}
        for time, is_end, i in sorted(moments):
            findings += self._advance(time)
            if is_end:
                self._end(begun.pop(i), ops[i])
            else:
                op = ops[i]
                begun[i] = Op(op.index, op.process, op.f, op.value, key=op.key, invoked=time)
                self._begin(begun[i])
        return [*findings, *self.close()]

    def close(self) -> list[Finding]:
        """Returns the last violations. Call it after the last event."""
        return self._advance(NEVER)

    def _take(self, event: Json) -> list[Finding]:
        time = event.get("time", self._count)
        index = event.get("index", self._count)
        findings = self._advance(time)
        process, value = event["process"], event.get("value")
        if event["type"] == "invoke":
            op = Op(index, process, event["f"], value, key=event.get("key"), invoked=time)
            self._by_process[process] = op
            self._begin(op)
        elif process in self._by_process:
            op = self._by_process.pop(process)
            outcome = OUTCOMES[event["type"]]
            result = value if outcome is Outcome.OK else None
            error = event.get("error") or ""
            end = replace(
                op, completed=time, outcome=outcome, result=result, error=error, completed_index=index
            )
            self._end(op, end)
        self._count += 1
        return findings

    def _begin(self, op: Op) -> None:
        self._open[op.index] = op
        if self._checker:
            self._checker.begin(op)

    def _end(self, op: Op, end: Op) -> None:
        """Copies the end of the operation to `op`, which the checker knows since its begin."""
        op.completed = end.completed
        op.outcome = end.outcome
        op.result = end.result
        op.error = end.error
        op.completed_index = end.completed_index
        self._ended.append(self._open.pop(op.index))

    def _advance(self, now: int) -> list[Finding]:
        """Passes on all operations that ended before `now`."""
        if now < self._now:
            self._checker = (
                None  # the events are not in the order of time: only the whole history can be checked
            )
        self._now = now
        findings = []
        while self._ended and (self._ended[0].completed or 0) < now:
            op = self._ended.popleft()
            first_open = next(iter(self._open.values()), None)
            begins = [now, *(ended.invoked for ended in self._ended)]
            oldest = min([*begins, first_open.invoked] if first_open else begins)
            if self._checker and (finding := self._checker.end(op, oldest)):
                findings.append(finding)
        return findings
