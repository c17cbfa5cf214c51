import time
from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Any, ClassVar

import numpy as np

from engine.checkers import Checker, describe_operation
from engine.checkers.shared.cycles import any_cycle
from engine.checkers.shared.graph import KINDS, RW, WW, Edge
from engine.checkers.shared.interleaving import find_interleaving
from engine.checkers.shared.program_order import ProgramOrder
from engine.checkers.shared.registers import WORDS, registers
from engine.checkers.shared.replay import (
    MAX_BRUTE_FORCE,
    Step,
    brute_force_interleaving,
    process_order_error,
    replay_error,
    steps,
)
from engine.checkers.shared.zones import zones
from engine.formats.text import count
from engine.history import History
from engine.history.columns import NEVER, Columns, Ints
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import Spec, refuse_others
from engine.parameters import param
from engine.records.causes import Cause, Reason
from engine.records.samples import Outcome
from engine.records.verdict import CycleEdge, Finding, Judgement, Verdict
from engine.runtime.garbage import pause_collector

NAME = "sequential"
KIND = "not sequentially consistent"
EXPECTED = "one order of all operations explains all answers, and keeps the order within each process"
MAX_SHOWN = 200  # steps of a counterexample that could not be made smaller
MAX_SHRINKING = 5.0  # s for making a counterexample small
ATTEMPT = 0.5  # s for each search in a smaller part


@dataclass(frozen=True)
class Sequential(Checker):
    """Check sequential consistency: one order for all clients. Stale reads are allowed.

    Covers all keys together. Runs in linear time if all values are unique, otherwise as a search. The verdict
    is inconclusive after the time limit.
    """

    judges: ClassVar[tuple[str, ...]] = ()

    spec: str = param("register", help="Data model.", choices=tuple(SPECS.names()))
    timeout: float = param(60.0, unit="duration", help="Time limit of the analysis.", least=0.001)
    certify: bool = param(
        False, help="Confirm the verdict by replaying the transactions, or by trying every possible order."
    )

    def check(self, history: History) -> Judgement:
        spec = SPECS.get(self.spec, "spec")()
        refuse_others(history.columns, self.spec, spec.names)
        if not (history.columns.outcome == Outcome.OK).any():
            return _judgement(Verdict.UNKNOWN, "no operation was answered, so none could be wrong", [])
        with pause_collector():
            return _Check(self, spec, history).judge()


