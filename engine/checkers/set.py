from collections import Counter
from dataclasses import dataclass
from typing import Any, ClassVar

from engine.checkers import Checker, describe_operation, key_details
from engine.checkers.shared.live_counts import StaleElements
from engine.formats.text import count
from engine.history import History
from engine.history.online import OnlineChecker
from engine.history.set_elements import Elements, elements
from engine.records.verdict import Finding, Judgement, Verdict
from engine.runtime.clock import NS

NAME = "set"
EXPECTED = "every acknowledged write is in the last read"
MAX_FINDINGS = 10_000
MAX_WITH_OPERATIONS = 8  # findings of one kind. Each read has the whole set, so more would take megabytes
WHYS = {
    "stale": "it was acknowledged before this read, which lacks it",
    "resurrected": "it was read, then it was gone, then it was there again",
    "vanished": "it was read, and later it is gone",
}


@dataclass(frozen=True)
class Set(Checker):
    """Check that every acknowledged element stays in the set, once."""

    judges: ClassVar[tuple[str, ...]] = ("set",)

    def check(self, history: History) -> Judgement:
        by_key = {key: elements(ops) for key, ops in history.by_key().items()}
        sets = by_key.values()
        findings = [finding for key, result in by_key.items() for finding in _findings(key, result)]
        acknowledged = sum(len(result.acknowledged) for result in sets)
        lost = sum(len(result.lost) for result in sets)
        if findings:
            headline = _failure_headline(findings, lost, acknowledged)
            shown_findings = findings[:MAX_FINDINGS]
            return Judgement(NAME, Verdict.VIOLATED, headline, EXPECTED, f"{lost:,} lost", shown_findings)
        if not acknowledged:
            return _inconclusive_judgement("no element was acknowledged, so none could be lost")
        if not all(result.final for result in sets):
            return _inconclusive_judgement("the set could not be read at the end")
        if unread := sum(len(result.unread) for result in sets):
            return _inconclusive_judgement(
                f"{count(unread, 'element')} acknowledged after the last read began"
            )
        headline = f"none of {count(acknowledged, 'acknowledged write')} is lost"
        if unanswered := sum(len(result.unknown) for result in sets):
            present = sum(len(result.unknown & result.values) for result in sets)
            headline += f"; of {unanswered:,} without an answer {present:,} are there"
        return Judgement(NAME, Verdict.HELD, headline, EXPECTED, "0 lost")

    def live(self) -> OnlineChecker | None:
        return StaleElements()


def _findings(key: Any, result: Elements) -> list[Finding]:
    where = key_details(key)
    findings: list[Finding] = [
        {
            "kind": "lost",
            **where,
            "element": op.value,
            "acknowledged_at": op.completed,
            "process": op.process,
            "index": op.index,
        }
        for op in result.lost
    ]
    index = result.final.index if result.final else None
    for element in result.unexpected:
        why = "its adding certainly failed" if element in result.failed else "no client added it"
        findings.append({"kind": "unexpected", **where, "element": element, "why": why, "index": index})
    told = Counter[str]()
    for miss in result.missed:
        finding: Finding = {
            "kind": miss.kind,
            **where,
            "element": miss.element,
            "why": WHYS[miss.kind],
            "index": miss.read.index,
        }
        if miss.kind != "vanished":
            finding["stale_for"] = round((miss.read.invoked - (miss.before.completed or 0)) / NS, 6)
        told[miss.kind] += 1
        if told[miss.kind] <= MAX_WITH_OPERATIONS:
            finding["operations"] = [describe_operation(miss.before), describe_operation(miss.read)]
        findings.append(finding)
    findings += [{"kind": "duplicated", **where, "element": e, "index": index} for e in result.duplicated]
    return findings


def _failure_headline(findings: list[Finding], lost: int, acknowledged: int) -> str:
    kinds = Counter(finding["kind"] for finding in findings)
    parts = []
    if lost:
        parts.append(f"{lost:,} of {count(acknowledged, 'acknowledged write')} lost")
    for kind in ("unexpected", "duplicated", *WHYS):
        if kinds[kind]:
            parts.append(count(kinds[kind], f"{kind} element"))
    return ", ".join(parts)


def _inconclusive_judgement(headline: str) -> Judgement:
    return Judgement(NAME, Verdict.UNKNOWN, headline, EXPECTED, "unknown")
