"""The matrix of a report as rows of a table: one for each dependency, with a cell for each journey. Pure."""

import re
from collections.abc import Sequence
from typing import NamedTuple

from engine.assessment import formats
from engine.assessment.result import HARD, OPTIONAL, Answer, Cell, Report
from engine.judge.journey_result import FAILED, SLOWER, UNAFFECTED

IMPACTS = {FAILED: ("Failed", "bad"), SLOWER: ("Slower", "warn"), UNAFFECTED: ("Unaffected", "ok")}
UNTESTED = "Not tested", "unknown"


class Tile(NamedTuple):
    """`faults` are those that had this impact."""

    journey: str
    word: str
    pill: str
    run: str = ""
    faults: str = ""
    figures: Sequence[str] = ()


class Row(NamedTuple):
    dependency: str
    caller: str
    strength: str
    tiles: list[Tile]


def rows(report: Report) -> list[Row]:
    strengths = {(a.service, a.dependency): strength(a.declared, a.measured) for a in report.arrows}
    cells = {(cell.journey, cell.service, cell.dependency): cell for cell in report.matrix}
    return [
        Row(
            dependency,
            service,
            strengths.get((service, dependency), ""),
            [_tile(journey, cells.get((journey, service, dependency))) for journey in report.journeys],
        )
        for service, dependency in report.columns
    ]


def strength(declared: str, measured: str) -> str:
    """How much a caller needs a dependency; "" where that is neither measured nor declared."""
    if declared != OPTIONAL:
        return measured
    return "hard, marked optional" if measured == HARD else measured or "marked optional"


def fault_name(question: str) -> str:
    return question.replace("-", " ")


def _tile(journey: str, cell: Cell | None) -> Tile:
    if cell is None or not cell.answers:
        return Tile(journey, *UNTESTED)
    if cell.impact not in IMPACTS:
        return Tile(journey, *UNTESTED, cell.answers[0].run, f"except {_faults(cell.answers)}")
    worst = () if cell.impact == UNAFFECTED else [a for a in cell.answers if a.impact == cell.impact]
    figures = [re.sub(r"(?<=\d) (?=m?s\b)", "\u00a0", figure) for figure in formats.figures(cell)]
    return Tile(journey, *IMPACTS[cell.impact], cell.run, _faults(worst), figures)


def _faults(answers: Sequence[Answer]) -> str:
    return ", ".join(dict.fromkeys(fault_name(answer.question) for answer in answers))
