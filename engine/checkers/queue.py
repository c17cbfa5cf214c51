import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

import numpy as np

from engine.checkers import Checker, describe_operation, key_details
from engine.checkers.shared.anomalies import summary
from engine.checkers.shared.live_counts import Values
from engine.checkers.shared.replay import MAX_BRUTE_FORCE, brute_force_order, replay_error, steps
from engine.checkers.shared.search import search
from engine.formats.text import count
from engine.history import History
from engine.history.columns import NEVER, NONE, Columns, Ints
from engine.history.online import OnlineChecker
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import refuse_others
from engine.parameters import param
from engine.records.samples import Outcome
from engine.records.verdict import Finding, Judgement, Verdict

NAME = "queue"
EXPECTED = "values come out once, in the order in which they went in, and none is lost"
MAX_FINDINGS = 100
MAX_SEARCHED = 200  # operations; a longer history is not searched where the sweep has no verdict
WHYS = {
    "unexpected": "it came out, and {0}",
    "duplicated": "it came out twice",
    "out of order": "it came out before the other, which went in first and {0}",
    "not empty": "the queue reported empty while it had items",
}


class _WithRows(Finding, total=False):
    """A finding whose operations are still the rows of a history."""

    rows: list[int]


@dataclass(frozen=True)
class Queue(Checker):
    """Check a FIFO queue for lost, duplicate and reordered items."""

    judges: ClassVar[tuple[str, ...]] = ("queue",)

    timeout: float = param(60.0, unit="duration", help="Time limit of the analysis.", least=0.001)
    certify: bool = param(
        False, help="Confirm the verdict by replaying the transactions, or by trying every possible order."
    )

    def check(self, history: History) -> Judgement:
        c = history.columns
        if not (c.outcome == Outcome.OK).any():
            return self._judgement(Verdict.UNKNOWN, "no operation was answered, so none could be wrong", [])
        findings: list[_WithRows] = []
        undecided: list[str] = []
        for key, rows in _rows_by_key(c):
            sweep = _Sweep(history, rows)
            verdict, key_findings = sweep.judge(time.monotonic() + self.timeout)
            findings += [{**key_details(key), **finding} for finding in key_findings]
            if verdict is Verdict.UNKNOWN:
                undecided.append(sweep.why)
        if findings:
            explained = [self._add_operations(history, finding) for finding in findings[:MAX_FINDINGS]]
            return self._judgement(Verdict.VIOLATED, _headline(findings), explained)
        if undecided:
            return self._judgement(Verdict.UNKNOWN, undecided[0], [])
        certificate = self._certify(history) if self.certify else ""
        headline = f"{count(len(c), 'operation')} in the order of one queue{certificate}"
        return self._judgement(Verdict.HELD, headline, [])

    def _add_operations(self, history: History, finding: _WithRows) -> Finding:
        """Replaces a finding's rows by their operations. With `certify`, also tries all their orders."""
        ops = history.at(finding.pop("rows"))
        finding["operations"] = [describe_operation(op) for op in ops]
        if self.certify:
            spec = SPECS.get(NAME)()
            core = steps(spec, ops)
            if finding["kind"] == "duplicated" or len(core) > MAX_BRUTE_FORCE:
                finding["certified"] = "not confirmed by brute force: a part of the history is not enough"
            elif brute_force_order(spec, core) is None:
                finding["certified"] = "brute force tried every order"
        return finding

    def _certify(self, history: History) -> str:
        spec = SPECS.get(NAME)()
        deadline = time.monotonic() + self.timeout
        queues = list(_rows_by_key(history.columns))
        certified = 0
        for _, rows in queues:
            queue_steps = steps(spec, history.at(rows))
            result = search(spec, queue_steps, deadline)
            if result.possible and not replay_error(spec, queue_steps, result.order or []):
                certified += 1
        return f"; certified by replay for {certified:,} of {count(len(queues), 'queue')}"

    def _judgement(self, verdict: Verdict, headline: str, findings: list[Finding]) -> Judgement:
        measured = count(len(findings), "contradiction") if findings else verdict.word
        return Judgement(NAME, verdict, headline, EXPECTED, measured, findings)

    def live(self) -> OnlineChecker | None:
        return Values()


def _rows_by_key(c: Columns) -> Iterator[tuple[Any, Ints]]:
    order = np.argsort(c.key, kind="stable")
    for rows in np.split(order, np.flatnonzero(np.diff(c.key[order])) + 1):
        yield c.keys.values[c.key[rows[0]]], rows


