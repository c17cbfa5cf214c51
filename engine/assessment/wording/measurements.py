"""What was measured for a cell of the matrix."""

from collections.abc import Callable, Iterator

from engine.assessment.result import Cell
from engine.formats import text
from engine.judge.result_parts.journey_result import FAILED


def format_figure(cell: Cell, name: str, shown: Callable[[float], str] = text.seconds) -> str:
    """Returns `2.01 s`, or `1.00 s to 2.01 s` where runs disagree, or "" if the figure was not measured."""
    value = getattr(cell, name)
    return "" if value is None else " to ".join(map(shown, cell.ranges.get(name, [value])))


def data_figures(cell: Cell) -> Iterator[str]:
    """Yields the counts of wrong data, for each fault apart, since a finding quotes only one fault."""
    for name in ("lost", "duplicated", "partial", "wrong"):
        counts = [(n, f" ({a.question.replace('-', ' ')})") for a in cell.answers if (n := getattr(a, name))]
        for number, fault in counts if len(counts) > 1 else [(getattr(cell, name), "")]:
            if number:
                yield (
                    text.count(number, "wrong answer") if name == "wrong" else f"{number:,} {name}"
                ) + fault


def call_figures(cell: Cell) -> Iterator[str]:
    if cell.timeout is not None:
        yield f"{'read ' if cell.is_read_timeout else ''}timeout {format_figure(cell, 'timeout')}"
    elif cell.waited is not None and cell.restarted:
        yield f"waited {text.seconds(cell.waited)}, until {cell.service} was restarted"
    elif cell.waited is not None:
        yield f"waited > {text.seconds(cell.waited)}"
    if cell.connect_timeout is not None:
        yield f"connect timeout {format_figure(cell, 'connect_timeout')}"
    if cell.calls:
        count = format_figure(cell, "calls", "{:,g}".format)
        yield f"{count} {'call' if count == '1' else 'calls'}"


def recovery_figures(cell: Cell) -> Iterator[str]:
    """Yields phrases for the cell's failover and recovery times, such as `failover in 3 s`."""
    if cell.failover:
        yield f"failover in {text.seconds(cell.failover)}"
    if not cell.recovered:
        yield "not recovered"
    elif cell.impact == FAILED and cell.recovery is not None:
        if cell.recovery_time and cell.recovery_time != cell.failover:
            yield f"recovery time {text.seconds(cell.recovery_time)}"
        if cell.recovery:
            yield f"failed until {text.seconds(cell.recovery)} after the fault"
        elif not cell.failover:
            yield "no failures after the fault"
