"""Adds exits and last log lines to incidents. It works in its own thread, so a slow driver delays no check."""

import logging
import math
import signal
import time
from collections import deque
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, field
from functools import partial

from apps.journeys.services import with_journeys
from apps.monitors.incident_details import exits
from apps.monitors.incidents import ServiceCheck
from apps.monitors.models import Incident, Status
from apps.targets.models import Target
from engine import drivers
from engine.collectors.shared.postmortem import NodeSecrets, Postmortem, reveal_secrets
from engine.drivers.docker import stops
from engine.drivers.logs import files
from engine.formats.json_object import Json
from engine.host.exits import oom_kills
from engine.host.process_tracking import host_snapshot
from engine.inspection import Health
from engine.target import Node
from engine.target import Target as EngineTarget

MAX_NODES = 200  # that are watched; each takes a file descriptor
MAX_LOGS = 5  # nodes of one incident whose logs are read
INTERVAL = 30.0  # seconds between two polls of a node whose state does not change
BUDGET = 0.1  # seconds after which a round leaves the remaining nodes to the next one
SLACK = 2.0  # seconds by which a good check may be reported after the exit
SAME_EXIT = 0.5  # seconds between the reports of the kernel and of a manager

log = logging.getLogger(__name__)


@dataclass
class _Watched:
    postmortem: Postmortem
    settings: object
    due: float = 0.0  # monotonic seconds
    up_at: float = 0.0  # epoch seconds of the last good check
    is_failing: bool = False
    is_back: bool = False
    captured: int | None = None  # the incident for which the logs were read
    first_exit: Json = field(default_factory=dict)  # since the last good check

    def poll(self) -> None:
        """Polls the node for an exit. Keeps the one that began the outage, and merges two reports of it."""
        self.postmortem.poll()
        first, latest = self.first_exit, self.postmortem.exit
        if not first or first["at"] <= self.up_at - SLACK or latest["at"] - first["at"] < SAME_EXIT:
            self.first_exit = latest


