"""The database side of monitoring: which services are checked, and what becomes of their checks."""

import socket
import time
from collections import deque
from collections.abc import Sequence
from dataclasses import replace
from datetime import datetime, timedelta
from itertools import islice

from django.conf import settings
from django.db import transaction
from django.db.models import CharField, Q
from django.db.models.functions import Cast
from django.utils import timezone

from apps import sites
from apps.accounts.models import Team
from apps.monitors import incidents, journeys, rollup
from apps.monitors import nodes as _nodes
from apps.monitors._write_interval import WRITE_INTERVAL as WRITE_INTERVAL
from apps.monitors._write_interval import write_interval as write_interval
from apps.monitors.attribution import Attribution
from apps.monitors.clusters import Clusters
from apps.monitors.heartbeats import Heartbeats
from apps.monitors.incident_details.doubts import Doubts
from apps.monitors.incident_details.evidence import Evidence
from apps.monitors.incident_details.problems import Problem
from apps.monitors.incidents import Change, ServiceCheck
from apps.monitors.maintenance import plans
from apps.monitors.models import Watcher
from apps.monitors.nodes import Sampler
from apps.targets import services
from apps.targets.models import Target
from apps.targets.node_checks import results
from apps.targets.ownership import RunGuard
from engine.inspection import Check, NodeCheck
from engine.run.monitoring.monitor import Settings
from engine.state import state_id
from engine.target import Node as EngineNode
from engine.target import Target as EngineTarget

HOLD = timedelta(seconds=45)  # for which another host leaves the monitoring to this one
SERVICES_AT_ONCE = 250  # in a transaction: SQLite has one writer at a time, and runs wait for it
WRITE_PAUSE = 0.1  # seconds between two of them, in which a waiting writer tries again
RECENT_CHANGES = 8  # of a service, with which its incident begins
_SAMPLES_AT_ONCE = 10_000  # of nodes, in a transaction
FIRST_CHECK = 1.0  # seconds for which a check stands that follows no other
MAX_STRETCH = 1.5  # intervals for which a late check stands; the rest of the time has no data
MAX_WAITING = 100_000  # checks that wait for the database


def _dependencies(keys: set[int]) -> set[int]:
    """What these services need, also through others. Checking it at once lets the first alert name the cause."""
    needed_by = services.needed_by() if keys else {}
    found: set[int] = set()
    while keys:
        keys = {needed for needed, needing in needed_by.items() if not keys.isdisjoint(needing)} - found
        found |= keys
    return found


