"""The logins of monitored journeys: each is kept from pass to pass, and a refused one is tried ever more rarely."""

from apps.monitors.logins.refusals import Refusal
from apps.monitors.logins.session import Session
from apps.monitors.logins.warnings import warn_of_refused_logins

__all__ = ["Refusal", "Session", "warn_of_refused_logins"]
