"""One example of an anomaly in plain words: which client wrote what on which node, and what was read."""

from collections.abc import Callable, Iterator, Sequence
from typing import Any

import numpy as np

from engine.checkers import describe_operation
from engine.checkers.shared.anomalies import OF_LOCKS
from engine.formats import text
from engine.history import History
from engine.history.register_counts import written_values
from engine.judge.histories.anomalies import anomaly
from engine.judge.histories.counterexample import Counterexample
from engine.judge.histories.operation_text import (
    client,
    ended_at,
    extent,
    is_read,
    is_transaction,
    on_node,
    request_text,
    value,
    value_after,
)
from engine.records.calls import MISMATCH
from engine.records.verdict import Finding, ShownOperation

MAX_TOLD = 4  # operations
OF_REGISTERS = ("read", "get", "write", "put", "cas")
WITH_FIGURES = (
    "wrong total",
    "out of bounds",
    "backwards",
    *OF_LOCKS,
)  # their `why` has the deciding numbers
PAST = {
    "write": "wrote",
    "put": "wrote",
    "w": "wrote",
    "add": "added",
    "append": "appended",
    "enqueue": "enqueued",
}


def example(history: History, finding: Finding, proof: Counterexample) -> str:
    """Returns sentences with one example of the finding, or "" if no operation shows it."""
    operations = proof.operations
    if not operations:
        return ""
    culprit = next((op for op in operations if op["index"] in proof.culprits), None)
    if all(map(is_transaction, operations)):
        return " ".join(_describe_transactions(finding, operations))
    if culprit and is_read(culprit) and (sentences := _describe_wrong_read(history, operations, culprit)):
        return " ".join(sentences)
    told = _nearest(operations, culprit)
    sentences = _in_sequence(told, lambda op: _action_clause(op, finding))
    return " ".join(
        [*sentences, *_left_out_sentence(len(operations) + proof.left_out - len(told)), _conclusion(finding)]
    ).strip()


def _nearest(operations: list[ShownOperation], culprit: ShownOperation | None) -> list[ShownOperation]:
    """Returns the impossible operation and those just before it."""
    end = operations.index(culprit) + 1 if culprit else 0
    return operations[max(end - MAX_TOLD, 0) :][:MAX_TOLD]


def _left_out_sentence(number: int) -> list[str]:
    return [f"{text.count(number, 'more operation')} took part."] if number > 0 else []


def _conclusion(finding: Finding) -> str:
    name = anomaly(finding["kind"])
    if (finding["kind"] in WITH_FIGURES or not name.means) and finding.get("why"):
        return f"{text.capitalize(finding['why'])}."
    return name.means


def _in_sequence(operations: Sequence[ShownOperation], action: Callable[[ShownOperation], str]) -> list[str]:
    """Returns a sentence for each operation, which says how it relates in time to the one before."""
    sentences, previous = [], None
    for op in sorted(operations, key=lambda op: op["invoked"]):
        if previous is None:
            when = ""
        elif _precedes(previous, op):
            gap = (op["invoked"] - ended_at(previous)) / 1e9
            when = f"{text.seconds(gap)} later, " if gap >= 0.001 else "right after that, "
        else:
            when = "later, " if previous["type"] == "info" else "at the same time, "
        sentences.append(text.capitalize(f"{when}{client(op)} {action(op)}."))
        previous = op
    return sentences


def _precedes(first: ShownOperation, second: ShownOperation) -> bool:
    return (
        first["type"] != "info" and first["completed"] is not None and first["completed"] < second["invoked"]
    )


def _action_clause(op: ShownOperation, finding: Finding | None = None) -> str:
    """Returns what a client did, as in `wrote 9 to key a on n1`."""
    node, given = on_node(op), op["value"]
    if op["type"] != "ok":
        request = f"enqueue {value(given)}" if op["f"] == "enqueue" else request_text(op)
        return f"tried to {request}{_key_phrase(op, 'in')}{node}, {_failure_phrase(op)}"
    if finding and "element" in finding and is_read(op) and isinstance(op["result"], list | tuple):
        times = op["result"].count(finding["element"])
        state = {0: "missing", 1: "there"}.get(times, f"there {times} times")
        return f"read {extent(op)}{node}, and {value(finding['element'])} was {state}"
    if is_read(op):
        verb = "read" if op["f"] in OF_REGISTERS else "dequeued"
        return f"{verb} {value(op['result'])}{_key_phrase(op, 'from')}{node}"
    if op["f"] == "cas":
        return f"changed {value(given[0])} to {value(given[1])}{_key_phrase(op, 'in')}{node}"
    if op["f"] == "transfer" and isinstance(given, dict):
        return f"moved {value(given.get('amount'))} from {given.get('from')} to {given.get('to')}{node}"
    if op["f"] in ("acquire", "release"):
        return f"{'got' if op['f'] == 'acquire' else 'released'} the lock{node}"
    if op["f"] == "update" and isinstance(given, dict):
        return f"wrote {value(given.get('to'))}{_key_phrase(op, 'to')}{node}"
    return f"{PAST.get(op['f'], 'ran ' + op['f'])} {value(given)}{_key_phrase(op, 'to')}{node}"


