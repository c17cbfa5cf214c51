"""Incidents in words, for their pages, the API and the Overview."""

from apps.monitors.story.details import Details
from apps.monitors.story.summary import (
    CAUSES,
    TABS,
    Period,
    Summary,
    main_incidents,
    open_incidents,
    summaries,
    summarize_period,
    uptime_by_service,
)

__all__ = [
    "CAUSES",
    "TABS",
    "Details",
    "Period",
    "Summary",
    "main_incidents",
    "open_incidents",
    "summaries",
    "summarize_period",
    "uptime_by_service",
]
