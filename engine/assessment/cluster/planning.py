"""Plans the questions about a store: one step for each, under a workload like that of its application."""

import math
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from engine import kinds, managers
from engine.assessment.cluster import connection, coordinator, failover_command, pods
from engine.assessment.cluster import question as cluster_questions
from engine.assessment.cluster.question import ClusterQuestion, Store
from engine.assessment.plan_parts import CHECK, PART, NotTested, Options, Step, StoreSetup, store_key
from engine.assessment.plans.data_loss import is_store as is_store
from engine.assessment.plans.plan_scope import CHECK_TIMEOUT, MAX_NAME, probe_of
from engine.assessment.questions import Scenario, Trait
from engine.clients.shared.client_choice import needs_requests, why_not_compatible
from engine.clients.usage import Usage, usage_of
from engine.errors import BadInput, EngineError, Problem, Refused
from engine.experiment.templates.promises import has_leader
from engine.formats.json_object import Json
from engine.formats.text import uncapitalize
from engine.inspection import checks, follower_kinds
from engine.inspection.dependencies import failover
from engine.records.calls import AS_APPLICATION
from engine.target import Target
from engine.target.followers import in_order

BASELINE = 2.0  # seconds
CALM = 6.0  # seconds of the run without a fault
START_AND_END = 9.0  # seconds of a run beside its baseline and its fault, with the usual recovery
RATE, MIN_RATE = 100, 20  # operations per second
MAX_WRITES = 5000  # of one run, since each read returns all of them
READS = "3%"
UPDATES = "20%"
# Stale reads need a read right after a write of the same key, at another node.
FRESHNESS: Json = {"keys": 2, "clients": 6, "rate": "600/s"}
NO_CONSENT = Refused("This test writes test data, which needs consent.", "Allow it, and assess again.")
ONLY_COMMAND = Refused(
    "The failover command is the only fault of a managed store.", "Assess again without the command."
)

FirstPossible = Callable[[Target, Sequence[Scenario]], Scenario]


class StorePlan(NamedTuple):
    tested: StoreSetup
    steps: list[Step]
    refusals: dict[str, EngineError]  # by question, or under "" for a part of the store
    check: Step | None  # tells whether the store takes writes
    store: Store


def plan_store(
    service: Target,
    options: Options,
    first_possible: FirstPossible,
    *,
    live: bool,
    others: Sequence[Target] = (),
) -> StorePlan | None:
    """Plans a step for each question about a store, or returns None for another service. `first_possible` raises an
    EngineError if no scenario can run. Raises BadInput for options that don't fit.
    """
    if options.failover_command:
        failover_command.refuse_unsuited(service)
    if not (is_store(service) and service.nodes):
        if options.like:
            raise BadInput([Problem("like", f"{service.name} has no topics, streams, queues or indexes.")])
        return None
    usage, obstacle = Usage(), None if options.test_data else NO_CONSENT
    try:
        usage = usage if obstacle else usage_of(service, options.like, live=live)
    except Refused as error:
        obstacle = error
    access = connection.plan_access(service, others, live=live and not obstacle)
    store = describe_store(service, usage, live=live)._replace(
        first_node=connection.first_node(access), failover_command=options.failover_command
    )
    store = store._replace(pods=pods.read_pods(service)) if live else store
    if store.has_leader and store.detection != 0:
        store = store._replace(coordinator=coordinator.find_coordinator(service, others, live=live))
    steps, refusals = [], dict[str, EngineError]()
    for name, question in _ordered_questions(store):
        try:
            if question.is_wanted(options) and (scenarios := question.faults(store)):
                if obstacle:
                    raise obstacle
                if options.failover_command and any(scenarios) and Trait.HANDS_OVER not in question.traits:
                    raise ONLY_COMMAND
                pods.refuse_without_access(service, question.traits)
                scenario = first_possible(service, question.keep_for_rto(scenarios, options))
                steps.append(_build_step(name, question, store, scenario, options))
        except EngineError as error:
            refusals[name] = error
    if usage.behind_routers:
        refusals[""] = usage.behind_routers
    connects = connection.describe_access(access) if steps else ""
    tested = StoreSetup(
        usage.words if steps else "",
        store.has_leader,
        options.objectives.max_lost_writes or 0,
        connects,
        store.pods.has_stop_hook,
    )
    if (found := store.coordinator) and found.service and any(map(_hits_coordinator, steps)):
        beside = {node: len(members) for node, members in found.beside.items()}
        tested = replace(tested, coordinator=found.service.name, members_beside=beside)
    return StorePlan(tested, steps, refusals, _build_check_step(store) if steps else None, store)


def _hits_coordinator(step: Step) -> bool:
    return any("service" in fault for fault in step.document["faults"])


def _ordered_questions(store: Store) -> list[tuple[str, ClusterQuestion]]:
    """Returns the questions in the order of their steps. The one without a failure stays the first."""
    calm, *failures = cluster_questions.all_cluster_questions().items()
    return [calm, *sorted(failures, key=lambda each: not (store.is_in_pods and each[1].is_first_in_pods))]


def replaces_other_steps(planned: StorePlan | None, only: Iterable[str]) -> bool:
    """Returns whether the store's workload steps replace the steps that have only health checks.

    Those would add nothing, but `only` can still ask for them, as for an older finding.
    """
    if not (planned and planned.steps):
        return False
    own = {planned.steps[0].service, *cluster_questions.all_cluster_questions()}
    keys = {store_key(planned.steps[0].service, name) for name in cluster_questions.all_cluster_questions()}
    return all(word in own or word.removesuffix(PART) in keys for word in only)