def _key_phrase(op: ShownOperation, preposition: str) -> str:
    return "" if op.get("key") is None else f" {preposition} key {op['key']}"


def _failure_phrase(op: ShownOperation) -> str:
    if op["type"] == "info":
        return "with an unknown outcome"
    return "but was told that the value differed" if op.get("error") == MISMATCH else "which failed"


# Registers


def _describe_wrong_read(
    history: History, operations: list[ShownOperation], read: ShownOperation
) -> list[str]:
    """Returns sentences on a read of an outdated value or a failed write, if the history proves one."""
    if any(op["f"] not in OF_REGISTERS or op.get("key") != read.get("key") for op in operations):
        return []
    source = _writer(history, read)
    if source and source["type"] == "fail":
        return [*_in_sequence([source, read], _action_clause), "A failed write must not be visible."]
    newer = [
        op
        for op in operations
        if op["type"] == "ok" and _precedes(op, read) and value_after(op) not in (None, read["result"])
        if read["result"] is None or (source and _precedes(source, op))
    ]
    if not newer:
        return []
    newest = max(newer, key=lambda op: (op["process"] == read["process"], ended_at(op)))
    write = _writer(history, newest) if is_read(newest) else None
    old = "found no value" if read["result"] is None else f"read the older value {value(read['result'])}"
    told = [op for op in (write, newest, read) if op]
    return _in_sequence(told, lambda op: f"{old}{on_node(op)}" if op is read else _action_clause(op))


def _writer(history: History, read: ShownOperation) -> ShownOperation | None:
    """Returns the operation that wrote what was read, or None unless there is exactly one."""
    if not isinstance(read["result"], int | str) or not len(history):
        return None
    c = history.columns
    of_key = c.key == max(c.keys.known(read.get("key")), 0)
    writes, swaps = of_key & (c.named("write") | c.named("put")), of_key & c.named("cas")
    new, _ = written_values(c, writes, swaps)
    rows = np.flatnonzero((writes | swaps) & (new == c.values.known(read["result"])))
    return describe_operation(history.at(rows)[0]) if len(rows) == 1 else None


# Transactions


def _describe_transactions(finding: Finding, operations: list[ShownOperation]) -> Iterator[str]:
    """Yields sentences on the transactions, with only their steps on the keys of the finding."""
    cycle, told = finding.get("cycle", []), operations[:MAX_TOLD]

    def action(op: ShownOperation) -> str:
        edges = [edge for edge in cycle if op["index"] in (edge["from"], edge["to"])]
        keys = [finding.get("key"), *(edge.get("key") for edge in edges)]
        steps = [step for step in _steps(op) if step[1] in keys] or _steps(op)
        others = [other for other in told if other is not op] if cycle else []
        parts = [
            _describe_step(f, key, what, others) for f, key, what in steps if f != "r" or op["type"] == "ok"
        ]
        outcome = "" if op["type"] == "ok" else f", {_failure_phrase(op)}"
        return f"ran a transaction{on_node(op)} that {text.join(list(dict.fromkeys(parts)) or ['wrote nothing'])}{outcome}"

    yield from _in_sequence(told, action)
    by_index = {op["index"]: op for op in told}
    for edge in cycle:
        if edge["edge"] == "ww" and edge["from"] in by_index and edge["to"] in by_index:
            first, second = (
                _written_values(by_index[end], edge.get("key")) for end in (edge["from"], edge["to"])
            )
            if first and second:
                yield f"Key {edge.get('key')} was written with {value(first[-1])} before {value(second[0])}."
    yield from _left_out_sentence(max(len(cycle), len(operations)) - len(told))
    yield "No possible order of the transactions gives these results." if cycle else _conclusion(finding)


def _steps(op: ShownOperation) -> list[Any]:
    return list(op["result"] or op["value"])


def _written_values(op: ShownOperation, key: Any) -> list[Any]:
    return [what for f, own, what in _steps(op) if f != "r" and own == key]


def _describe_step(f: str, key: Any, what: Any, others: list[ShownOperation]) -> str:
    """Describes a step of a transaction. Of a list, it says only which writes of the `others` it has."""
    if f != "r":
        return f"{PAST.get(f, f)} {value(what)} to key {key}"
    theirs = [element for other in others for element in _written_values(other, key)]
    if not theirs or not isinstance(what, list | tuple):
        return f"read {value(what)} from key {key}"
    seen = ", ".join(value(element) for element in theirs if element in what)
    missed = ", ".join(value(element) for element in theirs if element not in what)
    if seen and missed:
        return f"saw {seen} but not {missed} in key {key}"
    return f"saw {seen} in key {key}" if seen else f"did not see {missed} in key {key}"
