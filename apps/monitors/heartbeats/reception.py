"""Finds the times in which chaosboard could not take calls, and excuses the heartbeats that were due then."""

from datetime import datetime, timedelta

import redis
from django.conf import settings
from django.db import transaction
from django.db.models import QuerySet

from apps.live import presence
from apps.monitors.heartbeats import schedule
from apps.monitors.models import Heartbeat, Watcher

MAX_GAP = timedelta(seconds=25)  # between two confirmations; a longer one was an outage


def extend_deadlines(heartbeats: QuerySet[Heartbeat], start: datetime, end: datetime) -> None:
    """Treats each heartbeat whose call may have been lost in this time as if it had called at `end`."""
    for heartbeat in heartbeats.filter(late_at__gte=start, excusable_from__lte=end):
        deadline = schedule.deadline(heartbeat, end)
        if heartbeat.late_at and deadline["late_at"] > heartbeat.late_at:
            Heartbeat.objects.filter(pk=heartbeat.pk, late_at=heartbeat.late_at).update(**deadline)


def confirmed_until() -> datetime | None:
    """Returns until when calls could be received. Only an earlier deadline makes a heartbeat late."""
    return Watcher.objects.values_list("receiving_until", flat=True).first()


class Reception:
    """Tracks whether a web process could receive calls. Only the monitor that holds the `Watcher` has one."""

    def __init__(self) -> None:
        self._since: dict[tuple[str, int], datetime] = {}  # from when each web process is known to have run

    def confirm(self, before: datetime | None, now: datetime) -> datetime | None:
        """Stores and returns the last time at which a web process was seen alive. A gap extends the deadlines."""
        heard = {server: now - timedelta(seconds=silence) for server, silence in _silences().items()}
        self._since = {server: min(self._since.get(server, at), at) for server, at in heard.items()}
        if not heard:
            return before
        lasting = [at for server, at in heard.items() if before and self._since[server] <= before]
        until = max(lasting or heard.values())
        if before and until <= before <= now:
            return before
        with transaction.atomic():
            if before and (not lasting or until - before > MAX_GAP):
                extend_deadlines(Heartbeat.objects.all(), before, now)
            Watcher.objects.update(receiving_until=until)
        return until


def _silences() -> dict[tuple[str, int], float]:
    """Returns the seconds since each living web process was heard. Without Redis, one is assumed to work."""
    try:
        if settings.REDIS_URL:  # type: ignore[misc]  # unknown to the stubs
            alive = (one for one in presence.processes() if one.kind == "web" and one.alive)
            return {(one.host, one.pid): one.silent for one in alive}
    except redis.RedisError:
        pass
    return {("", 0): 0.0}
