"""Chooses the nodes that a fault hits, and decides whether it must wait for other faults."""

import random
import time
from collections.abc import Sequence
from dataclasses import replace

from engine import inspection, kinds, undo
from engine.errors import Refused
from engine.faults import Fault, Selection
from engine.formats.text import join
from engine.inspection import duties, follower_kinds, neighbors
from engine.run.injection.failed_starts import FailedStarts
from engine.run.injection.schedule import UNFINISHED, Schedule
from engine.run.injection.window import FaultWindow
from engine.run.watchers.leader_watch import with_options
from engine.target import Target, blast_radius


def preview(schedule: Schedule, window: FaultWindow) -> Selection:
    """Returns the nodes that the window will hit, if nothing changes until it is due."""
    service, leader = schedule.service_of(window), schedule.first_leader_of(window)
    fault = _with_followers(_with_duties(window.step.fault_with_addresses(), service), service, leader)
    no_busy_nodes: tuple[str, ...] = ()
    return _with_neighbors(
        schedule, window, fault.aim(service, leader, _seeded_random(schedule, window), no_busy_nodes)
    )


def choose(
    schedule: Schedule, window: FaultWindow, failed_starts: FailedStarts, prepared: Sequence[FaultWindow] = ()
) -> tuple[Selection, str | None] | None:
    """Returns the nodes that a due window hits, and the current leader. Raises Refused if it can never begin.

    Returns None if the window is left out, or must wait: for an earlier fault, an election or room in the blast radius.
    The `prepared` windows are about to begin with this one, and count as if they had begun.
    """
    fault = window.step.fault
    unfinished = [*prepared, *(other for other in schedule.windows if other.state in UNFINISHED)]
    # Wait for faults that were to end first. Their rollback may overlap, unless this fault repeats one or needs a leader.
    predecessors = [other for other in unfinished if window.follows(other)]
    if any(o.state != "healing" or o.step is window.step or fault.needs_leader() for o in predecessors):
        return None

    kept_leader = _leader_of_outer_fault(window)
    service, leader = inspection.locate(
        schedule.service_of(window), ask_leader=fault.needs_leader() and not kept_leader
    )
    leader = kept_leader or leader
    schedule.follow(service)
    if fault.needs_leader() and leader is None and time.monotonic() < schedule.election_deadline():
        return None

    in_same_service = [other for other in unfinished if other.step.service == window.step.service]
    may_share_nodes = schedule.together or window.step.during
    busy = {name for other in in_same_service for name in other.nodes}
    avoided = failed_starts.nodes_of(service.name) | (set() if may_share_nodes else busy)
    try:
        addressed = _with_duties(window.step.fault_with_addresses(), service)
    except Refused:
        if time.monotonic() < schedule.election_deadline():  # an earlier fault may be moving the duty
            return None
        raise
    addressed = _with_followers(addressed, service, leader)
    if window.is_beside_leader:
        if not (names := _nodes_beside_leader(schedule, window, service)):
            return None
        addressed = replace(addressed, nodes=names)
    selection = addressed.aim(service, leader, _seeded_random(schedule, window), avoided)

    down = {name for other in in_same_service for name in other.selection.down}
    newly_down = fault.at_once(len(set(selection.down) - down))
    if why := blast_radius.why_not_at_once(len(down) + newly_down, service):
        if not in_same_service:
            raise Refused(why)
        return None
    if any(_shares_node(selection, other) for other in in_same_service if window.follows(other)):
        return None
    if ended := failed_starts.ended_by(service.name, selection):
        window.left_out = f"it would end {join(ended)} again after a failed start."
        return None
    records = [] if may_share_nodes else [record for other in unfinished for record in other.records]
    if any(undo.excludes(r, piece.node, piece.fault) for r in records for piece in selection.pieces):
        return None
    return _with_neighbors(schedule, window, selection), leader


def _with_neighbors(schedule: Schedule, window: FaultWindow, selection: Selection) -> Selection:
    """Adds the other services' nodes in a cut-off zone or host as peers, so that the links among them stay open."""
    if not (loss := window.step.loss) or not window.step.fault.silences:
        return selection
    services = (schedule.service_of(part) for part in schedule.parts_of(window) if part is not window)
    inside = tuple(node for service in services for node in loss.place.nodes_of(service))
    return replace(selection, pieces=tuple(replace(p, peers=p.peers + inside) for p in selection.pieces))


def _nodes_beside_leader(schedule: Schedule, window: FaultWindow, service: Target) -> list[str]:
    """Returns the nodes of `service`, such as a coordinator, that share a host with the target's leader.

    The list is empty during an election. If there is no such node, the window is left out, but the faults during it run.
    """
    target, leader = inspection.locate(
        with_options(schedule.target, schedule.leader_options), ask_leader=True
    )
    if leader is None:
        if time.monotonic() < schedule.election_deadline():
            return []
        raise Refused(f"No leader of {target.name} found.")
    if not (names := neighbors.colocated_nodes(target, service)[leader]):
        window.left_out = f"{service.name} has no node on the host of {leader}."
        for inner in schedule.windows_during(window):
            inner.outer = None
    max_nodes = blast_radius.most_beside_leader(window.step.fault.nodes)
    return list(names[:max_nodes])


def _seeded_random(schedule: Schedule, window: FaultWindow) -> random.Random:
    """Returns random numbers for this window alone, so that its nodes don't depend on the order of the windows."""
    return random.Random(f"{schedule.seed} {window.id}")


def _with_duties(fault: Fault, service: Target) -> Fault:
    """Returns the fault with the nodes that have its duties now, such as the coordinator of a group."""
    if not kinds.facts_of(service.kind).duties:
        return fault
    return fault.with_node_words(lambda words: duties.resolve_selectors(words, service))


def _with_followers(fault: Fault, service: Target, leader: str | None) -> Fault:
    """Returns the fault with node names in place of roles such as a quorum or a kind of follower, since roles can change."""
    if leader is None:
        return fault

    def resolve(words: Sequence[str]) -> list[str]:
        return (
            follower_kinds.resolve_selectors(words, service, leader)
            if blast_radius.needs_follower_kinds(words)
            else list(words)
        )

    return fault.with_node_words(resolve)


def _leader_of_outer_fault(window: FaultWindow) -> str | None:
    """Returns the node hit by the outer fault, during which this one begins, if both faults are aimed at `leader`.

    The word then still means that node, even if the others have elected a new leader.
    """
    outer = window.outer
    if outer is None or outer.step.service != window.step.service:
        return None
    return outer.nodes[0] if outer.step.fault.nodes == window.step.fault.nodes == ["leader"] else None


def _shares_node(selection: Selection, window: FaultWindow) -> bool:
    """Returns whether the selection has a node on which the window has its fault."""
    return not {piece.node.name for piece in selection.pieces}.isdisjoint(r.node_name for r in window.records)
