from datetime import datetime
from typing import Annotated, Any

from django.db.models import QuerySet
from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Query, Router, Schema, Status

from apps import paging
from apps.audit import versions
from apps.journeys.models import Journey
from apps.journeys.services import documents
from apps.monitors import services as monitoring
from apps.targets import services, uses
from apps.targets.documents import alert_labels, url_settings
from apps.targets.models import Node, Target
from apps.targets.pages.grouped_list import SEARCHED
from chaosboard.api.answers import VERSION, body, request_schema, take_version
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.drivers import selectors
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json
from engine.parameters import schema as parameters_schema
from engine.target.connection import Connection

router = Router()
TEXT = {"type": "string"}
NODE = {
    "type": "object",
    "properties": {
        "name": TEXT,
        "address": {**TEXT, "description": "host:port that clients use; leave out for a worker"},
        "upstream": {
            **TEXT,
            "description": "real address behind the link proxy: host:port or udp://host:port",
        },
        "tags": {"type": "array", "items": TEXT, "description": "tags to select the node in faults"},
        "zone": {**TEXT, "description": "default: from its labels, or Kafka's broker.rack"},
        "host": {**TEXT, "description": "default: its SSH host or its agent"},
        "driver": {
            "type": "object",
            "description": 'one driver with its parameters: {"process": {"pid": 4711}}',
        },
    },
}
SERVICE = request_schema(
    {
        "name": TEXT,
        "kind": {**TEXT, "description": "type: http, tcp, worker, redis, …"},
        "environment": TEXT,
        "description": TEXT,
        "depends_on": {"type": "array", "items": TEXT, "description": "names of services this one calls"},
        "optional": {
            "type": "array",
            "items": TEXT,
            "description": "dependencies without which it should keep working",
        },
        "connection": {
            **parameters_schema(Connection),
            "description": "connection settings: TLS, sign-in, path",
        },
        "look_every": {**TEXT, "description": "check interval, for example 5s"},
        "nodes": {"type": "array", "items": NODE, "description": "leave out with a selector"},
        "logs": {
            "anyOf": [{"type": "boolean"}, {"type": "array", "items": TEXT}],
            "description": "more log files or globs, with the right to use the host; false: no logs or stacks",
        },
        "stateless": {
            "type": "boolean",
            "description": "it keeps no data, so chaosboard may kill it without asking",
        },
        "entry": {
            **TEXT,
            "description": "where clients connect, such as HAProxy: host:port or a URL; empty: at the nodes",
        },
        "selector": {
            "type": "object",
            "description": "finds the nodes: one driver with the parameters of its selector",
            "properties": {driver: parameters_schema(cls) for driver, cls in selectors().items()},
        },
        "incident_checks": {
            "type": "integer",
            "description": "failed checks in a row that open an incident; as many successful checks close it",
        },
        "incident_nodes": {"type": "integer", "description": "nodes that must fail at once"},
        "certificate_days": {
            "type": "integer",
            "description": "warn this many days before a TLS certificate expires",
        },
        "max_lag": {
            **TEXT,
            "description": "how long a replica may stay behind without an incident, as in 30s",
        },
        "rto": {
            "type": ["string", "number", "null"],
            "description": "objective of its application: the longest recovery time, as in 30s; null removes it",
        },
        "rpo": {
            "type": ["string", "number", "null"],
            "description": "objective of its application: the longest data loss, as in 5m; null removes it",
        },
        "max_downtime": {"type": ["string", "number", "null"], "description": "another name of `rto`"},
        "max_lost_writes": {
            "type": ["integer", "null"],
            "description": "objective of its application: how many writes it may lose; null removes it",
        },
        "dashboard": {
            **TEXT,
            "description": "address of your dashboard, with {from_ms}, {to_ms} and {service}; runs link to it",
        },
        "team": {**TEXT, "description": "only its members see the service; empty: no team"},
        "journeys": {
            "type": "array",
            "items": {"type": "object"},
            "description": "all its journeys; leave out to keep the present ones",
        },
        **VERSION,
        "force": {
            "type": "boolean",
            "description": "allow unreachable nodes, and a change that breaks what uses the service",
        },
    },
    ["name"],
)