class _Check:
    """The check of one history: by its program order if all written values are unique, else by a search."""

    def __init__(self, checker: Sequential, spec: Spec, history: History) -> None:
        self.checker = checker
        self.spec = spec
        self.history = history
        self.deadline = time.monotonic() + checker.timeout
        self.words = WORDS.get(spec.name)
        self.registers = registers(history.columns, self.words) if self.words else None
        self.is_unique = self.registers is not None and not self.registers.hard.any()

    @cached_property
    def order(self) -> ProgramOrder:
        assert self.registers
        return ProgramOrder(self.history.columns, self.registers)

    @cached_property
    def steps(self) -> list[Step]:
        return steps(self.spec, self.history.ops)

    def judge(self) -> Judgement:
        c = self.history.columns
        if not self.words or not self.is_unique:
            return self._search()
        if not zones(c, self.words).violated and _is_sequential_per_process(c):
            order = self._any_order() if self.checker.certify else None
            return self._passed_judgement(order, ", including the real-time order")
        if len(self.order.unwritten):
            return self._failed_judgement("no client wrote what it read", self.order.unwritten[:1].tolist())
        if cycle := any_cycle(self.order.graph, c.invoked):
            return self._explain_cycle(cycle)
        if (hint := self.order.explaining_hint()) is not None:
            return self._passed_judgement(self._order_by(hint) if self.checker.certify else None)
        return self._search()

    # Held

    def _passed_judgement(self, order: list[int] | None, besides: str = "") -> Judgement:
        headline = f"one order explains all answers of {count(len(self.history), 'operation')}{besides}"
        if order is not None:
            _replay(self.spec, self.steps, order)
            headline += "; certified by the replay of an order"
        elif self.checker.certify:
            headline += f"; not certified within {self.checker.timeout:g} s, a longer timeout may prove it"
            return _judgement(Verdict.UNKNOWN, headline, [])
        return _judgement(Verdict.HELD, headline, [])

    def _any_order(self) -> list[int] | None:
        """Returns an order for a history that is known to have one, or None if time runs out."""
        hint = self.order.explaining_hint()
        if hint is not None:
            return self._order_by(hint)
        return find_interleaving(self.spec, self.steps, self.deadline, unique=True).order

    def _order_by(self, hint: Ints) -> list[int] | None:
        """Returns the steps' positions in an order that the graph allows, lower hints first."""
        rows = self.order.graph.order(hint)
        if rows is None:
            return None
        ops = self.history.ops
        position = {id(step.op): i for i, step in enumerate(self.steps)}
        return [position[id(ops[row])] for row in rows[self.order.exists[rows]].tolist()]

    def _search(self) -> Judgement:
        result = find_interleaving(self.spec, self.steps, self.deadline, self.is_unique)
        if result.possible is None:
            headline = f"undecided after {self.checker.timeout:g} s; a longer timeout may decide it"
            return _judgement(Verdict.UNKNOWN, Reason(headline, Cause.UNDECIDED), [])
        if result.possible:
            return self._passed_judgement(result.order)
        core = _shrink_counterexample(
            self.spec, self.steps, min(self.deadline, time.monotonic() + MAX_SHRINKING)
        )
        sure = sum(not step.optional for step in core)
        answers = "this answer" if sure == 1 else f"these {sure} answers"
        why = f"no order in which each process has its operations one after the other explains {answers}"
        operations = [describe_operation(step.op, maybe=step.optional) for step in core]
        return self._report({"kind": KIND, "why": why, "operations": operations}, core)

    # Violated

    def _explain_cycle(self, cycle: list[Edge]) -> Judgement:
        witnesses = [_witnesses(self.order, edge) for edge in cycle]
        edges = [
            _describe_edge(self.history.columns, edge, rows)
            for edge, rows in zip(cycle, witnesses, strict=True)
        ]
        rows = [*(edge.source for edge in cycle), *(row for pair in witnesses for row in pair)]
        return self._failed_judgement("; ".join(edge["why"] for edge in edges), rows, edges)

    def _failed_judgement(self, why: str, rows: list[int], cycle: list[CycleEdge] | None = None) -> Judgement:
        ops = sorted(self.history.at(dict.fromkeys(rows)), key=lambda op: (op.process, op.index))
        finding: Finding = {"kind": KIND, "why": why}
        if cycle:
            finding["cycle"] = cycle
        finding["operations"] = [describe_operation(op) for op in ops]
        needed = sorted({*rows, *self.order.sources(rows)}) if self.checker.certify else []
        core = [replace(step, optional=False) for step in steps(self.spec, self.history.at(needed))]
        return self._report(finding, core)

    def _report(self, finding: Finding, core: list[Step]) -> Judgement:
        if self.checker.certify:
            finding["certified"] = _confirm_by_brute_force(self.spec, core)
        headline = "no order of the operations of all processes explains the answers"
        return _judgement(Verdict.VIOLATED, headline, [finding])


def _confirm_by_brute_force(spec: Spec, core: list[Step]) -> str:
    """Tries every order of a small counterexample, and returns the outcome in words."""
    if len(core) > MAX_BRUTE_FORCE:
        return f"not confirmed by brute force: its limit is {MAX_BRUTE_FORCE} operations, and this needs {len(core)}"
    if brute_force_interleaving(spec, core):
        raise AssertionError("brute force finds an order for what was called impossible")
    return "brute force tried every order"


def _is_sequential_per_process(c: Columns) -> bool:
    """Returns whether no process has overlapping operations, so any linearization keeps their order."""
    order = np.argsort(c.process, kind="stable")
    same_process = c.process[order][1:] == c.process[order][:-1]
    end = np.where(c.outcome == Outcome.INFO, NEVER, c.completed)[order]
    return bool((end[:-1] < c.invoked[order][1:])[same_process].all())


