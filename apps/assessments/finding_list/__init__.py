"""The one list of findings: what ordinary runs add to it, how a fix is verified, and what it says about services."""

from apps.assessments.finding_list.assigning import assign, assignable_users
from apps.assessments.finding_list.call_path import call_path
from apps.assessments.finding_list.habits import group_by_habit, habit_expression
from apps.assessments.finding_list.of_runs import store_run_findings, store_unread_runs
from apps.assessments.finding_list.scoring import apply_findings_to_trials
from apps.assessments.finding_list.summary import (
    ServiceScore,
    defect_events,
    involves_service,
    open_defects,
    owned_by,
    service_scores,
    times_tested,
)
from apps.assessments.finding_list.verifying import Verification, latest_verification, tests_to_repeat, verify
from apps.assessments.finding_states.repeats import adjust_to_finding

__all__ = [
    "ServiceScore",
    "Verification",
    "adjust_to_finding",
    "apply_findings_to_trials",
    "assign",
    "assignable_users",
    "call_path",
    "defect_events",
    "group_by_habit",
    "habit_expression",
    "involves_service",
    "latest_verification",
    "open_defects",
    "owned_by",
    "service_scores",
    "store_run_findings",
    "store_unread_runs",
    "tests_to_repeat",
    "times_tested",
    "verify",
]  # fmt: skip
