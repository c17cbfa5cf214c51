"""What a run reports: events, numbered from 1 without a gap."""

import contextlib
import json
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Annotated, Any, NotRequired, TypedDict

from engine.formats.json_object import Json, JsonObject, markdown
from engine.records.verdict import ShownOperation

Emit = Callable[[list["Event"]], None]


@dataclass(frozen=True)
class Event(JsonObject):
    """`at` is in seconds since the baseline began, 0 before it. `data` is that of its `kind` in `Kinds`."""

    n: int
    at: float
    kind: str
    data: Json


class StoredEvent(TypedDict):
    """An event as JSON."""

    n: int
    at: float
    kind: str
    data: Json


class Log:
    """Numbers the events of one run, keeps them in its directory, and hands them on in batches.

    An event is in the file before it is handed on.
    """

    def __init__(self, path: Path, emit: Emit, *, after: int = 0) -> None:
        self._file = open(path, "ab", buffering=0)  # noqa: SIM115 - open as long as the run
        self._unwritten = b""
        self._emit = emit
        self._last = after
        self._waiting: list[Event] = []

    def add(self, kind: str, at: float, /, **data: Any) -> None:
        self._last += 1
        event = Event(self._last, round(at, 6), kind, data)
        self._unwritten += json.dumps(event.to_dict()).encode() + b"\n"
        self._waiting.append(event)

    def flush(self) -> None:
        """Writes the new events to the file, and hands them to `emit`.

        What a full disk refuses stays in memory, and goes to the file as soon as there is room.
        """
        if self._waiting:
            self._write_pending()
            batch, self._waiting = self._waiting, []
            self._emit(batch)

    def close(self) -> None:
        self.flush()
        self._write_pending()
        self._file.close()

    def _write_pending(self) -> None:
        with contextlib.suppress(OSError):
            while self._unwritten:
                self._unwritten = self._unwritten[self._file.write(self._unwritten) :]


def read(path: Path) -> list[Event]:
    """Returns the events in a run's file. A last line that was cut off is left out."""
    if not path.exists():
        return []
    events = []
    for line in path.read_bytes().splitlines():
        try:
            events.append(Event(**json.loads(line)))
        except (ValueError, TypeError):
            break
    return events


# The kinds of events and their data


class PhasePlan(TypedDict):
    """A phase, in seconds since the baseline began."""

    name: str
    start: float
    end: float


CutPlan = TypedDict(
    "CutPlan",
    {
        "from": str,
        "to": str,
        "both": Annotated[bool, "whether it is cut both ways"],
        "by": Annotated[str, "what cuts it"],
        "text": str,
    },
)


class StepPlan(TypedDict):
    """One period in which a fault is active."""

    id: str
    fault: Annotated[str, "the kind of fault"]
    line: Annotated[str, "the fault and its nodes in words"]
    nodes: Annotated[list[str], "those that are known in advance"]
    start: float
    end: float
    reach: Annotated[str, "how many nodes there can be"]
    cuts: Annotated[list[CutPlan], "links that would be blocked"]
    open: Annotated[str, "what is decided only when it begins"]
    measured: Annotated[NotRequired[bool], "whether its effect is measured at the target"]
    service: Annotated[NotRequired[str], "whose nodes it hits; absent for the target"]
    loss: Annotated[NotRequired[str], "as in `Zone a is lost`, if this is the part of that in one service"]
    part_of: Annotated[NotRequired[str], "with `loss`, the id of its first part"]


class Plan(TypedDict):
    """What is to happen when."""

    duration: Annotated[float, "in seconds"]
    phases: list[PhasePlan]
    steps: Annotated[list[StepPlan], "faults"]
    watched: Annotated[list[str], "the names of watched services"]


