"""The events that a destination can select, and the facts that a message carries beside its text."""

from dataclasses import dataclass
from typing import TypedDict

from django.db import models

from engine.records.verdict import Verdict


class Event(models.TextChoices):
    SERVICE_DOWN = "service_down", "A service is down"
    SERVICE_DEGRADED = "service_degraded", "A service is degraded"
    CERTIFICATE = "certificate", "A certificate expires"
    ROLLBACK_FAILED = "rollback_failed", "A rollback fails"
    RUN_FAILED = "run_failed", "A run fails or can't start"
    RUN_PASSED = "run_passed", "A run passes"
    CHANGE = "change", "A result gets worse or better"  # selects each event that has a `change`
    RUN_OUTAGE = "run_outage", "A run causes an outage"
    ASSESSMENT = "assessment", "An assessment ends or needs help"
    SEARCH = "search", "A fault search ends"
    APPROVAL = "approval", "A run needs approval"
    INTEGRATION = "integration", "A calendar, an export or a monitored login fails"


class When(models.TextChoices):
    """When a schedule notifies its destinations."""

    ALWAYS = "always", "Always"
    FAILURE = "failure", "On failure"
    CHANGE = "change", "On a change"


class Change(TypedDict):
    worse: bool
    text: str
    version: str | None


@dataclass(frozen=True)
class About:
    """Each field is a key of the webhook's JSON."""

    event: str | None = None
    experiment: str | None = None
    run: int | None = None
    verdict: str | None = None
    impact: str | None = None
    change: Change | None = None

    @property
    def is_failure(self) -> bool:
        """Returns whether a schedule counts this as a failure: anything but a pass, also a run that never started."""
        return self.event == Event.RUN_FAILED or self.verdict != Verdict.HELD
