"""The form on an application's map, with the zone and the host of each node."""

from dataclasses import dataclass, field, replace

from django.db import transaction
from django.http import QueryDict

from apps.accounts.visibility import all_that_is_seen
from apps.applications.lookup import Application
from apps.targets.documents.placement import set_place
from apps.targets.models import Node, Target
from apps.targets.services import refuse_during_run
from engine.errors import Refused
from engine.target import is_place_name, places

NOT_A_NAME = "Enter one word without a comma, such as eu-west-1a."


@dataclass
class Row:
    """One node. `shown` is what the page has shown of its zone and host, and `zone` and `host` are the input."""

    node: Node
    zone: str
    host: str
    shown: str
    errors: list[str] = field(default_factory=list)

    @property
    def is_changed(self) -> bool:
        return f"{self.zone} {self.host}" != self.shown

    @property
    def usual_host(self) -> str:
        """Returns the host that the node's driver names."""
        return replace(self.node.to_engine(), machine="").runs_on

    @property
    def has_fixed_host(self) -> bool:
        """Returns whether the host comes from Kubernetes, and so changes whenever the pod moves."""
        return self.node.control == "kubernetes" and bool(self.node.target.selector and self.node.host)


class PlacementForm:
    """The zones and hosts of the nodes that the reader sees. It saves only what the user has changed."""

    def __init__(self, application: Application, data: QueryDict | None = None) -> None:
        with all_that_is_seen():
            nodes = Node.objects.filter(target__in=application.members).select_related("target__environment")
            ordered = nodes.order_by("target__name", "target", "position", "pk")
            self.rows = [_read_row(node, data or QueryDict()) for node in ordered]
        known = {place for row in self.rows for place in places.places_of(row.node.to_engine())}
        self.names = {kind: sorted(p.name for p in known if p.kind == kind) for kind in places.KINDS}

    @transaction.atomic
    def save(self) -> int | None:
        """Saves the changed nodes and returns their number, or saves nothing and returns None on an error."""
        changed = [row for row in self.rows if row.is_changed]
        keys = [row.node.pk for row in changed]
        stored = Node._base_manager.select_for_update().in_bulk(keys)
        for row in changed:
            _check_row(row, stored.get(row.node.pk))
        if any(row.errors for row in changed):
            return None
        for row in changed:
            set_place(node := stored[row.node.pk], row.zone, row.host)
            node.save(update_fields=["zone", "host", "placed_at"])
        return len(changed)


def _stored_text(node: Node) -> str:
    return f"{node.zone} {node.host}"


def _read_row(node: Node, data: QueryDict) -> Row:
    """Returns the node's row with the submitted input. A node that the page lacked stays as it is."""
    if (shown := data.get(f"shown-{node.pk}")) is None:
        return Row(node, node.zone, node.host, _stored_text(node))
    zone, host = (data.get(f"{kind}-{node.pk}", "").strip() for kind in places.KINDS)
    return Row(node, zone, host, shown)


def _check_row(row: Row, stored: Node | None) -> None:
    """Adds to `row.errors` each reason why the row can't be saved."""
    service = row.node.target
    if stored is None or not Target.objects.filter(pk=service.pk).exists():
        row.errors.append(f"You don't have permission to change {service.name}. Ask its owner.")
    elif _stored_text(stored) != row.shown:
        now = f"zone {stored.zone or '–'}, host {stored.host or '–'}"
        row.errors.append(f"This node has changed in the meantime: {now}. Save again to replace that.")
        row.shown = _stored_text(stored)
    if not all(is_place_name(name) for name in (row.zone, row.host) if name):
        row.errors.append(NOT_A_NAME)
    try:
        refuse_during_run(service)
    except Refused as error:
        row.errors.append(str(error))
