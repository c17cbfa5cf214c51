"""The table of single calls by faults, from the tries that a run recorded."""

from engine.judge.calls.call_table.circumstances import circumstance, with_call_name, without_call_names
from engine.judge.calls.call_table.rows import judge_single_calls, periods, rows_of
from engine.judge.calls.call_table.words import COLUMNS

__all__ = [
    "COLUMNS",
    "blind_spots",
    "circumstance",
    "judge_single_calls",
    "periods",
    "rows",
    "rows_of",
    "traced_calls",
    "with_call_name",
    "without_call_names",
]
