"""The timeouts and retries that were measured, by journey."""

from typing import NamedTuple

from engine.assessment.result import Cell, Report
from engine.assessment.wording import format_figure
from engine.formats import text


class Call(NamedTuple):
    cell: Cell
    while_failing: str
    timeout: str
    connect_timeout: str


def calls(report: Report) -> list[Call]:
    """Returns a row for each cell of the report's matrix that has measured calls or timeouts."""
    return [
        Call(
            cell,
            format_figure(cell, "calls", "{:,g}".format),
            _timeout_text(cell),
            format_figure(cell, "connect_timeout"),
        )
        for cell in report.matrix
        if any((cell.calls, cell.usual_calls, cell.timeout, cell.waited, cell.connect_timeout))
    ]


def _timeout_text(cell: Cell) -> str:
    return format_figure(cell, "timeout") or (
        f"None within {text.seconds(cell.waited)}" if cell.waited else ""
    )
