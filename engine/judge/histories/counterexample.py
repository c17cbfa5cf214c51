"""The operations of a history that show a finding."""

from dataclasses import dataclass
from typing import Any, cast

import numpy as np

from engine.checkers import describe_operation
from engine.checkers.shared.anomalies import OF_LOCKS
from engine.history import History, Op
from engine.history.columns import NEVER, Ints
from engine.judge.histories.operation_text import ended_at
from engine.records.samples import Outcome
from engine.records.verdict import Finding, ShownOperation

MAX_OPERATIONS = 14  # in one picture


@dataclass(frozen=True)
class Counterexample:
    """The operations that show a finding, in call order. `culprits` are the indices of impossible ones."""

    operations: list[ShownOperation]
    culprits: list[int]
    left_out: int = 0


def find_counterexample(history: History, finding: Finding) -> Counterexample:
    kind = finding.get("kind", "")
    operations = list(finding.get("operations", []))
    related, culprits = _RELATED.get(kind, _no_related_operations)(history, finding)
    known = {op["index"] for op in operations}
    operations += [describe_operation(op) for op in related if op.index not in known]
    if not culprits:
        culprits = _default_culprits(kind, finding, operations)
    chosen = _choose_operations(operations, culprits)
    chosen.sort(key=lambda op: (op["invoked"], op["index"]))
    return Counterexample(chosen, culprits, len(operations) - len(chosen))


def _choose_operations(operations: list[ShownOperation], culprits: list[int]) -> list[ShownOperation]:
    """Returns at most MAX_OPERATIONS: the culprits, then those that certainly happened, then the others."""
    rank = [(op["index"] not in culprits, bool(op.get("maybe")), i) for i, op in enumerate(operations)]
    return [operations[i] for *_, i in sorted(rank)[:MAX_OPERATIONS]]


def _default_culprits(kind: str, finding: Finding, operations: list[ShownOperation]) -> list[int]:
    """Returns the impossible operation where the checker names none: usually the last certain answer."""
    if finding.get("cycle") or not operations:
        return []
    if kind in ("not empty", "unexpected", "wrong total", "wrong accounts", "overdrawn", "G1a", "G1b"):
        return [operations[0]["index"]]
    if kind == "out of order" and len(operations) > 2:
        return [operations[2]["index"]]
    certain = [op for op in operations if not op.get("maybe") and op["completed"] is not None]
    if not certain or operations[0]["f"] == "txn":
        return []
    return [max(certain, key=lambda op: (op["invoked"], op["completed"]))["index"]]


# Operations that a finding is about, beside those that the checker named; and the culprits among all


def _no_related_operations(history: History, finding: Finding) -> tuple[list[Op], list[int]]:
    return [], []


def _related_in_set(history: History, finding: Finding) -> tuple[list[Op], list[int]]:
    """Returns the element's `add` and the reads that have or lack it, and the wrong reads' indices."""
    kind, element = finding["kind"], finding["element"]
    if len(update := _rows(history, finding, "write")):  # of a key beside the set
        read_rows = _rows(history, finding, "read")
        answered = read_rows[history.columns.outcome[read_rows] == Outcome.OK][-1:].tolist()
        return history.at([*update.tolist(), *answered]), [op.index for op in history.at(answered)]
    rows = _rows(history, finding, "add")
    adds = [r for r in rows.tolist() if _value(history, r) == element][:3]
    reads = _reads(history, finding)
    if kind == "lost":
        last = reads[-1:]
        seen = [r for r in reads if element in _result(history, r)][-1:]
        ops = history.at([*adds, *seen, *last])
        return ops, [op.index for op in history.at(last)]
    if kind == "resurrected":
        read = cast("int", finding["index"])
        after = [r for r in reads if history.columns.index[r] > read]
        return history.at([*adds, *[r for r in after if element in _result(history, r)][:1]]), [read]
    own = [r for r in reads if history.columns.index[r] == finding.get("index")]
    return history.at([*adds, *own]), [op.index for op in history.at(own)]


def _related_in_counter(history: History, finding: Finding) -> tuple[list[Op], list[int]]:
    """Returns the additions that may be part of the sum, if they are few enough, and the wrong read."""
    read = finding["operations"][0]
    c, rows = history.columns, _rows(history, finding, "add")
    begun = rows[c.invoked[rows] <= ended_at(read)]
    return history.at(begun if len(begun) < MAX_OPERATIONS else begun[:0]), [read["index"]]


def _related_in_bank(history: History, finding: Finding) -> tuple[list[Op], list[int]]:
    """Returns the transfers near the wrong read and the read before it, and the wrong read's index."""
    read = finding["operations"][0]
    c = history.columns
    moves = np.flatnonzero(c.named("transfer") & (c.outcome != Outcome.FAIL))
    near = moves[(c.invoked[moves] <= ended_at(read)) & (c.completed[moves] >= read["invoked"])]
    before = moves[c.completed[moves] < read["invoked"]][-3:]
    reads = np.flatnonzero(c.named("read") & (c.outcome == Outcome.OK) & (c.completed < read["invoked"]))
    return history.at([*reads[-1:].tolist(), *before.tolist(), *near[-8:].tolist()]), [read["index"]]


def _related_in_queue(history: History, finding: Finding) -> tuple[list[Op], list[int]]:
    """Returns the `enqueue` of a value that was dequeued twice or unexpectedly, and the culprit."""
    if "element" in finding:
        return _related_in_set(history, finding)
    rows = _rows(history, finding, "enqueue")
    puts = [r for r in rows.tolist() if _value(history, r) == finding.get("value")][:2]
    which = -1 if finding["kind"] == "duplicated" else 0
    return history.at(puts), [finding["operations"][which]["index"]] if finding.get("operations") else []


def _related_in_lock(history: History, finding: Finding) -> tuple[list[Op], list[int]]:
    return [], [cast("int", finding["index"])]


_RELATED = {
    **dict.fromkeys(OF_LOCKS, _related_in_lock),
    "lost": _related_in_set,
    "stale": _related_in_set,
    "resurrected": _related_in_set,
    "vanished": _related_in_set,
    "unexpected": _related_in_queue,
    "duplicated": _related_in_queue,
    "out of bounds": _related_in_counter,
    "wrong total": _related_in_bank,
    "wrong accounts": _related_in_bank,
    "overdrawn": _related_in_bank,
}


def _rows(history: History, finding: Finding, f: str) -> Ints:
    """Returns the rows of the operations named `f` on the finding's key."""
    c = history.columns
    return np.flatnonzero(c.named(f) & (c.key == max(c.keys.known(finding.get("key")), 0)))


def _reads(history: History, finding: Finding) -> list[int]:
    """Returns the rows of the answered reads of lists on the finding's key, in call order."""
    c, rows = history.columns, _rows(history, finding, "read")
    rows = rows[(c.outcome[rows] == Outcome.OK) & (c.completed[rows] != NEVER)]
    rows = rows[np.argsort(c.invoked[rows], kind="stable")]
    return [row for row in rows.tolist() if isinstance(c.values.values[c.result[row]], list | tuple)]


def _value(history: History, row: int) -> Any:
    return history.columns.values.values[history.columns.value[row]]


def _result(history: History, row: int) -> Any:
    return history.columns.values.values[history.columns.result[row]]
