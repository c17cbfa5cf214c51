"""Puts link proxies in front of containers before the baseline, and removes them after the recovery.

Both reset the open connections of a container. At the times of a fault, that would be blamed on the service.
The ways to outgoing calls stand as long, and measure these calls.
"""

import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

from engine import undo
from engine.drivers import RemoteDriver, driver_for
from engine.errors import EngineError
from engine.experiment import Experiment, destinations
from engine.faults.links import link_faults, request_faults, standing_calls, standing_redirect
from engine.formats.json_object import Json
from engine.formats.text import display_word, join
from engine.proxy.metering.meter import as_died
from engine.run.preparation.run_long_undo import StandingRecords
from engine.run.reporter import Reporter
from engine.run.watchers.deadline_notes import DeadlineNotes
from engine.target import Node, Target, split_address
from engine.target.capabilities import Redirect, ways_of
from engine.target.destination import Destination
from engine.undo import UndoRecord

READ_INTERVAL = 0.5  # seconds between two readings of outgoing calls
LAST_READ_TIMEOUT = 5.0  # seconds
OnCalls = Callable[[str, str, list[Json]], None]  # node, destination, and the reading of each of its meters


class Redirects:
    """The standing redirects of one run. Their leases are renewed for as long as this process runs.

    `on_calls` gets what is measured of outgoing calls, from one thread for each node and destination.
    """

    def __init__(self, state: Path, run: str, report: Reporter) -> None:
        self._state = state
        self._report = report
        self._records = StandingRecords(state, run)
        self._stand = self._records.stand
        self.on_calls: OnCalls = lambda node, to, readings: None
        self.reset: list[str] = []  # the services whose connections were reset for a link proxy
        self._followers: list[threading.Thread] = []
        self._encrypted: set[str] = set()  # the destinations to which TLS was seen
        self._deadlines = DeadlineNotes(report)
        self._restoring: set[str] = set()  # ids of the records that have ended with their node
        self._over = threading.Event()

    def open(self, experiment: Experiment, target: Target, seconds: float) -> None:
        """Puts a link proxy in front of each node that a fault may hit through one, and starts to measure outgoing calls.
        `seconds` is the planned duration of the run.

        Raises EngineError where outgoing calls can't be reached.
        """
        self._target = target
        wanted: list[tuple[Node, standing_redirect.StandingRedirect, str]] = []
        calls: list[tuple[str, tuple[Node, standing_calls.StandingCalls]]] = []
        steps = destinations.bind_services(experiment).faults
        for name, service in {step.service: step.service_in(target) for step in steps}.items():
            part = replace(experiment, faults=tuple(step for step in steps if step.service == name))
            _reset_unparsed(part, service)
            wanted += [(node, fault, name) for node, fault in _needed_redirects(part, service)]
            calls += [(name, call) for call in _calls_to_measure(part, service)]
        self._open_redirects(wanted, seconds)
        with ThreadPoolExecutor(undo.MAX_PARALLEL, "calls") as pool:
            work = [
                pool.submit(self._stand, standing_calls.NAME, *call, seconds, name) for name, call in calls
            ]
        records = [future.result() for future in work]
        self.reset += [Destination.read(record.params["to"]).name for record in records if record.text]
        self._followers = [
            threading.Thread(target=self._forward_readings, args=[record, node, name], daemon=True)
            for record, (name, (node, _)) in zip(records, calls, strict=True)
        ]
        for follower in self._followers:
            follower.start()
        for text in dict.fromkeys(record.text for record in records if record.text):
            self._note("info", text)

    def _forward_readings(self, record: UndoRecord, node: Node, service: str) -> None:
        """Keeps passing the measurements of one node's outgoing calls to `on_calls` until the run is over."""
        destination, last = Destination.read(record.params["to"]), False
        to, ports = destination.name, sorted({split_address(each)[1] for each in destination.addresses})
        latest: Sequence[Json] = ()
        while not last:
            last = self._over.is_set()
            effect = undo.effect(record)
            if readings := [as_died(each) for each in latest] if effect.ended else effect.calls:
                latest = () if effect.ended else readings
                if any(reading.get("tls") for reading in readings):
                    self._encrypted.add(to)
                if any(reading.get("lacks_deadline") for reading in readings):
                    self._deadlines.suspect(service or self._target.name, to)
                self.on_calls(
                    record.node_name, to, [{**each, "service": service, "ports": ports} for each in readings]
                )
            if effect.ended:
                record = self._measure_again(record, node, service)
            self._over.wait(READ_INTERVAL)

    @property
    def is_restoring(self) -> bool:
        """Returns whether the calls of a restarted node are not measured again yet."""
        return bool(self._restoring)

    def _measure_again(self, ended: UndoRecord, node: Node, service: str) -> UndoRecord:
        """Sets up the measuring of a node's calls again, since an ephemeral container ends with the node's container."""
        self._restoring.add(ended.id)
        record, (fault, _, _) = ended, undo.parts(ended)
        while record is ended and not self._over.wait(READ_INTERVAL):
            with suppress(EngineError):  # the node is not back, or its fault is not rolled back
                undo.heal(self._state, ended.id)
                if not undo.exists(self._state, ended.id):
                    record = self._stand(standing_calls.NAME, node, fault, 0.0, service)
        self._restoring.discard(ended.id)
        return record

    def refuse_encrypted(self, experiment: Experiment) -> None:
        """Raises Refused where a fault must read requests, and the calls so far have used TLS."""
        for step in destinations.bind_services(experiment).faults:
            to = step.fault.destination
            if (
                to
                and to.name in self._encrypted
                and isinstance(fault := step.fault_with_addresses(), link_faults.LinkFault)
            ):
                fault.refuse_encrypted(step.service_in(self._target))

    def _open_redirects(
        self, wanted: list[tuple[Node, standing_redirect.StandingRedirect, str]], seconds: float
    ) -> None:
        with ThreadPoolExecutor(undo.MAX_PARALLEL, "redirect") as pool:
            work = [
                (node, name, pool.submit(self._open_redirect, node, fault, seconds, name))
                for node, fault, name in wanted
            ]
        standing = []
        for node, name, future in work:
            try:
                if future.result():
                    standing.append(node.name)
                    self.reset.append(name or self._target.name)
            except EngineError as error:
                self._note("warn", f"No link proxy for {node.name} before the baseline: {error}")
        if standing:
            self._note(
                "info",
                f"Connections to {join(standing)} use a link proxy. "
                "chaosboard resets them once before the baseline and once after the recovery.",
            )

    def _open_redirect(
        self, node: Node, fault: standing_redirect.StandingRedirect, seconds: float, service: str
    ) -> bool:
        """Sets up one node's redirect, and returns whether it stays: a remote host may find that it needs none."""
        record = self._stand(standing_redirect.NAME, node, fault, seconds, service)
        if undo.effect(record).holds is False:
            undo.heal(self._state, record.id)
            return False
        return True

    def _note(self, level: str, text: str) -> None:
        self._report.emit("note", level=level, text=text)

    def close(self) -> None:
        """Removes all proxies. What can't be removed keeps its record for the warden. It can be called twice."""
        self._over.set()
        end = time.monotonic() + LAST_READ_TIMEOUT
        while self._followers:
            self._followers.pop().join(max(0.0, end - time.monotonic()))
        self._records.release()
        with ThreadPoolExecutor(undo.MAX_PARALLEL, "redirect") as pool:
            for healed in pool.map(lambda record: undo.heal(self._state, record.id), self._records.take()):
                if healed and healed.state != "clean":
                    self._note("error", f"{display_word(healed.state)}: {healed.record.line}: {healed.text}")


