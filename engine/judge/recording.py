"""Reads the files that a run has left in its directory."""

from collections.abc import Iterable
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import NamedTuple

import numpy as np

from engine.experiment import Experiment, SteadyState, journeys
from engine.experiment.journeys import JourneyState
from engine.faults import FaultTrait
from engine.formats.json_object import Json
from engine.history import History, in_run
from engine.history import read as read_history
from engine.journeys import recorded
from engine.judge import _client_calls
from engine.judge.availability.node_recovery import Lane, lanes
from engine.judge.availability.readings import Readings, node_readings, operation_readings, readings
from engine.judge.availability.recovery import in_time
from engine.judge.availability.workload_flow import Flow, Usual, flows, usual_flows
from engine.judge.fault_effects.traffic import OPERATIONS
from engine.judge.node_states import fault_ends
from engine.judge.result import Fault, Gap, Phase, Versions
from engine.judge.result_parts import setting_result
from engine.records import samples
from engine.records.events import Event, read
from engine.records.samples import Samples
from engine.state import read as read_json
from engine.target import Target

Window = tuple[int, int | None]  # injected, healed: monotonic ns
Instrument = SteadyState | JourneyState
REQUESTS_WITHOUT_CALLS = "requests-without-calls.json"  # in the directory of a run
MAX_LAST_WORDS = 0.5  # seconds in which a node may still answer after the signal, on a busy host
EARLY_SHARE = 1 / 3  # see `stable_times`
TIMES = {  # the field of a fault that gets the time of each state
    "injecting": "injected_at",
    "active": "injected_at",
    "healing": "healing_at",
    "clean": "healed_at",
}


class Absence(NamedTuple):
    """A fault kept a node from answering during this time, in monotonic ns."""

    node: str
    fault: str
    start: int
    end: int