class ProbeSummary(TypedDict):
    """A probe and what it must measure. A journey is one of the kind `journey`, whose checks are its passes."""

    name: str
    kind: str
    every: Annotated[float, "seconds"]
    tolerance: list[str]
    service: Annotated[NotRequired[str], "the watched service; absent for the target"]
    request: Annotated[NotRequired[str], "what it asks, as in `GET /health`"]
    entry: Annotated[NotRequired[str], "the entry address at which it measures; absent: at the nodes"]
    users: Annotated[NotRequired[bool], "true if it stands for users"]


class WatchedSummary(TypedDict):
    """A service that is watched beside the target."""

    name: str
    depends_on: list[str]
    called: Annotated[NotRequired[bool], "true if the target depends on it"]
    elects: Annotated[NotRequired[bool], "true if it elects a leader, as Sentinels do, and so has no users"]


class Run(TypedDict):
    """The run began."""

    name: Annotated[str, "of the experiment"]
    target: Annotated[str, "the name of the service"]
    kind: Annotated[str, "of the service"]
    started_at: Annotated[str, "ISO 8601"]
    width: Annotated[float, "of an interval, in seconds"]
    plan: Annotated[Plan, "phases and faults with their times"]
    seed: Annotated[NotRequired[str], "of the random nodes, links and moments of its faults"]
    nodes: list[str]
    probes: list[ProbeSummary]
    watched: Annotated[NotRequired[list[WatchedSummary]], "watched services"]
    workload: Annotated[dict[str, str] | None, "name, line"]
    evidence: Annotated[NotRequired[bool], "true: the run needs the five kinds of evidence to pass"]


class Phase(TypedDict):
    """A phase began."""

    phase: Annotated[str, "`preflight`, `baseline`, `fault`, `recovery`, `judging` or `done`"]
    text: str
    started_at: Annotated[NotRequired[str], "ISO 8601; of the baseline alone, as are the next two"]
    epoch: Annotated[NotRequired[float], "second 0 in Unix time"]
    ns: Annotated[NotRequired[int], "second 0 on the monotonic clock"]


class Fault(TypedDict):
    """A fault changed its state."""

    id: str
    fault: Annotated[str, "the kind of fault"]
    line: Annotated[str, "the fault and its nodes in words"]
    nodes: list[str]
    state: Annotated[str, "`injecting`, `active`, `healing`; then `clean`, `unverified` or `stuck`"]
    expires_at: Annotated[float | None, "when it is rolled back if the run stops responding"]
    due_at: Annotated[NotRequired[float | None], "when it was to be injected; null before"]
    active_at: Annotated[NotRequired[float], "when the injection was complete; only while `active`"]
    text: str
    untested: Annotated[NotRequired[str], "why it did not test what it is for; empty if it did"]
    untested_cause: Annotated[
        NotRequired[str],
        "`no hits`, `never active`, `cut short`, `unread`, `leaked`, `other`, or empty",
    ]
    effect: Annotated[NotRequired[str], "what was measured at the target so far; empty if not measured"]
    connections_hit: Annotated[NotRequired[int], "0 if the fault counts none, or only estimates them"]
    hit_nothing: Annotated[NotRequired[bool], "whether a fault with `may_miss` found nothing to hit"]
    mechanism: Annotated[NotRequired[str], "what injected a network fault, such as `packet queue`"]
    restored: Annotated[
        NotRequired[list[str]], "nodes that did not start, and got their files from before the run"
    ]
    demoted: Annotated[
        NotRequired[list[str]], "nodes that stayed a second leader until chaosboard demoted them"
    ]
    own_wait: Annotated[NotRequired[float], "seconds that the rollback waited for a supervisor in vain"]
    lifted_at: Annotated[NotRequired[float], "when the rollback had done its work, before it was verified"]
    restarted_at: Annotated[NotRequired[float], "when the rollback itself had started the last node"]
    lasted: Annotated[NotRequired[dict[str, float]], "seconds, for each node on which it ended early"]
    observed: Annotated[
        NotRequired[dict[str, Any]], "by node, the raw data of the measurements `restarts` and `figures`"
    ]
    records: Annotated[list[str], "the rollback records"]
    links: Annotated[NotRequired[list[list[str]]], "blocked, as pairs: from, to"]
    service: Annotated[NotRequired[str], "whose nodes it hits; absent for the target"]


