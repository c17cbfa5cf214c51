"""The prober process: checks every node on an absolute schedule, however long the answers take.

    python -m engine.run.child_processes.prober     (its spec is the first line of its standard input)

It writes samples.bin with its strings, leaders.jsonl, stalls.jsonl, sampled.jsonl, untested.jsonl and
blind-spots.jsonl into the spec's directory, says `ready` after the first answers and `done` at the end. `stop` ends it
after the open checks; the end of its input ends it at once.

Checks are due at random moments in the first part of each interval. At equal distances they would always
get the same turn of a balancer, and the other clients the others.
"""

import asyncio
import os
import sys
from collections.abc import Callable
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Any

import orjson

from engine.errors import EngineError
from engine.parameters import build
from engine.probes import REGISTRY, Probe
from engine.probes.checks import node_checks
from engine.records.samples import AT_ENTRY, SAMPLED_FILE, Writer
from engine.run.child_processes import untested_checks
from engine.run.child_processes.check_brakes import brake_for
from engine.run.child_processes.lane import Lane, Sink
from engine.run.child_processes.observer_specs import ProberSpec
from engine.run.child_processes.parent_pipe import ParentPipe, tell_parent
from engine.run.child_processes.ticker import LEAD_IN_NS, Ticker
from engine.run.watchers.balance_watch import INTERVAL as BALANCE_INTERVAL
from engine.run.watchers.balance_watch import BalanceWatch
from engine.run.watchers.leader_watch import LeaderWatch
from engine.runtime import in_run
from engine.runtime.clock import NS, hurry, now_ns
from engine.runtime.deadlines import Deadlines
from engine.runtime.garbage import keep_pauses_short
from engine.target import Node, Target, TargetDocument, normalize_address
from engine.target.clients import refuse_forbidden
from engine.wire.silence import write_blind_spot

FLUSH_INTERVAL = 0.05  # seconds, at most
JITTER = 0.25  # part of an interval
MAX_STALL = 0.25  # seconds without running, after which the checks of that time say more of this machine than of the node
MIN_STALL = 0.02  # seconds


