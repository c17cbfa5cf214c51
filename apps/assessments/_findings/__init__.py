"""The one list of findings: what ordinary runs add to it, and what it says about each service."""

from apps.assessments._findings.summary import Standing, events, open_defects, standings
from apps.assessments._wording import hint

__all__ = ["Standing", "events", "hint", "open_defects", "standings"]
