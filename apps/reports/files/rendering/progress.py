"""Tells a browser how far its PDF is. The browser names its request with a random key, and asks under that key."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from django.contrib.auth.decorators import login_not_required
from django.http import HttpRequest, JsonResponse
from django.views.decorators.cache import never_cache
from django.views.decorators.http import require_GET

HEADER = "X-Export-Key"

_key = ContextVar("export key", default="")
_steps: dict[str, str] = {}  # of the requests that this process is answering


@contextmanager
def track_request(request: HttpRequest) -> Iterator[None]:
    token = _key.set(request.headers.get(HEADER, ""))
    try:
        yield
    finally:
        _steps.pop(_key.get(), None)
        _key.reset(token)


def report_step(step: str) -> None:
    if key := _key.get():
        _steps[key] = step


@login_not_required
@require_GET
@never_cache
def show_step(request: HttpRequest, key: str) -> JsonResponse:
    """Returns the export's current step, which is empty if it has ended or runs on another site."""
    return JsonResponse({"step": _steps.get(key, "")})
