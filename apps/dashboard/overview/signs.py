"""Tells with a few small queries whether the Overview may have changed. Any other change shows with the next minute."""

import time

from apps.assessments.models import Assessment, FindingEvent
from apps.audit.models import Entry
from apps.monitors.models import Incident, IncidentEvent, Status, Watch
from apps.runs.models import Injection, Run
from apps.schedules.models import Slot
from apps.targets.models import Node, Target

MAX_AGE = 60  # seconds
IN_PROGRESS = (
    Run._base_manager.filter(state__in=Run.ACTIVE),
    Assessment._base_manager.filter(state=Assessment.State.RUNNING),
)
GROWING = (Entry, Target, Run, FindingEvent, IncidentEvent, Slot)  # the audit log has all that users change
SIGNS = (
    *(model._base_manager.order_by("-pk").values_list("pk")[:1] for model in GROWING),
    Incident._base_manager.filter(ended_at=None).order_by().values_list("pk", "status", "acknowledged_at"),
    Injection._base_manager.filter(state__in=Injection.UNFINISHED).order_by().values_list("pk", "state"),
    Node._base_manager.exclude(up=True).order_by().values_list("pk", "up"),
    Watch._base_manager.exclude(status=Status.UP).order_by().values_list("pk", "status"),
)


def read_signs() -> object | None:
    """Returns a fingerprint that changes on any team's activity and each minute, or None while a test runs."""
    if any(rows.exists() for rows in IN_PROGRESS):
        return None
    return time.time() // MAX_AGE, [frozenset(rows.all()) for rows in SIGNS]
