"""The first screen of a report: the cause and the timeline. Pure."""

from apps.reports._page.explanation import explanation
from apps.reports._page.timeline import timeline

__all__ = ["explanation", "outgoing_calls", "timeline"]
