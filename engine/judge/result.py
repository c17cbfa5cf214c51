"""Defines the result of a run. Its larger parts are in `engine.judge.result_parts`."""

from dataclasses import dataclass, field, replace
from typing import Annotated, Any

from engine.experiment.objectives import Objectives
from engine.formats import text
from engine.formats.json_object import JsonObject, markdown
from engine.judge.ending_reasons import HEADLINE_LENGTH as HEADLINE_LENGTH
from engine.judge.ending_reasons import beyond_headline as beyond_headline
from engine.judge.ending_reasons import first_sentence as first_sentence
from engine.judge.ending_reasons import not_started as not_started
from engine.judge.ending_reasons import with_reason as with_reason
from engine.judge.result_parts.call_result import CallsUnderFault
from engine.judge.result_parts.clients_result import ApplicationClients
from engine.judge.result_parts.cluster_result import CatchUp, Cluster
from engine.judge.result_parts.end_result import NodeAtEnd, WorkloadData
from engine.judge.result_parts.fault_result import FailedStart as FailedStart
from engine.judge.result_parts.fault_result import Fault as Fault
from engine.judge.result_parts.fault_result import OpenWork as OpenWork
from engine.judge.result_parts.fault_result import Traffic as Traffic
from engine.judge.result_parts.fault_result import lateness as lateness
from engine.judge.result_parts.journey_result import Backlog, JourneyResult, OwnLoad
from engine.judge.result_parts.lock_result import Locks
from engine.judge.result_parts.outage_result import OutageParts
from engine.judge.result_parts.recovery_result import Outage as Outage
from engine.judge.result_parts.recovery_result import Recovery as Recovery
from engine.judge.result_parts.recovery_result import Users as Users
from engine.judge.result_parts.setting_result import HeldDuty, SettingValue
from engine.judge.result_parts.timeline_result import WorkloadTimeline
from engine.judge.result_parts.traced_calls import CallArrow, TracedCall
from engine.records.verdict import Judgement, Verdict


@dataclass(frozen=True)
class Phase(JsonObject):
    """A phase of the run that began."""

    name: Annotated[str, "`preflight`, `baseline`, `fault`, `recovery` or `judging`"]
    start: float
    end: float


@dataclass(frozen=True)
class Gap(JsonObject):
    """A time without checks: the machine that made them was too busy."""

    from_: float
    to: float


@dataclass(frozen=True)
class Stopped(JsonObject):
    """Nodes without a fault that worked before the faults, and did not at the end of the run."""

    service: str
    nodes: tuple[str, ...]
    crashed: Annotated[bool, "whether their exit was seen"]
    text: Annotated[str, "as in `result crashed, and has not come back`"]


@dataclass(frozen=True)
class Alert(JsonObject):
    """An alert of your own monitoring."""

    name: str
    fired_at: Annotated[float, "0 if it fired before the run"]
    resolved_at: Annotated[float | None, "null if the run did not see that"] = None
    labels: dict[str, str] = field(default_factory=dict, hash=False)
    muted: Annotated[str, "`silenced`, `inhibited` or `muted` if Alertmanager suppressed it; else empty"] = ""
    expected: Annotated[bool, "whether it has the labels of the expectation"] = True
    delivery: Annotated[
        str,
        "`sent`; not sent: `unrouted`, `muted`, `failed`, `waiting` or `ended`; not known: `unconfirmed`, `due`, "
        "`webhook`, `unchecked` or empty",
    ] = ""
    delivery_at: Annotated[float | None, "when it was sent, became due, or reached the webhook"] = None
    delivery_detail: Annotated[str, "why it was delayed, not sent or not checked"] = ""
    receivers: Annotated[tuple[str, ...], "the names of the receivers that `delivery` is about"] = ()


@dataclass(frozen=True)
class Alerting(JsonObject):
    """What your own monitoring did. The times count from the first injection, for the first alert that counts."""

    alerts: tuple[Alert, ...] = ()
    fired_after: float | None = None
    resolved_after: float | None = None
    is_silent_outage: Annotated[
        bool, "whether users were down for longer than allowed, and no alert was sent"
    ] = False
    sent_after: Annotated[float | None, "until a receiver accepted it; null if that was not seen"] = None
    has_unrelated: Annotated[bool, "whether alerts about something else fired, which are not recorded"] = (
        False
    )


