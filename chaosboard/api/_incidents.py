"""Incidents, with their evidence."""

from datetime import datetime
from typing import Any, Literal

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema

from apps.monitors import incidents, story
from apps.monitors.models import Incident
from chaosboard.api.answers import body, request_schema
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.errors import BadInput, Problem

router = Router()
_ALL = Incident.objects.select_related("target")


class IncidentInfo(Schema):
    id: int = Field(alias="incident.pk")
    service: str = Field(alias="incident.target.name")
    status: str = Field(alias="incident.status", description="the worst state so far: part, failing or down")
    headline: str
    text: str
    error: str
    nodes: list[str]
    began_at: datetime = Field(alias="incident.began_at")
    ended_at: datetime | None = Field(alias="incident.ended_at")
    duration: float = Field(alias="incident.elapsed", description="seconds, until now if it is open")
    run: int | None = Field(alias="incident.run_id", description="the run whose fault caused the incident")
    caused_by_run: bool = Field(alias="incident.hurt", description="false once the incident outlasts the run")
    impact: str = Field(description="on users: errors or unaffected; empty if unknown")
    acknowledged_by: str = Field(alias="incident.acknowledged_by")
    part_of: int | None = Field(
        alias="incident.part_of_id", description="the main incident with the same cause"
    )
    doubt: str = Field(
        alias="incident.doubt", description="why chaosboard itself may have caused the timeouts"
    )


class IncidentDependent(Schema):
    name: str
    failed_checks: int | None = Field(description="since the incident opened; null until it was checked")
    incident: int | None = Field(None, alias="incident.pk")


class IncidentNotification(Schema):
    destination: str = Field(alias="route.name")
    at: datetime
    title: str
    state: str = Field("waiting", alias="delivery.state", description="waiting, sent or failed")


class IncidentEntry(Schema):
    at: datetime
    kind: str
    by: str
    text: str


class IncidentDetail(IncidentInfo):
    exits: list[dict[str, Any]] = Field(
        description="node, at, status, signal, out_of_memory, how and maybe stopped"
    )
    logs: list[dict[str, str]] = Field(description="node, with source and text, or with missing")
    checks: list[dict[str, Any]] = Field(description="at and states, for each change")
    dependents: list[IncidentDependent]
    notifications: list[IncidentNotification] = Field(alias="notices")
    timeline: list[IncidentEntry]
    reproduce: str = Field(alias="experiment.url", description="the page with the matching experiment")


class IncidentFilter(Page):
    cause: Literal["real", "unconfirmed", "runs", "all"] = Field(
        "real", description="`real` includes the `unconfirmed` ones, which have a `doubt`"
    )


class Incidents(Listed):
    incidents: list[IncidentInfo]


@router.get("", response=Incidents, summary="List incidents, newest first")
def index(request: HttpRequest, asked: Query[IncidentFilter]) -> Any:
    rows = _ALL.filter((story.TABS | story.CAUSES)[asked.cause]).defer("logs")
    return page_or_all(request, Incidents, rows, asked, "target__name", "answer", prepare=story.summaries)


@router.get("/{int:pk}", response=IncidentDetail, summary="Get an incident with its evidence")
def get(request: HttpRequest, pk: int) -> Any:
    return story.Details(get_object_or_404(_ALL, pk=pk))


@router.post("/{int:pk}/acknowledge", response=IncidentDetail, summary="Acknowledge an incident")
def acknowledge(request: HttpRequest, pk: int) -> Any:
    incidents.acknowledge(get_object_or_404(_ALL, pk=pk), request.user.get_username())
    return get(request, pk)


@router.post(
    "/{int:pk}/note",
    response=IncidentDetail,
    summary="Add a note to an incident",
    openapi_extra=request_schema({"text": {"type": "string"}}, ["text"]),
)
def note(request: HttpRequest, pk: int) -> Any:
    incident, text = get_object_or_404(_ALL, pk=pk), body(request).get("text")
    if not isinstance(text, str) or not text.strip():
        raise BadInput([Problem("text", "Enter the text of the note.")])
    incidents.add_note(incident, request.user.get_username(), text)
    return get(request, pk)
