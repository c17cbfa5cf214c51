"""The matrix of a report as rows of a table: one for each dependency, with a cell for each journey. Pure."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from engine.assessment import wording
from engine.assessment.plan_parts import CALLS, place_lost_in
from engine.assessment.reports import formats
from engine.assessment.result import HARD, OPTIONAL, Answer, Cell, Report
from engine.judge.result_parts.journey_result import FAILED, SLOWER, UNAFFECTED

IMPACTS = {FAILED: ("Failed", "bad"), SLOWER: ("Slower", "warn"), UNAFFECTED: ("Unaffected", "ok")}
UNTESTED = "Not tested", "unknown"


class Tile(NamedTuple):
    """`faults` are those that had this impact. `outcome` has the `figures` that are not about calls."""

    journey: str
    word: str
    pill: str
    run: str = ""
    faults: str = ""
    figures: Sequence[str] = ()
    outcome: Sequence[str] = ()
    fixed: str = ""  # the titles of its defects that were fixed since


class Row(NamedTuple):
    dependency: str
    caller: str
    strength: str
    tiles: list[Tile]


def matrix_rows(report: Report, fixed: Mapping[str, Report | None] | None = None) -> list[Row]:
    """Returns a row for each dependency. `fixed` has the closed findings' keys, with the closing reports."""
    strengths = {(a.service, a.dependency): strength(a.declared, a.measured) for a in report.arrows}
    cells = {(cell.journey, cell.service, cell.dependency): cell for cell in report.matrix}
    return [
        Row(
            dependency,
            service,
            strengths.get((service, dependency), ""),
            [
                _build_tile(journey, cells.get((journey, service, dependency)), report, fixed or {})
                for journey in report.journeys
            ],
        )
        for service, dependency in report.columns
    ]


def strength(declared: str, measured: str) -> str:
    """Returns how much a caller needs a dependency, or "" if that is neither measured nor declared."""
    if declared != OPTIONAL:
        return measured
    return "hard, marked optional" if measured == HARD else measured or "marked optional"


def fault_name(question: str) -> str:
    if place := place_lost_in(question):
        return f"{place} lost"
    return "single calls fail" if question == CALLS else question.replace("-", " ")


def _build_tile(journey: str, cell: Cell | None, report: Report, fixed: Mapping[str, Report | None]) -> Tile:
    """Returns the tile of one journey and dependency. If its defects are fixed, it shows the later result."""
    if cell is None:
        return Tile(journey, *UNTESTED)
    label, defects = wording.cell_label(cell, report, fixed), wording.defects_of(cell, report)
    closed = [finding for finding in defects if finding.key in fixed]
    titles = ", ".join(finding.title for finding in closed)
    if closed and closed == defects:
        later = fixed[closed[0].key]
        again = later.cell(journey, cell.service, cell.dependency) if later else None
        is_measured = later and again and again.impact in IMPACTS and not wording.defects_of(again, later)
        tile = _build_tile(journey, again, later, {}) if later and is_measured else Tile(journey, *label)
        return tile._replace(fixed=titles)
    if cell.impact not in IMPACTS:
        if defects or not cell.answers:
            return Tile(journey, *label, next((finding.run for finding in defects), ""), fixed=titles)
        return Tile(journey, *label, cell.answers[0].run, f"only {_fault_names(cell.answers)}")
    worst = () if cell.impact == UNAFFECTED else [a for a in cell.answers if a.impact == cell.impact]
    run = next((finding.run for finding in defects if finding not in closed), cell.run)
    if run != cell.run:  # the figures of its recovery are not in the run that the tile links to
        cell = replace(cell, recovery=None, recovery_time=None)
    outcome = _with_no_break_spaces([*wording.data_figures(cell), *wording.recovery_figures(cell)])
    return Tile(
        journey,
        *label,
        run,
        _fault_names(worst),
        _with_no_break_spaces(formats.cell_figures(cell)),
        outcome,
        titles,
    )


def _with_no_break_spaces(figures: Iterable[str]) -> list[str]:
    return [re.sub(r"(?<=\d) (?=m?s\b)", "\u00a0", figure) for figure in figures]


def _fault_names(answers: Sequence[Answer]) -> str:
    return ", ".join(dict.fromkeys(fault_name(answer.question) for answer in answers))