class Recorder:
    """`take` and `take_untested` are called by the event loop, all else by one thread."""

    def __init__(self) -> None:
        self.unsettled: set[int] = set()  # services that need more checks to decide on an incident
        self.journeys = journeys.Results()
        self.evidence = Evidence(lambda text: self.journeys.details.secrets.copy(), self._permit_reading)
        self.sampler = Sampler(self._permit_reading)
        self._guard: RunGuard | None = None
        self._clusters, self._heartbeats = Clusters(), Heartbeats()
        self._beats: dict[int, list[Problem]] = {}  # the problems of heartbeats that the last check had
        self._attribution = Attribution(self.evidence.exit_of, self.evidence.pids_of)
        self._doubts = Doubts()
        self._suspects: set[int] = set()  # the dependencies of services that have just begun to fail
        self._services: dict[int, Settings] = {}
        self._changes: dict[int, tuple[Change, ...]] = {}
        self._taken: deque[tuple[int, datetime, Check, bool]] = deque()
        self._untested: deque[tuple[int, str, str]] = deque(maxlen=MAX_WAITING)
        self._waiting: deque[ServiceCheck] = deque(maxlen=MAX_WAITING)
        self._basis: object = None  # what decided last which services are checked
        self._several_sites = True
        self._every: dict[int, float] = {}
        self._planned: dict[int, tuple[datetime, float]] = {}  # the last planned check, and the interval then
        self._maintenance: dict[int, datetime] = {}  # until when
        self._seen: dict[int, list[object]] = {}  # health and leadership of each node, and failing journeys
        self._saved: set[tuple[int, datetime]] = set()  # the first check after a change is written at once
        self._changed: set[int] = set()  # services whose checks can't wait
        self._written_at: datetime | None = None
        self._holder = f"{socket.gethostname()} {state_id(settings.CHAOSBOARD_STATE)}"
        self._holds_until: datetime | None = None

    @property
    def urgent(self) -> set[int]:
        """The services that are checked each second. Read it between two calls of `exchange`."""
        now = self._heartbeats.problems
        beats = {key for key in now.keys() | self._beats.keys() if now.get(key) != self._beats.get(key)}
        return self.unsettled | self._suspects | beats | self._attribution.recovering_services(timezone.now())

    def _permit_reading(self, service: EngineTarget, node: EngineNode) -> None:
        if self._guard:
            self._guard.permit_reading(service, node)

    def take(self, target: int, check: Check, planned: bool) -> None:
        self._taken.append((target, timezone.now(), check, planned))

    def take_untested(self, target: int, node: str, why: str) -> None:
        self._untested.append((target, node, why))

    def _write_untested(self) -> None:
        """Such a node has no state. Earlier checks are stored first, and the next one at once."""
        while self._untested:
            target, node, why = self._untested.popleft()
            self._seen.pop(target, None)
            if any(check.target == target for check in self._waiting):
                self._write([target])
            results.store_untested(target, node, why)

    def exchange(self) -> dict[int, Settings] | None:
        """Stores what is due, and returns the services to check where they have changed."""
        now = timezone.now()
        self.journeys.store()
        self._maintenance |= plans.start_due(now)
        self._sort_in()
        self._write_untested()
        if self._is_due(now):
            self.write()
            self._written_at = now
        elif self._changed:
            self._write(sorted(self._changed))
        changed_at = Cast("updated_at", CharField())  # as a text, since many times take long to convert
        versions = tuple(Target.objects.order_by("pk").values_list("pk", changed_at))
        holds, others = self._hold(now), sites.others("monitor") if self._several_sites else []
        if (versions, holds, others) == self._basis:
            return None
        incidents.end_paused()
        watched = self._watched(holds, others)
        self._basis = versions, holds, others
        return watched

    def write(self) -> None:
        """Stores all checks so far."""
        self._sort_in()
        self._write(sorted({check.target for check in self._waiting}))
        self._write_samples()

    def _write_samples(self) -> None:
        waiting = self.sampler.samples
        while samples := list(islice(waiting.copy(), _SAMPLES_AT_ONCE)):
            with transaction.atomic():
                _nodes.store([sample for sample in samples if sample.target in self._every])
            for _ in samples:
                waiting.popleft()
            if len(samples) < _SAMPLES_AT_ONCE:
                break
            time.sleep(WRITE_PAUSE)

    def _write(self, keys: list[int]) -> None:
        for first in range(0, len(keys), SERVICES_AT_ONCE):
            time.sleep(WRITE_PAUSE if first else 0)
            some = set(keys[first : first + SERVICES_AT_ONCE])
            unsettled = rollup.store(check for check in self._waiting if check.target in some)
            self.unsettled = self.unsettled - some | unsettled
            self._waiting = deque((c for c in self._waiting if c.target not in some), MAX_WAITING)
            self._changed -= some
        if keys:
            self._suspects = _dependencies(self.unsettled) & self._every.keys()

    def _is_due(self, now: datetime) -> bool:
        if self._written_at is None or len(self._waiting) > MAX_WAITING * 0.8:
            return True
        return not timedelta() <= now - self._written_at < write_interval(len(self._every))

    def _sort_in(self) -> None:
        """Marks the new checks with what was going on meanwhile."""
        if self._every:
            self._attribution.refresh(timezone.now())
            self._doubts.refresh(timezone.now())
        self._refresh_heartbeats(timezone.now())
        while self._taken:
            target, at, check, planned = self._taken.popleft()
            if target not in self._every:
                continue  # it was paused or deleted in the meantime
            nodes, failing = check["nodes"], self.journeys.failing.get(target, ())
            seen: list[object] = [*((node["health"], node["leads"]) for node in nodes), len(failing)]
            seen.append(check["entry"]["health"] if "entry" in check else None)
            until, problems = self._maintenance.get(target), self._problems(target, nodes, at)
            taken = self._explained(
                ServiceCheck(
                    target,
                    at,
                    self._seconds_covered(target, at, planned=planned),
                    nodes,
                    maintenance=bool(until and at < until),
                    planned=planned,
                    journeys=failing,
                    entry=check.get("entry"),
                    journeys_time_out=self.journeys.timed_out.get(target, False),
                    changes=self._changes.get(target, ()),
                    problems=problems,
                    journeys_unproven=bool(self.journeys.unproven.get(target)),
                )
            )
            seen += [taken.run, taken.excused, *(problem.part for problem in problems)]
            if taken.role_change or target in self.unsettled or seen != self._seen.get(target):
                self._changed.add(target)
            self._seen[target] = seen
            self._waiting.append(taken)

    def _seconds_covered(self, key: int, at: datetime, *, planned: bool) -> float:
        """Returns the time since the last planned check. An edit or a restart makes it differ from the interval."""
        before = self._planned.get(key)
        if planned:
            self._planned[key] = at, self._every[key]
        if before is None or before[0] > at:  # or the clock was put back
            return FIRST_CHECK
        return min((at - before[0]).total_seconds(), MAX_STRETCH * before[1])

    def _refresh_heartbeats(self, now: datetime) -> None:
        """A job need not call while a run affects its service, or during maintenance."""
        excused = self._attribution.reached | {key for key, until in self._maintenance.items() if now < until}
        self._heartbeats.refresh(now, excused, holds=self._holds_until is not None)

    def _problems(self, key: int, nodes: Sequence[NodeCheck], at: datetime) -> list[Problem]:
        self._beats.pop(key, None)
        if beats := self._heartbeats.problems.get(key):
            self._beats[key] = beats
        return [*self._clusters.problems(key, nodes, at.timestamp()), *(beats or ())]

    def _explained(self, check: ServiceCheck) -> ServiceCheck:
        key = check.target
        self.evidence.take(check)
        if not check.changes or check.changes[-1][1] != check.states:
            self._changes[key] = (*check.changes, (check.at.timestamp(), check.states))[-RECENT_CHANGES:]
            check = replace(check, changes=self._changes[key])
        if doubt := self._doubts.explain_timeouts(check):
            check = replace(check, doubt=doubt)
        self.sampler.take(check)
        check = self._attribution.attribute_check(
            check, self._services[key][0], self.journeys.failed_at.get(key)
        )
        return replace(check, role_change=change) if (change := self._clusters.change(check)) else check

    def _watched(self, holds: bool, others: list[str]) -> dict[int, Settings]:
        """Each site checks what only it reaches. The one that `holds` checks the rest, also for sites that are off."""

        def is_ours(target: Target) -> bool:
            if holds:
                return not (target.site in others and target.local)
            return target.site == settings.CHAOSBOARD_SITE and target.local

        known = list(services.complete())
        active = [target for target in known if not target.paused]
        self._several_sites = any(target.site not in sites.here() for target in active)
        targets = [target for target in active if is_ours(target)]
        self.journeys.load(targets, known)
        self._every = {target.pk: target.look_every for target in targets}
        self._planned = {key: last for key, last in self._planned.items() if key in self._every}
        self._maintenance = {t.pk: t.maintenance_until for t in targets if t.maintenance_until}
        saved = {(target.pk, target.updated_at) for target in targets}
        self._seen = {pk: self._seen[pk] for pk, _ in saved & self._saved if pk in self._seen}
        self._saved = saved
        self._services = {target.pk: (target.to_engine(), target.look_every) for target in targets}
        self._changes = {key: changes for key, changes in self._changes.items() if key in self._services}
        self._guard = (
            RunGuard(targets[0], targets[0].name) if targets and Team._base_manager.exists() else None
        )
        self._clusters.watch(targets)
        self.sampler.watch([(key, service, every) for key, (service, every) in self._services.items()])
        self.evidence.services = [(target, self._services[target.pk][0]) for target in targets]
        return self._services

    def _hold(self, now: datetime) -> bool:
        """Whether this host is the one that monitors. It says so anew before the others would take over."""
        if self._holds_until and now < self._holds_until - HOLD / 2 <= now + HOLD:
            return True
        until = now + HOLD
        free = Q(holder=self._holder) | Q(until__lt=now) | Q(until__gt=now + 2 * HOLD)  # a clock was wrong
        held = Watcher.objects.filter(free, pk=1).update(holder=self._holder, until=until)
        if not held:
            _, held = Watcher.objects.get_or_create(pk=1, defaults={"holder": self._holder, "until": until})
        self._holds_until = until if held else None
        return bool(held)
