"""Monitoring: one event loop checks any number of services, each at its own interval, however long the answers take."""

import asyncio
import heapq
import math
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from functools import cache
from itertools import count

from engine import drivers
from engine.errors import EngineError
from engine.inspection import Check, Health, NodeCheck, leader_of, probe_for
from engine.inspection.checks import TIMEOUT as TIMEOUT
from engine.inspection.checks import health_of
from engine.probes import ODD_ANSWER, Leads, Probe, Reading, Session, View
from engine.probes.checks import node_checks
from engine.records.samples import Status
from engine.run.child_processes.check_brakes import brake_for
from engine.run.child_processes.lane import Lane
from engine.run.monitoring._node_roles import Roles
from engine.runtime.clock import NS, now_ns
from engine.runtime.deadlines import Deadlines
from engine.target import Node, Target
from engine.wire import WireError, diagnosis
from engine.wire.http import is_canceled

TICK = (
    0.02  # seconds between two wake-ups; a process that wakes for each check takes twice the processor time
)
MAX_IDLE = (
    60.0  # seconds for which a connection is kept; firewalls forget it after some minutes, and say nothing
)
MAX_STALL = 0.5  # seconds without running, after which a timeout says more of this machine than of the node
MAX_OPEN = 4  # checks of one service beyond those within its timeout; the oldest then ended long ago
MIN_DISTANCE = 0.9  # seconds between the last check of a service and one in between
STARTS_PER_SECOND = 500  # of new services, so that thousands are not all due at once
AT_REPLICA = "it points to a replica, which accepts no writes"

Report = Callable[[int, Check, bool], None]
Untested = Callable[[int, str, str], None]  # the key of a service, a node, and why it could not be checked
Settings = tuple[Target, float]  # a service, and the seconds between two checks


