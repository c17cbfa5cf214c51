"""The heartbeats of a service. Only the operations that make a URL return it, since it is a secret."""

from datetime import datetime
from typing import Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from django.utils import timezone
from ninja import Field, Query, Router, Schema, Status

from apps.audit import versions
from apps.monitors import heartbeats as _heartbeats
from apps.monitors.models import Heartbeat
from apps.targets.models import Target
from chaosboard.api.answers import VERSION, body, request_schema, take_version
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.formats.json_object import Json

router = Router()
PROPERTIES: Json = {
    "name": {"type": "string"},
    "schedule": {"type": "string", "description": "an interval such as 10m, or a cron expression"},
    "timezone": {"type": "string", "description": "of a cron expression; default: UTC"},
    "grace": {"type": ["string", "number"], "description": "how late a call may be; default: 1m"},
}


class HeartbeatInfo(Schema):
    id: int
    version: int
    name: str
    schedule: str
    timezone: str
    grace: float
    state: str = Field(description="waiting for the end of the first job, ok, late or failed")
    called_at: datetime | None = Field(description="when a job last reported a success or a failure")
    late_at: datetime | None = Field(description="the deadline of the next call")
    failure: str = Field(description="that the last call has reported")
    started_at: datetime | None = Field(description="of the latest job, until it reports its end")
    running: bool = Field(description="whether this job is still within the grace period")
    duration: float | None = Field(description="seconds that the last job took; null if it sent no start")

    @staticmethod
    def resolve_state(heartbeat: Heartbeat) -> str:
        return _heartbeats.state_of(heartbeat, timezone.now())


class HeartbeatWithUrl(HeartbeatInfo):
    url: str

    @staticmethod
    def resolve_url(heartbeat: Heartbeat) -> str:
        return _heartbeats.url_of(heartbeat)


class Heartbeats(Listed):
    heartbeats: list[HeartbeatInfo]


@router.get("/{int:pk}/heartbeats", response=Heartbeats, summary="List the heartbeats of a service")
def index(request: HttpRequest, pk: int, asked: Query[Page]) -> Any:
    rows = get_object_or_404(Target, pk=pk).heartbeats.all()
    return page_or_all(request, Heartbeats, rows, asked, "name", prepare=versions.with_versions)


@router.post(
    "/{int:pk}/heartbeats",
    response={201: HeartbeatWithUrl},
    summary="Add a heartbeat",
    openapi_extra=request_schema(PROPERTIES, ["name", "schedule"]),
)
def create(request: HttpRequest, pk: int) -> Any:
    row = _heartbeats.save(Heartbeat(target=get_object_or_404(Target, pk=pk)), body(request))
    return Status(201, versions.with_versions([row])[0])


@router.put(
    "/heartbeats/{int:pk}",
    response=HeartbeatInfo,
    summary="Change a heartbeat; missing fields keep their value",
    openapi_extra=request_schema(PROPERTIES | VERSION, []),
)
def update(request: HttpRequest, pk: int) -> Any:
    row, data = get_object_or_404(Heartbeat, pk=pk), body(request)
    with versions.lock_unless_stale(row, take_version(data)):
        return versions.with_versions([_heartbeats.save(row, data)])[0]


@router.post(
    "/heartbeats/{int:pk}/url",
    response=HeartbeatWithUrl,
    summary="Replace the URL of a heartbeat",
)
def replace(request: HttpRequest, pk: int) -> Any:
    _heartbeats.replace_key(row := get_object_or_404(Heartbeat, pk=pk))
    return versions.with_versions([row])[0]


@router.delete("/heartbeats/{int:pk}", response={204: None}, summary="Delete a heartbeat")
def delete(request: HttpRequest, pk: int) -> Any:
    get_object_or_404(Heartbeat, pk=pk).delete()
    return Status(204, None)
