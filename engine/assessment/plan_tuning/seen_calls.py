"""What the calls that were seen in traffic mean for a plan."""

from collections.abc import Iterator, Sequence

from engine.assessment.plan_parts import DEPENDENCY, NotTested
from engine.assessment.plans.plan_scope import Scope
from engine.assessment.questions import Asking
from engine.drivers import INCOMING
from engine.errors import Refused
from engine.faults import REGISTRY as FAULTS
from engine.host.process_tracking import host_snapshot
from engine.host.sockets import socket_owners, unix_sockets
from engine.inspection.dependencies import call_learning, call_map
from engine.target import Target
from engine.target.capabilities import ways_of

Sockets = dict[tuple[str, str], str]  # by caller and dependency, the path; "" where it is only likely


def unix_socket_calls(calls: Sequence[call_learning.Dependency]) -> Sockets:
    return {(call.caller, call.name): call.address for call in calls if call.over_socket}


def listens_on_unix_socket(service: Target) -> bool:
    return any(
        inode in _listening_inodes()
        for pid in call_map.family_of(service)[:1]
        for inode in socket_owners.sockets_of(pid)
    )


@host_snapshot.once
def _listening_inodes() -> set[int]:
    return {each.inode for each in unix_sockets.here() if each.listens}


def unlisted_call_gaps(calls: Sequence[call_learning.Dependency], scope: Scope) -> Iterator[NotTested]:
    """Yields each call that no step tests, because its caller or its dependency is not on the map."""
    mapped = {service.name: service for service in scope.services}
    for call in calls:
        caller = mapped.get(call.caller)
        # A caller outside the scope may list the assessed service as its dependency.
        if call.name in caller.depends_on if caller else call.is_listed:
            continue
        called = call.name if call.address in ("", call.name) else f"{call.name} at {call.address}"
        if not caller and call.is_worker:
            reason = f"The worker {call.caller} uses {called}, but is not part of this application yet."
            remedy = f"Add {call.caller} as a service that depends on {call.name}."
        else:
            reason = f"{call.caller} calls {called}, which is not among its dependencies."
            remedy = f"Add {call.name} to the dependencies of {call.caller}."
        yield NotTested(call.caller, call.name, "", reason, remedy, DEPENDENCY)


def refuse_unreached(way: Asking, target: str, sockets: Sockets, *, of_calls: bool) -> None:
    """Raises Refused if a network fault would miss the calls, because they use a Unix socket."""
    hit, to = way.service or target, way.parameters.get("to")
    is_incoming = (
        of_calls and not to and any(INCOMING.intersection(w) for w in ways_of(FAULTS.get(way.kind).needs))
    )
    for (caller, name), path in sockets.items():
        if (caller, name) == (hit, to) or (is_incoming and name == hit):
            raise Refused(
                f"{caller} {'calls' if path else 'likely calls'} {name} over a Unix socket, which network faults don't reach.",
                f"Point {caller} at a TCP port of {name}.",
            )
