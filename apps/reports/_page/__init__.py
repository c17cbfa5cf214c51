"""The first screen of a report: the cause, its path and the timeline. Pure."""

from apps.reports._page.call_map import CallMap, call_map, call_map_of_run
from apps.reports._page.cluster_rows import cluster_rows
from apps.reports._page.explanation import explanation
from apps.reports._page.timeline import timeline

__all__ = [
    "CallMap",
    "alerts",
    "call_map",
    "call_map_of_run",
    "cluster_rows",
    "explanation",
    "outgoing_calls",
    "timeline",
]