@dataclass(frozen=True)
class Recording:
    """Gives the analysis the data of one run, and reads each file on first use.

    Times in integers are monotonic ns. Times in floats are seconds of the run, which count from `zero`.
    """

    directory: Path
    experiment: Experiment
    target: Target
    events: list[Event]
    watched: tuple[Target, ...] = ()

    @cached_property
    def zero(self) -> int | None:
        """Returns when the baseline began, which is second 0 of the run, or None if the run ended before that."""
        return next((int(e.data["ns"]) for e in self.events if e.kind == "phase" and "ns" in e.data), None)

    def at(self, ns: int) -> float:
        """Converts a time in monotonic ns to seconds of the run."""
        return round((ns - (self.zero or 0)) / 1e9, 6)

    def ns(self, at: float) -> int:
        """Converts seconds of the run to a time in monotonic ns."""
        return (self.zero or 0) + int(at * 1e9)

    @cached_property
    def started_at(self) -> str | None:
        """Returns the ISO time of second 0, or of the run's start if it ended before its baseline."""
        times = (event.data["started_at"] for event in reversed(self.events) if "started_at" in event.data)
        return next(times, None)

    @cached_property
    def versions(self) -> Versions | None:
        facts = (event.data for event in self.events if event.kind == "fact")
        versions = next((fact["value"] for fact in facts if fact["name"] == "versions"), None)
        return versions and Versions.from_dict(versions)

    @cached_property
    def settings(self) -> tuple[setting_result.SettingValue, ...]:
        rows = read_json(self.directory / setting_result.FILE) or ()
        return tuple(map(setting_result.SettingValue.from_dict, rows))

    @cached_property
    def duties(self) -> tuple[setting_result.HeldDuty, ...]:
        rows = read_json(self.directory / setting_result.DUTIES_FILE) or ()
        return tuple(map(setting_result.HeldDuty.from_dict, rows))

    @cached_property
    def phases(self) -> list[Phase]:
        events = [e for e in self.events if e.kind != "verdict" and e.data.get("phase") != "done"]
        # The facts about effects are written after the analysis, so they belong to no phase.
        events = [e for e in events if (e.kind, e.data.get("name")) != ("fact", "effect")]
        begun = [(e.data["phase"], e.at) for e in events if e.kind == "phase"]
        ends = [at for _, at in begun[1:]] + [max(e.at for e in events)]
        return [Phase(name, start, end) for (name, start), end in zip(begun, ends, strict=True)]

    @cached_property
    def end(self) -> int:
        """Returns when the measurement ended: at the start of the analysis, or else at the last event."""
        judging = [e.at for e in self.events if e.kind == "phase" and e.data["phase"] == "judging"]
        return self.ns(judging[0] if judging else max(e.at for e in self.events))

    @cached_property
    def faults(self) -> list[Fault]:
        events = [event for event in self.events if event.kind in ("fault", "note")]
        return [fault_ends.add_real_end(fault, events, self.target.name) for fault in faults_of(events)]

    def faults_on(self, service: str = "") -> list[Fault]:
        """Returns the faults on the nodes of one watched service, or else of the target."""
        return [fault for fault in self.faults if fault.service == service]

    def blocked_links(self, fault: Fault) -> set[tuple[str, str]]:
        """Returns the source and the destination of each link that the fault blocked. Each is a node or `clients`."""
        return {(source, to) for source, to in self._links_by_fault.get(fault.id, ())}

    @cached_property
    def _links_by_fault(self) -> dict[str, list[list[str]]]:
        return {
            e.data["id"]: e.data["links"] for e in self.events if e.kind == "fault" and e.data.get("links")
        }

    def flows_of(self, service: str) -> dict[str, Readings]:
        """Returns the checks of each node of a watched service, from its first probe. For "", the target, it returns `flows`."""
        if not service:
            return self.flows
        service_lanes = [lane for lane in self.lanes if lane.service == service]
        first = (lane for lane in service_lanes if lane.probe == service_lanes[0].probe)
        return {lane.node_name: node_readings(self.samples, lane.node, lane.probe) for lane in first}

    @cached_property
    def windows(self) -> list[Window]:
        """Returns when each fault was injected, and when its rollback was verified."""
        return [
            (self.ns(fault.injected_at), None if fault.healed_at is None else self.ns(fault.healed_at))
            for fault in self.faults
        ]

    @cached_property
    def stable_times(self) -> list[int]:
        """Returns for each fault how long the steady state must last to count as a recovery, in ns.

        If nothing failed after a rollback, the run may have continued early. Then a share of the time that it waited is
        enough, since the first check came a moment late, and the next fault may have hit the last requests.
        """
        # The run emits this fact when it continues early. Its value is the seconds for which nothing had failed.
        facts = (e for e in self.events if e.kind == "fact" and e.data["name"] == "steady_at_once")
        spans = {self.ns(fact.at): fact.data["value"] for fact in facts}
        times = []
        for _, healed in self.windows:
            rollback = healed or self.end
            next_injection = min((at for at, _ in self.windows if at > rollback), default=self.end)
            shortened = (span * EARLY_SHARE for at, span in spans.items() if rollback < at <= next_injection)
            times.append(int(next(shortened, self.experiment.recovery.stable) * 1e9))
        return times

    @cached_property
    def absences(self) -> list[Absence]:
        """Returns when faults kept the target's nodes from answering: until the rollback began, or the node ran again."""
        target_events = (
            e for e in self.events if e.data.get("service", self.target.name) == self.target.name
        )
        started = [
            (e.data["node"], e.at) for e in target_events if e.kind == "note" and e.data.get("running")
        ]
        absences = []
        for fault in self.faults_on():
            for node in fault.nodes if fault.has(FaultTrait.ABSENT) else ():
                ends = [at for name, at in started if name == node and at > fault.injected_at]
                ends += [] if fault.healing_at is None else [fault.healing_at]
                end = self.ns(min(ends)) if ends else self.end
                silent_from = self.ns(fault.injected_at + MAX_LAST_WORDS)
                absences.append(Absence(node, fault.line, silent_from, end))
        return absences

    @cached_property
    def gaps(self) -> list[Gap]:
        """Returns the times in which this host was too busy to send checks or journeys. Overlapping ones are merged."""
        files = (samples.LineTail(self.directory / name) for name in ("stalls.jsonl", recorded.STALLS))
        start = self.end if self.zero is None else self.zero
        stalls = (
            (max(stall["from"], start), min(stall["to"], self.end)) for f in files for stall in f.read()
        )
        spans: list[tuple[int, int]] = []
        for begin, end in sorted(stalls):
            if spans and begin < spans[-1][1]:
                spans[-1] = spans[-1][0], max(end, spans[-1][1])
            elif begin < end:
                spans.append((begin, end))
        return [Gap(self.at(begin), self.at(end)) for begin, end in spans]

    def may_be_late_by_host(self, since: int) -> bool:
        """Returns whether host overload may explain a write overdue since then. Only `BestCase` allows that."""
        return False

    def gaps_in(self, start: int, end: int) -> int:
        """Returns how many ns between `start` and `end` were not measured, because this host was too busy."""
        return sum(max(min(end, self.ns(gap.to)) - max(start, self.ns(gap.from_)), 0) for gap in self.gaps)

    @cached_property
    def journeys(self) -> tuple[JourneyState, ...]:
        """Returns what is measured of each journey. A journey is a series of requests that acts as a user."""
        return journeys.journey_states(self.experiment)

    @cached_property
    def instruments(self) -> tuple[Instrument, ...]:
        """Returns all that measures the steady state: the probes, and then the journeys."""
        return *self.experiment.steady_state, *self.journeys

    @cached_property
    def all_passes(self) -> samples.Samples:
        """Returns every pass, which is one execution of a journey. It includes those before the baseline and unmeasured ones."""
        return samples.load(self.directory / recorded.PASSES)

    @cached_property
    def passes(self) -> samples.Samples:
        """Returns the measured passes from the start of the baseline to the end. A pass is one execution of a journey."""
        raw = recorded.measured_passes(self.all_passes)
        start = self.end if self.zero is None else self.zero
        return raw[(raw["scheduled"] >= start) & (raw["scheduled"] < self.end)]

    def passes_begun(self, start: int, end: int) -> dict[str, int]:
        """Returns how many times each journey, a scripted user, was begun between `start` and `end`."""
        passes = recorded.sent(self.all_passes)
        due = passes["scheduled"]
        counts = np.bincount(passes["probe"][(due >= start) & (due < end)], minlength=len(self.journeys))
        return {state.name: int(count) for state, count in zip(self.journeys, counts, strict=True)}

    @cached_property
    def samples(self) -> samples.Samples:
        """Returns every check of a node, from second 0 to the end."""
        raw = samples.load(self.directory / "samples.bin")
        start = self.end if self.zero is None else self.zero
        return raw[(raw["scheduled"] >= start) & (raw["scheduled"] < self.end)]

    @cached_property
    def history(self) -> History | None:
        """Returns the operation history of the workload, or None without one."""
        path = in_run(self.directory)
        return read_history(path) if self.experiment.workload and path else None

    @cached_property
    def flows(self) -> dict[str, Readings]:
        """Returns the checks of each of the target's nodes by its name, and the workload's operations under OPERATIONS."""
        flows = {node.name: node_readings(self.samples, i) for i, node in enumerate(self.target.nodes)}
        return flows if self.history is None else {**flows, OPERATIONS: operation_readings(self.history)}

    @cached_property
    def readings(self) -> dict[str, Readings]:
        """Returns the readings of each probe and journey by its name, as they were measured from second 0 to the end."""
        raw = self.samples
        states = self.experiment.steady_state
        of_probes = {s.name: readings(raw, i, s.joins) for i, s in enumerate(states)}
        return of_probes | {s.name: readings(self.passes, i) for i, s in enumerate(self.journeys)}

    @cached_property
    def judged(self) -> dict[str, Readings]:
        """Returns the readings that count for the verdict, by probe or journey. An answer that is too slow counts as failed.

        It omits the readings from times in which chaosboard itself delayed a recovery (`own_waits`).
        """
        return {
            s.name: self.without_own_waits(in_time(self.readings[s.name], s.tolerance))
            for s in self.instruments
        }

    def without_own_waits(self, checks: Readings) -> Readings:
        """Returns the checks without those from times in which chaosboard waited in vain for a supervisor to start a node."""
        for start, end in self._own_waits_for(checks):
            checks = checks.where((checks.scheduled < start) | (checks.scheduled >= end))
        return checks

    def _own_waits_for(self, checks: Readings | None) -> list[tuple[int, int]]:
        """Returns chaosboard's own waits for a supervisor that may have kept these checks from recovering.

        It leaves out a wait in whose first half they failed and recovered: it did not cause those failures.
        """
        if checks is None:
            return self.own_waits
        waits = []
        for start, end in self.own_waits:
            middle = (start + end) // 2
            early = checks.good[(checks.scheduled >= start) & (checks.scheduled < middle)]
            late = checks.good[(checks.scheduled >= middle) & (checks.scheduled < end)]
            if early.all() or not len(late) or not late.all():
                waits.append((start, end))
        return waits

    @cached_property
    def own_waits(self) -> list[tuple[int, int]]:
        """Returns the times in which chaosboard waited in vain for a supervisor to start a node, without overlaps."""
        waits: list[tuple[int, int]] = []
        # Such a wait begins with the injection if that starts the node, as a restart does, and otherwise with the rollback.
        begins = (
            (f.injected_at if f.has(FaultTrait.STARTS_IN_INJECTION) else f.healing_at, f.own_wait)
            for f in self.faults
        )
        for at, length in sorted((at, length) for at, length in begins if at is not None and length):
            start = max(self.ns(at), waits[-1][1]) if waits else self.ns(at)
            waits.append((start, max(start, self.ns(at + length))))
        return waits

    def own_wait_in(self, start: int, end: int, checks: Readings | None = None) -> int:
        """Returns how many ns between `start` and `end` chaosboard waited in vain for a supervisor, such as systemd.

        With `checks`, only the waits count that may have kept these from recovering.
        """
        return sum(
            max(min(end, until) - max(start, since), 0) for since, until in self._own_waits_for(checks)
        )

    @cached_property
    def summary(self) -> Json:
        """Returns the data of the event with which the run began."""
        return next((event.data for event in self.events if event.kind == "run"), {})

    @property
    def has_evidence(self) -> bool:
        """Returns whether the run recorded all that `engine.judge.evidence` needs. Runs of earlier releases did not."""
        return bool(self.summary.get("evidence"))

    def started(self, ending: str) -> bool:
        """Returns False if the run ended before its baseline, or was refused before its first fault."""
        refused = ending == "failed" and bool(self.experiment.faults) and not self.faults
        return self.zero is not None and not refused

    @cached_property
    def recovered(self) -> bool:
        """Returns whether the run ended because probes, nodes, leaders and workload were as before."""
        return any(event.kind == "fact" and event.data["name"] == "recovered" for event in self.events)

    @cached_property
    def waited_for_recovery(self) -> float:
        """Returns the seconds that the run waited for a recovery: its timeout, or less if a node was left down."""
        gave_up_early = any(
            event.kind == "fact" and event.data["name"] == "left_down" for event in self.events
        )
        waited = (self.end - self.last_rollback) // 10**9
        timeout = self.experiment.recovery.timeout
        return min(max(1, waited), timeout) if gave_up_early else timeout

    @cached_property
    def first_injection(self) -> int:
        """Returns when the first fault was injected, or when the baseline ended in a run without faults."""
        later = (self.ns(phase.start) for phase in self.phases if phase.name == "recovery")
        return min((injected for injected, _ in self.windows), default=next(later, self.end))

    @cached_property
    def last_rollback(self) -> int:
        """Returns when the last fault was over, or when the baseline ended in a run without faults."""
        ends = (fault.healed_at or fault.healing_at or fault.injected_at for fault in self.faults)
        return max(map(self.ns, ends), default=self.first_injection)

    @cached_property
    def lanes(self) -> list[Lane]:
        """Returns each pair of a probe and a node that it checks, for the target and the watched services."""
        return lanes(self.experiment, (self.target, *self.watched))

    @cached_property
    def unwanted(self) -> set[tuple[str, str]]:
        """Returns the service and the name of each node that an autoscaler or a person had scaled away at the end."""
        notes = (event.data for event in self.events if event.kind == "note" and "wanted" in event.data)
        latest = {(note["service"], note["node"]): note["wanted"] for note in notes}
        return {node for node, wanted in latest.items() if not wanted}

    @cached_property
    def requests(self) -> dict[str, str]:
        """Maps the name of each probe to the request that it sends, such as `GET /health`."""
        return {probe["name"]: probe.get("request", "") for probe in self.summary.get("probes", ())}

    @cached_property
    def requests_without_calls(self) -> dict[str, list[str]]:
        """Maps each service with a fault to the probes and journeys that were seen not to call it."""
        return read_json(self.directory / REQUESTS_WITHOUT_CALLS) or {}

    @cached_property
    def entries(self) -> dict[str, str]:
        """Maps the name of each probe or journey that used an entry address, such as a load balancer's, to that address."""
        return {probe["name"]: probe["entry"] for probe in self.summary.get("probes", ()) if "entry" in probe}

    def label(self, probe: str) -> str:
        """Returns a probe's request, such as `GET /books`, and its name if the user chose one. Without both, it is ""."""
        state = next(state for state in self.instruments if state.name == probe)
        has_default_name = state.name in (state.kind, state.service, f"{state.service} {state.kind}")
        request = self.requests.get(probe, "")
        if has_default_name:
            return request
        return f"{probe} ({request})" if request else probe

    @cached_property
    def check_errors(self) -> list[str]:
        return samples.strings(self.directory / "strings.jsonl")

    @cached_property
    def operation_errors(self) -> list[str]:
        return samples.strings(self.directory / "ops-strings.jsonl")

    @cached_property
    def operation_samples(self) -> Samples:
        return samples.load(self.directory / "ops.bin")

    def side_writes(self, client: int) -> Samples:
        """Returns the writes of an extra client beside the workload: DIRECT, ON_URL or ROUTED."""
        ops = samples.load(self.directory / samples.SIDE_OPERATIONS)
        writes: Samples = ops[ops["node"] == client]  # in this file, the column `node` holds the client
        return writes

    @cached_property
    def operations(self) -> dict[str, Flow]:
        """Returns the workload's operations, under the keys `writes` and `reads`."""
        return flows(self.operation_samples, self.operation_errors)

    @cached_property
    def usual_operations(self) -> dict[str, Usual]:
        """Returns how the workload's writes and reads went in the baseline. Runs of earlier releases have no such data."""
        if self.experiment.workload is None or self.zero is None or not self.has_evidence:
            return {}
        _name, workload = self.experiment.workload
        return usual_flows(self.operations, self.zero, self.first_injection, workload.rate)

    @cached_property
    def client_calls(self) -> dict[str, Samples]:
        """Returns the workload's writes and reads from second 0 to the end, in the form of a probe's checks."""
        if self.experiment.workload is None or self.zero is None:
            return {}
        _name, workload = self.experiment.workload
        ops = self.operation_samples
        return _client_calls.as_checks(
            ops[(ops["scheduled"] >= self.zero) & (ops["scheduled"] < self.end)],
            self.operation_errors,
            workload.timeout,
            fails_over=workload.placement == "failover",
        )

    @cached_property
    def write_pauses(self) -> list[tuple[int, int]]:
        """Returns the times after the first injection in which no write was acknowledged."""
        if self.zero is None or not (self.faults and self.usual_operations):
            return []
        writes, usual = self.operations["writes"], self.usual_operations["writes"]
        return _client_calls.pauses(writes, usual, self.zero, self.first_injection, self.end)

    @property
    def has_test_clients(self) -> bool:
        """Returns whether the workload's clients connect to the store in the same way as the user's application does."""
        return bool(self.experiment.workload and self.experiment.workload[1].connects_as_application)

    @cached_property
    def last_demotion(self) -> int:
        """Returns when a node last stopped calling itself the leader, in monotonic ns, or 0 if none did.

        Only a run that tests one failover under an application needs this time. For any other run it is 0.
        """
        measures_application = self.has_test_clients and (self.watched or self.journeys)
        if not (measures_application and len(self.faults) == 1):
            return 0
        claiming, last = set[str](), 0
        for view in (event for event in self.events if event.kind == "leader"):
            node = view.data["node"]
            calls_itself_leader = view.data["sees"] == node
            if calls_itself_leader:
                claiming.add(node)
            elif node in claiming and self.ns(view.at) < self.end:
                claiming.remove(node)
                last = self.ns(view.at)
        return last

    @cached_property
    def dataset(self) -> Json:
        """Returns what became of the workload's data: see `engine.run.child_processes.dataset_state.DatasetState`."""
        return read_json(self.directory / "dataset.json") or {}


def subject(state: Instrument) -> str:
    """Returns the name under which a probe's or journey's result is listed: the watched service, the journey, or "" (target)."""
    return state.name if isinstance(state, JourneyState) else state.service


def faults_of(events: Iterable[Event]) -> list[Fault]:
    """Returns each fault whose injection began, in the state that its latest event gives."""
    latest: dict[str, Json] = {}
    times: dict[str, dict[str, float]] = {}
    for event in events:
        if event.kind != "fault" or event.data["state"] == "planned":
            continue
        id, state = event.data["id"], event.data["state"]
        latest[id] = event.data
        times.setdefault(id, {"injected_at": event.at})
        if state in TIMES:
            times[id][TIMES[state]] = event.at
    return [Fault.from_dict({**data, "name": data["fault"], **times[id]}) for id, data in latest.items()]


def load(directory: Path) -> Recording:
    return Recording(
        directory,
        Experiment.from_dict(read_json(directory / "experiment.json")),
        Target.from_dict(read_json(directory / "target.json")),
        read(directory / "events.jsonl"),
        tuple(Target.from_dict(service) for service in read_json(directory / "watched.json") or ()),
    )