@dataclass(frozen=True)
class Cause(JsonObject):
    """A probe's first error under the fault with its longest outage, or that of the workload's writes or reads."""

    what: Annotated[str, "the probe with its request, or `writes` or `reads`"]
    at: Annotated[float, "when it failed; a timeout fails at its end"]
    error: Annotated[str, "in the server's words"]
    service: Annotated[str, "the watched service; empty for the target"] = ""
    node: str = ""
    fault: Annotated[str, "the latest fault in words; empty before the first"] = ""
    fault_active: Annotated[bool, "false where that fault was rolled back by then"] = False
    journey: Annotated[str, "its name, where `what` is a request of a journey"] = ""

    @property
    def subject(self) -> str:
        """Returns what failed, such as `GET /books on b1` or `Writes`."""
        if self.journey:
            return f"Journey {self.what}"
        return f"{self.what} on {self.node}" if self.node else text.capitalize(self.what)

    @property
    def circumstance(self) -> str:
        """Returns when it failed, such as `during pause a1` or `after pause a1`."""
        return (
            f"{'during' if self.fault_active else 'after'} {self.fault}" if self.fault else "without a fault"
        )

    def __str__(self) -> str:
        return f"{self.subject} failed at {self.at:.2f} s, {self.circumstance}: {self.error}"


@dataclass(frozen=True)
class PhaseFigures(JsonObject):
    """What the probe of `recovery` measured before the first injection, until the last rollback, and after it."""

    phase: Annotated[str, "before, during or after"]
    samples: Annotated[int, "number of checks"]
    availability: Annotated[float | None, "share of good checks, from 0 to 1"]
    p50: Annotated[float | None, "latency of good checks, from the time at which they were due"]
    p99: float | None
    max: float | None


@dataclass(frozen=True)
class LeaderView(JsonObject):
    """A change of the leader that one node sees."""

    at: float
    node: str
    sees: Annotated[str | None, "the leader"]
    reachable: bool
    term: Annotated[int | None, "null where the system tells none"] = None
    confirmed: Annotated[float | None, "when the node was last asked and still gave its previous view"] = None


@dataclass(frozen=True)
class LeaderChange(JsonObject):
    """A change of the leader on which most nodes agreed."""

    lost_at: Annotated[float, "when the first node no longer saw the old leader"]
    elected_at: Annotated[float | None, "when the first node saw the new leader"]
    from_: str | None
    to: str | None


@dataclass(frozen=True)
class SplitBrain(JsonObject):
    """A time at which two nodes each were leader."""

    from_: float
    to: Annotated[float | None, "null: until the end"]
    nodes: tuple[str, ...]
    term: int | None
    sure: Annotated[bool, "whether both led in the same term; false where the system tells no terms"]


@dataclass(frozen=True)
class Difference(JsonObject):
    """A key on which the nodes differed after the last rollback."""

    key: Any
    answers: Annotated[dict[str, Any], "the last that differed, by node"]
    until: Annotated[float | None, "null: until the end"]


@dataclass(frozen=True)
class Convergence(JsonObject):
    """When all nodes answered the same again; null where the operations do not show it."""

    healed_at: Annotated[float, "the last rollback"]
    at: Annotated[float | None, "null: not by the end"]
    took: float | None
    nodes: tuple[str, ...]
    differed: tuple[Difference, ...]


@dataclass(frozen=True)
class NodeLoad(JsonObject):
    """Requests that one node, or one server of a balancer, answered before, during and after the faults."""

    node: Annotated[str, "the node, or the server by its balancer's name for it"]
    before: int
    during: int
    after: int
    before_share: Annotated[float | None, "of all that were answered then, from 0 to 1"]
    during_share: float | None
    after_share: float | None


@dataclass(frozen=True)
class AnswersWhileGone(JsonObject):
    """Operations answered in the name of a node that was killed or stopped."""

    node: str
    fault: str
    answers: int


@dataclass(frozen=True)
class Load(JsonObject):
    """Who answered the requests. Null without a balancer and without a workload."""

    nodes: tuple[NodeLoad, ...]
    while_gone: tuple[AnswersWhileGone, ...]
    known_by: Annotated[
        str, "the balancer's `statistics`, the answers' `header`, or without a balancer the `workload`"
    ] = ""
    service: Annotated[str, "the balanced service; empty for the target"] = ""

    @property
    def balanced(self) -> tuple[NodeLoad, ...]:
        """Returns `nodes`, or none if they only show which nodes the workload's clients chose."""
        return () if self.known_by == "workload" else self.nodes


@dataclass(frozen=True)
class Versions(JsonObject):
    """What the run was made with."""

    chaosboard: str
    python: str
    kernel: str
    machine: str
    target: Annotated[dict[str, str], "by node, of those that tell one"]


