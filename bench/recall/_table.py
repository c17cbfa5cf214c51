"""Compares the defects that assessments reported with the labels."""

from collections import Counter
from dataclasses import dataclass, field

from bench.recall._cases import Case

GOAL = 0.9
HEADINGS = [
    "application",
    "language",
    "expected",
    "result",
    "location",
    "other defects",
    "defects when fixed",
    "minutes",
]


@dataclass(frozen=True)
class Outcome:
    """Of one assessment."""

    defects: dict[str, str] = field(default_factory=dict)  # "KIND SERVICE", and its location or ""
    minutes: float = 0.0
    problem: str = ""  # why there is no verdict


@dataclass(frozen=True)
class Row:
    case: Case
    weak: Outcome | None = None
    fixed: Outcome | None = None

    @property
    def result(self) -> str:
        if not self.weak:
            return ""
        if self.weak.defects.keys() & self.case.expected:
            return "found"
        unrelated = {*self.case.known, *self.false_defects}
        return "misnamed" if self.weak.defects.keys() - unrelated else "missed"

    @property
    def false_defects(self) -> set[str]:
        return self.fixed.defects.keys() - self.case.known.keys() if self.fixed else set()

    @property
    def outcomes(self) -> list[Outcome]:
        return [outcome for outcome in (self.weak, self.fixed) if outcome]

    def cells(self) -> list[str]:
        case = self.case
        locations = [self.weak.defects.get(defect) for defect in case.expected] if self.weak else []
        return [
            case.name,
            case.language,
            f"{' or '.join(case.kinds)} {case.service}",
            self.result,
            next(filter(None, locations), ""),
            describe(case, self.weak, *case.expected) if self.weak else "",
            describe(case, self.fixed) if self.fixed else "",
            " + ".join(f"{outcome.minutes:.1f}" for outcome in self.outcomes),
        ]


def describe(case: Case, outcome: Outcome, *omitted: str) -> str:
    defects = [name + " (known)" * (name in case.known) for name in outcome.defects if name not in omitted]
    return ", ".join(filter(None, [*defects, outcome.problem])) or "none"


def table(rows: list[Row]) -> str:
    lines = [HEADINGS, ["---"] * len(HEADINGS), *(row.cells() for row in rows)]
    widths = [max(map(len, column)) for column in zip(*lines, strict=True)]
    padded = [
        [(cell or "–").ljust(width) for cell, width in zip(line, widths, strict=True)] for line in lines
    ]
    return "\n".join(f"| {' | '.join(line)} |" for line in padded)


def totals(rows: list[Row]) -> str:
    results = Counter(row.result for row in rows if row.weak)
    fixed = [row for row in rows if row.fixed]
    problems = sum(bool(outcome.problem) for row in rows for outcome in row.outcomes)
    return (
        f"{results['found']} of {results.total()} found, {results['misnamed']} misnamed, {results['missed']} missed. "
        f"Fixed forms with a false defect: {sum(bool(row.false_defects) for row in fixed)} of {len(fixed)}. "
        f"Assessments without a verdict: {problems}."
    )


def meets_goal(rows: list[Row]) -> bool:
    results = [row.result for row in rows if row.weak]
    return (
        results.count("found") >= GOAL * len(results)
        and not any(row.false_defects for row in rows)
        and not any(outcome.problem for row in rows for outcome in row.outcomes)
    )
