"""Takes the calls of jobs."""

from datetime import timedelta
from http import HTTPStatus

from django.db.models import F
from django.utils import timezone

from apps.monitors._heartbeats import schedule
from apps.monitors.models import Heartbeat

BURST = timedelta(seconds=5)  # no longer than the shortest interval, so that a refused call is never missed
MAX_BURST = 10  # calls


def take(key: str, failure: str) -> HTTPStatus:
    """`failure` is "" for a job that has succeeded. A first failure counts even beyond the rate limit."""
    if (heartbeat := Heartbeat.objects.filter(key=key).first()) is None:
        return HTTPStatus.NOT_FOUND
    now, began = timezone.now(), heartbeat.burst_began_at
    in_burst = began is not None and abs(now - began) < BURST
    if in_burst and heartbeat.burst >= MAX_BURST and (heartbeat.failure or not failure):
        return HTTPStatus.TOO_MANY_REQUESTS
    Heartbeat.objects.filter(pk=heartbeat.pk).update(
        called_at=now,
        failure=failure,
        burst_began_at=began if in_burst else now,
        burst=F("burst") + 1 if in_burst else 1,
        **schedule.deadline(heartbeat, now),
    )
    return HTTPStatus.OK