class NodeInfo(Schema):
    """A node with the result of its last check. Keys without a value are left out.

    `failing`: it is not up, but it answers.
    """

    name: str
    address: str
    upstream: str = ""
    driver: dict[str, Json] = {}
    tags: list[str] = []
    zone: str = ""
    host: str = ""
    aliases: list[str] = []
    up: bool | None
    failing: bool
    leads: bool | None
    answer: str
    seen_at: datetime | None


class Service(Schema):
    id: int
    version: int
    name: str
    kind: str
    environment: str
    max_down: float
    nodes: list[NodeInfo]
    depends_on: list[str]
    description: str
    look_every: float
    incident_checks: int
    incident_nodes: int
    certificate_days: int
    max_lag: float
    rto: float | None = None
    rpo: float | None = None
    max_downtime: float | None = None
    max_lost_writes: int | None = None
    dashboard: str
    team: str
    paused: bool
    maintenance_until: datetime | None
    connection: Annotated[Json, "connection settings; secrets are encrypted"] = {}
    selector: Json = {}
    leader: str | None
    optional: list[str] = []
    journeys: Annotated[list[Json], "left out if it has none; secrets are encrypted"] = []
    entry: Annotated[str, "where clients connect; left out if they connect to the nodes"] = ""
    logs: Annotated[bool | list[str], "more log files, or false; left out by default"] = True
    stateless: Annotated[bool, "it keeps no data; left out if false"] = False
    entry_error: Annotated[
        str | None, "error of its last check: empty after a successful check, null before the first"
    ] = None
    warnings: Annotated[list[str], "what to check after a rename; left out if there is nothing"] = []


class Services(Listed):
    services: list[Service]


class NodeCheck(Schema):
    """`can` and `cannot` are names of faults; `cannot` has the reasons."""

    name: str
    address: str
    reachable: bool
    health: str
    answer: str
    leads: bool | None
    can: list[str]
    cannot: dict[str, str]
    process: str
    problem: str
    role: Annotated[str, "leader or follower; empty if unknown"] = ""


class ServiceCheck(Schema):
    nodes: list[NodeCheck]
    leader: str | None
    entry: Annotated[NodeCheck | None, "null without an entry address"] = None
    not_tested: Annotated[list[str], "stored settings that this test does not use"] = []


def _all() -> QuerySet[Target]:
    return Target.objects.select_related("environment", "team").prefetch_related("nodes", "depends_on")


@router.get("", response=Services, exclude_unset=True, summary="Services, by name")
def index(request: HttpRequest, asked: Query[Page]) -> Any:
    matching = paging.matching(Target.objects.all(), paging.search_text(asked.q), *SEARCHED)
    rows = _all().filter(pk__in=matching.values("pk"))  # once, however many of its nodes match
    return page_or_all(request, Services, rows, asked, prepare=_services, exclude_unset=True)


@router.post(
    "",
    response={201: Service},
    exclude_unset=True,
    summary="Add a service",
    openapi_extra=SERVICE,
)
def create(request: HttpRequest) -> Any:
    return Status(201, _save(request, None))


@router.get("/{int:pk}", response=Service, exclude_unset=True, summary="Get a service")
def get(request: HttpRequest, pk: int) -> Any:
    return _service(get_object_or_404(_all(), pk=pk))


@router.put(
    "/{int:pk}",
    response=Service,
    exclude_unset=True,
    summary="Change a service; missing fields keep their value",
    openapi_extra=SERVICE,
)
def update(request: HttpRequest, pk: int) -> Any:
    return _save(request, get_object_or_404(_all(), pk=pk))


class ServiceUse(Schema):
    type: str  # experiment, schedule, journey, destination or status page
    name: str
    role: str


class ServiceUses(Schema):
    uses: list[ServiceUse]
    by_other_teams: int


@router.get("/{int:pk}/uses", response=ServiceUses, summary="List what would break without a service")
def list_uses(request: HttpRequest, pk: int) -> Any:
    usage = uses.uses_of(get_object_or_404(_all(), pk=pk))
    listed = [{"type": use.noun, "name": use.name, "role": use.role} for use in usage.listed]
    return {"uses": listed, "by_other_teams": usage.hidden}


