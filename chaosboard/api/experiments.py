from typing import Annotated, Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Query, Router, Schema, Status

from apps.experiments import services
from apps.experiments.foreign import to_chaos_toolkit
from apps.experiments.models import Experiment, with_last_runs
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.services import request_run
from apps.targets.models import Target
from chaosboard.api.answers import body, request_schema
from chaosboard.api.approvals import CONFIRM, Needed, confirmation
from chaosboard.api.lists import Listed, Page, page_or_all
from chaosboard.api.runs import RunSummary
from engine.errors import BadInput, Problem
from engine.experiment import Experiment as Definition
from engine.experiment import with_timeouts
from engine.formats.json_object import Json

router = Router()
OPTIONAL_CONFIRMATION = request_schema(CONFIRM, [])
OPTIONAL_CONFIRMATION["requestBody"]["required"] = False
EditedVersion = Annotated[
    int | None,
    Query(
        ge=1, lt=2**31, description="The version that you edited. If a newer one exists, the answer is 409."
    ),
]
DOCUMENT = {
    "requestBody": {
        "required": True,
        "description": (
            "The experiment as YAML or JSON, depending on the content type. "
            "If its service has a namesake, write `target: ENVIRONMENT/NAME`. "
            "Chaos Toolkit, Litmus and Chaos Mesh experiments are converted. "
            "Comments in the returned YAML list what was not carried over."
        ),
        "content": {
            "application/yaml": {"schema": {"type": "string"}},
            "application/json": {"schema": {"type": "object"}},
        },
    }
}


class ExperimentSummary(Schema):
    id: int
    name: str
    target: str = Field(alias="target.name")
    environment: str = Field(alias="target.environment.name")
    version: int | None = Field(alias="newest_number")
    archived: bool
    problem: str = Field(description="why it can't run; empty if it is valid")
    last_run: RunSummary | None


class ExperimentFilter(Page):
    archived: bool = Field(False, description="List only the archived experiments.")


class Experiments(Listed):
    experiments: list[ExperimentSummary]


class ExperimentDetail(ExperimentSummary):
    document: Json
    yaml: str = Field(alias="current.text")

    @staticmethod
    def resolve_document(experiment: Experiment) -> Any:
        return with_timeouts(experiment.current.document)


class Message(Schema):
    message: str


class PlannedPhase(Schema):
    name: str
    start: float
    end: float


class PlannedCut(Schema):
    """A link that a fault blocks, `both` ways or one."""

    source: str = Field(alias="from")
    to: str
    both: bool
    by: str
    text: str


class PlannedStep(Schema):
    """One injection of a fault. Times are in seconds since the first check of the run."""

    id: str
    fault: str
    line: str
    nodes: list[str]
    start: float
    end: float
    reach: str
    cuts: list[PlannedCut]
    open: str
    measured: bool = True


class Plan(Schema):
    duration: float
    phases: list[PlannedPhase]
    steps: list[PlannedStep]
    installs: Annotated[list[str], "the clients that the run installs first"]
    backends: Annotated[list[str], "the Docker engines and Kubernetes clusters that get a fault"]
    notes: Annotated[list[str], "what the faults would take, such as the data directories of a power failure"]
    watched: list[str]


@router.get("", response=Experiments, summary="Experiments, by name")
def index(request: HttpRequest, asked: Query[ExperimentFilter]) -> Any:
    rows = Experiment.objects.listed().filter(archived=asked.archived).select_related("target__environment")
    return page_or_all(request, Experiments, rows, asked, "name", "target__name", prepare=with_last_runs)


@router.post("", response={201: ExperimentDetail}, summary="Save a new experiment", openapi_extra=DOCUMENT)
def create(request: HttpRequest) -> Any:
    return Status(201, services.save_experiment(_document(request), by=request.user))


@router.get("/{int:pk}", response=ExperimentDetail, summary="Get an experiment")
def get(request: HttpRequest, pk: int) -> Any:
    return _get(pk)


@router.put("/{int:pk}", response=ExperimentDetail, summary="Save a new version", openapi_extra=DOCUMENT)
def update(request: HttpRequest, pk: int, version: EditedVersion = None) -> Any:
    return services.save_experiment(_document(request), by=request.user, instance=_get(pk), version=version)


@router.get("/{int:pk}/chaostoolkit", response=Json, summary="Export an experiment to Chaos Toolkit")
def chaos_toolkit(request: HttpRequest, pk: int) -> Any:
    return to_chaos_toolkit(_get(pk))


@router.delete("/{int:pk}", response=Message, summary="Delete an experiment; one with runs is archived")
def delete(request: HttpRequest, pk: int) -> Any:
    return {"message": services.delete_experiment(_get(pk), request.user)}


@router.get(
    "/{int:pk}/plan",
    response=Plan,
    by_alias=True,
    summary="Preview the plan of an experiment",
)
def planned(request: HttpRequest, pk: int) -> Any:
    experiment = _get(pk)
    if experiment.current is None:
        raise BadInput([Problem("", "The experiment has no version.")])
    return _plan(experiment.current.to_engine(), experiment.target)


@router.post(
    "/plan",
    response=Plan,
    by_alias=True,
    summary="Preview the plan of a document",
    openapi_extra=DOCUMENT,
)
def preview(request: HttpRequest) -> Any:
    definition, target, _ = services.read(_document(request))
    return _plan(definition, target)


@router.post(
    "/{int:pk}/start",
    response={202: RunSummary, 409: Needed},
    summary="Ask for a run",
    openapi_extra=OPTIONAL_CONFIRMATION,
)
def start(request: HttpRequest, pk: int) -> Any:
    by, confirmed = request.user.get_username(), confirmation(request)
    try:
        return Status(202, request_run(_get(pk), by=by, trigger="api", confirmation=confirmed))
    except ApprovalNeeded as error:
        return Status(409, {"error": str(error), "approval": error.approval})


def _get(pk: int) -> Experiment:
    return get_object_or_404(Experiment.objects.select_related("target"), pk=pk)


def _plan(definition: Definition, target: Target) -> Json:
    plan = services.planned(definition, target)
    notes = services.plan_notes(definition, target)
    return {**plan.to_dict(), "installs": plan.installs, "backends": plan.backends, "notes": notes}


def _document(request: HttpRequest) -> Json | str:
    if "json" in request.headers.get("Content-Type", ""):
        return dict(body(request))
    try:
        return request.body.decode()
    except UnicodeDecodeError:
        raise BadInput([Problem("", "Send UTF-8 text.")]) from None
