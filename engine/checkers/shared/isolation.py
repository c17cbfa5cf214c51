"""Isolation levels with the anomalies that each forbids, and the base of the checkers of transactions."""

import math
import time
from abc import abstractmethod
from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any, ClassVar

import numpy as np

from engine.checkers import Checker, describe_operation
from engine.checkers.shared.anomalies import summary
from engine.checkers.shared.cycles import NamedCycle, find_cycles
from engine.checkers.shared.graph import KINDS, TIME, Edge, Graph
from engine.checkers.shared.replay import MAX_BRUTE_FORCE, Step, brute_force_order, replay_error, steps
from engine.checkers.shared.search import SearchResult, search
from engine.checkers.shared.transactions import Transactions, transactions
from engine.formats.text import count
from engine.history import History, Op
from engine.history.columns import NEVER, Bools, Ints
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import Spec
from engine.parameters import param
from engine.records.samples import Outcome
from engine.records.verdict import CycleEdge, Finding, Judgement, Verdict
from engine.runtime.garbage import pause_collector

# Levels by Adya (1999): PL-1, PL-2, PL-2.99, PL-3. Snapshot isolation has no cycle without two adjacent rw edges
# (Cerone and Gotsman, 2018) and no lost updates (Bailis and others, 2014). All reads are of single items, never of
# predicates, so each G2 is a G2-item, and repeatable read forbids the same as serializable.
# Two anomalies are no cycles, as in Elle: an append that counts twice is against PL-1, and two incompatible orders of
# one list show a read of a write that was rolled back.
READ_UNCOMMITTED = ("unwritten", "duplicate", "G0")
READ_COMMITTED = (*READ_UNCOMMITTED, "incompatible order", "G1a", "G1b", "G1c", "internal")
SNAPSHOT = (*READ_COMMITTED, "non-repeatable read", "lost update", "G-single", "G-nonadjacent")
REPEATABLE = (*SNAPSHOT, "G2-item")
TIMED = tuple(f"{name} in real time" for name in ("G0", "G1c", "G-single", "G-nonadjacent", "G2-item"))
FORBIDS = {
    "read-uncommitted": READ_UNCOMMITTED,
    "read-committed": READ_COMMITTED,
    "snapshot-isolation": SNAPSHOT,
    "repeatable-read": REPEATABLE,
    "serializable": REPEATABLE,
    "strict-serializable": (*REPEATABLE, *TIMED),
}
SERIAL = ("serializable", "strict-serializable")  # levels that promise a serial order
MAX_FINDINGS = 8  # of a kind
MAX_SEARCHED = 2_000  # transactions of which every order is tried, where any two may be swapped


def levels_forbidding(kind: str) -> list[str]:
    return [level for level, kinds in FORBIDS.items() if kind in kinds]


@dataclass
class Anomaly:
    """`rows` are those of its transactions; `cycle` tells how each leads to the next."""

    kind: str
    why: str
    rows: list[int]
    key: Any = None
    cycle: list[CycleEdge] | None = None


Explanation = tuple[str, list[int], int]  # why, rows and code of the key


class Analysis:
    """The dependency graph of a history, and the anomalies that are found without it."""

    def __init__(self, t: Transactions) -> None:
        self.t = t
        self.graph = Graph(len(t))
        self.committed: Bools = t.outcome == Outcome.OK  # and those without an answer whose writes were read
        self.anomalies: list[Anomaly] = []
        self.unjudged = ""  # why no verdict is possible
        self.deadline = math.inf  # of searches, in time.monotonic()

    def note(self, kind: str, places: Ints, explain: Callable[[int], Explanation]) -> None:
        """Records an anomaly for each of the first MAX_FINDINGS `places`, as `explain` describes it."""
        for i in places[:MAX_FINDINGS].tolist():
            why, rows, key = explain(i)
            self.anomalies.append(Anomaly(kind, why, rows, self.t.keys.values[key]))


