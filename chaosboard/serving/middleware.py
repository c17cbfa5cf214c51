import sys
from collections.abc import Callable, Iterator
from http import HTTPStatus
from itertools import chain
from typing import Any

from django.contrib import messages
from django.contrib.auth.middleware import LoginRequiredMiddleware
from django.http import HttpRequest, HttpResponse, JsonResponse, QueryDict
from django.http.response import HttpResponseBase
from django.middleware.gzip import GZipMiddleware
from django.shortcuts import render
from django.utils.deprecation import MiddlewareMixin

from apps.accounts import two_factor
from apps.audit.log import record
from apps.audit.models import Entry
from apps.audit.origin import of_request
from apps.reports.files.rendering import process, progress
from chaosboard import access
from chaosboard.mcp import USER_AGENT
from chaosboard.serving import without_database
from engine.errors import Unreachable
from engine.runtime import venv

API = "/api/"
HEARTBEATS = "/heartbeat/"
PUBLIC = (API, "/healthz", "/readyz")
Next = Callable[[HttpRequest], HttpResponse]


class Compression(GZipMiddleware):
    """Compresses pages, but not streams, which compression would delay."""

    def process_response(self, request: HttpRequest, response: HttpResponseBase) -> HttpResponseBase:
        return response if response.streaming else super().process_response(request, response)


class UnreadableValues:
    """Refuses what no view could use in an address or a form: PostgreSQL stores no NUL, and `int` has a limit."""

    def __init__(self, get_response: Next) -> None:
        self.get_response = get_response

    def __call__(self, request: HttpRequest) -> HttpResponse:
        has_no_form = request.path.startswith((API, HEARTBEATS))
        given = [request.GET] if has_no_form else [request.GET, request.POST]
        for text in chain(request.path.split("/"), *map(_texts, given)):
            if "\0" in text:
                return refuse(request, 400, "The request contains a NUL character, which is not allowed.")
            if len(text) > sys.int_info.default_max_str_digits and text.strip().isdecimal():
                return refuse(request, 400, "A number has too many digits. Enter a smaller one.")
        return self.get_response(request)


def _texts(texts: QueryDict) -> Iterator[str]:
    for name, values in texts.lists():
        yield from (name, *values)


def refuse(request: HttpRequest, status: int, message: str) -> HttpResponse:
    """The answer to a request that reaches no view: a page, or JSON for the API."""
    if request.path.startswith(API):
        return JsonResponse({"error": message, "problems": []}, status=status)
    return render(request, "error.html", {"status": status, "message": message}, status=status)


class ApiErrors:
    """Answers in JSON also for errors outside the API's own handlers, such as a wrong method."""

    def __init__(self, get_response: Next) -> None:
        self.get_response = get_response

    def __call__(self, request: HttpRequest) -> HttpResponse:
        response = self.get_response(request)
        json = response.headers.get("Content-Type", "").startswith("application/json")
        if not request.path.startswith(API) or response.status_code < 400 or json:
            return response
        words = {404: "Unknown API address. See /api/v1/openapi.json."}
        phrase = HTTPStatus(response.status_code).phrase
        answer = {"error": words.get(response.status_code, f"{phrase}."), "problems": []}
        kept = {name: response.headers[name] for name in ("Allow",) if name in response.headers}
        return JsonResponse(answer, status=response.status_code, headers=kept)


class AssistantCalls(MiddlewareMixin):
    """Records each call of an assistant, also one that only reads or is refused. Afterwards: a halt must not wait."""

    def process_response(self, request: HttpRequest, response: HttpResponse) -> HttpResponse:
        if request.headers.get("User-Agent") == USER_AGENT and hasattr(request, "token"):
            call, status = f"{request.method} {request.path}", {"status": [None, response.status_code]}
            record(Entry.Action.CALLED, "", call, status, source=of_request(request))
        return response


class Installs:
    """Lets only a signed-in user's request install a package, and tells that user of it."""

    def __init__(self, get_response: Next) -> None:
        self.get_response = get_response

    def __call__(self, request: HttpRequest) -> HttpResponse:
        def is_signed_in() -> bool:
            """Asked late, since the API finds the user of a token in its view."""
            if not request.user.is_authenticated:
                return False
            return hasattr(request, "token") or not two_factor.missing(request.user, request.session)

        def tell(text: str) -> None:
            if not request.path.startswith(API):
                messages.info(request, text)

        with venv.serving(is_signed_in, tell):
            return self.get_response(request)


class PdfRequests:
    """Lets a browser follow the progress of its PDF, and asks a client to come back if too many are waiting."""

    def __init__(self, get_response: Next) -> None:
        self.get_response = get_response

    def __call__(self, request: HttpRequest) -> HttpResponse:
        with progress.track_request(request):
            return self.get_response(request)

    def process_exception(self, request: HttpRequest, error: Exception) -> HttpResponse | None:
        if not isinstance(error, process.Busy):
            return None
        response = refuse(request, 503, "Can't create PDF: too many are waiting. Try again in a few seconds.")
        response["Retry-After"] = "5"
        return response


class SiteAway(MiddlewareMixin):
    """Says so where a page needs another host that does not answer."""

    def process_exception(self, request: HttpRequest, error: Exception) -> HttpResponse | None:
        return refuse(request, 503, str(error)) if isinstance(error, Unreachable) else None


class LoginRequired(LoginRequiredMiddleware):
    """Every page needs a login and a role. The API asks for both itself, and the health checks are public."""

    def process_view(
        self, request: HttpRequest, view_func: Any, view_args: Any, view_kwargs: Any
    ) -> HttpResponse | None:
        if request.path.startswith(PUBLIC):
            return None
        try:
            answer = super().process_view(request, view_func, view_args, view_kwargs)
            if answer or not getattr(view_func, "login_required", True):
                return answer
            if two_factor.missing(request.user, request.session):
                return two_factor.lead(request)
            why = access.refusal(request, request.user)
        except without_database.DATABASE_ERRORS:
            return without_database.answer(request)
        return render(request, "403.html", {"status": 403, "message": why}, status=403) if why else None
