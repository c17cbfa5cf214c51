"""The logins of monitored journeys: each is kept from pass to pass, and a refused one is tried ever more rarely."""

from apps.monitors._logins.refusals import Refusal
from apps.monitors._logins.session import Session
from apps.monitors._logins.warnings import warn

__all__ = ["Refusal", "Session", "warn"]