def _reset_unparsed(experiment: Experiment, target: Target) -> None:
    for fault in (
        step.fault for step in experiment.faults if isinstance(step.fault, request_faults.RequestFault)
    ):
        for node in fault.candidates(target):
            name, driver = driver_for(node, fault.required())
            if name == "link":
                cast("Any", driver).reset_unparsed(node)


def _calls_to_measure(
    experiment: Experiment, target: Target
) -> list[tuple[Node, standing_calls.StandingCalls]]:
    """Returns an entry for each node and destination, with all that the faults will do to these calls."""
    hows: dict[tuple[str, str], Json] = {}  # by node and destination
    named: dict[str, str] = {}  # the destinations with their addresses
    for i, step in enumerate(experiment.faults):
        if (
            isinstance(fault := step.fault_with_addresses(), link_faults.LinkFault)
            and (to := fault.destination)
            and not fault.takes_over
        ):
            named[to.name] = to.text()
            for node in fault.candidates(target):
                hows.setdefault((node.name, to.name), {})[str(i)] = fault.how()
    return [
        (target.node(node), standing_calls.StandingCalls(to=named[to], hows=all))
        for (node, to), all in hows.items()
    ]


def _needed_redirects(
    experiment: Experiment, target: Target
) -> list[tuple[Node, standing_redirect.StandingRedirect]]:
    wanted = []
    steps = [step for step in experiment.faults if (Redirect,) in ways_of(step.fault.required())]
    hit = [(step, {node.name for node in step.fault.candidates(target)}) for step in steps]
    for node in target.nodes:
        drivers = {
            step.kind: driver_for(node, step.fault.required())[1] for step, names in hit if node.name in names
        }
        fault = standing_redirect.StandingRedirect(
            kinds=[kind for kind, driver in drivers.items() if driver.offers(Redirect)]
        )
        remote = any(isinstance(drivers[kind], RemoteDriver) for kind in fault.kinds)
        if remote or fault.is_needed(node):
            wanted.append((node, fault))
    return wanted
