from dataclasses import fields
from datetime import datetime
from typing import Annotated, Any, Literal

from django.db.models import QuerySet
from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.reports import contents
from apps.runs import results, services
from apps.runs.models import Run
from apps.runs.pages import filters
from apps.runs.scoring import baseline
from chaosboard.api.answers import body, request_schema, response_schema
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.errors import BadInput, Problem, Refused
from engine.formats.json_object import schema
from engine.judge.result import Result
from engine.records.events import Event, Kinds

router = Router()
halt_router = Router()
REASON = request_schema({"reason": {"type": "string"}}, ["reason"])
EVENT = schema(Event)
EVENT["properties"]["data"]["anyOf"] = list(schema(Kinds)["properties"].values())
EVENTS = response_schema(
    {
        "type": "object",
        "properties": {
            "run": {"type": "integer"},
            "state": {"type": "string", "enum": Run.State.values},
            "events": {"type": "array", "items": EVENT},
        },
    }
)
Limit = Annotated[int, Query(ge=1, le=1000)]


class RunFilter(Page):
    """The filter of the page. An empty value does not filter."""

    is_always_paged = True

    limit: int = Field(50, ge=1, le=1000, description="rows in a page")
    before: int | None = Field(None, description="only runs with a lower id")
    state: Literal["", "queued", "running", "done"] = ""
    verdict: Literal["", "held", "violated", "unknown"] = ""
    service: str = ""
    experiment: str = Field("", description="its name or id")
    by: str = Field("", description="the user who requested the run")
    since: str = Field("", description="the first day, such as 2027-01-31")
    until: str = Field("", description="the last day")
    fault: str = ""
    tag: str = ""
    assessment: str = Field("", pattern="^([0-9]*|any)$", description="its id, or `any`")
    archived: bool = Field(False, description="List only the archived runs.")


class RunSummary(Schema):
    id: int
    name: str
    experiment: int = Field(alias="version.experiment_id")
    version: int = Field(alias="version.number")
    service: str = Field(alias="target.name")
    state: str
    phase: str
    verdict: str | None
    impact: str | None = Field(
        description="Impact on users: unaffected, slower, errors or down. Null if not measured."
    )
    ending: str | None
    headline: str
    trigger: str
    requested_by: str
    approved_by: str = Field(description="Who approved the run or its assessment. Empty without an approval.")
    schedule: int | None = Field(alias="origin.schedule", description="The schedule that started it.")
    created_at: datetime
    started_at: datetime | None
    finished_at: datetime | None
    archived: bool
    tags: list[str]

    @staticmethod
    def resolve_verdict(run: Run) -> str | None:
        return run.verdict or None

    @staticmethod
    def resolve_impact(run: Run) -> str | None:
        return run.impact or None

    @staticmethod
    def resolve_ending(run: Run) -> str | None:
        return run.ending or None

    @staticmethod
    def resolve_tags(run: Run) -> list[str]:
        return sorted(getattr(run, "tags", []))


class Runs(Listed):
    runs: list[RunSummary]


class Regression(Schema):
    worse: bool
    differences: list[str]


class Halt(Schema):
    at: str
    by: str
    reason: str


class FaultNow(Schema):
    run_id: int
    target: str
    node: str
    line: str
    state: str
    text: str
    expires_at: str | None


class HaltState(Schema):
    halted: Halt | None
    hurt_now: list[FaultNow]


class RolledBack(Schema):
    line: str = Field(alias="record.line")
    state: str
    text: str


class Halted(Schema):
    halted: Halt | None
    healed: list[RolledBack]


class Resumed(Schema):
    halted: None
    was_halted: bool


def _all() -> QuerySet[Run]:
    return Run.objects.select_related("version__experiment", "target").defer("result", "target_document")


@router.get("", response=Runs, summary="List runs, newest first, with the filters of the page")
def index(request: HttpRequest, asked: Query[RunFilter]) -> Any:
    for name, day in (("since", asked.since), ("until", asked.until)):
        if day and not filters.day_of(day):
            raise BadInput([Problem(name, "Not a day. Write it like 2027-01-31.")])
    wanted = {part.name: getattr(asked, part.name) for part in fields(filters.Filter)}
    if (chosen := filters.Filter(**wanted | {"archived": "yes" if asked.archived else ""})).problem:
        raise BadInput([Problem("", chosen.problem)])
    rows = chosen.rows().filter(archived=asked.archived)
    if asked.before is not None:
        rows = rows.filter(pk__lt=asked.before)
    return page_or_all(request, Runs, rows, asked, prepare=_completed)


def _completed(runs: list[Run]) -> list[Run]:
    results.backfill_impact(runs)
    return filters.with_tags(runs)


@router.get("/{int:pk}", response=RunSummary, summary="Get a run")
def get(request: HttpRequest, pk: int) -> Any:
    return _completed([get_object_or_404(_all(), pk=pk)])[0]


@router.get("/{int:pk}/events", summary="List events after number `after`", openapi_extra=EVENTS)
def events(request: HttpRequest, pk: int, after: Annotated[int, Query(ge=0)] = 0, limit: Limit = 1000) -> Any:
    run = get_object_or_404(_all(), pk=pk)
    return {"run": pk, "state": run.state, "events": run.shown_events(limit, n__gt=after)}


@router.get(
    "/{int:pk}/result", summary="Get the result of a run", openapi_extra=response_schema(schema(Result))
)
def result(request: HttpRequest, pk: int) -> Any:
    return contents.report(_done(pk)).to_dict()


@router.get(
    "/{int:pk}/regression", response=Regression, summary="Compare a run with the earlier run `against`"
)
def regression(
    request: HttpRequest, pk: int, against: str = "", slower: str = "10%", less_available: str = "1%"
) -> Any:
    figures = baseline.figures_of(_done(pk))
    tolerance = baseline.Tolerance(baseline.share_of(slower), baseline.share_of(less_available))
    differences = baseline.worse(figures, baseline.baseline_of(against), tolerance)
    return {"worse": bool(differences), "differences": differences}


def _done(pk: int) -> Run:
    run = get_object_or_404(Run.objects.select_related("version__experiment", "target"), pk=pk)
    if not run.done:
        raise Refused(f"Run {pk} is still active.", "Try again after it ends.")
    return run


@router.post("/{int:pk}/abort", response={202: RunSummary}, summary="Stop a run and roll back its faults")
def abort(request: HttpRequest, pk: int) -> Any:
    run = get_object_or_404(_all(), pk=pk)
    if not services.abort(run, request.user.get_username()):
        raise Refused(f"Run {pk} has already ended.")
    return Status(202, _all().get(pk=pk))


@halt_router.get("/halt", response=HaltState, summary="Get the halt state and active faults")
def halt_state(request: HttpRequest) -> Any:
    return {"halted": services.halted(), "hurt_now": services.active_faults()}


@halt_router.post(
    "/halt",
    response=Halted,
    summary="Halt all experiments and roll back all faults",
    openapi_extra=REASON,
)
def halt(request: HttpRequest) -> Any:
    reason = body(request).get("reason", "")
    if not isinstance(reason, str):
        raise BadInput([Problem("reason", "must be a string")])
    healed = services.halt(reason, request.user.get_username())
    return {"halted": services.halted(), "healed": healed}


@halt_router.post("/resume", response=Resumed, summary="Resume runs")
def resume(request: HttpRequest) -> Any:
    return {"halted": None, "was_halted": services.resume(request.user.get_username())}