class Monitor:
    """Checks services inside a running loop.

    `report` takes the key of a service, the check of all its nodes, and whether it was planned or one in between.
    If a node can't be checked, `untested` is called instead.
    """

    def __init__(self, report: Report, untested: Untested = lambda key, node, why: None) -> None:
        self._report, self._untested = report, untested
        self._services: dict[int, _Service] = {}
        self._due: list[tuple[int, int, _Service]] = []  # a heap: when (monotonic ns), a number, the service
        self._numbers = count()
        self._deadlines = cache(Deadlines)  # one timer for all services with the same timeout
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None

    def watch(self, services: Mapping[int, Settings]) -> None:
        """Checks these services from now on, by their keys, and no others. Unchanged ones keep their connections."""
        for key, service in list(self._services.items()):
            if services.get(key) != service.settings:
                service.close()
                del self._services[key]
        now = now_ns()
        new = [key for key in services if key not in self._services]
        for i, key in enumerate(new):
            deadlines = self._deadlines(services[key][0].connection.timeout or TIMEOUT)
            self._services[key] = service = _Service(
                key, services[key], self._report, self._untested, deadlines
            )
            heapq.heappush(self._due, (now + i * NS // STARTS_PER_SECOND, next(self._numbers), service))
        self._check_due()

    def check_again(self, keys: Iterable[int]) -> None:
        """Checks these services once more now, unless their last check has just begun."""
        now = now_ns()
        for key in keys:
            if (service := self._services.get(key)) and now - service.checked_at > MIN_DISTANCE * NS:
                service.check(now, planned=False)

    def _check_due(self) -> None:
        """Starts the checks that are due. Missed ones are not made up for."""
        now = now_ns()
        while self._due and self._due[0][0] <= now:
            due, _, service = heapq.heappop(self._due)
            if not service.closed:
                service.check(now)
                intervals = 1 + (now - due) // service.every
                heapq.heappush(self._due, (due + intervals * service.every, next(self._numbers), service))
        if self._timer:
            self._timer.cancel()
        if self._due:
            wait = max((self._due[0][0] - now) / NS, TICK)
            self._timer = self._loop.call_later(wait, self._check_due)

    def close(self) -> None:
        self.watch({})


class _Service:
    """One service with a lane to each node; the sink of its lanes."""

    def __init__(
        self, key: int, settings: Settings, report: Report, untested: Untested, deadlines: Deadlines
    ) -> None:
        self.key = key
        self.settings = settings
        self._report, self._untested = report, untested
        self._target, interval = settings
        self.every = round(interval * NS)
        self.closed = False
        probe = probe_for(self._target.checked_as)
        self._timeout = timeout = deadlines.timeout_ns / NS
        self._max_open = MAX_OPEN + math.ceil(timeout / MIN_DISTANCE + timeout / interval)
        self._checked = self._target.nodes_and_entry
        self._sessions = [_NodeSession(probe, node, timeout, interval <= MAX_IDLE) for node in self._checked]
        self._lanes = [
            Lane(session, self, 0, i, deadlines, brake_for(probe, interval, timeout))
            for i, session in enumerate(self._sessions)
        ]
        self._open: dict[int, list[NodeCheck | None]] = {}  # by when the check began
        self._unplanned: set[int] = set()
        self.checked_at = 0  # monotonic ns
        self._views: list[View | None] = []
        self._leader: str | None = None
        self._may_be_cluster = probe._has_lasting_leader and len(self._target.nodes) > 1
        self._roles: Roles | None = None  # from the first answer about a leader on
        self._entry_needs_leader = probe._entry_needs_leader
        self._leader_at_entry: str | None = None  # the node to which the entry address last led as the leader

    def check(self, now: int, planned: bool = True) -> None:
        if len(self._open) >= self._max_open:
            del self._open[next(iter(self._open))]
        self.checked_at = now
        self._unplanned.intersection_update(self._open)
        if not planned:
            self._unplanned.add(now)
        self._open[now] = [None] * len(self._lanes)
        for lane in self._lanes:
            lane.fire(now)

    def add(self, scheduled: int, latency: int, probe: int, node: int, status: int, error: str = "") -> None:
        """Takes the result of one node's check, and reports the whole service once all its nodes have answered."""
        nodes = self._open.get(scheduled)
        if nodes is None:
            return
        is_late = latency > (self._timeout + MAX_STALL) * NS
        if is_late and status in (Status.TIMEOUT, Status.OVERLOAD, Status.UNTESTED):
            del self._open[scheduled]  # this process did not run meanwhile
            return
        if status == Status.UNTESTED:
            del self._open[scheduled]
            self._untested(self.key, self._checked[node].name, error)
            return
        session, health = self._sessions[node], health_of(Status(status))
        took = session.took if health is Health.UP else None
        if took is None:
            session.view = None
        nodes[node] = {
            "name": self._checked[node].name,
            "health": health,
            "answer": diagnosis(error).summary if took is None else "",
            "leads": None,
            "took": took,
            "timed_out": status in (Status.TIMEOUT, Status.OVERLOAD),
        }
        if None not in nodes:
            del self._open[scheduled]
            answers = [check for check in nodes if check]
            whole: Check = {"nodes": self._add_roles(answers[: len(self._target.nodes)])}
            if self._target.entry:
                whole["entry"] = self._entry_for_writers(answers[-1])
            self._report(self.key, whole, scheduled not in self._unplanned)

    def _entry_for_writers(self, entry: NodeCheck) -> NodeCheck:
        """Returns the entry address's check, marked as failing if a failover left it pointing at a replica."""
        view = self._sessions[-1].view
        if not self._entry_needs_leader or view is None:
            return entry
        if view.leader == view.me:
            self._leader_at_entry = self._leader or self._leader_at_entry
        elif self._leader_at_entry in (None, self._leader):
            self._leader_at_entry = None
        else:
            return {**entry, "health": Health.FAILING, "answer": AT_REPLICA, "took": None}
        return entry

    def _add_roles(self, nodes: list[NodeCheck]) -> list[NodeCheck]:
        views = [session.view for session in self._sessions[: len(nodes)]]
        if self._roles is None and self._may_be_cluster and any(views):
            self._roles = Roles(self._target)
        if self._roles:
            nodes = self._roles.with_roles(nodes, views, now_ns() / NS)
        if not any(views):
            return nodes
        if views != self._views:
            self._views, self._leader = views, leader_of(self._target, views)
        return [{**node, "leads": node["name"] == self._leader} for node in nodes]

    def close(self) -> None:
        self.closed = True
        for lane in self._lanes:
            lane.close()
        for session in self._sessions:
            session.end()


class _NodeSession(Session):
    """Checks a node and, where the system has a leader, asks for it. It keeps its connections if `keep`.

    A server that would wait for an idle connection at its shutdown gets a new connection for each check.
    """

    def __init__(self, probe: Probe, node: Node, timeout: float, keep: bool) -> None:
        self._session = node_checks.CheckedSession(probe, node, timeout)
        self._node = node
        self._timeout = timeout
        self._keep = keep and not probe._delays_shutdown
        self._connects_first = probe._delays_shutdown
        self._open = 0  # checks
        self.took: float | None = None  # seconds until the last answer
        self.view: View | None = None

    async def look(self) -> Reading:
        self._open += 1
        try:
            return await self._ask()
        finally:
            self._open -= 1
            if not self._keep and not self._open:
                await self._session.close()

    async def _ask(self) -> Reading:
        """Checks the node, and notes its response time and its view of the leader. Retries a closed connection."""
        start = now_ns()
        reading = await self._session.look()
        if (
            reading.why is Status.CONNECTION
            and not reading.ok
            and not is_canceled()
            and now_ns() - start < min(NS, self._timeout * NS / 2)
        ):
            await self._reopen_link()
            reading = await self._session.look()  # the server may just have closed the kept connection
        asked = start
        if reading.ok and self._connects_first:  # the response time leaves out the login
            asked = now_ns()
            reading = await self._session.look()
        took = (reading.took or now_ns() - asked) / NS
        if reading.ok and isinstance(own := self._session.session, Leads):
            self.view = await _ask_for_view(own, self._timeout * 0.9 - (now_ns() - start) / NS)
        self.took = took
        return reading

    def explain(self, reading: Reading) -> Reading:
        return self._session.explain(reading)

    async def _reopen_link(self) -> None:
        """Opens a link that the link proxy lost when it or the host restarted."""
        if self._node.upstream:
            with suppress(EngineError):
                await asyncio.to_thread(drivers.REGISTRY.get("link")().prepare, self._node)

    async def close(self) -> None:
        await self._session.close()

    def end(self) -> None:
        """Closes the connections soon, without waiting."""
        closing = asyncio.get_running_loop().create_task(self.close())
        _closing.add(closing)
        closing.add_done_callback(_closing.discard)


_closing: set[asyncio.Task[None]] = set()  # the loop itself keeps no reference to its tasks


async def _ask_for_view(session: Leads, timeout: float) -> View | None:
    try:
        async with asyncio.timeout(timeout):
            return await session.view()
    except (WireError, TimeoutError, *ODD_ANSWER):  # some tell it only on another port, or to other users
        return None
