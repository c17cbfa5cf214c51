"""Incidents in words, for their pages, the API and the Overview."""

from apps.monitors._story.details import Details
from apps.monitors._story.summary import CAUSES, Period, Summary, checks, open_incidents, period, summaries

__all__ = ["CAUSES", "Details", "Period", "Summary", "checks", "open_incidents", "period", "summaries"]