@router.delete("/{int:pk}", response={204: None}, summary="Delete a service that is not in use")
def delete(request: HttpRequest, pk: int) -> Any:
    services.delete_target(get_object_or_404(_all(), pk=pk), request.user)
    return Status(204, None)


@router.post("/{int:pk}/check", response=ServiceCheck, summary="Test the connection, drivers and leader")
def check(request: HttpRequest, pk: int) -> Any:
    return services.check_target(get_object_or_404(_all(), pk=pk))


@router.post(
    "/{int:pk}/monitoring",
    response=Service,
    exclude_unset=True,
    summary="Pause monitoring, or start or plan maintenance",
    openapi_extra=request_schema(
        {
            "paused": {"type": "boolean"},
            "maintenance": {
                "type": ["string", "null"],
                "description": "a duration such as 2h, or a period such as Friday 18:00 to Sunday 18:00; "
                "null ends the active maintenance",
            },
            "timezone": {"type": "string", "description": "of a period; UTC by default"},
        },
        [],
    ),
)
def monitor(request: HttpRequest, pk: int) -> Any:
    target, data = get_object_or_404(_all(), pk=pk), body(request, keys=("paused", "maintenance", "timezone"))
    if not isinstance(data.get("paused", False), bool):
        raise BadInput([Problem("paused", f"{data['paused']!r} is neither true nor false")])
    if "maintenance" in data:
        monitoring.set_maintenance(target, data["maintenance"], str(data.get("timezone") or "UTC"))
    if "paused" in data:
        monitoring.set_paused(target, data["paused"])
    return _service(_all().get(pk=pk))


def _save(request: HttpRequest, instance: Target | None) -> Json:
    data = body(request)
    force, version = data.pop("force", False), take_version(data)
    if not isinstance(force, bool):
        raise BadInput([Problem("force", f"{force!r} is neither true nor false")])
    if instance is not None:
        known = instance.to_engine().to_dict()
        known.pop("max_down")
        if "depends_on" in data:  # an optional one that it leaves out is no dependency any more
            known.pop("optional", None)
        if "nodes" in data:  # they are listed from now on
            known.pop("selector", None)
        known["connection"] = url_settings.changed_connection(instance.connection, {}, data.get("nodes"))
        data = {**known, "description": instance.description, "look_every": instance.look_every, **data}
    former_name = instance.name if instance else ""
    saved = services.save_target(
        data, instance=instance, force=force, by=request.user, may_break=force, version=version
    )
    warning = alert_labels.warn_of_former_name(saved, former_name)
    return _service(_all().get(pk=saved.pk)) | ({"warnings": [warning]} if warning else {})


def _services(targets: list[Target]) -> list[Json]:
    rows = list(Journey.objects.filter(target__in=targets))
    journeys: dict[int, Json] = {}
    for row, document in zip(rows, documents(rows), strict=True):
        journeys.setdefault(row.target_id, {"journeys": []})["journeys"].append(document)
    return [
        _without_journeys(target) | journeys.get(target.pk, {}) for target in versions.with_versions(targets)
    ]


def _service(target: Target) -> Json:
    return _services([target])[0]


def _without_journeys(target: Target) -> Json:
    return {
        "id": target.pk,
        "version": target.version,
        **target.to_engine().to_dict(),
        "description": target.description,
        "depends_on": [needed.name for needed in target.depends_on.all()],
        "look_every": target.look_every,
        "incident_checks": target.incident_checks,
        "incident_nodes": target.incident_nodes,
        "certificate_days": target.certificate_days,
        "max_lag": target.max_lag,
        **target.objectives.to_dict(),
        "max_downtime": target.rto,
        "dashboard": target.dashboard,
        "team": target.team.name if target.team else "",
        "paused": target.paused,
        "maintenance_until": target.maintenance_until,
        "leader": target.leader or None,
        **({"entry_error": target.entry_error} if target.entry else {}),
        "nodes": [_node(node) for node in target.nodes.all()],
    }


def _node(node: Node) -> Json:
    seen = {
        "up": node.up,
        "failing": node.failing,
        "leads": node.leads,
        "answer": node.answer,
        "seen_at": node.seen_at,
    }
    return {**node.to_engine().to_dict(), **seen}
