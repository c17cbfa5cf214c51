"""Failover managers: each replaces a failed leader, and most are in their store's folder. No other package names one.

Bare remote hosts import these files, so they import a store's library only where they use it.
"""

from collections.abc import Sequence
from contextlib import suppress

from engine import kinds
from engine.errors import EngineError, Unreachable
from engine.host.managers.failover import Failover as Starter
from engine.managers._base import Demoter, Demotion, Elector, Identity, Listing, Manager, Quorum, Switchover
from engine.managers.shared.pods import api_server
from engine.registry import Registry
from engine.target import Node, Target
from engine.target.capabilities import Captured

__all__ = [
    "Demoter",
    "Demotion",
    "Elector",
    "Identity",
    "Listing",
    "Manager",
    "Quorum",
    "Starter",
    "Switchover",
    "api_server",
]

REGISTRY: Registry[Manager] = Registry(__name__, Manager, "manager", of_stores=True)  # type: ignore[type-abstract]  # the family's base
MAX_ASKED = 3  # nodes; a manager may have lost sight of one


def every(kind: str = "") -> list[Manager]:
    """Returns the built-in managers, and those that another package has for its own `kind` of service."""
    return [cls() for _, cls in REGISTRY.list_for_kind(kind)]


def of_kind(kind: str) -> list[Manager]:
    """Returns the managers that a service of this kind can have, the usual one first."""
    fitting = (cls.for_kind(kinds.facts_of(kind)) for _, cls in REGISTRY.list_for_kind(kind))
    return sorted(filter(None, fitting), key=lambda manager: manager.rank)


def usual(kind: str) -> Manager:
    """Returns the manager that plans and reports assume if they can't ask a node."""
    return of_kind(kind)[0]


def coordinator_of(service: Target) -> str:
    """Returns the name that plans use for the programs that elect the service's leader. It asks no node."""
    in_pods = any(node.control == "kubernetes" for node in service.nodes)
    operators = (manager for manager in of_kind(service.kind) if in_pods and manager.is_operator)
    return next(operators, usual(service.kind)).coordinator


def coordinator_among(store: Target, services: Sequence[Target]) -> Target | None:
    """Returns the dependency of the store that decides on its leader."""
    needed = (service for service in services if service.name in store.depends_on)
    return next((s for s in needed if any(each.is_coordinator(s) for each in of_kind(store.kind))), None)


def stock_failover(kind: str) -> kinds.Failover:
    """Returns how long the usual manager may need with its default settings."""
    return usual(kind).failover({})


def is_of_one_setup(kind: str, setting: str) -> bool:
    """Returns whether `setting` is the default failover's, in a kind where some setups don't have that setting."""
    return setting == stock_failover(kind).setting and any(each.setups for each in safeguards(kind))


def settings(kind: str) -> tuple[str, ...]:
    """Returns the names of the settings that a run stores: those of the kind and of its managers."""
    return (*kinds.facts_of(kind).settings, *(name for manager in of_kind(kind) for name in manager.settings))


def safeguards(kind: str) -> tuple[kinds.Safeguard, ...]:
    """Returns the safeguards of the kind's managers, and then its own."""
    return (
        *(each for manager in of_kind(kind) for each in manager.safeguards),
        *kinds.facts_of(kind).safeguards,
    )


def label_in_sql() -> str:
    """Returns an SQL expression for the label of a server's manager, which is empty if none is recognized."""
    cases = (f"WHEN {manager.condition} THEN '{manager.label}'" for manager in every())
    return f"CASE {' '.join(cases)} ELSE '' END"


def manager_of(node: Node, label: str) -> Manager | None:
    """Returns the manager that the node's connection names, or else the one whose `label` the node has reported."""
    named = (manager for manager in every(node.kind) if manager.is_named_by(node.connection))
    reported = (manager for manager in every(node.kind) if label and manager.label == label)
    return next(named, None) or next(reported, None)


def processes_of(pids: Sequence[int], kind: str = "") -> list[int]:
    """Returns the processes of a manager that serve only the node with these processes."""
    return [pid for manager in every(kind) for pid in manager.processes(pids)]


def starters() -> dict[str, type[Starter]]:
    """Returns the classes with which managers start their servers, by the manager's label, for `engine.host`."""
    return {manager.label: manager.starter for manager in every() if manager.starter}


def electors(node: Node) -> list[Elector]:
    """Returns the parts of managers that call the node, or [] if it doesn't answer. Raises Refused if it has some but
    hides them.
    """
    if node._answers is not None:
        return [Elector(*row) for row in node._answers.get("electors", ())]
    with suppress(Unreachable, ImportError):  # a remote host may lack the client
        return [elector for manager in of_kind(node.kind) for elector in manager.electors(node)]
    return []


def demoter_of(node: Node) -> Demoter | None:
    return next((each.demoter(node.connection) for each in of_kind(node.kind) if each.demoter), None)


def would_demote(node: Node, peers: Sequence[Node]) -> bool:
    """Returns whether a manager watches these nodes now, and would demote a second leader."""
    if demoter := demoter_of(node):
        for each in (node, *peers)[:MAX_ASKED]:
            with suppress(EngineError, ImportError):
                if not each.portless and demoter.watches(each.own_address):
                    return True
    return False


def switchover(captured: Captured) -> Switchover | None:
    """Returns the switchover of the manager whose `capture` returned `captured`, or None."""
    return next(filter(None, (manager.switchover(captured) for manager in every())), None)
