"""Parts of an assessment's page."""

from apps.assessments._page import activity, traced
from apps.assessments._page.calls import calls
from apps.assessments._page.remedies import remedies
from apps.assessments._page.steps import estimate, open_steps, remaining_steps, span, time_left

__all__ = [
    "activity",
    "calls",
    "estimate",
    "open_steps",
    "remaining_steps",
    "remedies",
    "span",
    "time_left",
    "traced",
]
