from typing import Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.applications import lookup
from apps.assessments.models import Assessment
from apps.audit import versions
from apps.hours import cron
from apps.notifications.event_kinds import When
from apps.runs.controls.approvals import ApprovalNeeded
from apps.schedules import services
from apps.schedules.models import Schedule, with_has_tests
from chaosboard.api.answers import VERSION, body, request_schema, take_version
from chaosboard.api.approvals import Needed, confirmation
from chaosboard.api.assessments import OPTIONS, Chosen
from chaosboard.api.experiments import OPTIONAL_CONFIRMATION
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.formats import units

router = Router()
_PROPERTIES = {
    "experiment": {"type": "string", "description": "its name"},
    "service": {
        "type": "string",
        "description": "in place of `experiment`: the name of a service to assess",
    },
    "application": {
        "type": "string",
        "description": "in place of `experiment`: the name of an application whose tests it runs",
    },
    **OPTIONS,
    "cron": {
        "type": "string",
        "description": "cron expression, for example 30 2 * * 1-5, or once: 2026-12-24 03:00",
    },
    "timezone": {"type": "string", "default": "UTC"},
    "delay": {"type": "string", "description": "starts at a random moment within this time: 2h"},
    "enabled": {"type": "boolean", "default": True},
    "busy": {
        "type": "string",
        "enum": list(Schedule.Busy.values),
        "default": "queue",
        "description": "while another run is active on the service",
    },
    "window": {"type": "string", "description": "allowed days and hours: Mon-Fri 09:00-17:00"},
    "catch_up": {"type": "string", "enum": list(Schedule.CatchUp.values), "default": "skip"},
    "notify": {"type": "array", "items": {"type": "string"}, "description": "names of destinations"},
    "notify_when": {"type": "string", "enum": When.values, "default": "failure"},
}
SCHEDULE = request_schema(_PROPERTIES, ["cron"])


class ScheduleInfo(Schema):
    id: int
    version: int
    experiment: str = Field(alias="experiment.label")
    cron: str
    words: str
    timezone: str
    enabled: bool
    catch_up: str
    window: str
    busy: str
    delay: str
    service: str = Field(alias="experiment.target.label")
    application: int | None = Field(description="the id of the application whose tests it runs, or null")
    assesses: Chosen | None = Field(
        description="the options of its assessments; null where it runs an experiment or an application's tests"
    )
    notify: list[str] = Field([], description="names of destinations")
    notify_when: str = When.FAILURE.value
    responsible: str = Field(
        alias="created_by", description="the user who last changed what it runs, or when"
    )
    problem: str = Field(description="why its runs can't start; empty if it is valid")
    stop_reason: str = Field(description="why chaosboard has turned it off; empty otherwise")

    @staticmethod
    def resolve_application(schedule: Schedule) -> int | None:
        return schedule.experiment.target_id if schedule.test_list_id else None

    @staticmethod
    def resolve_notify(schedule: Schedule) -> list[str]:
        return [route.name for route in schedule.notify.all()]

    @staticmethod
    def resolve_delay(schedule: Schedule) -> str:
        return units.show(schedule.delay, "duration")

    @staticmethod
    def resolve_words(schedule: Schedule) -> str:
        return cron.words(schedule.cron)


class Schedules(Listed):
    schedules: list[ScheduleInfo]


class StartedNow(Schema):
    run: int | None = Field(None, description="the id of the run, if the schedule has an experiment")
    assessment: int | None = Field(None, description="the id of the assessment otherwise")


@router.get("", response=Schedules, summary="Schedules, by experiment")
def index(request: HttpRequest, asked: Query[Page]) -> Any:
    rows = with_has_tests(Schedule.objects.select_related("experiment__target")).prefetch_related("notify")
    columns = ("experiment__name", "experiment__target__name")
    return page_or_all(request, Schedules, rows, asked, *columns, prepare=versions.with_versions)


@router.post("", response={201: ScheduleInfo}, summary="Create a schedule", openapi_extra=SCHEDULE)
def create(request: HttpRequest) -> Any:
    return Status(201, _save(request, None))


@router.put(
    "/{int:pk}",
    response=ScheduleInfo,
    summary="Change a schedule",
    openapi_extra=request_schema(_PROPERTIES | VERSION, []),
)
def change(request: HttpRequest, pk: int) -> Any:
    return _save(request, get_object_or_404(Schedule, pk=pk))


@router.post(
    "/{int:pk}/run",
    response={202: StartedNow, 409: Needed},
    summary="Run a schedule now",
    openapi_extra=OPTIONAL_CONFIRMATION,
)
def run(request: HttpRequest, pk: int) -> Any:
    try:
        started = services.run_now(get_object_or_404(Schedule, pk=pk), request.user, confirmation(request))
    except ApprovalNeeded as error:
        return Status(409, {"error": str(error), "approval": error.approval})
    if not isinstance(started, Assessment):
        return Status(202, {"run": started.pk})
    if started.state == Assessment.State.ASKED:
        return Status(409, {"error": str(ApprovalNeeded(started.approval)), "approval": started.approval})
    return Status(202, {"assessment": started.pk})


@router.delete("/{int:pk}", response={204: None}, summary="Delete a schedule")
def delete(request: HttpRequest, pk: int) -> Any:
    services.delete_schedule(get_object_or_404(Schedule, pk=pk))
    return Status(204, None)


def _save(request: HttpRequest, schedule: Schedule | None) -> Schedule:
    data = body(request)
    if data.get("application"):
        data["application"] = lookup.find(str(data["application"])).entry
    with versions.lock_unless_stale(schedule, take_version(data)):
        saved = services.save_schedule(data, by=request.user.get_username(), instance=schedule)
        return versions.with_versions([saved])[0]
