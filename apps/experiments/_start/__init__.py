"""The page New experiment, which makes an ordinary experiment from a few choices."""

from apps.experiments._start.views import page, summary

__all__ = ["page", "summary"]