@dataclass(frozen=True)
class Transactional(Checker):
    """The base of the checkers of transactions."""

    level: str = param("serializable", help="Expected isolation level.", choices=tuple(FORBIDS))
    timeout: float = param(60.0, unit="duration", help="Time limit of the analysis.", least=0.001)
    certify: bool = param(
        False, help="Confirm the verdict by replaying the transactions, or by trying every possible order."
    )

    NAME: ClassVar[str]
    WRITES: ClassVar[str]  # the f of a step that writes
    LISTS: ClassVar[bool]  # do reads give lists?

    @abstractmethod
    def analyse(self, t: Transactions) -> Analysis:
        """Returns the dependencies and anomalies of the transactions, without real-time edges."""

    @abstractmethod
    def complete(self, analysis: Analysis) -> bool:
        """Returns whether the graph orders all versions, so that no cycle means there is a serial order."""

    def check(self, history: History) -> Judgement:
        with pause_collector():
            return self._check(history)

    def _check(self, history: History) -> Judgement:
        deadline = time.monotonic() + self.timeout
        t = transactions(history, self.WRITES, self.LISTS)
        if not (t.outcome == Outcome.OK).any():
            return self._judgement(Verdict.UNKNOWN, "no transaction was answered, so none could be wrong", [])
        analysis = self.analyse(t)
        if analysis.unjudged:
            return self._judgement(Verdict.UNKNOWN, analysis.unjudged, [])
        if self.level == "strict-serializable":
            analysis.graph.real_time(t.start, np.where(t.outcome == Outcome.OK, t.end, NEVER))
        all_cycles = list(find_cycles(analysis.graph))
        anomalies = [
            *analysis.anomalies,
            *(self._cycle_anomaly(t, cycle) for cycle in all_cycles if cycle.edges),
        ]
        forbidden_kinds = FORBIDS[self.level]
        forbidden = [anomaly for anomaly in anomalies if anomaly.kind in forbidden_kinds]
        allowed = sorted({anomaly.kind for anomaly in anomalies} - set(forbidden_kinds))
        besides = f"; seen besides: {', '.join(allowed)}" if allowed else ""
        if forbidden:
            return self._failed_judgement(history, forbidden, besides)
        if missed := [
            cycle.name for cycle in all_cycles if not cycle.edges and cycle.name in forbidden_kinds
        ]:
            why = f"too many cycles to check all of them for {', '.join(missed)}{besides}"
            return self._judgement(Verdict.UNKNOWN, why, [])
        return self._judge_without_anomaly(history, analysis, besides, deadline)

    # Violated

    def _cycle_anomaly(self, t: Transactions, cycle: NamedCycle) -> Anomaly:
        edges = [_describe_edge(t, edge) for edge in cycle.edges]
        rows = [edge.source for edge in cycle.edges]
        return Anomaly(cycle.name, "; ".join(edge["why"] for edge in edges), rows, cycle=edges)

    def _failed_judgement(self, history: History, forbidden: list[Anomaly], besides: str) -> Judgement:
        findings = [self._finding(history, anomaly) for anomaly in forbidden]
        headline = summary((anomaly.kind for anomaly in forbidden), self.level)
        return self._judgement(Verdict.VIOLATED, headline + besides, findings)

    def _finding(self, history: History, anomaly: Anomaly) -> Finding:
        finding: Finding = {
            "kind": anomaly.kind,
            "why": anomaly.why,
            "rules_out": levels_forbidding(anomaly.kind),
        }
        if anomaly.key is not None:
            finding["key"] = anomaly.key
        if anomaly.cycle:
            finding["cycle"] = anomaly.cycle
        finding["operations"] = [describe_operation(op) for op in history.at(dict.fromkeys(anomaly.rows))]
        if self.certify:
            finding["certified"] = self._confirm_by_brute_force(history, anomaly)
        return finding

    def _confirm_by_brute_force(self, history: History, anomaly: Anomaly) -> str:
        """Tries every serial order of the transactions that the anomaly is about."""
        if self.level not in SERIAL:
            return f"not confirmed by brute force, which tries serial orders, and {self.level} allows more"
        needed = self._steps(history.at(self._supporting_rows(history, anomaly)))
        if len(needed) > MAX_BRUTE_FORCE:
            return f"not confirmed by brute force: its limit is {MAX_BRUTE_FORCE} transactions, and this needs {len(needed)}"
        if brute_force_order(self._spec(), needed) is not None:
            return "not confirmed by brute force: the operations shown are not enough to rule out every order"
        return "brute force tried every order"

    def _supporting_rows(self, history: History, anomaly: Anomaly) -> list[int]:
        """Returns an anomaly's rows, plus all writers of the keys they read unless those are too many."""
        t = transactions(history, self.WRITES, self.LISTS)
        rows = set(anomaly.rows)
        keys = np.unique(t.key[np.isin(t.txn, anomaly.rows) & ~t.write])
        may_have_happened = t.outcome[t.txn] != Outcome.FAIL
        writers = set(t.txn[t.write & np.isin(t.key, keys) & may_have_happened].tolist())
        return sorted(rows | writers) if len(writers) <= MAX_BRUTE_FORCE else sorted(rows)

    # Held

    def _judge_without_anomaly(
        self, history: History, analysis: Analysis, besides: str, deadline: float
    ) -> Judgement:
        number = count(len(history), "transaction")
        analysis.deadline = deadline
        if not self.complete(analysis):
            return self._search(history, analysis.t, number, besides, deadline)
        headline = f"{number}, no anomaly that {self.level} forbids{besides}"
        if self.certify:
            headline += f"; {self._replay(history, analysis)}"
        return self._judgement(Verdict.HELD, headline, [])

    def _search(
        self, history: History, t: Transactions, number: str, besides: str, deadline: float
    ) -> Judgement:
        """Judges the history by searching for a serial order, since the order of versions is unknown."""
        spec = self._spec()
        size = int(np.count_nonzero(t.outcome != Outcome.FAIL))
        memory = size * (min(size, len(t.keys)) if self.level == "strict-serializable" else size)
        fits = memory <= MAX_SEARCHED**2
        all_steps = self._steps(history.ops) if fits else []
        result = search(spec, all_steps, deadline) if fits else SearchResult(None)
        if result.possible:
            if error := replay_error(spec, all_steps, result.order or []):
                raise AssertionError(f"the order that was found is none: {error}")
            headline = f"{number}, in one order that explains all reads{besides}"
            return self._judgement(Verdict.HELD, headline, [])
        if result.possible is False and self.level in SERIAL:
            rows = [i for i, op in enumerate(history.ops) if op.outcome is not Outcome.FAIL]
            why = "every order of these transactions was tried"
            anomaly = Anomaly("no serial order", why, rows[:MAX_BRUTE_FORCE])
            findings = [self._finding(history, anomaly)]
            return self._judgement(Verdict.VIOLATED, f"not {self.level}: no order", findings)
        why = f"no anomaly is seen, and no order of {number} is found that explains all reads{besides}"
        if time.monotonic() > deadline:
            why += f"; undecided after {self.timeout:g} s, a longer timeout may decide it"
        return self._judgement(Verdict.UNKNOWN, why, [])

    def _replay(self, history: History, analysis: Analysis) -> str:
        """Replays an order that the graph allows, and returns in words whether that certifies the pass."""
        t = analysis.t
        order = analysis.graph.order(np.where(t.end == NEVER, t.start, t.end))
        if order is None:
            return "not certified: the level has no serial order"
        ops = history.ops
        all_steps = self._steps(ops)
        position = {id(step.op): i for i, step in enumerate(all_steps)}
        rows = [row for row in order.tolist() if analysis.committed[row] and id(ops[row]) in position]
        error = replay_error(self._spec(), all_steps, [position[id(ops[row])] for row in rows])
        return f"not certified: {error}" if error else "certified by the replay of an order"

    def _spec(self) -> Spec:
        return SPECS.get(self.NAME)()

    def _steps(self, ops: list[Op]) -> list[Step]:
        """Returns the operations as steps, without their times unless the level is strict-serializable."""
        result = steps(self._spec(), ops)
        if self.level == "strict-serializable":
            return result
        return [replace(step, start=0, end=NEVER if step.optional else 1) for step in result]

    def _judgement(self, verdict: Verdict, headline: str, findings: list[Finding]) -> Judgement:
        measured = count(len(findings), "contradiction") if findings else verdict.word
        expected = f"the transactions are {self.level}"
        return Judgement(self.NAME, verdict, headline, expected, measured, findings)


def _describe_edge(t: Transactions, edge: Edge) -> CycleEdge:
    source, target = int(t.index[edge.source]), int(t.index[edge.target])
    key = None if edge.key < 0 else t.keys.values[edge.key]
    verb = {
        "ww": f"writes {key!r} before T{target} does",
        "wr": f"writes {key!r}, which T{target} reads",
        "rw": f"reads {key!r} before T{target} writes it",
        "real time": f"ends before T{target} begins",
    }[KINDS[edge.kind]]
    described: CycleEdge = {
        "from": source,
        "to": target,
        "edge": KINDS[edge.kind],
        "why": f"T{source} {verb}",
    }
    return described if edge.kind == TIME or key is None else {**described, "key": key}