@dataclass(frozen=True)
class Operations(JsonObject):
    """Changes that the workload asked for; null where no workload ran."""

    attempted: int | None = None
    acknowledged: int | None = None
    failed: int | None = None
    unknown: Annotated[int | None, "may have been applied"] = None
    read_back: Annotated[int | None, "null where the workload cannot tell"] = None
    lost: Annotated[int | None, "acknowledged, then missing; null where the workload cannot tell"] = None
    checked: Annotated[
        int | None, "acknowledged writes whose loss would show, since nothing overwrote them; null if unknown"
    ] = None
    gone: Annotated[str, "`stream`, `table` or the like, if that no longer existed at the end"] = ""
    write_latency: Annotated[float | None, "the median of acknowledged writes before the first fault"] = None
    lost_span: Annotated[
        float | None, "the time from the first to the last acknowledgment of a lost write; null without one"
    ] = None
    updates: Annotated[int | None, "acknowledged writes of the `set` workload that overwrote a key"] = None
    lost_updates: Annotated[int | None, "those of `updates` that are among the lost writes"] = None

    @property
    def overwritten(self) -> int:
        """Returns how many acknowledged writes were overwritten, so that the last reads can't show them."""
        return 0 if self.checked is None else (self.acknowledged or 0) - self.checked


