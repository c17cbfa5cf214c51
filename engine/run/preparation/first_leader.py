"""Finds a service's leader before the baseline, or refuses the faults that choose their nodes by role."""

import time
from collections.abc import Callable

from engine import kinds
from engine.errors import Refused
from engine.experiment.templates.promises import has_leader
from engine.formats.text import join
from engine.inspection import checks
from engine.target import Target

ELECTION_TIMEOUT = 10.0  # seconds; the service is already in steady state
RETRY_INTERVAL = 0.25  # seconds


def wait_for_leader(service: Target, meanwhile: Callable[[], None]) -> str:
    """Returns the leader's name. It calls `meanwhile` while it waits for an election. Raises Refused."""
    if not has_leader(service):
        raise _refusal(service, "its nodes don't report roles")
    if service.connection.port_only:
        raise _refusal(service, "only its port is checked", "Remove the connection's `port_only`")
    end = time.monotonic() + ELECTION_TIMEOUT
    while True:
        is_last = time.monotonic() >= end
        try:
            return _only_leader(service)
        except Refused:
            if is_last:
                raise
        meanwhile()
        time.sleep(RETRY_INTERVAL)  # an election may still be going on


def _only_leader(service: Target) -> str:
    """Returns the name of the service's one leader. Raises Refused if it has none or several."""
    answers = checks.ask_nodes(service)
    views = [answer.view for answer in answers]
    if not any(views):
        why = (answers[0].why_no_view or answers[0].text).rstrip(".")
        raise _refusal(service, f"{service.nodes[0].name} does not report its role ({why})")
    claimants = {
        view.me: node.name
        for node, view in zip(service.nodes, views, strict=True)
        if view and view.leader == view.me
    }
    if len(claimants) > 1:
        raise _refusal(service, f"{join(list(claimants.values()))} are each a leader")
    if (leader := checks.leader_of(service, views)) is None:
        raise _refusal(service, "none of its nodes is the single leader")
    return leader


def _refusal(service: Target, why: str, remedy: str = "") -> Refused:
    remedy = remedy or kinds.facts_of(service.kind).leader_remedy
    by_name = f"a node in the fault, such as {service.nodes[0].name}."
    return Refused(
        f"No leader found for {service.name}: {why}.",
        f"{remedy}. Or name {by_name}" if remedy else f"Name {by_name}",
    )
