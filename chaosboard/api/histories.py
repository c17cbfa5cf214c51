from collections.abc import Iterator
from datetime import datetime
from typing import Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.histories import run_checks, services
from apps.histories.models import History
from chaosboard.api.answers import body, request_schema
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.formats.json_object import Json

router = Router()
CHUNK = 1 << 20  # bytes
RULES = {
    "spec": {"type": "string", "description": "data model; default: detected"},
    "checker": {"type": "string", "description": "checker; default: the data model's checker"},
    "level": {"type": "string", "description": "expected isolation level of transactions"},
    "initial": {"type": "string", "description": "initial value of every register; default: detected"},
    "limit": {"type": "integer", "description": "time limit in seconds", "default": 60},
}
PARAMETERS = {"filename": {"type": "string"}, "name": {"type": "string"}, "note": {"type": "string"}, **RULES}
UPLOAD = {
    "requestBody": {
        "required": True,
        "content": {"application/octet-stream": {"schema": {"type": "string"}}},
    },
    "parameters": [
        {
            "in": "query",
            "name": name,
            "schema": {"type": schema["type"]},
            "description": schema.get("description", ""),
        }
        for name, schema in PARAMETERS.items()
    ],
}


class HistorySummary(Schema):
    id: int
    name: str
    note: str
    filename: str
    size: int
    uploaded_by: str
    created_at: str
    spec: str
    checker: str
    level: str
    initial: str
    limit: int
    state: str
    progress: str
    verdict: str
    headline: str
    error: str
    judged_at: str | None

    @staticmethod
    def resolve_created_at(history: History) -> str:
        return history.created_at.isoformat()

    @staticmethod
    def resolve_spec(history: History) -> str:
        return history.spec or "auto"

    @staticmethod
    def resolve_judged_at(history: History) -> str | None:
        return history.judged_at.isoformat() if history.judged_at else None


class Histories(Listed):
    histories: list[HistorySummary]


class HistoryDetail(HistorySummary):
    result: Json | None


class ConsistencyCheck(Schema):
    run: int = Field(alias="run.pk")
    service: str = Field(alias="run.target.name")
    workload: str = Field(description="empty if the run only had the data checks of journeys")
    verdict: str = Field(description="about the data alone; empty while the run is active")
    headline: str
    created_at: datetime = Field(alias="run.created_at")


class ConsistencyChecks(Listed):
    checks: list[ConsistencyCheck]


@router.get("/checks", response=ConsistencyChecks, summary="Consistency checks of runs, newest first")
def checks(request: HttpRequest, asked: Query[Page]) -> Any:
    return page_or_all(
        request,
        ConsistencyChecks,
        run_checks.runs_with_data_checks(),
        asked,
        *run_checks.SEARCHED,
        prepare=run_checks.checks_of_runs,
    )


@router.get("", response=Histories, summary="Histories, newest first")
def index(request: HttpRequest, asked: Query[Page]) -> Any:
    return page_or_all(request, Histories, History.objects.defer("result"), asked, "name", "note", "headline")


@router.post(
    "",
    response={201: HistorySummary},
    openapi_extra=UPLOAD,
    summary="Upload and analyze a history",
)
def create(request: HttpRequest) -> Any:
    given = {name: request.GET[name] for name in PARAMETERS if name in request.GET}
    filename = given.pop("filename", "") or given.get("name", "")
    return Status(201, services.keep(_chunks(request), filename, by=request.user.get_username(), **given))


def _chunks(request: HttpRequest) -> Iterator[bytes]:
    while chunk := request.read(CHUNK):
        yield chunk


@router.get("/{int:pk}", response=HistoryDetail, summary="Get a history with its result")
def detail(request: HttpRequest, pk: int) -> Any:
    return get_object_or_404(History, pk=pk)


@router.post(
    "/{int:pk}/judge",
    response={202: HistorySummary},
    summary="Re-analyze a history",
    openapi_extra=request_schema(RULES, []),
)
def again(request: HttpRequest, pk: int) -> Any:
    services.again(get_object_or_404(History, pk=pk), **(body(request) if request.body else {}))
    return Status(202, History.objects.get(pk=pk))


@router.delete("/{int:pk}", response={204: None}, summary="Delete a history and its file")
def delete(request: HttpRequest, pk: int) -> Any:
    services.delete(get_object_or_404(History, pk=pk))
    return Status(204, None)
