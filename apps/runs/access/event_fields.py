"""Who may read each field of an event."""

from typing import Any, TypedDict

from apps.runs.access import result_fields
from apps.targets.fields import Fields, Reader, Table
from engine.formats.json_object import Json, fields_of
from engine.judge.result import Versions
from engine.judge.result_parts import traced_calls
from engine.judge.result_parts.journey_result import EffectResult
from engine.records import events
from engine.records.verdict import Finding

KINDS = {field.key: field.type for field in fields_of(events.Kinds)}


class AlertChange(TypedDict):
    name: str
    labels: dict[str, str]
    state: str
    expected: bool


class Delivery(TypedDict):
    labels: dict[str, str]
    state: str
    receivers: list[str]
    detail: str
    earliest: float


class AlertSource(TypedDict):
    source: str
    heard: float
    gaps: list[list[float]]
    error: str
    truncated: float | None
    has_unrelated: bool


class Failover(TypedDict):
    seconds: float
    setting: str


class Effect(EffectResult):
    journey: str
    service: str


# The type of each fact's value. Other facts lose their value and their text.
FACTS: dict[str, Any] = {
    "versions": Versions,
    "failover": Failover,
    "effect": Effect,
    "alerts": AlertSource,
    "calls": list[traced_calls.TracedCall],
    "recovered": None,
    "left_down": None,
    "steady_at_once": float,
}

TABLE: Table = {
    **result_fields.TABLE,
    events.Kinds: Fields("run phase fault interval leader violation note fact extension verdict"),
    events.Run: Fields("name target kind started_at width plan seed nodes probes watched workload evidence"),
    events.Plan: Fields("duration phases steps watched"),
    events.PhasePlan: Fields("name start end"),
    events.StepPlan: Fields(
        "id fault line start end reach open measured service loss part_of", visible="nodes cuts"
    ),
    events.CutPlan: Fields("from to both by text"),
    events.ProbeSummary: Fields("name kind every tolerance service users", visible="request entry"),
    events.WatchedSummary: Fields("name depends_on called elects"),
    events.Phase: Fields("phase text started_at epoch ns"),
    events.Fault: Fields(
        "id fault line state expires_at due_at active_at text untested untested_cause effect "
        "hit_nothing mechanism own_wait lifted_at restarted_at service",
        visible="nodes links connections_hit lasted restored demoted",
        signed_in="observed records",
    ),
    events.Interval: Fields(
        "t width probes nodes ops heat errors lag answered passes calls resources",
        signed_in="errors_by_service",
    ),
    events.NodeResources: Fields(visible="service node cpu memory cpu_limit memory_limit restarts"),
    events.ProbeInterval: Fields("good total p50 p99 max failed_after timed_out"),
    events.NodeInterval: Fields("good there bad total"),
    events.OperationsInterval: Fields("ok fail info p50 p99 shares writes"),
    events.WritesInterval: Fields("ok latencies"),
    events.CallsInterval: Fields("to calls per_pass connections wait gave_up gave_up_after"),
    events.Leader: Fields("node sees reachable term confirmed"),
    events.Violation: Fields("checker kind why key operations"),
    events.Note: Fields(
        "level text by alert alerting delivery until service running wanted failed_start moved_back activity delay "
        "not_extended suspicion ended_by_overload check_interval",
        visible="node",
        types={"alerting": AlertChange, "delivery": Delivery},
    ),
    events.Fact: Fields("name value text"),
    events.Extension: Fields("what seconds by text"),
    events.Verdict: Fields("verdict headline impact details ending availability operations"),
    AlertChange: Fields("name state expected", signed_in="labels"),
    Failover: Fields("seconds setting"),
    Delivery: Fields("state earliest", signed_in="labels receivers detail"),
    AlertSource: Fields("source heard gaps truncated has_unrelated", signed_in="error"),
    Effect: Fields(" ".join(["journey", "service", *result_fields.TABLE[EffectResult].anyone])),
}


def keep_listed_fields(reader: Reader, kind: str, data: Json) -> Json:
    """Returns the event's data with only the fields that the reader may see, or {} for an unlisted kind.

    Such an event keeps its number and its time, since browsers wait for each number.
    """
    if kind not in TABLE[events.Kinds].anyone:
        return {}
    shown: Json = reader.read(KINDS[kind], data)
    if kind == "violation":  # it has the details of the checker's finding too
        shown |= reader.read(Finding, data)
    if kind != "fact":
        return shown
    if shown.get("name") not in FACTS:
        return shown | {"value": None, "text": ""}
    of_value = FACTS[shown["name"]]
    return shown | {"value": of_value and reader.read(of_value, shown.get("value"))}