def coordinator_gap(store: Target, name: str) -> NotTested:
    reason = f"{name} itself is not part of the assessment of {store.name}."
    return NotTested(name, name, "", reason, f"Assess {name} on its own.")


def describe_store(service: Target, usage: Usage, *, live: bool) -> Store:
    """Returns what planning needs to know of a store: its leader, followers and failover timeouts."""
    if len(service.nodes) == 1:
        return Store(service, False, 0.0, 0.0, usage)
    default = managers.stock_failover(service.kind)
    after_crash, after_silence = (
        failover.known_failover(service, is_cut_off=case) if live else (default if default.seconds else None)
        for case in (False, True)
    )
    is_leaderless = usage.behind_routers or (live and failover.is_leaderless(service))
    is_led = has_leader(service) and not is_leaderless
    leader = checks.leader(service) if is_led and live else None
    followers = follower_kinds.followers_of(service, leader) if leader else {}
    return Store(
        service,
        is_led,
        after_crash.seconds if after_crash else None,
        after_silence.seconds if after_silence else None,
        usage,
        tuple(followers[name].kind for name in in_order(followers)),
        leader_name=leader or "",
    )


def _build_step(
    name: str, question: ClusterQuestion, store: Store, scenario: Scenario, options: Options
) -> Step:
    service, limit = store.service.name, options.max_durations.get(store.service.name)
    title = question.title(len(store.service.nodes), has_leader=store.has_leader)
    longest = sum(way.longest for way in scenario if not way.during)
    document = document_for_failure(store, title, longest, {way.service for way in scenario} - {""}, options)
    document["faults"] = [
        way.entry(options.max_durations.get(way.service or service) or math.inf) for way in scenario
    ]
    document |= question.own_test(store)
    if not scenario:
        document |= {"baseline": f"{CALM:g}s", "workload": _freshness_workload(store) or document["workload"]}
    duration = START_AND_END + (BASELINE + sum(way.usual for way in scenario) if scenario else CALM)
    duration += question.setup * len(store.service.nodes)
    return Step(
        store_key(service, name),
        service,
        service,
        {f"f{i}": name for i in range(len(scenario) or 1)},
        document,
        round(duration, 1),
        title,
        longest=round(duration + longest, 1),
        max_duration=limit,
        writes_data=True,
        notes=store.coordinator.notes(scenario) if store.coordinator else (),
    ).with_warning()


def document_for_failure(
    store: Store, title: str, longest: float, others: Iterable[str], options: Options
) -> Json:
    """Returns the experiment without its faults, which may also hit the services `others`."""
    document = _base_document(store, f"{store.service.name}: {uncapitalize(title)}", longest)
    for other in others:
        # Its usual probe may need a login, write data, or follow a member to the store's leader.
        document["steady_state"].append(
            {"service": other, "probe": {"tcp": {}}, "every": "200ms", "timeout": CHECK_TIMEOUT}
        )
        document["watch"].append(other)
    return document if options.objectives.limits_loss else document | {"expect": {"lost_writes": 0}}


def _build_check_step(store: Store) -> Step:
    name = store.service.name
    document = _base_document(store, f"Check {name}", 0.0) | {"baseline": "1s"}
    return Step(CHECK, name, name, {}, document, START_AND_END, document["name"], writes_data=True)


def _base_document(store: Store, name: str, longest: float) -> Json:
    service = store.service
    check: Json = {"probe": dict([probe_of(service)]), "every": "200ms"}
    return {
        "name": name[:MAX_NAME],
        "target": service.name,
        "steady_state": [check if service.connection.timeout else check | {"timeout": CHECK_TIMEOUT}],
        "watch": [],
        "stored_journeys": False,
        "workload": workload_for(store, longest),
        "baseline": f"{BASELINE:g}s",
        "exited": "remember",
        "faults": [],
        "recovery": {"timeout": f"{store.recovery_timeout}s", "stable": "1s", "after_each": True},
    }


def workload_for(store: Store, longest: float) -> Json:
    """Returns the store's workload. It prefers sets or queues, whose unique values show every loss."""
    kind, usage = store.service.kind, store.usage
    fitting = (
        name
        for name in (kinds.facts_of(kind).workload, "set", "register")
        if not why_not_compatible(name, kind)
    )
    name = next(fitting)
    rate = max(MIN_RATE, min(RATE, int(MAX_WRITES / max(longest, 1))))
    if name == "set" and needs_requests(kind) and not store.service.connection.requests.get("list"):
        rate = MIN_RATE  # the last read takes a request for each write
    parameters: Json = {"rate": f"{rate}/s", "connect": AS_APPLICATION}
    if usage.options:
        parameters["client"] = usage.options
    if name != "queue":
        parameters["read_from"] = usage.read_from
    if name == "set":
        parameters["reads"] = READS
    if name == "set" and longest:
        parameters["updates"] = UPDATES
    return {name: parameters}


def _freshness_workload(store: Store) -> Json:
    """Returns the workload that finds stale reads best, or nothing if the store has no single keys."""
    if why_not_compatible("register", store.service.kind):
        return {}
    (usual,) = workload_for(store, 0.0).values()
    kept = {key: usual[key] for key in ("client", "read_from") if key in usual}
    # An entry address decides which node the application reaches.
    return {"register": FRESHNESS | kept | ({} if store.service.entry else {"placement": "rotate"})}
