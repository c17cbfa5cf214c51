"""Writes a service and its nodes to the database."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from django.core.exceptions import ValidationError
from django.db import transaction
from django.utils import timezone

from apps import sites
from apps.accounts.visibility import forget
from apps.targets.documents import node_identity, placement
from apps.targets.documents.reading import OwnFields
from apps.targets.models import Environment, Node, Target, qualified_names
from apps.targets.names import refuse_namesakes
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json
from engine.parameters import dump
from engine.target import Node as EngineNode
from engine.target import Target as EngineTarget

UNSEEN: Json = {"up": None, "failing": False, "leads": None, "seen_at": None, "answer": "", "recent": []}


@transaction.atomic
def store(
    described: EngineTarget, own: OwnFields, instance: Target | None, by: str, former_names: Mapping[str, str]
) -> Target:
    """Saves a service with its nodes and dependencies. `former_names` maps new node names to old ones."""
    environment, _ = Environment.objects.get_or_create(name=described.environment)
    target = instance or Target(created_by=by)
    target.name, target.kind, target.description = described.name.strip(), described.kind, own["description"]
    target.environment = environment
    target.connection, target.selector = dump(described.connection), described.selector
    if target.entry != described.entry:
        target.entry, target.entry_error = described.entry, None
    target.collects_logs, target.log_files = described.logs is not False, list(described.log_files)
    target.stateless = described.stateless
    target.look_every = own["look_every"] or target.look_every
    target.incident_checks = own["incident_checks"] or target.incident_checks
    target.incident_nodes = own["incident_nodes"] or target.incident_nodes
    target.certificate_days = own["certificate_days"] or target.certificate_days
    target.max_lag = own.get("max_lag") or target.max_lag
    for key, limit in own.get("objectives", {}).items():
        setattr(target, key, limit)
    if own["dashboard"] is not None:
        target.dashboard = own["dashboard"]
    if "team" in own:
        target.team = own["team"]
    if target.site in sites.here() or target.site not in sites.others():
        _, target.site = sites.here()
    if target.demo and not target.nodes.filter(address__in=[n.address for n in described.nodes]).exists():
        target.demo = ""  # it now stands for other servers, so it is the user's own
    target.save()
    forget((qualified_names, Target))
    _store_dependencies(target, described, own)
    refuse_namesakes()
    stored = node_identity.keep_rows(target, described, former_names)
    problems = []
    for i, node in enumerate(described.nodes):
        problems += _store_node(target, stored.get(node.name), node, i)
    if problems:
        raise BadInput(problems)
    _forget_prefetched(target)
    if not Target.objects.filter(pk=target.pk).exists():
        why = f"You don't have permission to change services in {environment}. Ask an administrator."
        raise BadInput([Problem("environment", why)])
    return target


def _store_dependencies(target: Target, described: EngineTarget, own: OwnFields) -> None:
    """Saves the dependencies that the document names. Those that the user may not see stay."""
    if not (own["names_needed"] or own["names_optional"]):
        return
    named = list(own["needed"].values())
    if own["names_needed"]:
        target.depends_on.set(named)
    else:
        target.depends_on.add(*named)
    known = Target.depends_on.through.objects.filter(from_target=target.pk).values_list(
        "to_target", flat=True
    )
    optional = set(target.optional) & set(known)
    if own["names_optional"]:
        optional -= set(Target.objects.filter(pk__in=optional).values_list("pk", flat=True))
        optional |= {needed.pk for name, needed in own["needed"].items() if name in described.optional}
    if sorted(optional) != target.optional:
        target.optional = sorted(optional)
        target.save(update_fields=["optional", "updated_at"])


def _store_node(target: Target, row: Node | None, node: EngineNode, position: int) -> list[Problem]:
    row = row or Node(target=target, name=node.name)
    if row.pk and replace(row.to_engine(), zone=node.zone, machine=node.machine) != node:
        for field, value in UNSEEN.items():
            setattr(row, field, value)
    _copy_node_fields(row, node, position)
    if target.selector and not row.is_zone_corrected:
        row.read_zone = node.zone
    placement.set_place(row, node.zone, node.machine)
    try:
        row.clean_fields(exclude=["target"])
    except ValidationError as error:
        return [
            Problem(f"nodes.{position}.{field}", " ".join(messages))
            for field, messages in error.message_dict.items()
        ]
    row.save()
    return []


def _copy_node_fields(row: Node, node: EngineNode, position: int) -> None:
    if (row.address, row.upstream) != (node.address, node.upstream):
        row.addressed_at = timezone.now()
    row.address, row.upstream, row.position = node.address, node.upstream, position
    row.tags, row.aliases = list(node.tags), list(node.aliases)
    row.control, row.control_params = node.control, node.control_params


def store_found(target: Target, nodes: Sequence[EngineNode]) -> None:
    """Stores the nodes from `placement.find_nodes`. Those that were known keep their history."""
    known = {row.name: row for row in target.nodes.all()}
    if len(known) == len(nodes) and all(map(_is_current, known.values(), nodes)):
        return
    with transaction.atomic():
        for i, node in enumerate(nodes):
            row = known.pop(node.name, None) or Node(target=target, name=node.name)
            _copy_node_fields(row, node, i)
            placement.follow_reading(row, node.zone, node.machine)
            row.save()
        for gone in known.values():
            gone.delete()
        target.save(update_fields=["updated_at"])  # by which the monitoring process knows
    _forget_prefetched(target)


def _is_current(row: Node, found: EngineNode) -> bool:
    return found.zone in ("", row.read_zone) and replace(row.to_engine(), zone=found.zone) == found


def _forget_prefetched(target: Target) -> None:
    vars(target)["_prefetched_objects_cache"] = {}
