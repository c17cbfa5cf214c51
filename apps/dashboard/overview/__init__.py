"""The Overview: one content for the page, the weekly mail, shared links, the PDF and the API."""

from apps.dashboard.overview import sharing, snapshots, views
from apps.dashboard.overview.applications import ApplicationRow
from apps.dashboard.overview.changes import ChangeRow
from apps.dashboard.overview.choice import live_parts_context, overview_for_period, overview_from_query
from apps.dashboard.overview.content import IncidentRow, Overview, UpcomingRun
from apps.dashboard.overview.defects import DefectRow
from apps.dashboard.overview.key_figures import KeyFigures
from apps.dashboard.overview.objectives import ObjectiveRow

__all__ = [
    "ApplicationRow",
    "ChangeRow",
    "DefectRow",
    "IncidentRow",
    "KeyFigures",
    "ObjectiveRow",
    "Overview",
    "UpcomingRun",
    "live_parts_context",
    "overview_for_period",
    "overview_from_query",
    "sharing",
    "snapshots",
    "views",
]
