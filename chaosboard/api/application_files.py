"""The file of an application: what `chaosboard export` and `chaosboard apply` call."""

from typing import Any

from django.http import HttpRequest
from ninja import Field, Router, Schema

from apps.applications import lookup
from apps.applications.files import applying, exporting
from chaosboard.api.answers import body, request_schema
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json

router = Router()
_SWITCH = {"type": "boolean", "default": False}
APPLY: dict[str, Json] = {
    "yaml": {"type": "string", "description": "the text of the file"},
    "variables": {
        "type": "object",
        "additionalProperties": {"type": "string"},
        "description": "values for `${NAME}`. The server's own variables are never read",
    },
    "environment": {"type": "string", "description": "in place of the one that the file names"},
    "dry_run": _SWITCH | {"description": "only list the changes"},
    "prune": _SWITCH | {"description": "also remove what the file lacks"},
    "allow_unreachable": _SWITCH | {"description": "also add nodes that don't answer"},
    "force": _SWITCH | {"description": "also if that breaks other experiments or schedules"},
}
_TYPES = {"string": str, "object": dict, "boolean": bool}


class ApplicationYaml(Schema):
    yaml: str


class AppliedChange(Schema):
    action: str = Field(description="add, change or remove")
    kind: str = Field(description="service, journey, application, test, experiment or schedule")
    name: str
    details: list[str] = Field(description="the changed values, or what a new test kills")


class Applied(Schema):
    environment: str = Field(alias="file.environment")
    changes: list[AppliedChange] = Field(alias="made")
    notes: list[str] = Field(description="what stays although the file lacks it, and tests that may not run")


@router.get("/export", response=ApplicationYaml, summary="The file of an application, without secrets")
def export(request: HttpRequest, application: str, environment: str = "") -> Any:
    return {"yaml": exporting.export_application(lookup.find(application, environment))}


@router.post(
    "/apply",
    response=Applied,
    summary="Make an application match its file, or change nothing",
    openapi_extra=request_schema(APPLY, ["yaml"]),
)
def apply(request: HttpRequest) -> Any:
    data: Json = {"yaml": None} | body(request, keys=APPLY)
    kinds = {key: APPLY[key]["type"] for key in data}
    if wrong := [key for key, value in data.items() if not isinstance(value, _TYPES[kinds[key]])]:
        raise BadInput(Problem(key, f"Send a JSON {kinds[key]}.") for key in wrong)
    text, variables = data.pop("yaml"), data.pop("variables", {})
    if not all(isinstance(value, str) for value in variables.values()):
        raise BadInput([Problem("variables", "Send each value as a string.")])
    return applying.apply(text, variables, request.user, **data)
