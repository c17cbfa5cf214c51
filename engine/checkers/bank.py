from collections import Counter
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.checkers import Checker, describe_operation
from engine.formats.text import count
from engine.history import History, Op
from engine.history.specs import REGISTRY as SPECS
from engine.parameters import param
from engine.records.samples import Outcome
from engine.records.verdict import Finding, Judgement, Verdict

NAME = "bank"
MAX_FINDINGS = 100


@dataclass(frozen=True)
class Bank(Checker):
    """Check that every read of all accounts has the same total."""

    judges: ClassVar[tuple[str, ...]] = ("bank",)

    total: int | None = param(None, help="Total of all accounts. Default: the total that most reads return.")
    negative: bool = param(False, help="Allow negative balances.")

    def check(self, history: History) -> Judgement:
        spec = SPECS.get(NAME)()
        reads = []
        for op in history.ops:
            spec.call(op)  # raises BadInput for an operation that a bank lacks
            if op.f == "read" and op.outcome is Outcome.OK:
                reads.append(op)
        if not reads:
            headline = "the accounts were never read"
            return Judgement(NAME, Verdict.UNKNOWN, headline, self._describe_expectation(None), "unknown")
        total = self._expected_total(reads)
        accounts = Counter(frozenset(op.result) for op in reads).most_common(1)[0][0]
        findings = [finding for op in reads for finding in self._find_anomalies(op, total, accounts)]
        if findings:
            wrong = len({finding["operations"][0]["index"] for finding in findings})
            headline = f"{wrong:,} of {count(len(reads), 'read')} {'is' if wrong == 1 else 'are'} wrong"
            measured, expected = f"{wrong:,} wrong", self._describe_expectation(total)
            return Judgement(NAME, Verdict.VIOLATED, headline, expected, measured, findings[:MAX_FINDINGS])
        headline = f"{count(len(reads), 'read')}, each with the total of {total}"
        return Judgement(NAME, Verdict.HELD, headline, self._describe_expectation(total), "0 wrong")

    def _describe_expectation(self, total: Any) -> str:
        return f"the total of all accounts is {'always the same' if total is None else total}"

    def _expected_total(self, reads: list[Op]) -> Any:
        if self.total is not None:
            return self.total
        return Counter(_total_balance(op) for op in reads).most_common(1)[0][0]

    def _find_anomalies(self, op: Op, total: Any, accounts: frozenset[str]) -> list[Finding]:
        anomalies = []
        if (balances := _total_balance(op)) != total:
            anomalies.append(("wrong total", f"the balances make {balances}, not {total}"))
        if op.result.keys() != accounts:
            odd = ", ".join(sorted(map(str, op.result.keys() ^ accounts)))
            anomalies.append(("wrong accounts", f"other reads differ in {odd}"))
        overdrawn = [str(name) for name, balance in op.result.items() if balance is not None and balance < 0]
        if overdrawn and not self.negative:
            verb = "is" if len(overdrawn) == 1 else "are"
            anomalies.append(("overdrawn", f"{', '.join(overdrawn)} {verb} below nothing"))
        return [{"kind": kind, "why": why, "operations": [describe_operation(op)]} for kind, why in anomalies]


def _total_balance(op: Op) -> Any:
    return sum(balance or 0 for balance in op.result.values())