class ProbeInterval(TypedDict):
    """The checks of one probe; latencies in seconds."""

    good: int
    total: int
    p50: float | None
    p99: float | None
    max: float | None
    failed_after: Annotated[NotRequired[float], "the longest that a failed check took"]
    timed_out: Annotated[NotRequired[int], "checks that got no answer in time"]


class NodeInterval(TypedDict):
    """The checks of one node."""

    good: int
    there: Annotated[int, "good, or left to another node"]
    bad: Annotated[int, "answered, but not well"]
    total: int


class WritesInterval(TypedDict):
    """The writes among them, without those that the workload's own rules refuse."""

    ok: int
    latencies: Annotated[dict[str, list[float]], "of the first and the slowest, by `ok`, `fail` and `info`"]


class OperationsInterval(TypedDict):
    """The operations that ended; null without a workload. Latencies in seconds."""

    ok: int
    fail: int
    info: Annotated[int, "without an answer"]
    p50: float | None
    p99: float | None
    shares: Annotated[NotRequired[dict[str, int]], "operations by the node that was asked"]
    writes: NotRequired[WritesInterval]


class CallsInterval(TypedDict):
    """The calls of the target to one destination that a fault has in `to`. Times in seconds."""

    to: Annotated[str, "the service, or host:port"]
    calls: Annotated[int, "that began"]
    per_pass: Annotated[float | None, "calls for each pass in the last 2 s; null without passes"]
    connections: Annotated[int, "that were opened"]
    wait: Annotated[float | None, "the longest so far, of the calls that waited in the interval"]
    gave_up: Annotated[int, "calls whose caller stopped waiting"]
    gave_up_after: Annotated[float | None, "the median of their waits"]


class NodeResources(TypedDict):
    """One sample of a node, about each second. A value that is not known is absent."""

    service: str
    node: str
    cpu: Annotated[NotRequired[float], "cores, on average since the sample before"]
    memory: Annotated[NotRequired[int], "bytes"]
    cpu_limit: NotRequired[float]
    memory_limit: NotRequired[int]
    restarts: Annotated[NotRequired[int], "since the sample before"]


class _Start(TypedDict):  # a base of its own, so that it is described first
    t: Annotated[float, "when it began"]


class IntervalFigures(TypedDict):
    """What was measured in one interval."""

    width: Annotated[float, "in seconds"]
    probes: Annotated[dict[str, ProbeInterval], "by name"]
    nodes: Annotated[dict[str, NodeInterval], "by name"]
    ops: OperationsInterval | None
    heat: Annotated[
        NotRequired[list[int]], "latencies as `[bucket, number, …]`; bucket b ends at 0.1 ms × 10^(b/4)"
    ]
    errors: Annotated[
        NotRequired[dict[str, int]], "number by name for the six most frequent; `other` counts the rest"
    ]
    errors_by_service: Annotated[
        NotRequired[dict[str, dict[str, int]]], "the same by watched service; the target has an empty name"
    ]
    lag: Annotated[
        NotRequired[dict[str, int]], "by node, a lower bound on the bytes that it is behind its leader"
    ]
    answered: Annotated[NotRequired[dict[str, int]], "good checks by server behind a balancer"]
    passes: Annotated[NotRequired[dict[str, int]], "how many began, by journey"]
    calls: NotRequired[list[CallsInterval]]
    resources: NotRequired[list[NodeResources]]


class Interval(_Start, IntervalFigures):
    """What was measured in one interval. In order, and final when sent."""


