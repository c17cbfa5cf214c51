"""Moves the nodes whose disks may fail onto their own disks before the baseline, and back after the recovery."""

import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from engine import inspection, undo
from engine.drivers import RemoteDriver, driver_for
from engine.errors import EngineError
from engine.experiment import Experiment, destinations
from engine.faults import Fault, other_nodes, own_disks
from engine.faults.own_disks import survey
from engine.formats.text import join
from engine.inspection import checks
from engine.run.preparation.run_long_undo import StandingRecords
from engine.run.preparation.whole_cluster import POLL_INTERVAL, Roles, remedy_for_detached
from engine.run.reporter import Reporter
from engine.target import Node, Target
from engine.undo import UndoRecord

REJOIN_TIMEOUT = 60.0  # seconds for a cluster to be whole again after a node's restart
TURN = 20.0  # seconds between the restarts of two hosts that have lost the run


class DiskMover:
    """Injects and rolls back a `MoveToDisks` for each node of a run that needs one."""

    def __init__(self, state: Path, run: str, report: Reporter) -> None:
        self._state, self._report = state, report
        self._records = StandingRecords(state, run)
        self._moved: list[tuple[Target, Roles, dict[str, UndoRecord]]] = []  # the records by their nodes
        self.restarted: list[str] = []  # the services whose callers have lost their connections

    def open(
        self, experiment: Experiment, target: Target, seconds: float, settle: Callable[[Target], None]
    ) -> None:
        """Moves the nodes onto their own disks, one at a time and the leader last. `settle` waits for a service."""
        services: dict[str, Target] = {}
        wanted: dict[tuple[str, str], Fault] = {}  # by the service, empty for the target, and the node
        for step in destinations.bind_services(experiment).faults:
            service = services[step.service] = step.service_in(target)
            for node in step.fault.candidates(service):
                if fault := step.fault.beneath(node, wanted.get((step.service, node.name))):
                    wanted[step.service, node.name] = fault
        for (name, node_name), fault in wanted.items():  # any refusal comes before the first restart
            node = services[name].node(node_name)
            if not isinstance(driver := driver_for(node, fault.required())[1], RemoteDriver):
                undo.capture(fault, driver, node, other_nodes(services[name], [node_name]))
        for name, service in services.items():
            if not (nodes := [node for own, node in wanted if own == name]):
                continue
            text = f"Restarting {join(nodes)} on a copy of the data, which returns after the recovery"
            activity = "Restarting the nodes on a copy of their data"
            self._report.emit("note", level="info", text=text, service=service.name, activity=activity)
            self._report.log.flush()
            self.restarted.append(service.name)
            whole, records = Roles.of(checks.ask_nodes(service)), dict[str, UndoRecord]()
            self._moved.append((service, whole, records))
            for node in _followers_first(service, nodes):
                fault, peers = wanted[name, node.name], other_nodes(service, [node.name])
                if isinstance(fault, own_disks.MoveToDisks) and survey.host_of(node):
                    fault = replace(fault, delay=TURN * len(records))
                records[node.name] = self._records.stand(own_disks.NAME, node, fault, seconds, name, peers)
                _wait_until_whole(service, whole, settle)

    def close(self) -> None:
        """Moves the nodes back to their own directories, the followers first. It can be called twice."""
        left = {record.id: record for record in self._records.take()}
        try:
            while self._moved:
                service, whole, records = self._moved.pop(0)
                for node in _followers_first(service, list(records)):
                    was_whole = Roles.of(checks.ask_nodes(service)).match(whole)
                    self._move_back(left.pop(records[node.name].id))
                    with suppress(EngineError):  # the files return all the same
                        if was_whole:
                            _wait_until_whole(service, whole, lambda service: None)
            for record in left.values():  # its move has failed
                self._move_back(record)
        finally:
            self._records.release()

    def _move_back(self, record: UndoRecord) -> None:
        text, activity = (
            f"Moving {record.node_name} back",
            "Restarting the nodes in their own directories",
        )
        self._report.emit("note", level="info", text=text, activity=activity)
        self._report.log.flush()
        undo.heal_and_wait(self._state, record.id)
        now = undo.record_of(self._state, record.id) or record  # the warden may have been quicker
        is_back = now.state == "clean"
        if is_back:
            text = f"{now.node_name} runs in its own directory again"
        elif now.state == "unverified" and undo.is_remote(now):  # its host may have moved it back by itself
            text = f"Rollback unverified: {now.node_name} may not be back in its own directory: {now.text}"
        else:
            text = f"Rollback failed: {now.node_name} is not back in its own directory: {now.text}"
        self._report.emit("note", level="info" if is_back else "error", text=text, moved_back=is_back)


def _followers_first(service: Target, names: Sequence[str]) -> Iterator[Node]:
    """Yields the nodes with the leader last. It asks for the leader before each, since a restart may change it."""
    left = list(names)
    while left:
        leader = None
        with suppress(EngineError):
            leader = inspection.leader(service) if len(left) > 1 else None
        left.sort(key=lambda name: name == leader)
        yield service.node(left.pop(0))


def _wait_until_whole(service: Target, whole: Roles, settle: Callable[[Target], None]) -> None:
    """Raises EngineError unless the nodes of a cluster get as many leaders and followers as before."""
    settle(service)
    end = time.monotonic() + REJOIN_TIMEOUT
    while len(service.nodes) > 1 and not (roles := Roles.of(checks.ask_nodes(service))).match(whole):
        if time.monotonic() > end:
            raise EngineError(
                f"{service.name} has {roles.describe_change(whole)} before a node's restart.",
                remedy_for_detached(service, checks.ask_nodes(service)),
            )
        time.sleep(POLL_INTERVAL)  # a starting node needs time between two checks
        settle(service)
