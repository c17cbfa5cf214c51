"""What was true in any period. The recovery report, the Overview and the weekly summary take their figures from here."""

from apps.assessments.lists.period.application import figures_of
from apps.assessments.lists.period.objectives import judge_objectives
from apps.assessments.lists.period.parts import (
    ChangeOfObjectives,
    Figures,
    FiguresOfTest,
    FindingInPeriod,
    FormerTest,
    NotCovered,
    RealIncident,
    RunOfTest,
    SkippedRun,
    StateOfObjective,
    Totals,
)
from apps.assessments.lists.period.runs import recoveries_of, results_between, totals_of

__all__ = [
    "ChangeOfObjectives", "Figures", "FiguresOfTest", "FindingInPeriod", "FormerTest", "NotCovered", "RealIncident",
    "RunOfTest", "SkippedRun", "StateOfObjective", "Totals", "figures_of", "judge_objectives", "recoveries_of",
    "results_between", "totals_of",
]  # fmt: skip
