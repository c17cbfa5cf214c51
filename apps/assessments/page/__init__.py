"""Parts of an assessment's page."""

from apps.assessments.page import activity, selected_steps, traced
from apps.assessments.page.calls import calls
from apps.assessments.page.failures import failures
from apps.assessments.page.remedies import explain_gaps, remedies
from apps.assessments.page.steps import (
    duration_in_words,
    estimate_seconds_left,
    open_steps,
    remaining_steps,
    time_left,
)
from apps.assessments.page.store_choices import store_choices

__all__ = [
    "activity",
    "calls",
    "data_loss",
    "duration_in_words",
    "estimate_seconds_left",
    "explain_gaps",
    "failures",
    "open_steps",
    "remaining_steps",
    "remedies",
    "selected_steps",
    "store_choices",
    "time_left",
    "traced",
]
