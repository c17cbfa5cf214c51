from typing import Any

from django.db.models import Count
from django.http import HttpRequest
from ninja import Query, Router, Schema

from apps.runs.models import Label, Run
from apps.runs.pages import bulk_actions
from chaosboard.api.answers import body, request_schema
from chaosboard.api.lists import Listed, Page, page_or_all
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json

router = Router()
MAX_RUNS = 10_000  # in one request
NUMBERS = {"type": "array", "items": {"type": "integer"}, "maxItems": MAX_RUNS}
NAMES = {"type": "array", "items": {"type": "string"}}


class Tag(Schema):
    name: str
    runs: int


class Tags(Listed):
    tags: list[Tag]


class Tagged(Schema):
    """Numbers of runs; `missing` are the runs that do not exist."""

    added: int
    removed: int
    missing: list[int]


@router.get("/tags", response=Tags, summary="List tags with their number of runs")
def index(request: HttpRequest, asked: Query[Page]) -> Any:
    tags = Label.objects.filter(sort=Label.Sort.TAG).values("name").annotate(runs=Count("run"))
    return page_or_all(request, Tags, tags.order_by("name"), asked, "name")


@router.post(
    "/tags",
    response=Tagged,
    summary="Add or remove tags of runs",
    openapi_extra=request_schema({"runs": NUMBERS, "add": NAMES, "remove": NAMES}, ["runs"]),
)
def tag(request: HttpRequest) -> Any:
    data = body(request)
    pks, add, remove = _numbers(data), _names(data, "add"), _names(data, "remove")
    if not add and not remove:
        raise BadInput([Problem("add", "Enter tags to add or remove.")])
    runs = Run.objects.filter(pk__in=pks)
    return {
        "added": bulk_actions.tag(runs, add) if add else 0,
        "removed": bulk_actions.untag(runs, remove) if remove else 0,
        "missing": sorted(set(pks) - set(runs.values_list("pk", flat=True))),
    }


def _numbers(data: Json) -> list[int]:
    numbers = data.get("runs")
    if not isinstance(numbers, list) or not all(type(pk) is int and 0 < pk < 2**63 for pk in numbers):
        raise BadInput([Problem("runs", "must be a list of run numbers")])
    if len(numbers) > MAX_RUNS:
        raise BadInput([Problem("runs", f"at most {MAX_RUNS:,} at once")])
    return numbers


def _names(data: Json, where: str) -> list[str]:
    names = data.get(where, [])
    if not isinstance(names, list) or not all(isinstance(name, str) for name in names):
        raise BadInput([Problem(where, "must be a list of tags")])
    bad = [name for name in names if not bulk_actions.TAG.fullmatch(name)]
    if bad:
        raise BadInput([Problem(where, f"Invalid tag {bad[0]!r}: {bulk_actions.TAG_HELP}")])
    return [name.lower() for name in names]
