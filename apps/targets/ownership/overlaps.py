"""Compares services that are about to be saved or offered with the stored ones."""

from collections.abc import Collection, Sequence
from typing import NamedTuple

from apps.targets.models import Target
from apps.targets.ownership import footprints
from apps.targets.ownership.survey import Survey, services_of_all_teams
from engine.host.footprints import Footprint
from engine.host.process_tracking import host_snapshot
from engine.target import Node
from engine.target import Target as EngineTarget


class Overlap(NamedTuple):
    """`node` leads to the stored service `other`. Without a node, the entry address does."""

    service: EngineTarget
    node: Node | None
    other: Target
    is_foreign: bool  # the present request may not change `other`


def overlaps(
    services: Sequence[EngineTarget], site: str = "", *, guarded: Collection[int] = ()
) -> list[Overlap]:
    """Returns where these services lead to a stored one that the request can't change, or that is `guarded`.

    `guarded` are the keys of environments.
    """
    rows = Target._base_manager.select_related("environment").defer("seen_calls")
    reached = set(Target.objects.values_list("pk", flat=True))
    keys = {row.pk for row in rows if row.pk not in reached or row.environment_id in guarded}
    if not (keys and services):
        return []
    with host_snapshot.taken():
        claims = Survey().claims([row for row in services_of_all_teams() if row.pk in keys])
        theirs = {claim.row: Footprint.union([*claim.nodes, claim.entry]) for claim in claims}
        return [
            Overlap(service, node, row, row.pk not in reached)
            for service in services
            for node, footprint in _footprints_by_node(service, site)
            for row, other in theirs.items()
            if footprint.overlaps(other)
        ]


def _footprints_by_node(service: EngineTarget, site: str) -> list[tuple[Node | None, Footprint]]:
    nodes = zip(service.nodes, footprints.footprints_of_nodes(service, site), strict=True)
    return [(None, footprints.footprint_of_entry(service)), *nodes]
