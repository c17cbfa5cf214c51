"""An experiment as a YAML file, the editor and the database have it; `Experiment.from_dict` checks it."""

from typing import NotRequired, TypedDict

from engine.formats.json_object import Json
from engine.target import TargetDocument


class SteadyStateDocument(TypedDict, total=False):
    """A probe with what it must measure while all is well."""

    service: str  # the watched service; absent for the target
    name: str
    probe: dict[str, Json]  # the name of one probe, with its parameters
    every: str
    timeout: str
    default_timeout: bool  # `timeout` is only the default, which that of the service replaces
    tolerance: dict[str, str]
    entry: bool


class LimitsDocument(TypedDict, total=False):
    """What is expected of a service."""

    recover_within: str
    detect_within: str
    max_staleness: str
    availability: str
    p99: str
    lost_writes: int
    lost_for: str
    linearizable: bool
    exclusive_lock: bool
    isolation: str
    availability_during_faults: str
    p99_during_faults: str
    faulty_node_availability: str
    recover_after_rollback: str
    new_leader_within: str
    leader_changes: int
    catch_up_within: str
    crashes: int
    calls_per_pass: int
    call_factor: int
    gives_up_within: str
    impact: str
    users_p99: str
    users_recover_within: str
    users_recover_after_rollback: str
    alert_within: str
    alert_labels: dict[str, str]
    alert_for: str
    no_alerts: bool


class WatchDocument(TypedDict):
    """A watched service with limits of its own."""

    service: str
    expect: LimitsDocument


class AbortDocument(TypedDict):
    """When the run is aborted."""

    probe: NotRequired[str]
    journey: NotRequired[str]  # in place of `probe`
    tolerance: dict[str, str]
    over: NotRequired[str]


class ExperimentDocument(TypedDict, total=False):
    """Quantities are texts with their units, such as `10s`."""

    name: str
    target: str
    targets: list[TargetDocument]
    connection: Json  # parameters that replace those of the service's connection
    steady_state: list[SteadyStateDocument]
    watch: list[str | WatchDocument]
    workload: dict[str, Json]  # the name of one workload, with its parameters
    baseline: str
    faults: list[Json]  # the keys in STEP_KEYS, and the name of one fault with its parameters
    together: bool
    seed: str
    recovery: Json  # timeout, stable, after_each, redelivery
    abort_when: list[AbortDocument]
    expect: LimitsDocument
    objectives: Json  # rto, rpo, max_lost_writes
    journeys: list[Json]
    load: Json
    stored_journeys: bool
    exited: str
    burst: str
    surge: Json  # factor, hold
    pace: Json  # max_rate, measure, few_logins, closed_loop
