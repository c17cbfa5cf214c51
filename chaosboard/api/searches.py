from typing import Any

from django.http import HttpRequest
from django.shortcuts import get_object_or_404
from ninja import Field, Router, Schema, Status

from apps.experiments.models import Experiment
from apps.searches import progress, services
from apps.searches.models import Search
from apps.targets.names import find_row
from chaosboard.api.answers import body, request_schema
from engine.errors import BadInput, Problem

router = Router()
SEARCH = request_schema(
    {
        "experiment": {
            "type": "string",
            "description": "name of the experiment with the faults to choose from",
        },
        "runs": {"type": "integer", "minimum": 1, "maximum": services.MAX_RUNS, "default": 20},
        "seed": {"type": "string", "description": "repeats the choices of an earlier search"},
    },
    ["experiment"],
)


class SearchInfo(Schema):
    """`experiment_id` is the search's own experiment. Its newest version has the fewest faults that were seen to fail."""

    id: int
    experiment_id: int
    state: str = Field(
        description="running, found, nothing, stopped, or unknown if a run gave no verdict and none failed"
    )
    seed: str
    begun: int
    max_runs: int
    weakest: str
    reason: str
    is_smallest: bool = Field(description="whether each run with one fault less or half as long has passed")
    conclusion: str = Field(description="what a finished search has shown")

    @staticmethod
    def resolve_weakest(search: Search) -> str:
        return str(progress.progress_of(search)["weakest"])

    @staticmethod
    def resolve_is_smallest(search: Search) -> bool:
        return bool(progress.progress_of(search)["is_smallest"])

    @staticmethod
    def resolve_conclusion(search: Search) -> str:
        return str(progress.progress_of(search)["conclusion"])


@router.post("", response={201: SearchInfo}, summary="Search for the weakest point", openapi_extra=SEARCH)
def begin(request: HttpRequest) -> Any:
    asked = body(request)
    if unknown := sorted(set(asked) - {"experiment", "runs", "seed"}):
        raise BadInput([Problem(unknown[0], "unknown key; there are: experiment, runs, seed")])
    experiment = find_row(
        Experiment.objects.filter(archived=False), str(asked.get("experiment")), where="experiment"
    )
    if experiment is None:
        raise BadInput(
            [Problem("experiment", "Unknown experiment. Enter the name of an existing experiment.")]
        )
    runs, seed = asked.get("runs", 20), str(asked.get("seed") or "")
    return Status(201, services.begin(experiment, by=request.user, runs=runs, seed=seed))


@router.get("/{int:pk}", response=SearchInfo, summary="Get the progress of a search")
def detail(request: HttpRequest, pk: int) -> Any:
    return get_object_or_404(Search, pk=pk)
