"""The state of the board itself: its processes, its database, its Redis, its disk, and what waits for a worker."""

import shutil
from collections.abc import Iterator
from dataclasses import dataclass
from datetime import timedelta
from typing import Any

import redis
from django.conf import settings
from django.db import DatabaseError, connection
from django.db.models import Min
from django.utils import timezone

from apps.accounts import visibility
from apps.dashboard.latest import Latest
from apps.live import presence
from apps.live.presence import Process
from apps.runs.models import Run
from apps.runs.workers.turns import has_free_services
from apps.targets.models import Node
from engine.formats import text
from engine.host import reserves
from engine.runtime.installation import MANAGE
from engine.undo import warden

MAX_CLOCK_OFFSET = 1.0  # seconds; leases last three
MAX_WAIT = timedelta(seconds=15)  # for a run whose service is free
LOW_DISK = 5  # times the space that must stay free: a warning comes first
WORKERS = ("runs", "control")  # by their queues

OK, WARN, BAD = "ok", "warn", "bad"


@dataclass(frozen=True)
class Part:
    """`remedy` says what to do, where the state is not ok."""

    name: str
    state: str
    text: str
    remedy: str = ""


@dataclass(frozen=True)
class State:
    parts: tuple[Part, ...]
    processes: tuple[Process, ...] = ()

    @property
    def problems(self) -> list[Part]:
        """The worst first."""
        return sorted((part for part in self.parts if part.state != OK), key=lambda part: part.state != BAD)

    @property
    def ready(self) -> bool:
        """Whether a run that is asked for now would begin."""
        return all(part.state != BAD for part in self.parts)


@visibility.everything()
def read() -> State:
    processes, redis_part = _processes()
    alive = [process for process in processes if process.alive]
    parts = [_database(), redis_part, _disk(), _warden(alive)]
    if redis_part.state == OK:
        parts += [_workers(alive, "runs"), _workers(alive, "control"), _scheduler(alive), _monitoring(alive)]
        parts += [*_clocks(alive), *_versions(alive), *_hosts(alive)]
    if parts[0].state == OK:
        parts += [_queue(), *(_agents(alive) if redis_part.state == OK else ())]
    return State(tuple(parts), tuple(processes))


def _processes() -> tuple[list[Process], Part]:
    remedy = "Start Redis. Runs can't start without it, but active faults still roll back."
    if not settings.REDIS_URL:
        return [], Part("Redis", BAD, "Redis is not running", remedy)
    try:
        return presence.processes(), Part("Redis", OK, "Answers")
    except redis.RedisError:
        return [], Part("Redis", BAD, "Redis does not answer", remedy)


def _database() -> Part:
    try:
        with connection.cursor() as cursor:
            cursor.execute("SELECT 1")
    except DatabaseError:
        return Part("Database", BAD, "The database does not answer", "Start the database.")
    return Part("Database", OK, f"{connection.display_name} answers")


def _disk() -> Part:
    remedy = "Delete old runs, or set a limit under Data retention."
    if full := reserves.why_state_disk_full(settings.CHAOSBOARD_STATE):
        return Part("Disk", BAD, full.rstrip("."), remedy)
    free = shutil.disk_usage(settings.CHAOSBOARD_STATE).free
    low = free < LOW_DISK * reserves.MIN_STATE
    return Part("Disk", WARN if low else OK, f"{free / 1e9:,.1f} GB free", remedy if low else "")


def _workers(alive: list[Process], queue: str) -> Part:
    name = {"runs": "Workers for runs", "control": "Workers for schedules"}[queue]
    workers = [process for process in alive if queue in process.queues]
    if workers:
        return Part(name, OK, text.count(len(workers), "worker"))
    effect = {"runs": "runs do not start", "control": "schedules stand still"}[queue]
    return Part(name, BAD, f"No worker is running: {effect}", "Restart chaosboard, or start a worker.")


def _scheduler(alive: list[Process]) -> Part:
    schedulers = [process for process in alive if process.kind == "scheduler"]
    if schedulers:
        return Part("Scheduler", OK, text.count(len(schedulers), "scheduler"))
    return Part(
        "Scheduler",
        BAD,
        "No scheduler is running: scheduled runs do not start",
        "Restart chaosboard, or start a scheduler.",
    )


def _monitoring(alive: list[Process]) -> Part:
    if any(process.kind == "monitor" for process in alive):
        return Part("Monitoring", OK, "Running")
    return Part(
        "Monitoring",
        WARN,
        "Not running: the state of services is unknown",
        "Restart chaosboard, or start a monitor.",
    )


