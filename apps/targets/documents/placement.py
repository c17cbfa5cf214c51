"""Keeps the stored zones of nodes current. A zone that differs from the one that was read is a user's correction."""

from dataclasses import replace

from django.utils import timezone

from apps.targets.models import Node, Target
from engine import drivers, kinds
from engine.inspection.placement import add_reported_zones
from engine.target import Target as EngineTarget


def find_nodes(service: EngineTarget) -> EngineTarget:
    """Returns the service with the nodes that it has now, and only the zones that its selector reads."""
    return drivers.find(replace(service, nodes=tuple(replace(node, zone="") for node in service.nodes)))


def set_place(row: Node, zone: str, host: str) -> None:
    """Sets the node's zone and host, without saving. An empty `zone` means the one that the node reports."""
    if (row.zone, row.host) != (place := (zone or row.read_zone, host)):
        row.zone, row.host = place
        row.placed_at = timezone.now()


def follow_reading(row: Node, zone: str, host: str) -> None:
    """Sets the zone and host that the node has reported. A corrected zone stays, and an empty one changes nothing."""
    correction = row.zone if row.is_zone_corrected else ""
    row.read_zone = zone or row.read_zone
    set_place(row, correction, host)


def store_reported_zones(target: Target) -> None:
    """Asks the nodes for their zones if their type of service has such a setting. Raises EngineError."""
    if not kinds.facts_of((service := target.to_engine()).checked_as).zone_setting:
        return
    zones = {node.name: node.zone for node in add_reported_zones(find_nodes(service)).nodes if node.zone}
    for row in Node._base_manager.filter(target=target, name__in=zones):
        if row.read_zone != zones[row.name]:
            follow_reading(row, zones[row.name], row.host)
            # This is no edit by a user, so the audit log and the service's version stay as they are.
            changes = {name: getattr(row, name) for name in ("zone", "read_zone", "placed_at")}
            Node._base_manager.filter(pk=row.pk).update(**changes)
    vars(target).get("_prefetched_objects_cache", {}).pop("nodes", None)
