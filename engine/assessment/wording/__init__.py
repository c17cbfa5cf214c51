"""A report in words. The page, the PDF, the terminal and the exports all take theirs from here."""

from engine.assessment.wording.activity import STARTING, activity
from engine.assessment.wording.calls import call_lines, call_title, columns_of
from engine.assessment.wording.cells import Label, cell_label, defects_of
from engine.assessment.wording.excerpts import distinct_excerpts
from engine.assessment.wording.gaps import Gaps, budget_lines, format_place, gap_lines, group_by_remedy
from engine.assessment.wording.habits import by_habit, group_findings, habit_kinds, habit_of
from engine.assessment.wording.headline import summary
from engine.assessment.wording.measurements import call_figures, data_figures, format_figure, recovery_figures
from engine.assessment.wording.plan_warnings import warnings_of

__all__ = [
    "STARTING",
    "Gaps",
    "Label",
    "activity",
    "budget_lines",
    "by_habit",
    "call_figures",
    "call_lines",
    "call_title",
    "cell_label",
    "columns_of",
    "data_figures",
    "defects_of",
    "distinct_excerpts",
    "format_figure",
    "format_place",
    "gap_lines",
    "group_by_remedy",
    "group_findings",
    "habit_kinds",
    "habit_of",
    "recovery_figures",
    "summary",
    "warnings_of",
]  # fmt: skip
