"""The state of a heartbeat, for the page, the API and the metrics."""

from datetime import datetime

from apps.monitors.models import Heartbeat


def state_of(heartbeat: Heartbeat, now: datetime) -> str:
    """`waiting` for its first call, `ok`, `late` or `failed`."""
    if heartbeat.late_at is None:
        return "waiting"
    if heartbeat.failure:
        return "failed"
    return "late" if heartbeat.late_at < now else "ok"