def _headline(findings: list[_WithRows]) -> str:
    return summary(finding["kind"] for finding in findings)


class _Sweep:
    """The check of one queue, near-linear where its values are unique.

    A queue is linearizable if and only if: each value that came out went in before, and came out once; no value
    overtook another one that went in first for certain and came out later for certain; and each "empty" had a moment
    at which no value was inside for certain. (Compare Henzinger, Sezgin and Vafeiadis, Aspect-oriented
    linearizability proofs, 2013.)

    Operations are numbered by their position in `rows`. Starts are even and ends odd: operations that touch are
    concurrent.
    """

    def __init__(self, history: History, rows: Ints) -> None:
        self.history = history
        self.rows = rows
        self.why = ""  # there is no verdict without a search
        self.c = c = history.columns
        refuse_others(c, NAME, SPECS.get(NAME).names)
        outcome = c.outcome[rows]
        ok = outcome == Outcome.OK
        enqueue, dequeue, drain = (c.named(name)[rows] for name in ("enqueue", "dequeue", "drain"))
        first_start = c.invoked[rows].min()
        has_end = ok & (c.completed[rows] != NEVER)
        self.start = 2 * (c.invoked[rows] - first_start)
        self.end = 2 * np.where(has_end, c.completed[rows] - first_start, NEVER // 4) + 1
        self.enqueues = np.flatnonzero(enqueue & (outcome != Outcome.FAIL))
        self.failed_values = c.value[rows[enqueue & (outcome == Outcome.FAIL)]]
        self.pending_dequeues = np.flatnonzero((dequeue | drain) & (outcome == Outcome.INFO))
        taken_by = np.flatnonzero(dequeue & ok)
        value = c.result[rows[taken_by]]
        drains = [self._drained_value_codes(at) for at in np.flatnonzero(drain & ok).tolist()]
        taken_by = np.concatenate([taken_by, *(np.full(len(codes), at) for at, codes in drains)])
        value = np.concatenate([value, *(codes for _, codes in drains)])
        self.empties = taken_by[value == NONE]
        self.taken_by = taken_by[value != NONE]  # the operation that took each value out
        self.value = value[value != NONE]

    def _drained_value_codes(self, drain: int) -> tuple[int, Ints]:
        (op,) = self.history.at([self.rows[drain]])
        parts = SPECS.get(NAME)().parts(op)
        return drain, np.array([self.c.values.code(part.result) for part in parts], np.int64)

    def judge(self, deadline: float) -> tuple[Verdict, list[_WithRows]]:
        """Returns the queue's verdict and findings. If the verdict is unknown, `why` has the reason."""
        written = self.c.value[self.rows[self.enqueues]]
        opaque = np.isin(np.concatenate([written, self.value]), self.c.values.opaque)
        if (written == NONE).any() or opaque.any():
            return self._search(deadline, "values that are null, lists or objects cannot be told apart")
        if len(np.unique(written)) < len(written):
            return self._search(
                deadline, "a value is enqueued more than once; the checker needs unique values"
            )
        enqueue_of = np.full(len(self.c.values), -1, np.int64)  # by value: its position in `enqueues`
        enqueue_of[written] = np.arange(len(written))
        source = enqueue_of[self.value]
        findings = [*self._find_unexpected_values(source), *self._find_duplicates()]
        if findings:
            return Verdict.VIOLATED, findings
        return self._check_order(source, deadline)

    def _find_unexpected_values(self, source: Ints) -> Iterator[_WithRows]:
        """Finds values dequeued without or before their enqueue. `source` has each one's enqueue, or -1."""
        for i in np.flatnonzero(source < 0).tolist():
            failed = self.value[i] in self.failed_values
            why = "its enqueue certainly failed" if failed else "no client enqueued it"
            yield self._finding("unexpected", [self.taken_by[i]], why, self.value[i])
        known = np.flatnonzero(source >= 0)
        early = known[self.end[self.taken_by[known]] < self.start[self.enqueues[source[known]]]]
        for i in early.tolist():
            operations = [self.taken_by[i], self.enqueues[source[i]]]
            yield self._finding("unexpected", operations, "its enqueue began only later", self.value[i])

    def _find_duplicates(self) -> Iterator[_WithRows]:
        order = np.argsort(self.value, kind="stable")
        for i in np.flatnonzero(np.diff(self.value[order]) == 0).tolist():
            first, second = order[i], order[i + 1]
            operations = [self.taken_by[first], self.taken_by[second]]
            yield self._finding("duplicated", operations, "", self.value[first])

    def _check_order(self, source: Ints, deadline: float) -> tuple[Verdict, list[_WithRows]]:
        """Finds values that overtook earlier ones, and "empty" answers while a value was inside.

        A value is certainly inside from the end of its enqueue to the start of its dequeue.
        """
        enqueues = self.enqueues
        left = np.full(len(enqueues), NEVER // 2, np.int64)
        left[source] = self.start[self.taken_by]
        left_by = np.full(len(enqueues), -1, np.int64)  # -1: it never came out
        left_by[source] = self.taken_by
        happened = (left_by >= 0) | (self.c.outcome[self.rows[enqueues]] == Outcome.OK)
        entered = np.where(happened, self.end[enqueues], NEVER // 2)
        order = np.argsort(entered, kind="stable")
        entered, left = entered[order], left[order]
        latest_left = np.maximum.accumulate(left)
        # the last that was in before each value
        before = np.searchsorted(entered, self.start[enqueues[source]]) - 1
        overtook = (before >= 0) & (latest_left[np.maximum(before, 0)] > self.end[self.taken_by])
        findings: list[_WithRows] = []
        by_loss = []  # does the finding rely on a value that never came out?
        for i in np.flatnonzero(overtook)[:MAX_FINDINGS].tolist():
            other = int(order[np.argmax(left[: before[i] + 1])])
            is_lost = left_by[other] < 0
            operations = [enqueues[other], enqueues[source[i]], self.taken_by[i]]
            if not is_lost:
                operations.append(left_by[other])
            why = "never did" if is_lost else "came out later"
            findings.append(self._finding("out of order", operations, why, self.value[i]))
            by_loss.append(is_lost)
        for empty, inside in self._wrong_empties(entered, left, order):
            dequeues = left_by[inside]
            operations = [empty, *enqueues[inside], *dequeues[dequeues >= 0]]
            findings.append(self._finding("not empty", operations, "", None))
            by_loss.append((dequeues < 0).any())
        if len(self.pending_dequeues) and findings and all(by_loss):
            return self._search(deadline, "a dequeue without an answer may have taken what is missing")
        return (Verdict.VIOLATED if findings else Verdict.HELD), findings

    def _wrong_empties(self, entered: Ints, left: Ints, order: Ints) -> Iterator[tuple[int, Ints]]:
        """Yields each "empty" answer during which the queue always held a value, with those enqueues.

        The times of all values are joined to blocks in which the queue was never empty.
        """
        is_inside = left > entered
        begin, end, enqueue = entered[is_inside], left[is_inside], order[is_inside]
        if not len(self.empties) or not len(begin):
            return
        latest_end = np.maximum.accumulate(end)
        is_first = np.ones(len(begin), bool)
        is_first[1:] = begin[1:] > latest_end[:-1]
        firsts = np.flatnonzero(is_first)
        block_end = latest_end[np.append(firsts[1:], len(begin)) - 1]
        block = np.searchsorted(begin[firsts], self.start[self.empties]) - 1
        is_wrong = (block >= 0) & (block_end[np.maximum(block, 0)] > self.end[self.empties])
        for empty in self.empties[is_wrong][:MAX_FINDINGS].tolist():
            yield empty, enqueue[(begin < self.end[empty]) & (end > self.start[empty])]

    def _search(self, deadline: float, why: str) -> tuple[Verdict, list[_WithRows]]:
        """Falls back to searching a short history for a valid order. `why` is the reason for that."""
        self.why = why
        if len(self.rows) > MAX_SEARCHED:
            return Verdict.UNKNOWN, []
        spec = SPECS.get(NAME)()
        result = search(spec, steps(spec, self.history.at(self.rows)), deadline)
        if result.possible is None:
            return Verdict.UNKNOWN, []
        if result.possible:
            return Verdict.HELD, []
        rows = self.rows.tolist()
        return Verdict.VIOLATED, [{"kind": "out of order", "why": "no order explains it", "rows": rows}]

    def _finding(self, kind: str, operations: Sequence[int], why: str, value: int | None) -> _WithRows:
        finding: _WithRows = {"kind": kind}
        if value is not None:
            finding["value"] = self.c.values.values[value]
        finding["why"] = WHYS[kind].format(why)
        if kind == "unexpected":
            finding["origin"] = why
        finding["rows"] = [int(self.rows[i]) for i in dict.fromkeys(map(int, operations))]
        return finding