class Leader(TypedDict):
    """A node sees another leader; `at` is when its view changed."""

    node: str
    sees: Annotated[str | None, "the leader"]
    reachable: bool
    term: Annotated[int | None, "null where the system tells none"]
    confirmed: Annotated[NotRequired[float], "when the node was last asked and still gave its previous view"]


class Violation(TypedDict):
    """The first violation of the data, within a second of the answer that made it certain, which is `at`.

    The verdict confirms it. A violation that only the whole history shows is in the result alone.
    """

    checker: str
    kind: str
    why: str
    key: NotRequired[Any]
    operations: Annotated[list[ShownOperation], "as in findings, their times in seconds"]


class Note(TypedDict):
    """Something to know about the run; `at` is the moment that it is about."""

    level: Annotated[str, "info, warn, error or person"]
    text: str
    by: Annotated[NotRequired[str], "the person who wrote it"]
    alert: Annotated[NotRequired[str], "the name of the alert that arrived"]
    alerting: Annotated[
        NotRequired[dict[str, Any]],
        "in a run that expects an alert or none: `name`, `labels`, `state` and `expected`",
    ]
    delivery: Annotated[
        NotRequired[dict[str, Any]],
        "of an expected alert: `labels`, `state`, `receivers`, `detail`, and the `earliest` time it may have been sent",
    ]
    until: Annotated[NotRequired[float], "the end of a time without checks"]
    moved_back: Annotated[
        NotRequired[bool], "whether a node that ran on a copy works in its own directory again"
    ]
    activity: Annotated[NotRequired[str], "what the run does from now on, if its phase does not say that"]
    delay: Annotated[NotRequired[float], "seconds by which a replica is late on purpose"]
    node: Annotated[NotRequired[str], "the node that ended or started, or that has the delay"]
    service: Annotated[NotRequired[str], "the name of its service"]
    running: Annotated[NotRequired[bool], "whether it runs since"]
    wanted: Annotated[NotRequired[bool], "whether its workload wants it since"]
    failed_start: Annotated[NotRequired[bool], "true if chaosboard could not start it again"]
    not_extended: Annotated[NotRequired[bool], "true if the run refused a request for more time"]
    suspicion: Annotated[NotRequired[bool], "true if the traffic shows a likely weakness"]
    ended_by_overload: Annotated[NotRequired[str], "the evidence, if an overloaded host ended the run"]
    check_interval: Annotated[
        NotRequired[float], "seconds between two checks that are expensive for the service"
    ]


class Fact(TypedDict):
    """Something that was found out."""

    name: Annotated[
        str,
        "versions, failover, recovered, steady_at_once, left_down, effect, alerts, "
        "or calls with the changed rows of `traced_calls`",
    ]
    value: Any
    text: str


class Extension(TypedDict):
    """A person made a fault or the recovery longer. All that is planned after it moves."""

    what: Annotated[str, "the id of the fault, or `recovery`"]
    seconds: float
    by: str
    text: str


class Verdict(TypedDict):
    """The verdict of the run."""

    verdict: Annotated[str, "`held`, `violated` or `unknown`"]
    headline: Annotated[str, "the result in one sentence"]
    impact: Annotated[NotRequired[str], "on users, as in the result"]
    details: Annotated[
        NotRequired[str], "faults, expectations and lost writes, for the line below the headline"
    ]
    ending: Annotated[str, "finished, aborted, halted or failed"]
    availability: NotRequired[
        Annotated[dict[str, float | None], "of the whole run, by probe, as in the result"]
    ]
    operations: NotRequired[Annotated[dict[str, int | None] | None, "as in the result"]]


class Kinds(TypedDict):
    """The data of an event, by its kind."""

    run: Run
    phase: Phase
    fault: Fault
    interval: Interval
    leader: Leader
    violation: Violation
    note: Note
    fact: Fact
    extension: Extension
    verdict: Verdict


if __name__ == "__main__":
    print(markdown(Kinds), end="")
