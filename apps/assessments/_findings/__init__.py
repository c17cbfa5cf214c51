"""The one list of findings: what ordinary runs add to it, how a fix is verified, and what it says about services."""

from apps.assessments._findings.assigning import assign, readers
from apps.assessments._findings.call_path import call_path
from apps.assessments._findings.comparison import before_and_after
from apps.assessments._findings.habits import by_habit, count_of_habits, habit
from apps.assessments._findings.of_runs import catch_up, store
from apps.assessments._findings.repeats import adjust
from apps.assessments._findings.scoring import corrected
from apps.assessments._findings.summary import (
    ServiceScore,
    events,
    involving,
    open_defects,
    owned_by,
    service_scores,
    tests_of,
)
from apps.assessments._findings.verifying import Verification, experiment_of, verification, verify

__all__ = [
    "ServiceScore", "Verification", "adjust", "assign", "before_and_after", "by_habit", "call_path", "catch_up",
    "corrected", "count_of_habits", "events", "experiment_of", "habit", "involving", "open_defects",
    "owned_by", "readers", "service_scores", "store", "tests_of", "verification", "verify",
]  # fmt: skip
