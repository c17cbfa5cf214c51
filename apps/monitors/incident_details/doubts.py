"""Notes when a timeout may be chaosboard's own doing. Errors, refused connections and exits are never in doubt."""

from datetime import datetime, timedelta

from apps.monitors.incidents import ServiceCheck
from apps.runs.models import Run
from apps.targets import services
from apps.targets.applications import in_applications_of
from engine.host.overload import Gauge

MEMORY = timedelta(seconds=15)  # for which a service may still work off what queued up during an overload


class Doubts:
    def __init__(self) -> None:
        self._gauge: Gauge | None = None  # made in the thread that reads it
        self._overload: tuple[datetime, str] | None = None  # the latest
        self._starting: set[int] | None = None

    def refresh(self, now: datetime) -> None:
        self._gauge = self._gauge or Gauge()
        if overload := self._gauge.read():
            self._overload = now, overload.text
        self._starting = None

    def explain_timeouts(self, check: ServiceCheck) -> str:
        """Returns the circumstance that may explain the failures of this check, or ""."""
        if not check.only_timed_out:
            return ""
        if self._overload and abs(check.at - self._overload[0]) <= MEMORY:
            return f"chaosboard's host was overloaded ({self._overload[1]})"
        if self._starting is None:
            self._starting = _under_starting_runs()
        return "a run was starting" if check.target in self._starting else ""


def _under_starting_runs() -> set[int]:
    """Returns the services of the applications that a run puts under load before its first fault."""
    starting = Run._base_manager.filter(state=Run.State.RUNNING, injections=None)
    if not (targets := set(starting.values_list("target", flat=True))):
        return targets
    return in_applications_of(targets, services.needed_by())
