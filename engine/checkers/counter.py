from dataclasses import dataclass
from typing import ClassVar

import numpy as np
from numpy.typing import NDArray

from engine.checkers import Checker, describe_operation, key_details
from engine.checkers.shared.live_counts import Sums, why_out_of_bounds
from engine.errors import BadInput, Problem
from engine.formats.text import count
from engine.history import History
from engine.history.columns import NEVER, Ints
from engine.history.online import OnlineChecker
from engine.history.specs import REGISTRY as SPECS
from engine.history.specs import refuse_others
from engine.records.samples import Outcome
from engine.records.verdict import Finding, Judgement, Verdict

NAME = "counter"
EXPECTED = "every read is between the sums of what was certainly and of what was possibly added"
MAX_FINDINGS = 100
Numbers = NDArray[np.float64]


@dataclass(frozen=True)
class Counter(Checker):
    """Check that every read is a possible sum."""

    judges: ClassVar[tuple[str, ...]] = ("counter",)

    def check(self, history: History) -> Judgement:
        c = history.columns
        reads = c.named("read") & (c.outcome == Outcome.OK)
        if not reads.any():
            return Judgement(NAME, Verdict.UNKNOWN, "the counter was never read", EXPECTED, "unknown")
        refuse_others(c, NAME, SPECS.get(NAME).names)
        findings: list[Finding] = []
        for key in np.unique(c.key).tolist():
            findings += _KeyCheck(history, np.flatnonzero(c.key == key)).findings()
        number = count(int(reads.sum()), "read")
        if not findings:
            headline = f"{number}, each with a possible total"
            return Judgement(NAME, Verdict.HELD, headline, EXPECTED, "0 wrong")
        wrong = len(findings)
        headline = f"{wrong:,} of {number} returned an impossible total"
        shown_findings = findings[:MAX_FINDINGS]
        return Judgement(NAME, Verdict.VIOLATED, headline, EXPECTED, f"{wrong:,} wrong", shown_findings)

    def live(self) -> OnlineChecker | None:
        return Sums()


class _KeyCheck:
    """The check of one counter."""

    def __init__(self, history: History, rows: Ints) -> None:
        self.history = history
        self.c = c = history.columns
        self.adds = rows[(c.named("add") & (c.outcome != Outcome.FAIL))[rows]]
        self.reads = rows[(c.named("read") & (c.outcome == Outcome.OK))[rows]]
        self.added = self._decode_numbers(c.value, self.adds)
        self.read = self._decode_numbers(c.result, self.reads)

    def _decode_numbers(self, codes: Ints, rows: Ints) -> Numbers:
        """Returns the rows' values as floats. Raises BadInput for the first that is not a number."""
        values = [self.c.values.values[code] for code in codes[rows].tolist()]
        for row, value in zip(rows.tolist(), values, strict=True):
            if isinstance(value, bool) or not isinstance(value, int | float):
                name = self.c.fs.values[self.c.f[row]]
                problem = f"{name} must have a number, not {value!r}"
                raise BadInput([Problem(f"operation {self.c.index[row]}", problem)])
        return np.array(values, np.float64)

    def findings(self) -> list[Finding]:
        lowest, highest = self._bounds()
        outside = np.flatnonzero((self.read < lowest) | (self.read > highest))
        findings = [self._out_of_bounds_finding(int(i), lowest[i], highest[i]) for i in outside]
        if len(self.added) and self.added.min() < 0:
            return findings
        return findings + self._find_decreases(set(outside.tolist()))

    def _bounds(self) -> tuple[Numbers, Numbers]:
        """Returns the lowest and the highest possible sum at each read.

        An add certainly counts if it ended before the read began, and possibly if it began before the read ended.
        """
        c = self.c
        add_start = c.invoked[self.adds]
        add_end = np.where(c.outcome[self.adds] == Outcome.OK, c.completed[self.adds], NEVER)
        by_start = np.argsort(add_start, kind="stable")
        by_end = np.argsort(add_end, kind="stable")
        certain = np.searchsorted(add_end[by_end], c.invoked[self.reads], side="left")  # the number of adds
        possible = np.searchsorted(add_start[by_start], c.completed[self.reads], side="right")

        def sums(numbers: Numbers, order: Ints, number: Ints) -> Numbers:
            return np.concatenate([[0.0], np.cumsum(numbers[order])])[number]

        positive = np.maximum(self.added, 0)
        negative = np.minimum(self.added, 0)
        lowest = sums(positive, by_end, certain) + sums(negative, by_start, possible)
        highest = sums(positive, by_start, possible) + sums(negative, by_end, certain)
        return lowest, highest

    def _out_of_bounds_finding(self, i: int, lowest: float, highest: float) -> Finding:
        (op,) = self.history.at([self.reads[i]])
        return {
            "kind": "out of bounds",
            **key_details(op.key),
            "why": why_out_of_bounds(op.result, lowest, highest),
            "operations": [describe_operation(op)],
        }

    def _find_decreases(self, known: set[int]) -> list[Finding]:
        """Finds reads that returned less than an earlier read. `known` reads are already reported."""
        c = self.c
        read_end = c.completed[self.reads]
        by_end = np.argsort(read_end, kind="stable")
        highest = np.maximum.accumulate(self.read[by_end])
        latest_ended = np.searchsorted(read_end[by_end], c.invoked[self.reads], side="left") - 1
        fell = (latest_ended >= 0) & (highest[np.maximum(latest_ended, 0)] > self.read)
        findings: list[Finding] = []
        for i in np.flatnonzero(fell).tolist():
            if i in known:
                continue
            ended = by_end[: latest_ended[i] + 1]
            rows = [self.reads[ended[np.argmax(self.read[ended])]], self.reads[i]]
            first, second = self.history.at(rows)
            findings.append(
                {
                    "kind": "fallen",
                    **key_details(first.key),
                    "why": f"{second.result} was read after {first.result}, although nothing was subtracted",
                    "operations": [describe_operation(first), describe_operation(second)],
                }
            )
        return findings
