from dataclasses import replace
from datetime import datetime
from typing import Annotated, Any

from django.db.models import QuerySet
from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Query, Router, Schema, Status

from apps.audit import versions
from apps.journeys import pasting, services
from apps.journeys.models import Journey as Row
from apps.targets.models import Target
from chaosboard.api.answers import VERSION, body, request_schema, response_schema, take_version
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json, schema
from engine.journeys.trial import Trial

router = Router()
TEXT = {"type": "string"}
REQUESTS = {"type": "array", "items": {"type": "object"}}
FIELDS: Json = {
    "name": TEXT,
    "rate": {**TEXT, "description": "how often a run sends the journey, for example 5/s"},
    "timeout": {**TEXT, "description": "timeout of each request, for example 5s"},
    "setup": {**REQUESTS, "description": "requests that log a virtual user in"},
    "steps": {**REQUESTS, "description": 'the journey\'s requests, such as {"get": "/orders"}'},
    "effects": {**REQUESTS, "description": "data checks: where the test IDs must arrive"},
    "monitor": {**TEXT, "description": "interval of monitoring, for example 1m; not monitored without it"},
}
JOURNEY = request_schema(FIELDS, ["name", "steps"])


class Journey(Schema):
    """`checked_at`, `failures` in a row and `error` are those of monitoring."""

    id: int
    version: int
    service: str
    name: str
    document: Annotated[Json, "as it is saved; secrets are encrypted"]
    checked_at: datetime | None
    failures: int
    error: Annotated[str, "without failures, it says why the journey was not checked"]
    next_login_at: Annotated[datetime | None, "the next try after a refused login"]


class Journeys(Listed):
    journeys: list[Journey]


class Offered(Schema):
    number: int
    method: str
    path: str
    summary: str
    changes_data: bool
    used: bool


class Proposal(Schema):
    """`document` is null while no request is used. `notes` say what was left out, or is left to do."""

    requests: list[Offered]
    document: Json | None
    notes: list[str]


class Proof(Schema):
    """`error` says why the journey is not proved. `document` has the corrections and the `found` effects."""

    ok: bool
    error: str
    document: Json
    found: Annotated[list[str], "names of the data checks that were added"]
    notes: list[str]
    passes: int
    trial: Annotated[Json, "the deciding pass, with each request and response"]


def _all() -> QuerySet[Row]:
    rows: QuerySet[Row] = Row.objects.select_related("target")
    return rows


@router.get("/{int:pk}/journeys", response=Journeys, summary="Journeys of a service, by name")
def index(request: HttpRequest, pk: int, asked: Query[Page]) -> Any:
    rows = _all().filter(target=get_object_or_404(Target, pk=pk))
    return page_or_all(request, Journeys, rows, asked, "name", prepare=_describe_journeys)


@router.post("/{int:pk}/journeys", response={201: Journey}, summary="Add a journey", openapi_extra=JOURNEY)
def create(request: HttpRequest, pk: int) -> Any:
    target = get_object_or_404(Target, pk=pk)
    return Status(201, _describe_journeys([services.save(body(request), target, request.user)])[0])


@router.post(
    "/{int:pk}/journeys/read",
    response=Proposal,
    summary="Propose a journey from curl commands, HAR, Postman or OpenAPI; stores nothing",
    openapi_extra=request_schema(
        {
            "text": {**TEXT, "description": "leave out to fetch the service's OpenAPI document"},
            "requests": {
                "type": "array",
                "items": {"type": "integer"},
                "description": (
                    "numbers of the requests to use; default: "
                    "all curl commands, and the read-only requests of HAR and Postman"
                ),
            },
        },
        [],
    ),
)
def read(request: HttpRequest, pk: int) -> Any:
    target, data = get_object_or_404(Target, pk=pk), body(request, large=True, keys=("text", "requests"))
    if not isinstance(data.get("text", ""), str):
        raise BadInput([Problem("text", "must be a string")])
    paste = (
        pasting.read_paste(data["text"].encode(), target) if "text" in data else pasting.fetch_openapi(target)
    )
    numbered = dict(enumerate(paste.calls, 1))
    chosen = data.get("requests", [n for n, call in numbered.items() if pasting.is_preselected(call, paste)])
    if not isinstance(chosen, list) or not all(isinstance(n, int) and n in numbered for n in chosen):
        raise BadInput([Problem("requests", f"must be a list of numbers from 1 to {len(numbered)}")])
    calls = [call for n, call in numbered.items() if n in chosen]
    proposal = pasting.propose(replace(paste, calls=calls), target) if calls else None
    return {
        "requests": [
            {"number": n, "path": pasting.display_path(call), "used": n in chosen}
            | {name: getattr(call, name) for name in ("method", "summary", "changes_data")}
            for n, call in numbered.items()
        ],
        "document": proposal and proposal.document,
        "notes": list(map(str, proposal.notes if proposal else paste.notes)),
    }


@router.post(
    "/{int:pk}/journeys/prove",
    response=Proof,
    summary="Send a journey several times, correct it and propose data checks; changes the service's data",
    openapi_extra=JOURNEY,
)
def prove(request: HttpRequest, pk: int, proposed: bool = False) -> Any:
    """With `proposed`, as for a document of `read`, its effects, mark and rate may change too. It is not stored."""
    target = get_object_or_404(Target, pk=pk)
    proof = services.prove(
        services.check(body(request), target, request.user), target, is_proposed=proposed, by=request.user
    )
    return {name: getattr(proof, name) for name in ("ok", "error", "document")} | {
        "found": [effect["name"] for effect in proof.found],
        "notes": list(map(str, proof.notes)),
        "passes": proof.sent,
        "trial": proof.trials[-1].to_dict(),
    }


@router.get("/journeys/{int:pk}", response=Journey, summary="Get a journey")
def get(request: HttpRequest, pk: int) -> Any:
    return _describe_journeys([get_object_or_404(_all(), pk=pk)])[0]


@router.put(
    "/journeys/{int:pk}",
    response=Journey,
    summary="Replace a journey",
    openapi_extra=request_schema(FIELDS | VERSION, ["name", "steps"]),
)
def update(request: HttpRequest, pk: int) -> Any:
    row, data = get_object_or_404(_all(), pk=pk), body(request)
    with versions.lock_unless_stale(row, take_version(data)):
        return _describe_journeys([services.save(data, row.target, request.user, row)])[0]


@router.delete("/journeys/{int:pk}", response={204: None}, summary="Delete a journey")
def delete(request: HttpRequest, pk: int) -> Any:
    services.delete(get_object_or_404(_all(), pk=pk))
    return Status(204, None)


@router.post(
    "/journeys/{int:pk}/try",
    summary="Send a journey once, and get each request and response",
    openapi_extra=response_schema(schema(Trial)),
)
def try_once(request: HttpRequest, pk: int) -> Any:
    row = get_object_or_404(_all(), pk=pk)
    checked = services.check(services.documents([row])[0], row.target, request.user)
    return services.try_once(checked, row.target, by=request.user).to_dict()


def _describe_journeys(rows: list[Row]) -> list[Json]:
    names = ("version", "name", "checked_at", "failures", "error", "next_login_at")
    return [
        {"id": row.pk, "service": row.target.name, "document": document}
        | {name: getattr(row, name) for name in names}
        for row, document in zip(versions.with_versions(rows), services.documents(rows), strict=True)
    ]
