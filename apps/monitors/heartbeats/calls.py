"""Takes the calls of jobs. They mean what they mean to Healthchecks, so that a job needs only another URL."""

import re
from datetime import datetime, timedelta
from enum import Enum, auto
from http import HTTPStatus
from typing import NamedTuple

from django.db import transaction
from django.utils import timezone

from apps.monitors.heartbeats import schedule
from apps.monitors.models import Heartbeat

BURST = timedelta(seconds=5)  # no longer than the shortest interval, so that a refused call is never missed
MAX_BURST = 10  # calls
MAX_RID = 64  # characters that are compared
EXIT_STATUS = re.compile(
    "-?[0-9]{1,10}"
)  # Python gives a signal as a negative status, and Windows has 32 bits


class Kind(Enum):
    START = auto()
    END = auto()
    LOG = auto()


class Call(NamedTuple):
    kind: Kind
    failure: str = ""  # empty unless the job has failed
    rid: str = ""  # tells overlapping jobs apart


def parse_call(suffix: str, rid: str) -> Call | None:
    """Returns the call that the end of its URL describes, or None for an unknown suffix."""
    rid = rid.lower()[:MAX_RID]
    match suffix or "0":
        case "start":
            return Call(Kind.START, rid=rid)
        case "log":
            return Call(Kind.LOG)
        case "fail":
            return Call(Kind.END, "a failure", rid)
        case status if EXIT_STATUS.fullmatch(status):
            return Call(Kind.END, f"exit status {int(status)}" if int(status) else "", rid)
    return None


def receive_call(key: str, call: Call) -> HTTPStatus:
    """Records a job's call of the heartbeat with this key, and returns the HTTP status to answer with."""
    if (heartbeat := Heartbeat.objects.filter(key=key).first()) is None:
        return HTTPStatus.NOT_FOUND
    if call.kind is Kind.LOG:
        return HTTPStatus.OK
    now = timezone.now()
    if _is_in_burst(heartbeat, now) and heartbeat.burst >= MAX_BURST and not _is_urgent(heartbeat, call):
        return HTTPStatus.TOO_MANY_REQUESTS
    with transaction.atomic():  # the start and the end of a short job may reach two web processes at once
        for locked in Heartbeat._base_manager.select_for_update().filter(pk=heartbeat.pk):
            _record_call(locked, call, now)
    return HTTPStatus.OK


def _is_in_burst(heartbeat: Heartbeat, now: datetime) -> bool:
    return heartbeat.burst_began_at is not None and abs(now - heartbeat.burst_began_at) < BURST


def _is_urgent(heartbeat: Heartbeat, call: Call) -> bool:
    """Returns whether the call counts despite the rate limit: a first failure, or the started job's end."""
    return bool(call.failure and not heartbeat.failure) or _ends_started_job(heartbeat, call)


def _ends_started_job(heartbeat: Heartbeat, call: Call) -> bool:
    """Returns whether the call ends the running job. The success of a job with another `rid` does not."""
    if call.kind is not Kind.END or heartbeat.started_at is None:
        return False
    return bool(call.failure) or call.rid in ("", heartbeat.rid)


def _record_call(heartbeat: Heartbeat, call: Call, now: datetime) -> None:
    if not _is_in_burst(heartbeat, now):
        heartbeat.burst_began_at, heartbeat.burst = now, 0
    heartbeat.burst += 1
    if call.kind is Kind.START:
        heartbeat.started_at, heartbeat.rid = now, call.rid
        schedule.expect_end(heartbeat)
    else:
        started_at = heartbeat.started_at if call.rid == heartbeat.rid else None
        heartbeat.duration = max(0.0, (now - started_at).total_seconds()) if started_at else None
        if _ends_started_job(heartbeat, call):
            heartbeat.started_at, heartbeat.rid = None, ""
        heartbeat.called_at, heartbeat.failure = now, call.failure
        schedule.expect_next(heartbeat, now)
    heartbeat.save()
