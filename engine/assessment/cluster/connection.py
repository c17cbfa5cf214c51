"""Tells in the plan and in the report how the test clients connect."""

from collections import Counter
from collections.abc import Sequence

from engine.assessment.plan_parts import Step, StoreSetup
from engine.clients.application import Access, access_to, node_at
from engine.formats import text
from engine.inspection.ports.protocols import run_in_thread
from engine.judge.result import Result
from engine.target import Target

KINDS = "Half of them keep their connection, and half connect anew each second."


def plan_access(service: Target, others: Sequence[Target], *, live: bool) -> Access:
    return run_in_thread(access_to(service, others, live=live))


def first_node(access: Access) -> str:
    """Returns the name of the node that test clients try first, or "" if no fault can name it.

    That is so behind a balancer, for a node without a driver, and for nodes whose names can change.
    """
    service = access.library.service
    node = node_at(service, access.route.addresses[0])
    return node.name if node and node.control and not service.selector else ""


def describe_access(access: Access) -> str:
    return _describe_clients(access.words, access.note)


def describe_actual_access(store: StoreSetup, runs: Sequence[tuple[Step, Result]]) -> str:
    """Describes how the test clients really connected, which can differ from the plan and between runs."""
    clients = (result.application_clients for step, result in runs if step.writes_data and result.faults)
    ways = Counter((each.words, each.note) for each in clients if each).most_common()
    if not ways:
        return store.connection
    others = (
        f"In {text.count(count, 'run')}, they used {words}. {note}" for (words, note), count in ways[1:]
    )
    return " ".join([_describe_clients(*ways[0][0]), *map(str.rstrip, others)])


def _describe_clients(words: str, note: str) -> str:
    return f"Test clients write with {words}. {KINDS} {note}".rstrip()
