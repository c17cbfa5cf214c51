"""The first screen of a report: the cause, its path and the timeline. Pure."""

from apps.reports._page.call_map import CallMap, call_map, call_map_of_run
from apps.reports._page.cluster_rows import cluster_rows
from apps.reports._page.explanation import explanation
from apps.reports._page.state_strip import StateStrip, state_strip
from apps.reports._page.timeline import timeline
from apps.reports._page.tracks import Scale

__all__ = [
    "CallMap",
    "Scale",
    "StateStrip",
    "alerts",
    "call_map",
    "call_map_of_run",
    "cluster_rows",
    "explanation",
    "outgoing_calls",
    "state_strip",
    "timeline",
]