def _warden(alive: list[Process]) -> Part:
    """The process that rolls faults back when everything else is dead: one on each host with workers for runs."""
    without = {process.host for process in alive if "runs" in process.queues and not process.warden}
    if not warden.watching(settings.CHAOSBOARD_STATE):
        without.add("this host")
    if without:
        missing = f"Not running on {text.join(sorted(without))}"
        return Part("Automatic rollback", BAD, missing, "Restart chaosboard there.")
    return Part("Automatic rollback", OK, "Running")


def _clocks(alive: list[Process]) -> Iterator[Part]:
    """The clocks of the hosts, of which the one of Redis is no better than the others."""
    offsets = {process.host: process.clock for process in alive}
    wrong = {host: offset for host, offset in offsets.items() if abs(offset) > MAX_CLOCK_OFFSET}
    for host, offset in sorted(wrong.items()):
        ahead = f"{text.seconds(abs(offset))} {'ahead of' if offset > 0 else 'behind'}"
        yield Part("Clocks", WARN, f"{host} is {ahead} the clock of Redis", "Synchronize the clocks (NTP).")
    if not wrong:
        widest = max((abs(offset) for offset in offsets.values()), default=0.0)
        yield Part("Clocks", OK, f"At most {text.seconds(widest)} apart")


def _versions(alive: list[Process]) -> Iterator[Part]:
    versions = {process.version for process in alive}
    if len(versions) > 1:
        named = text.join(sorted(versions))
        yield Part("Versions", WARN, f"Different versions are running: {named}", "Finish the upgrade.")
    elif versions:
        yield Part("Versions", OK, versions.pop())


def _hosts(alive: list[Process]) -> Iterator[Part]:
    """The hosts of a board that has several; those with only agents or schedulers store nothing."""
    hosts: dict[str, list[Process]] = {}
    for process in alive:
        if process.directory and (process.kind in ("web", "monitor") or {*process.queues} & {*WORKERS}):
            hosts.setdefault(process.directory, []).append(process)
    if len(hosts) < 2:
        return
    first = [processes[0] for processes in hosts.values()]
    names = text.join(sorted({process.host for process in first}))
    missing = [
        f"worker-{queue} on {processes[0].host}"
        for processes in hosts.values()
        for queue in WORKERS
        if not any(queue in process.queues for process in processes)
    ]
    if len({process.keys for process in first}) > 1:
        remedy = "Set the same SECRET_KEY and CHAOSBOARD_SEAL_KEY on all hosts."
        yield Part("Hosts", BAD, f"Different keys on {names}", remedy)
    elif len({process.site for process in first}) < len(first):
        remedy = "Start each additional host with an empty state directory."
        yield Part("Hosts", BAD, f"Copies of one state directory on {names}", remedy)
    elif missing:
        yield Part("Hosts", WARN, f"Not running: {text.join(missing)}", "Start both workers on each host.")
    else:
        yield Part("Hosts", OK, names)


def _queue() -> Part:
    """Runs that wait although their service is free."""
    now = timezone.now()
    queued = Run.objects.filter(state=Run.State.QUEUED)
    waiting = queued.filter(has_free_services()) if queued.exists() else queued.none()
    oldest = waiting.aggregate(oldest=Min("created_at"))["oldest"]
    if oldest is None:
        return Part("Queue", OK, "No run is waiting for a worker")
    waited = now - oldest
    words = f"{text.count(waiting.count(), 'run')} waiting for a worker, the oldest for {_whole(waited)}"
    late = waited > MAX_WAIT
    return Part("Queue", WARN if late else OK, words, "Start more workers." if late else "")


def _whole(waited: timedelta) -> str:
    return text.seconds(max(round(waited.total_seconds()), 0))


def _agents(alive: list[Process]) -> Iterator[Part]:
    """The agents that reach the nodes of other hosts."""
    hosts = Node.objects.filter(control="agent").order_by().values_list("control_params__host", flat=True)
    known = {str(host) for host in hosts.distinct()}
    if not known:
        return
    here = {queue.removeprefix("host.") for process in alive for queue in process.queues}
    if missing := sorted(known - here):
        named = text.join(missing[:5])
        remedy = f"On that host: {MANAGE} agent {missing[0]}"
        yield Part("Agents", WARN, f"{text.count(len(missing), 'agent')} not running: {named}", remedy)
    else:
        yield Part("Agents", OK, text.count(len(known), "agent"))


latest = Latest(read)


def context(_asked: Any = None) -> dict[str, Any]:
    """The context of the template `dashboard/_board.html`."""
    return {"state": latest.get()}
