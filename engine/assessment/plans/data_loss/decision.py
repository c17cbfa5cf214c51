"""The decision for one fault, from what the fault does and from the evidence about its service.

It reads the fault and not the question, so it also covers new questions. The evidence comes from the running servers
(`engine.clients.usage`), and from each node's next start and storage (`engine.drivers.next_start`).
"""

from contextlib import suppress
from typing import NamedTuple

import psutil

from engine import faults, kinds
from engine.assessment import questions
from engine.assessment.plan_parts import ending_verb_of
from engine.assessment.questions import Trait
from engine.clients import REGISTRY as CLIENTS
from engine.clients.shared.client_choice import lacks_requests
from engine.clients.usage import NOT_ASKED, Volatile, volatility_of
from engine.drivers import control, next_start
from engine.drivers.local import node_pids
from engine.errors import EngineError
from engine.faults import Fault, FaultTrait
from engine.formats.json_object import Json
from engine.host.process_tracking import host_snapshot
from engine.inspection.configuration import programs
from engine.parameters import build
from engine.target import Target, blast_radius

SIMULATED = "memory"
MAY_END = FaultTrait.ENDS_NODE | FaultTrait.MAY_END_NODE | FaultTrait.EXHAUSTS_MEMORY
MARK_IGNORED = "It is marked as stateless, but among stores that counts only for a cache without persistence."
# The data that each event can destroy
FOLLOWER_ENDS = (Volatile.ANY_NODE,)
LEADER_ENDS = (Volatile.ANY_NODE, Volatile.LEADER, Volatile.UNREPLICATED)
FAILOVER = (Volatile.UNREPLICATED,)


class Risk(NamedTuple):
    service: str
    why: str  # a sentence
    can_be_marked: bool = False  # whether the risk ends if the user marks the service as stateless


def is_store(service: Target) -> bool:
    """Returns whether the service is a store with a known client. Sentinels and simulated nodes are not."""
    has_data = not service.connection.sentinel and service.kind != SIMULATED
    return has_data and service.kind in CLIENTS and not lacks_requests(service)


def find_risk(
    service: Target, question: str, entry: Json, *, is_application: bool, live: bool
) -> Risk | None:
    """Returns a risk unless the data in `service` is known to survive this entry of an experiment's `faults`.

    `is_application` says that the service is the one that the user asked to assess, or one of its workers.
    """
    name = next((key for key in entry if key in faults.REGISTRY), "")
    if not name or service.connection.sentinel or service.kind == SIMULATED:
        return None
    fault, verb = build(faults.REGISTRY.get(name), entry[name]), ending_verb_of(name)
    if is_store(service):
        if service.stateless and _is_cache(service, live):
            return None
        why = _why_store_at_risk(service, question, fault, verb, live)
        return Risk(service.name, f"{why} {MARK_IGNORED}" if service.stateless else why) if why else None

    if not (_changes_files(fault) or _may_end_node(fault, verb)):
        return None
    if why := _why_untyped_store(service, live):
        return Risk(service.name, why)
    if service.stateless:
        return None
    if _changes_files(fault):
        why = (
            f"Can't check whether {service.name} keeps data in files, which a disk fault can empty or damage."
        )
        return Risk(service.name, why, can_be_marked=True)
    if is_application or _is_started_by_chaosboard(service):
        return None
    why = f"Can't check whether {service.name} keeps data in memory, which is lost when a node ends."
    return Risk(service.name, why, can_be_marked=True)


def _may_end_node(fault: Fault, verb: str) -> bool:
    return bool(verb or fault.traits & MAY_END)


def _changes_files(fault: Fault) -> bool:
    """Returns whether the fault damages files or fails their writes, and not only delays them."""
    return fault.breaks == "Disks and files" and FaultTrait.SLOWS not in fault.traits


def _is_started_by_chaosboard(service: Target) -> bool:
    """Returns whether each node that a fault can end runs from its driver's `command`."""
    drivers = [driver for node in service.nodes if (driver := control(node))]
    return bool(drivers) and all(driver.starts() for driver in drivers)