class Prober:
    """All probes at all nodes, made from a spec inside a running loop; raises BadInput if the spec is wrong."""

    def __init__(self, spec: ProberSpec) -> None:
        self.target = Target.from_dict(spec["target"])
        services = {"": self.target} | {t.name: t for t in map(Target.from_dict, spec.get("watched", []))}
        refuse_forbidden(node for service in services.values() for node in service.nodes_and_entry)
        self._services = {service.name: service for service in services.values()}
        self._places: list[
            tuple[Lane, Probe, str, int]
        ] = []  # each lane with the service and the node that it asks
        directory = Path(spec["directory"])
        self.writer = Writer(directory / "samples.bin")
        self._sink = untested_checks.Sink(self.writer, directory)
        self.lanes: list[Lane] = []
        self._is_paused = False
        self.tickers: list[Ticker] = []
        self.watch: LeaderWatch | None = None
        self.balance: BalanceWatch | None = None
        self._stalls = (directory / "stalls.jsonl").open("ab", buffering=0)
        self._sampled_file = directory / SAMPLED_FILE
        self._sampled: dict[Lane, int] = {}
        # A stall that is a little shorter than the timeout of a check also makes it late.
        shortest = min([MAX_STALL, *(0.9 * float(row["timeout"]) for row in spec["probes"])])
        self.max_stall = max(shortest, MIN_STALL)  # seconds
        self._schedules: list[tuple[Callable[[int], None], int, float]] = []  # (tick, ns between two, jitter)
        for i, row in enumerate(spec["probes"]):
            probe = build(REGISTRY.get(row["kind"], f"probes.{i}"), row["params"], f"probes.{i}.params")
            deadlines = Deadlines(float(row["timeout"]))
            service = services[row.get("service", "")]
            nodes = service.nodes
            sink = self._sink if probe.per_node else _ForAllNodes(self._sink, len(nodes))
            note = partial(write_blind_spot, directory, row.get("name", ""))
            brake = partial(brake_for, probe, float(row["every"]), float(row["timeout"]), note)
            lanes = [
                Lane(
                    _open_session(probe, self._as_checked(node, service), deadlines),
                    sink,
                    i,
                    n,
                    deadlines,
                    brake(),
                )
                for n, node in enumerate(nodes if probe.per_node else nodes[:1])
            ]
            self._places += [(lane, probe, service.name, n) for n, lane in enumerate(lanes)]
            if row.get("entry") and (entry := service.entry_node):
                lanes.append(
                    Lane(_open_session(probe, entry, deadlines), sink, i, AT_ENTRY, deadlines, brake())
                )
            self.lanes += lanes
            self._schedules.append(
                (partial(self._start_checks, lanes), round(float(row["every"]) * NS), JITTER)
            )
        if leader := spec.get("leader"):
            probe = build(REGISTRY.get(leader["kind"], "leader.kind"), {}, "leader")
            self.watch = LeaderWatch(probe, self.target, directory / "leaders.jsonl")
            if leader.get("awaits_options"):
                self.watch.pause()
            self._schedules.append((self.watch.tick, round(float(leader["every"]) * NS), 0.0))

        balancers = {name: s.connection for name, s in services.items() if s.connection.statistics}
        if balancers:
            self.balance = BalanceWatch(balancers, directory / "balance.jsonl")
            self._schedules.append((self.balance.tick, round(BALANCE_INTERVAL * NS), 0.0))

    def _as_checked(self, node: Node, service: Target) -> Node:
        """Returns the node to check. A balancer at the target's entry address gets that entry's name.

        Its checks then drop their connections to a former leader, as those of the entry do.
        """
        entry = self.target.entry_node
        is_balancer = (
            entry
            and service is not self.target
            and normalize_address(node.address) == normalize_address(entry.address)
        )
        return replace(node, name=entry.name) if entry and is_balancer else node

    def _start_checks(self, lanes: list[Lane], scheduled: int) -> None:
        """Starts a check on each lane, unless checks are paused or this process stalled past their time."""
        is_stale = now_ns() - scheduled > self.max_stall * NS
        for lane in () if self._is_paused or is_stale else lanes:
            lane.fire(scheduled)

    def handle(self, message: Any) -> None:
        """Carries out a message of the parent, such as a pause, a change of faults, or nodes that have moved."""
        if "paused" in message:
            self._is_paused = message["paused"]
        elif "check_now" in message:
            self._start_checks(self.lanes, now_ns())
        elif "faults_changed" in message:
            for lane in self.lanes:
                lane.brake.ease()
            if self.watch:
                self.watch.ease()
        elif "leader_options" in message:
            if self.watch:
                self.watch.begin(self._services[self.target.name], message["leader_options"])
        elif "watch_leader" in message:
            if self.watch:
                self.watch.pause()
        else:
            self.follow(message)

    def follow(self, document: TargetDocument) -> None:
        """Checks the nodes of a service at their new addresses from now on."""
        service = Target.from_dict(document)
        before, self._services[service.name] = self._services[service.name], service
        moved = {n for n, node in enumerate(service.nodes) if node.key != before.nodes[n].key}
        for lane, probe, name, n in self._places:
            if name == service.name and n in moved:
                session = _open_session(probe, service.nodes[n], lane.deadlines)
                session.worked = True  # at its former address
                lane.move(session)
        if self.watch and service.name == self.target.name:
            self.watch.follow(service, moved)

    def start(self) -> None:
        first = now_ns() + LEAD_IN_NS
        self.tickers = [Ticker(first, every, tick, jitter) for tick, every, jitter in self._schedules]

    async def run(self, ending: "asyncio.Future[Any]") -> None:
        """Checks until `ending`: "stop" waits for the open checks, "eof" does not."""
        self.start()
        ready, woke = False, now_ns()
        while not ending.done():
            await asyncio.wait([ending], timeout=min(FLUSH_INTERVAL, self.max_stall / 4))
            woke = self._leave_out_stall(woke)
            self.writer.flush(self._all_answered_before())
            self._note_sampled()
            if not ready and all(lane.answered for lane in self.lanes):
                ready = True
                tell_parent("ready")
        for ticker in self.tickers:
            ticker.stop()
        while ending.result() == "stop" and any(lane.oldest_open() is not None for lane in self.lanes):
            await asyncio.sleep(0.005)
            woke = self._leave_out_stall(woke)
        self.writer.close()
        self._sink.close()
        self._stalls.close()
        for watch in (self.watch, self.balance):
            if watch:
                watch.close()

    def _note_sampled(self) -> None:
        """Records each new time at which a probe of a whole service took its sample."""
        for lane, probe, _, _ in self._places:
            at = None if probe.per_node else lane.session.sampled_at()
            if at is not None and at != self._sampled.get(lane):
                self._sampled[lane] = at
                with self._sampled_file.open("ab") as file:
                    file.write(orjson.dumps({"probe": lane.probe, "at": at}) + b"\n")

    def _all_answered_before(self) -> int:
        """Returns the time in monotonic ns before which every check that was due has been answered."""
        open_since = [due for lane in self.lanes if (due := lane.oldest_open()) is not None]
        return min([*open_since, *(ticker.next for ticker in self.tickers)])

    def _leave_out_stall(self, since: int) -> int:
        """Drops the open checks and records a stall if `since` is too long ago. Returns the time in monotonic ns."""
        until = now_ns()
        if until - since > self.max_stall * NS:
            self.writer.forget(since)
            for lane in self.lanes:
                lane.blind_until = until
            self._stalls.write(orjson.dumps({"from": since, "to": until}) + b"\n")
        return until


@dataclass(frozen=True)
class _ForAllNodes:
    """Records one check of a whole service for each of its nodes."""

    sink: Sink
    nodes: int

    def add(self, scheduled: int, latency: int, probe: int, node: int, status: int, error: str = "") -> None:
        for each in range(self.nodes):
            self.sink.add(scheduled, latency, probe, each, status, error)


def _open_session(probe: Probe, node: Node, deadlines: Deadlines) -> node_checks.CheckedSession:
    session = node_checks.CheckedSession(probe, node, deadlines.timeout_ns / NS, in_run=True)
    session.open()  # now, so that the first check does not include the time for it
    return session


async def main(pipe: ParentPipe, spec: ProberSpec) -> None:
    prober = Prober(spec)
    hurry()  # only now: loading the libraries of the probes must not hold up the services
    keep_pauses_short()
    await prober.run(pipe.ending(prober.handle))
    tell_parent("done")
    sys.stdout.flush()
    os._exit(0)  # whatever is still open belongs to nodes that do not answer


if __name__ == "__main__":
    import uvloop

    try:
        pipe = ParentPipe()
        with in_run.mark_running():
            uvloop.run(main(pipe, pipe.read_spec()))
    except EngineError as error:
        sys.exit(f"prober: {error}")
