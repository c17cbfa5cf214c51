"""The one list of findings: what ordinary runs add to it, how a fix is verified, and what it says about services."""

from apps.assessments.finding_list.assigning import assign, readers
from apps.assessments.finding_list.call_path import call_path
from apps.assessments.finding_list.habits import by_habit, habit
from apps.assessments.finding_list.of_runs import catch_up, store
from apps.assessments.finding_list.scoring import corrected
from apps.assessments.finding_list.summary import (
    ServiceScore,
    events,
    involving,
    open_defects,
    owned_by,
    service_scores,
    tests_of,
)
from apps.assessments.finding_list.verifying import Verification, tests_to_repeat, verification, verify
from apps.assessments.finding_states.repeats import adjust

__all__ = [
    "ServiceScore", "Verification", "adjust", "assign", "by_habit", "call_path", "catch_up",
    "corrected", "events", "habit", "involving", "open_defects",
    "owned_by", "readers", "service_scores", "store", "tests_of", "tests_to_repeat", "verification", "verify",
]  # fmt: skip
