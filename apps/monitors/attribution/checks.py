"""Attributes each failure of a check. The parts of a service are its nodes, its entry address, its journeys and its problems."""

from collections.abc import Callable
from dataclasses import replace
from datetime import datetime, timedelta

from apps.monitors.attribution.reach import Injected, Pids, Reach, current_faults, reach_of
from apps.monitors.incidents import ServiceCheck
from apps.monitors.models import ENTRY, JOURNEYS, Incident, State
from apps.targets.models import Node
from engine.formats.json_object import Json
from engine.target import Target

GRACE = timedelta(seconds=15)  # after a run, in which a service may still recover
LATE = timedelta(seconds=3)  # after a run, in which checks from its time still arrive
SETTLED = timedelta(seconds=2)  # that a failure stays unexplained, after which no later fault explains it
STOPS = ("SIGKILL", "SIGTERM", "SIGINT", 130, 137, 143)  # how a process ends that was told to
SUPERVISED = ("kubernetes", "pod", "systemd")  # these stop a node whose health check or dependency fails
SERVERS = ("http", "grpc")  # unlike a worker, they don't exit with status 0 by themselves


class Attribution:
    def __init__(self, exit_of: Callable[[int, str], Json], pids_of: Pids) -> None:
        self._exit_of, self._pids_of = exit_of, pids_of
        self._faults: list[Injected] | None = None
        self._current: dict[int, Reach] = {}
        self._past: dict[int, tuple[Reach, datetime]] = {}  # with the end of the run
        self._real: dict[int, set[str]] = {}  # parts that have failed since a time without a fault
        self._foreign: dict[
            int, dict[str, tuple[datetime, datetime]]
        ] = {}  # first and last such check of a part

    def refresh(self, now: datetime) -> None:
        """Reads the active faults, and updates which services each run can affect."""
        if self._faults is None:
            self._load_open_incidents(now)
        if (faults := current_faults()) != self._faults:
            past = self._past | {key: (reach, now) for key, reach in self._current.items()}
            self._current, self._faults = reach_of(faults, self._pids_of), faults
            self._past = {key: ended for key, ended in past.items() if key not in self._current}

    def recovering_services(self, now: datetime) -> set[int]:
        """Returns the services whose run has just ended. They need checks now, whatever their interval."""
        return {key for key, (_, end) in self._past.items() if end <= now < end + GRACE + LATE}

    @property
    def reached(self) -> set[int]:
        """The services that a run can affect now."""
        return set(self._current)

    def attribute_check(
        self, check: ServiceCheck, service: Target, last_pass: datetime | None
    ) -> ServiceCheck:
        """Returns the check with the run that explains its failures, or with the parts that a run excuses.

        `last_pass` is when a journey last failed, which may be long before the check.
        """
        key = check.target
        failed = {part: state for part, state in check.states.items() if state not in (State.UP, State.SLOW)}
        real = self._real.pop(key, set()) & failed.keys()
        earlier = self._foreign.pop(key, {})
        reach, end = (self._current[key], None) if key in self._current else self._past.get(key, (None, None))
        if end:
            if abs(check.at - end) > GRACE:
                is_stale = last_pass and last_pass <= end + GRACE
                real |= failed.keys() - ({JOURNEYS} if is_stale else set())
            if real == failed.keys() and abs(check.at - end) > LATE:
                reach = None
                del self._past[key]
        if reach is None:
            self._real[key] = set(failed)
            return check
        self._real[key] = real
        settled = {part for part, (first, last) in earlier.items() if last - first >= SETTLED}
        foreign = {
            part
            for part, state in failed.items()
            if part in settled or self._is_unexplained_by_run(check, service, part, state, reach, end)
        }
        self._foreign[key] = {
            part: (earlier[part][0] if part in earlier else check.at, check.at) for part in foreign
        }
        if real or foreign:
            excused = frozenset(failed.keys() - real - foreign)
            return replace(check, excused=excused, is_unrelated=bool(foreign - real))
        return replace(check, run=reach.run)

    def _is_unexplained_by_run(
        self,
        check: ServiceCheck,
        service: Target,
        part: str,
        state: State,
        reach: Reach,
        end: datetime | None,
    ) -> bool:
        """Returns whether the run can't have caused this node's failure, as when something else stopped the node."""
        if all(node.name != part for node in service.nodes):
            return False
        if reach.only_clients:
            return True
        exit = self._exit_of(check.target, part)
        if part in reach.nodes and not (end and exit and exit["at"] > end.timestamp()):
            return False
        code = exit.get("signal") or exit.get("status")
        # After a fault on one node of a cluster, a manager may restart another one to demote it.
        may_stop = reach.is_indirect or any("role" in node for node in check.nodes)
        if code is None:  # a selector may have found a replacement that is still starting
            return state == State.DOWN and not (may_stop or service.selector)
        if exit["out_of_memory"] or (
            reach.is_indirect and any(n.control in SUPERVISED for n in service.nodes)
        ):
            return False
        return code in STOPS or (code == 0 and (service.kind in SERVERS or not may_stop))

    def _load_open_incidents(self, now: datetime) -> None:
        """Restores the causes of the open incidents after a restart of the monitor."""
        ongoing = Incident.objects.filter(ended_at=None)
        for key, is_of_run, run, nodes, problems in ongoing.values_list(
            "target", "hurt", "run", "nodes", "problems"
        ):
            if is_of_run and run:
                self._past[key] = Reach(run, set(nodes or ()), is_indirect=True), now
            elif nodes is None:  # of an earlier release
                self._real[key] = {
                    ENTRY,
                    JOURNEYS,
                    *Node.objects.filter(target=key, up=False).values_list("name", flat=True),
                }
            else:
                self._real[key] = {*(nodes or (ENTRY, JOURNEYS)), *(problems or ())}