@dataclass(frozen=True)
class Result(JsonObject):
    """The result of a run. Times are in seconds since the baseline began, null where it never happened.

    A run that ended early has only the parts that it came to.
    """

    verdict: Verdict = Verdict.UNKNOWN
    headline: Annotated[str, "the result in one sentence"] = ""
    ending: Annotated[str, "finished, aborted, halted or failed"] = "failed"
    ending_reason: Annotated[str, "why the run ended early"] = ""
    name: Annotated[str, "of the experiment"] = ""
    target: Annotated[str, "the name of the service"] = ""
    started_at: Annotated[str | None, "ISO 8601"] = None
    duration: float | None = None
    phases: tuple[Phase, ...] = ()
    faults: tuple[Fault, ...] = ()
    unmeasured: tuple[Gap, ...] = ()
    recovery: Annotated[Recovery, "of the probe that saw the faults worst"] = Recovery()
    services: Annotated[
        tuple[Recovery, ...],
        "of the target and each watched service by its worst probe, the first affected first",
    ] = ()
    time_to_alert: Annotated[
        float | None, "from the first injection to the first alert of your own alerting"
    ] = None
    phases_measured: tuple[PhaseFigures, ...] = ()
    leadership: tuple[LeaderView, ...] = ()
    leader_changes: tuple[LeaderChange, ...] = ()
    split_brain: tuple[SplitBrain, ...] = ()
    convergence: Convergence | None = None
    load: Load | None = None
    versions: Versions | None = None
    operations: Operations | None = None
    checks: Annotated[tuple[Judgement, ...], "what the checkers found in the operations"] = ()
    expectations: tuple[Judgement, ...] = ()
    clean: Annotated[bool | None, "whether every rollback was verified, and the system is as before"] = None
    clean_text: str = ""
    evidence: Annotated[
        tuple[Judgement, ...],
        "`instruments`, `effect`, `promise`, `recovery` and `restored`: all must hold. Empty in older runs",
    ] = ()
    probes: Annotated[tuple[Recovery, ...], "of each probe"] = ()
    causes: tuple[Cause, ...] = ()
    started: Annotated[bool, "false where the run was refused before its first fault"] = True
    journeys: tuple[JourneyResult, ...] = ()
    health_only: Annotated[
        tuple[str, ...], "services that were tested by their health page alone; empty text for the target"
    ] = ()
    load_output: Annotated[str, "the end of what the load command printed"] = ""
    calls: Annotated[tuple[CallsUnderFault, ...], "of each fault with `to`"] = ()
    measurements: Annotated[
        dict[str, Any], "by collector, rows with `service` and `node`. A missing collector measured nothing"
    ] = field(default_factory=dict, hash=False)
    own_load: Annotated[OwnLoad | None, "null without `pace`"] = None
    impact: Annotated[str, "on users: `unaffected`, `slower`, `errors` or `down`; empty if not measured"] = ""
    users: Users | None = None
    nodes: Annotated[tuple[Recovery, ...], "of each node that had a fault or an outage"] = ()
    traced_calls: Annotated[
        tuple[TracedCall, ...], "of `fail-call` with `each`: the table of calls by faults"
    ] = ()
    traced_arrows: Annotated[tuple[CallArrow, ...], "one for each such fault"] = ()
    failed_starts: tuple[FailedStart, ...] = ()
    stopped: Annotated[tuple[Stopped, ...], "without the services that only stand in front of these"] = ()
    doubt: Annotated[str, "the gap or the overload that leaves something open; empty if none does"] = ""
    impact_basis: Annotated[
        str,
        "Why the impact is `errors` or `down`, if error responses are not the reason: "
        "`timeouts`, `mostly timeouts` or `health checks`. "
        "`late work` where it is `slower` since accepted work was late. "
        "Where it is `unaffected`: `wrong data` if such work is missing or duplicated, "
        "and `health checks` if only these show it. "
        "Without an impact: `process checks` where only a worker's process was checked, "
        "and `service not used` where no measured request uses a service that had a fault",
    ] = ""
    outage_ended_by: Annotated[
        str,
        "chaosboard's `start` of the node, its `rollback`, or the `service`; empty if unknown or no outage",
    ] = ""
    service_recovery_time: Annotated[
        float | None,
        "the part of the recovery time that the service controls: all after that start or rollback",
    ] = None
    outage_end_text: Annotated[str, "who ended the outage and when, in words; may be empty"] = ""
    alerting: Annotated[Alerting | None, "null if no alert arrived and none was expected"] = None
    cluster: Cluster | None = None
    timeline: WorkloadTimeline | None = None
    settings: Annotated[tuple[SettingValue, ...], "those that could be read before the first fault"] = ()
    duties: Annotated[tuple[HeldDuty, ...], "of the services with faults, before the first one"] = ()
    open_work: tuple[OpenWork, ...] = ()
    not_running: Annotated[
        tuple[str, ...], "of a run without faults: the services with a node whose process was gone at the end"
    ] = ()
    locks: Annotated[Locks | None, "null unless the workload is `lock`"] = None
    nodes_at_end: Annotated[tuple[NodeAtEnd, ...], "without those whose state is unknown"] = ()
    application_clients: Annotated[
        ApplicationClients | None, "null unless the workload has `connect: application`"
    ] = None
    test_data: Annotated[WorkloadData | None, "null if no workload has written any"] = None
    outage_parts: Annotated[
        OutageParts | None, "null unless the store failed over under a workload with `connect: application`"
    ] = None
    catch_ups: tuple[CatchUp, ...] = ()
    lost_for: Annotated[
        float | None, "the data loss: from the first lost write to the last; 0 without one, null if unknown"
    ] = None
    limits: Annotated[
        Objectives | None, "that applied to it: its own, or else the objectives; null in older runs"
    ] = None

    def __post_init__(self) -> None:
        """Marks the outages that were open at an abort or a halt, also in the results of earlier releases."""
        if not self.was_stopped:
            return
        marked = {
            "recovery": self.recovery.cut_short(),
            "services": tuple(map(Recovery.cut_short, self.services)),
            "probes": tuple(map(Recovery.cut_short, self.probes)),
            "nodes": tuple(map(Recovery.cut_short, self.nodes)),
            "users": self.users and replace(self.users, recovery=self.users.recovery.cut_short()),
        }
        for name, value in marked.items():
            object.__setattr__(self, name, value)

    @property
    def was_stopped(self) -> bool:
        """Returns whether the run was aborted or halted, and so did not wait for a recovery."""
        return self.ending in ("aborted", "halted")

    @property
    def needed_rollback(self) -> bool:
        """Returns whether an outage of users lasted until chaosboard ended a fault."""
        if self.limits is None:  # the faults of older runs are not marked
            return self.outage_ended_by in ("start", "rollback")
        return any(fault.needed_rollback for fault in self.faults)

    @property
    def backlogs(self) -> list[Backlog]:
        return [effect.backlog for journey in self.journeys for effect in journey.effects if effect.backlog]

    @property
    def user_recovery(self) -> Recovery:
        """Returns the recovery figures that stand for the whole run: the users', if they were measured."""
        return self.users.recovery if self.users else self.recovery

    @property
    def is_about_cluster(self) -> bool:
        """Returns whether the run tested a cluster alone, without a journey or a service in front of it."""
        return bool(self.cluster) and not self.has_application

    @property
    def has_application(self) -> bool:
        """Returns whether users were measured by a journey or at a service in front of the target."""
        return bool(self.users and self.users.source in ("journeys", "entry"))

    @property
    def users_outage_parts(self) -> OutageParts | None:
        """Returns the parts of a failover's outage, or None without an application or on an overloaded host."""
        parts = self.outage_parts
        return parts if parts and self.has_application and not parts.in_doubt else None

    @property
    def slower_for(self) -> str:
        """Returns words such as `slower for 10.2 s` if that is all that users noticed, or else ""."""
        is_only_slow = self.impact == "slower" and not self.impact_basis
        took = self.users.slow_time if self.users and is_only_slow else 0.0
        return f"slower for {text.seconds(took)}" if took else ""


if __name__ == "__main__":
    print(markdown(Result), end="")
