"""The page Add test, which makes an ordinary experiment from a few choices."""

from apps.experiments.start.form import outermost_failovers
from apps.experiments.start.views import page, summary

__all__ = ["outermost_failovers", "page", "summary"]
