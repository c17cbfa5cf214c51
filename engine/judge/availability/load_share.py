"""How a balancer spread the requests over its servers before, during and after the faults. Pure.

A balancer tells by its own statistics, or because answers from one address name several servers. Without one, the
history tells which nodes answered the workload.
"""

from collections.abc import Iterable, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from engine.history import History
from engine.judge.recording import Absence
from engine.judge.result import AnswersWhileGone, NodeLoad
from engine.records.samples import Outcome, Samples, Status

MILLISECOND = 1_000_000  # ns


class Answers(NamedTuple):
    """`counts[i]` answers of the server `names[i]` at `times[i]` (monotonic ns)."""

    times: NDArray[np.int64]
    names: Sequence[str]
    counts: NDArray[np.int64]


def by_header(samples: Samples, probe: int, strings: Sequence[str]) -> Answers | None:
    """Returns one probe's good checks by the server that their answers name, or None without a balancer."""
    named = samples[(samples["probe"] == probe) & (samples["status"] == Status.OK) & (samples["error"] > 0)]
    balanced = balancers(named)
    named = named[np.isin(named["node"], list(balanced))]
    if not len(named):
        return None
    names = [strings[number] if number < len(strings) else "" for number in named["error"].tolist()]
    return Answers(named["scheduled"] + named["latency"], names, np.ones(len(named), np.int64))


def balancers(named: Samples) -> set[int]:
    """Returns the nodes whose answers name more than one server. `named` are good answers that name theirs."""
    pairs = np.unique(named["node"].astype(np.int64) << 16 | named["error"])
    nodes, servers = np.unique(pairs >> 16, return_counts=True)
    return set(nodes[servers > 1].tolist())


def by_statistics(lines: Iterable[Mapping[str, Any]]) -> Answers | None:
    """Returns each server's answers between two lines of a balancer's statistics, or None without two.

    `engine.run.watchers.balance_watch` writes these lines.
    """
    times, names, counts = [], [], []
    before: Mapping[str, int] = {}
    for line in lines:
        for name, total in line["answers"].items() if before else ():
            known = before.get(name, 0)
            times.append(line["time"])
            names.append(name)
            counts.append(total - known if total >= known else total)  # a balancer that restarts begins at 0
        before = line["answers"]
    return Answers(np.array(times, np.int64), names, np.array(counts, np.int64)) if times else None


def by_workload(history: History | None, nodes: Sequence[str]) -> Answers | None:
    """Returns the operations that each node answered, even none, or None if the history names no node."""
    if history is None or history.columns.node is None:
        return None
    c = history.columns
    answered = c.outcome == Outcome.OK
    times, names, counts = [], [], []
    for node in nodes:
        code = c.nodes.known(node)
        own = c.completed[answered & (c.node == code)] if code >= 0 else c.completed[:0]
        moments, operations = np.unique(own // MILLISECOND, return_counts=True)  # there may be millions
        times.append(np.append(moments * MILLISECOND, 0))
        counts.append(np.append(operations, 0))
        names += [node] * len(counts[-1])
    return Answers(np.concatenate(times), names, np.concatenate(counts)) if names else None


def shares(
    answers: Answers, windows: Sequence[tuple[int, int]], start: int, end: int
) -> tuple[NodeLoad, ...]:
    """Returns each server's answers before, during and after the faults' `windows`, from `start` to `end` (ns)."""
    first = min((injected for injected, _ in windows), default=end)
    last = max((healed for _, healed in windows), default=end)
    inside = (answers.times >= start) & (answers.times < end)
    parts = np.digitize(answers.times, [first, last])
    names = np.array(answers.names)
    counts = {}
    for name in sorted(set(answers.names)):
        chosen = inside & (names == name)
        counts[name] = np.bincount(parts[chosen], answers.counts[chosen], 3).astype(int).tolist()
    totals = [sum(column) for column in zip(*counts.values(), strict=True)]
    return tuple(_node_load(name, row, totals) for name, row in counts.items()) if any(totals) else ()


def _node_load(name: str, counts: list[int], totals: list[int]) -> NodeLoad:
    before, during, after = counts
    shares = [count / total if total else None for count, total in zip(counts, totals, strict=True)]
    return NodeLoad(name, before, during, after, *shares)


def answered_while_gone(history: History | None, absences: Iterable[Absence]) -> tuple[AnswersWhileGone, ...]:
    """Counts the answers that came from each node while it could not answer.

    An answer may have been under way: only operations that were also called within that time count.
    """
    if history is None or history.columns.node is None:
        return ()
    c = history.columns
    rows = []
    for node, fault, start, end in absences:
        within = (c.invoked > start) & (c.completed < end) & (c.outcome == Outcome.OK)
        code = c.nodes.known(node)
        answers = int((within & (c.node == code)).sum()) if code >= 0 else 0
        rows.append(AnswersWhileGone(node, fault, answers))
    return tuple(rows)
