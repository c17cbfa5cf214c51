"""The state of a heartbeat, for the page, the API and the metrics."""

from datetime import datetime

from apps.monitors.models import Heartbeat


def state_of(heartbeat: Heartbeat, now: datetime) -> str:
    """Returns `ok`, `late`, `failed`, or `waiting` until the first job has ended."""
    if heartbeat.failure:
        return "failed"
    if heartbeat.late_at and heartbeat.late_at < now:
        return "late"
    return "ok" if heartbeat.called_at else "waiting"
