"""Tells the monitor which heartbeats are late or have failed."""

from collections.abc import Collection
from datetime import UTC, datetime, timedelta

from django.db.models import Q

from apps.monitors.heartbeats import names, reception
from apps.monitors.incident_details.problems import Problem
from apps.monitors.models import HEARTBEAT, Heartbeat
from engine.target import WORKER

CONFIRM_EVERY = timedelta(seconds=10)  # while no deadline has passed


class Heartbeats:
    """Finds late and failed heartbeats. The thread that uses the database calls all methods."""

    def __init__(self) -> None:
        self.problems: dict[int, list[Problem]] = {}  # by the key of a service
        self._reception = reception.Reception()
        self._refreshed_at: datetime | None = None

    def refresh(self, now: datetime, excused: Collection[int], *, holds: bool) -> None:
        """Updates `problems`. `excused` services need not call now. `holds` says that this monitor has the `Watcher`."""
        if not Heartbeat.objects.exists():
            self.problems = {}
            return
        if excused:
            reception.extend_deadlines(
                Heartbeat.objects.filter(target__in=excused), self._refreshed_at or now, now
            )
        self._refreshed_at, until = now, reception.confirmed_until()
        if holds and (
            until is None
            or abs(now - until) > CONFIRM_EVERY
            or Heartbeat.objects.filter(late_at__range=(until, now)).exists()
        ):
            until = self._reception.confirm(until, now)
        late = Q(late_at__lt=until) if until else Q(pk=None)
        self.problems = {}
        for heartbeat in Heartbeat.objects.filter(late | ~Q(failure="")).select_related("target"):
            self.problems.setdefault(heartbeat.target_id, []).append(_describe_problem(heartbeat))


def _describe_problem(heartbeat: Heartbeat) -> Problem:
    """Returns the problem of a late or failed heartbeat. Only a worker's uptime is lowered by it."""
    assert heartbeat.late_at
    part, is_worker = HEARTBEAT + heartbeat.name, heartbeat.target.kind == WORKER
    subject = names.subject_of(heartbeat.name)
    if heartbeat.failure and heartbeat.called_at:
        text = f"{subject} reported {heartbeat.failure}."
        return Problem(part, subject, "failing", text, heartbeat.called_at.timestamp(), is_worker)
    text = f"{subject} is late. {_describe_last_call(heartbeat)}"
    return Problem(part, subject, "late", text, heartbeat.late_at.timestamp(), is_worker)


def _describe_last_call(heartbeat: Heartbeat) -> str:
    last = heartbeat.started_at or heartbeat.called_at
    assert last
    time = f"{last.astimezone(UTC):%Y-%m-%d %H:%M:%S} UTC"
    if heartbeat.started_at:
        return f"Its job started at {time}, and has not reported its end."
    return f"Its last call was at {time}."