class Evidence:
    """Collects exits and logs of nodes. The evidence thread calls `collect`. The other methods never wait."""

    def __init__(
        self, obtained: Callable[[str], Iterable[str]], permit: Callable[[EngineTarget, Node], None]
    ) -> None:
        """`permit` raises Refused for another team's node."""
        self._permit = permit
        self.services: Sequence[tuple[Target, EngineTarget]] = ()
        self._loaded: object = self.services
        self._obtained = obtained
        self._nodes: dict[tuple[int, str], _Watched] = {}
        self._claims = files.Claims()
        self._failing: dict[int, bool] = {}  # by the key of a service with a watched node
        self._oom_kills: deque[int | None] = deque(maxlen=oom_kills.SAMPLES + 1)

    def take(self, check: ServiceCheck) -> None:
        """Notes which nodes a check found up or failing. A node that has changed is polled at once."""
        for node in check.nodes:
            if watched := self._nodes.get((check.target, node["name"])):
                self._failing[check.target] = check.status != Status.UP
                is_up = node["health"] == Health.UP
                if is_up:
                    watched.up_at = check.at.timestamp()
                if is_up == watched.is_failing:
                    watched.is_failing, watched.is_back, watched.due = not is_up, is_up, 0.0

    def exit_of(self, service: int, node: str) -> Json:
        """Returns the exit since the node's last good check; empty if none is known."""
        watched = self._nodes.get((service, node))
        is_recent = watched and watched.postmortem.exit.get("at", -math.inf) > watched.up_at - SLACK
        return watched.postmortem.exit if watched and is_recent else {}

    def pids_of(self, service: int, node: str) -> tuple[int, ...]:
        return watched.postmortem.pids if (watched := self._nodes.get((service, node))) else ()

    def collect(self) -> None:
        if self.services is not self._loaded:
            self._watch_nodes(self.services)
        if not self._nodes:
            return
        with host_snapshot.taken():
            if failing := [key for key, fails in self._failing.copy().items() if fails]:
                deadline = time.monotonic() + BUDGET
                for incident in Incident.objects.filter(target__in=failing, ended_at=None, hurt=False).defer(
                    "logs"
                ):
                    if self._capture(incident) and time.monotonic() > deadline:
                        break
            self._poll_due()

    def close(self) -> None:
        self._watch_nodes(())

    def _watch_nodes(self, services: Sequence[tuple[Target, EngineTarget]]) -> None:
        wanted = [
            (row, service, node)
            for row, service in services
            for node in service.nodes
            if node.control != "memory" and (node.control or service.log_files or drivers.is_local(node))
        ]
        wanted = sorted(wanted, key=lambda one: not one[2].control)[:MAX_NODES]
        documents = [one.to_dict() for one in with_journeys(s for _, s in services)] if wanted else []
        secrets, nodes = frozenset(reveal_secrets(documents)), {}
        for row, service, node in wanted:
            # A selector takes the address from a node that has ended.
            settings = (
                service.name,
                row.team_id,
                service.logs,
                node.control,
                node.control_params or node.address,
            )
            watched = self._nodes.get((row.pk, node.name))
            if watched is None or watched.settings != settings:
                check_access = partial(self._permit, service, node)
                known = NodeSecrets(obtained=self._obtained)
                watched = _Watched(Postmortem(service, node, self._claims, known, check_access), settings)
            watched.postmortem.secrets.known |= secrets
            nodes[row.pk, node.name] = watched
        for key, watched in self._nodes.items():
            if nodes.get(key) is not watched:
                watched.postmortem.close()
        self._nodes, self._loaded = nodes, services

    def _poll_due(self) -> None:
        # After an out-of-memory kill, all nodes need fresh counters, or a later SIGKILL would look like another.
        self._oom_kills.append(oom_kills.count_on_host())
        now, is_urgent = time.monotonic(), len(set(self._oom_kills)) > 1
        for watched in sorted(self._nodes.values(), key=lambda watched: watched.due):
            if time.monotonic() > now + BUDGET:
                break
            if watched.due <= now or is_urgent or watched.postmortem.has_just_ended:
                watched.due = now + INTERVAL
                if watched.is_back:
                    watched.is_back = False
                    watched.postmortem.forget_logs()
                with _log_and_ignore_errors(watched):
                    watched.poll()

    def _capture(self, incident: Incident) -> bool:
        """Stores the exits and last log lines of the incident's nodes, and returns whether it read any.

        It reads a node's logs once, and again at its exit, which may follow long after it closed its port.
        """
        key, node_exits = incident.target_id, dict(incident.exits or {})
        logs: dict[str, list[Json]] = {}
        for name in (incident.nodes or [name for service, name in self._nodes if service == key])[:MAX_LOGS]:
            watched = self._nodes.get((key, name))
            if watched is None or name in node_exits:
                continue
            if watched.captured != incident.pk or self.exit_of(key, name):
                logs[name] = []
                with _log_and_ignore_errors(watched):
                    watched.poll()
                    if self.exit_of(key, name):
                        node_exits[name] = _mark_if_stopped(watched.postmortem.node, watched.first_exit)
                    logs[name] = watched.postmortem.last_lines()
        if logs:
            earlier = incident.logs or {}  # a restarted monitor must not replace the lines from the start
            ended = {
                name
                for name in logs
                if name in node_exits and not exits.is_later_stop(incident, name, node_exits[name])
            }
            kept = {name: rows for name, rows in earlier.items() if name not in ended}
            Incident.objects.filter(pk=incident.pk).update(exits=node_exits, logs=logs | kept)
            for name in logs:
                self._nodes[key, name].captured = incident.pk
        return bool(logs)


def _mark_if_stopped(node: Node, end: Json) -> Json:
    """Returns the exit, marked as a deliberate stop if the node's manager says that it was one."""
    if end["out_of_memory"] or not stops.was_stopped(node, end["at"]):
        return end
    is_forced = end["signal"] == "SIGKILL" or end["status"] == 128 + signal.SIGKILL
    how = "was stopped, and killed when it did not exit in time" if is_forced else "was stopped"
    return {**end, "stopped": True, "how": how}


@contextmanager
def _log_and_ignore_errors(watched: _Watched) -> Iterator[None]:
    """Logs an error of one node's driver, so that it does not stop the evidence of the others."""
    try:
        yield
    except Exception as error:
        log.warning("Can't collect evidence of %s: %r", watched.postmortem.node.name, error)
