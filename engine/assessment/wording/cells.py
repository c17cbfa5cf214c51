"""The result in a cell of the matrix. Only a defect is red: without a required dependency, requests must fail."""

from collections.abc import Collection, Sequence
from typing import Literal, NamedTuple

from engine.assessment.result import Cell, Finding, Report
from engine.formats import text
from engine.judge.result_parts.journey_result import FAILED, SLOWER, UNAFFECTED

FAST = 5.0  # seconds, the longest timeout that counts as failing fast


class Label(NamedTuple):
    text: str
    tone: Literal["bad", "warn", "neutral", "ok", "unknown"]


def cell_label(cell: Cell, report: Report, fixed: Collection[str] = ()) -> Label:
    """Returns the text and tone of a matrix cell. `fixed` are the keys of findings that a later run closed."""
    defects = defects_of(cell, report)
    if unfixed := [finding for finding in defects if finding.key not in fixed]:
        return Label(_titles(unfixed), "bad")
    if defects:
        return Label("Fixed", "ok")
    if doubts := [finding for finding in report.unconfirmed if _belongs_in_cell(cell, finding, report)]:
        return Label(f"{_titles(doubts)} (seen once)", "warn")
    if cell.impact == FAILED:
        return _failure_label(cell)
    others = {UNAFFECTED: Label("Unaffected", "ok"), SLOWER: Label("Slower", "neutral")}
    return others.get(cell.impact, Label("Not tested", "unknown"))


def defects_of(cell: Cell, report: Report) -> list[Finding]:
    return [finding for finding in report.defects if _belongs_in_cell(cell, finding, report)]


def _belongs_in_cell(cell: Cell, finding: Finding, report: Report) -> bool:
    """Returns whether the finding names the cell's call, or its runs failed there and no other caller's cell fits."""
    if not finding.dependency or (finding.journeys and cell.journey not in finding.journeys):
        return False
    if (finding.service, finding.dependency) == (cell.service, cell.dependency):
        return True
    has_failed = any(answer.impact == FAILED and answer.run in finding.runs for answer in cell.answers)
    return has_failed and (
        finding.service == cell.service or (finding.service, cell.dependency) not in report.columns
    )


def _titles(findings: Sequence[Finding]) -> str:
    first, *others = dict.fromkeys(finding.title for finding in findings)
    return ", ".join([first, *map(text.uncapitalize, others)])


def _failure_label(cell: Cell) -> Label:
    if not cell.recovered or cell.lost or cell.duplicated or cell.partial or cell.wrong:
        return Label("Fails", "warn")
    if cell.answers and not any(answer.lasting for answer in cell.answers):
        return Label("Some failures", "neutral")
    if cell.timeout is None:
        return Label("Fails as expected", "neutral")
    longest = max(cell.timeout, cell.connect_timeout or 0.0)
    wait = text.limit(float(f"{longest:.2g}"), "duration")
    return Label(f"Fails fast ({wait})" if round(longest) <= FAST else f"Times out ({wait})", "neutral")
