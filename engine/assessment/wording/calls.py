"""The table of single calls by faults."""

from collections.abc import Iterator, Sequence
from itertools import groupby

from engine.formats import text
from engine.judge.calls.call_table import COLUMNS
from engine.judge.result_parts import traced_calls

MAX_ROWS = 20  # of one journey in a terminal, beside those with a problem
SIGNS = {traced_calls.DEFECT: "! ", traced_calls.RISK: "~ ", traced_calls.DOUBT: "? "}


def columns_of(rows: Sequence[traced_calls.TracedCall]) -> dict[str, str]:
    """Returns the titles of the faults that apply to any of the calls."""
    used = {each.fault for row in rows for each in row.results}
    return {fault: title for fault, title in COLUMNS.items() if fault in used}


def call_title(row: traced_calls.TracedCall) -> str:
    """Returns a title such as `SELECT … FROM carts (no. 2)` or `GET item:? (loop of 40)`."""
    if row.repeats > 2:
        return f"{row.call} (loop of {row.repeats:,})"
    return f"{row.call} (no. {row.number})" if row.number > 1 else row.call


def call_lines(calls: Sequence[traced_calls.TracedCall]) -> Iterator[str]:
    """Yields each journey's table of calls by faults, as lines for a terminal."""
    for journey, own in groupby((row for row in calls if row.results), lambda row: row.journey):
        rows = list(own)
        size = (
            f": {text.count(len(rows), 'call')} in {text.seconds(rows[0].pass_took)}"
            if rows[0].pass_took
            else ""
        )
        tried = [row for row in rows if any(each.result != traced_calls.LEFT_OUT for each in row.results)][
            :MAX_ROWS
        ]
        shown = [row for row in rows if row in tried or any(each.problems for each in row.results)]
        columns = columns_of(rows)
        table = [[f"Journey {journey}{size}" if journey else "In the background", "At", *columns.values()]]
        for row in shown:
            cells = {each.fault: _cell(each) for each in row.results}
            at = text.seconds(row.at) if journey else ""
            table.append(
                [f"  {row.dependency}  {call_title(row)}", at, *(cells.get(fault, "–") for fault in columns)]
            )
        widths = [max(map(len, column)) for column in zip(*table, strict=True)]
        yield from (f"  {'  '.join(map(str.ljust, line, widths))}".rstrip() for line in table)
        if more := len(rows) - len(shown):
            yield f"    {text.count(more, 'more call')} without a problem or left out: see --json"
    if signs := {each.level for row in calls for each in row.results} & SIGNS.keys():
        names = {
            traced_calls.DEFECT: "defect",
            traced_calls.RISK: "risk",
            traced_calls.DOUBT: "not confirmed",
        }
        yield "  " + ", ".join(f"{SIGNS[level]}{name}" for level, name in names.items() if level in signs)


def _cell(result: traced_calls.CallResult) -> str:
    return f"{SIGNS.get(result.level, '')}{result.label}"