def _witnesses(order: ProgramOrder, edge: Edge) -> tuple[int, ...]:
    """Returns two operations of one process that prove the write order behind an edge, or ()."""
    first = order.source_of(edge.source) if edge.kind == RW else edge.source
    if edge.kind not in (WW, RW) or first < 0:
        return ()
    return order.witnesses(first, edge.target) or ()


def _describe_edge(c: Columns, edge: Edge, witnesses: Sequence[int]) -> CycleEdge:
    source, target, kind = int(c.index[edge.source]), int(c.index[edge.target]), KINDS[edge.kind]
    why = {
        "ww": f"T{source} writes before T{target} does",
        "wr": f"T{target} reads what T{source} wrote",
        "rw": f"T{source} reads what was there before T{target} wrote",
        "process": f"T{source} comes before T{target} in process {c.process[edge.source]}",
    }[kind]
    if others := [f"T{c.index[row]}" for row in witnesses if row not in edge[:2]]:
        verb = "show" if len(others) > 1 else "shows"
        why += f", as {' and then '.join(others)} of process {c.process[witnesses[0]]} {verb}"
    described: CycleEdge = {"from": source, "to": target, "edge": kind, "why": why}
    key = None if edge.key < 0 else c.keys.values[edge.key]
    return described if key is None else {**described, "key": key}


def _shrink_counterexample(spec: Spec, all_steps: Sequence[Step], deadline: float) -> list[Step]:
    """Returns a small part of the steps that still has no valid order.

    Removes reads, then makes changes optional: first many at once, then fewer, while there still is no order.
    """
    sure = {i for i, step in enumerate(all_steps) if not step.optional}
    for only_reads in (True, False):
        left = [i for i in sorted(sure) if spec.only_reads(all_steps[i].call) is only_reads]
        size = max(1, len(left) // 2)
        while size and time.monotonic() < deadline:
            at = 0
            while at < len(left) and time.monotonic() < deadline:
                fewer = sure.difference(left[at : at + size])
                attempt_deadline = min(deadline, time.monotonic() + ATTEMPT)
                if (
                    find_interleaving(spec, _with_sure(spec, all_steps, fewer), attempt_deadline).possible
                    is False
                ):
                    sure = fewer
                    del left[at : at + size]
                else:
                    at += size
            size //= 2
    core = _with_sure(spec, all_steps, sure)
    return core if len(core) <= MAX_SHOWN else [step for step in core if not step.optional][:MAX_SHOWN]


def _with_sure(spec: Spec, all_steps: Sequence[Step], sure: set[int]) -> list[Step]:
    """Returns the steps at the positions `sure`, and as optional ones the writes they may need."""
    kept = [
        step if i in sure else replace(step, optional=True)
        for i, step in enumerate(all_steps)
        if i in sure or not spec.only_reads(step.call)
    ]
    number = Counter(step.call for step in kept)
    can_help = {
        call: spec.can_help(call, [other for other in number if other != call or number[other] > 1])
        for call in {step.call for step in kept if step.optional}
    }
    return [step for step in kept if not step.optional or can_help[step.call]]


def _replay(spec: Spec, all_steps: Sequence[Step], order: Sequence[int]) -> None:
    """Replays the order, each object by itself, and raises AssertionError if it is wrong."""
    if error := process_order_error(all_steps, order):
        raise AssertionError(f"the order that was found is none: {error}")
    by_key: dict[Any, list[int]] = {}
    for i, step in enumerate(all_steps):
        by_key.setdefault(step.op.key if spec.keyed else None, []).append(i)
    place = {i: n for positions in by_key.values() for n, i in enumerate(positions)}
    order_by_key: dict[Any, list[int]] = {key: [] for key in by_key}
    for i in order:
        order_by_key[all_steps[i].op.key if spec.keyed else None].append(place[i])
    for key, positions in by_key.items():
        timeless = [
            replace(all_steps[i], start=0, end=NEVER if all_steps[i].optional else 1) for i in positions
        ]
        if error := replay_error(spec, timeless, order_by_key[key]):
            raise AssertionError(f"the order that was found is none: {error}")


def _judgement(verdict: Verdict, headline: str, findings: list[Finding]) -> Judgement:
    measured = f"{len(findings)} found" if findings else verdict.word
    return Judgement(NAME, verdict, headline, EXPECTED, measured, findings)
