"""Stored services of different teams that resolve to the same thing, and which of them may go on using it."""

from collections import defaultdict
from typing import NamedTuple

from apps.targets.models import Target
from apps.targets.ownership import footprints
from apps.targets.ownership.survey import Claim, Survey, services_of_all_teams
from engine.host.footprints import Footprint
from engine.host.process_tracking import host_snapshot


class Collision(NamedTuple):
    """Two teams' services that lead to the same thing. Runs on `second`, the later one, are refused.

    So are those on `first`, unless `first_keeps`.
    """

    first: Target
    second: Target
    first_keeps: bool


def is_trespass(row: Target, footprint: Footprint, rival: Claim) -> bool:
    """Returns whether a node of `row` with this footprint also belongs to the rival, and `row` did not have it first.

    Only an address that `row` had before the rival was added proves that. A pid file, a command line or a DNS name
    may have led elsewhere then.
    """
    if not (shared := [theirs for theirs in rival.nodes if footprint.overlaps(theirs)]):
        return False
    earlier = (n for n in row.nodes.all() if (n.addressed_at or row.created_at) < rival.row.created_at)
    held = Footprint.union(footprints.of_fixed_addresses(node.to_engine(), row.site) for node in earlier)
    return not all(map(held.overlaps, shared))


def collisions() -> list[Collision]:
    """Returns each pair of services of different teams that lead to the same thing, the oldest first."""
    if len(Target._base_manager.order_by().values("team").distinct()) < 2:
        return []
    with host_snapshot.taken():
        claims = Survey().claims(sorted(services_of_all_teams(), key=lambda row: row.created_at))
        pairs = ((claims[a], claims[b]) for a, b in _overlapping_pairs(claims))
        return [
            Collision(a.row, b.row, not any(is_trespass(a.row, node, b) for node in a.nodes))
            for a, b in pairs
            if a.row.team_id != b.row.team_id
        ]


def _overlapping_pairs(claims: list[Claim]) -> list[tuple[int, int]]:
    """Returns the index pairs of claims that overlap. It uses a lookup, as there may be half a million pairs."""
    wholes = [Footprint.union(claim.nodes) for claim in claims]
    owners = defaultdict(list)
    for i, whole in enumerate(wholes):
        for name in whole.own:
            owners[name].append(i)
    found = (
        (i, j) for i, whole in enumerate(wholes) for name in whole.own | whole.near for j in owners[name]
    )
    return sorted({(min(pair), max(pair)) for pair in found})