def _is_cache(store: Target, live: bool) -> bool:
    """Returns whether the store may be a cache: it works in memory, and is not known to write its data to disk."""
    if not kinds.facts_of(store.kind).in_memory:
        return False
    return host_snapshot.once(volatility_of)(store, live=live).volatile is not Volatile.NONE


def _why_store_at_risk(service: Target, question: str, fault: Fault, verb: str, live: bool) -> str:
    """Returns why the fault may destroy the store's data, or "" if the data is known to survive."""
    if FaultTrait.DROPS_UNSYNCED in fault.traits:
        return "It discards all that is not synced to disk."
    if FaultTrait.STALLS_DISK in fault.traits:
        return "It replaces the data directory of each node with a copy, and then blocks it."
    if _changes_files(fault):
        return "It can empty or damage the store's files."
    if verb == "kills" and (why := _why_too_many(fault, service)):
        return why
    if FaultTrait.FAILS_OVER in fault.traits:  # it may end the leader, whose own files then don't matter
        running = host_snapshot.once(volatility_of)(service, live=live)
        return running.why if running.volatile in LEADER_ENDS else ""
    may_elect = (
        Trait.SPARES_LEADER in questions.get_question(question).traits
    )  # an election that nothing calls for
    spares_leader = all(map(blast_radius.spares_leader, fault.nodes))
    if _may_end_node(fault, verb):
        endangered = FOLLOWER_ENDS if spares_leader else LEADER_ENDS
    elif may_elect or (_may_fail_over(fault, question) and not spares_leader and len(service.nodes) > 1):
        endangered = FAILOVER
    else:
        return ""
    running = host_snapshot.once(volatility_of)(service, live=live)
    if running.volatile in endangered:
        return running.why
    return _why_comes_back_empty(service, live) if running.without_files in endangered else ""


@host_snapshot.once
def _why_untyped_store(service: Target, live: bool) -> str:
    """Returns a sentence if a node runs a known store under another type, so that its data can't be checked.

    The program proves that. The port only suggests it, and a proxy may listen there, so the user's mark outweighs it.
    """
    for node in service.nodes:
        program = ""
        with suppress(EngineError, psutil.Error):  # it runs on another host, or is down
            program = psutil.Process(node_pids.pids_of(node)[0]).name() if live else ""
        has_telling_port = node.address and not service.stateless
        kind = programs.kind_of([program]) or (has_telling_port and programs.kind_at(node.own_endpoint[1]))
        if kind in CLIENTS and kind != "http":
            return f"{node.name} seems to run {kind}, but its data can't be checked with the type {service.kind}."
    return ""


def _why_too_many(fault: Fault, service: Target) -> str:
    """Returns why the kill is risky if it hits most nodes or the only server, or else "".

    No setting proves that a cluster forms again, or that a server without a log repairs its files.
    """
    if len(service.nodes) > 1:
        is_majority = 2 * fault.max_nodes(service) > len(service.nodes)
        return "It kills most or all nodes at once." if is_majority else ""
    facts = kinds.facts_of(service.kind)
    return (
        "It kills the only server." if "all" in fault.nodes and not (facts.durable or facts.in_memory) else ""
    )


def _may_fail_over(fault: Fault, question: str) -> bool:
    hits_leader = questions.get_question(question).traits & (
        Trait.HITS_LEADER | Trait.ISOLATES | Trait.HANDS_OVER
    )
    return FaultTrait.FREEZES in fault.traits or bool(hits_leader)


@host_snapshot.once
def _why_comes_back_empty(service: Target, live: bool) -> str:
    """Returns a sentence if any node would restart without its data, since any may be the leader by then."""
    if not live:
        return f"Can't check whether {service.name} comes back with its data. {NOT_ASKED}"
    return next(filter(None, map(next_start.why_empty, service.nodes)), "")
