"""Reading requests, and the answers to errors."""

from collections.abc import Collection
from typing import Any

from django.core.exceptions import PermissionDenied
from django.db import OperationalError
from django.http import Http404, HttpRequest, HttpResponse
from django.http.request import RawPostDataException
from ninja import NinjaAPI
from ninja.errors import AuthenticationError, HttpError, ValidationError

from apps.accounts.models import INVALID_TOKEN
from engine.errors import BadInput, EngineError, Problem
from engine.formats import document
from engine.formats.json_object import Json

UNAUTHORIZED = "Sign in, or send an API token in Authorization: Bearer."
VERSION: Json = {  # a property of each request that changes a row
    "version": {"type": "integer", "description": "the version that you got; 409 if a newer one was saved"}
}


def body(request: HttpRequest, *, large: bool = False, keys: Collection[str] = ()) -> Json:
    """The JSON object in the body. Raises BadInput, also for texts that no database stores.

    `large` is for the paths in CHAOSBOARD_LARGE, whose size `body_limit` has checked. With `keys`, others are refused.
    """
    try:
        data = document.load_json(request.read() if large else request.body)
    except RawPostDataException:
        raise BadInput([Problem("", "the body is a form; send JSON as application/json")]) from None
    if not isinstance(data, dict):
        raise BadInput([Problem("", "Send a JSON object.")])
    if keys and (unknown := [key for key in data if key not in keys]):
        raise BadInput(Problem(key, f"Unknown key. Use {', '.join(keys)}.") for key in unknown)
    return data


def optional_body(request: HttpRequest, *, keys: Collection[str] = ()) -> Json:
    """As `body`, but it may be empty. `curl -d` sends JSON as a form, whose keys must not be ignored."""
    is_sent = request.POST if request.content_type == "multipart/form-data" else request.body
    return body(request, keys=keys) if is_sent else {}


def take_version(data: Json) -> int | None:
    """Removes the key of VERSION from a body, and returns its value. Raises BadInput."""
    version = data.pop("version", None)
    if version is not None and type(version) is not int:
        raise BadInput([Problem("version", "Send the number that you got, or leave it out.")])
    return version


def request_schema(properties: Json, required: list[str]) -> Json:
    """The `openapi_extra` of an endpoint that reads its body with `body`."""
    schema = {"type": "object", "properties": properties, "required": required}
    return {"requestBody": {"required": True, "content": {"application/json": {"schema": schema}}}}


def response_schema(schema: Json) -> Json:
    """The `openapi_extra` of an endpoint that answers what is described elsewhere."""
    return {"responses": {200: {"content": {"application/json": {"schema": schema}}}}}


def problem(where: str, message: str, line: int | None = None) -> Json:
    return {"where": where, "message": message, **({"line": line} if line else {})}


def install(api: NinjaAPI) -> None:
    def answer(request: HttpRequest, status: int, error: str, problems: Any = ()) -> HttpResponse:
        return api.create_response(request, {"error": error, "problems": list(problems)}, status=status)

    @api.exception_handler(BadInput)
    def bad_input(request: HttpRequest, error: BadInput) -> HttpResponse:
        problems = [problem(p.where, p.message, p.line) for p in error.problems]
        return answer(request, 400, str(error), problems)

    @api.exception_handler(EngineError)
    def refused(request: HttpRequest, error: EngineError) -> HttpResponse:
        return answer(request, 409, str(error))

    @api.exception_handler(ValidationError)
    def invalid(request: HttpRequest, error: ValidationError) -> HttpResponse:
        problems = [problem(".".join(map(str, e["loc"][1:])), e["msg"]) for e in error.errors]
        return answer(request, 400, "; ".join(f"{p['where']}: {p['message']}" for p in problems), problems)

    @api.exception_handler(AuthenticationError)
    def unknown(request: HttpRequest, error: AuthenticationError) -> HttpResponse:
        scheme, _, secret = request.headers.get("Authorization", "").partition(" ")
        return answer(request, 401, INVALID_TOKEN if scheme.lower() == "bearer" and secret else UNAUTHORIZED)

    @api.exception_handler(Http404)
    def missing(request: HttpRequest, error: Http404) -> HttpResponse:
        return answer(request, 404, "Not found.")

    @api.exception_handler(PermissionDenied)
    def forbidden(request: HttpRequest, error: PermissionDenied) -> HttpResponse:
        return answer(request, 403, str(error))

    @api.exception_handler(OperationalError)
    def database_away(request: HttpRequest, error: OperationalError) -> HttpResponse:
        return answer(request, 503, "The database does not answer. Start it and try again.")

    @api.exception_handler(HttpError)
    def other(request: HttpRequest, error: HttpError) -> HttpResponse:
        return answer(request, error.status_code, str(error))
