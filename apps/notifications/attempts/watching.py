"""Follows a service of Apprise through an attempt, of which Apprise itself reports only success or failure."""

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import cache
from typing import Any

from apps.notifications.attempts.attempt import Attempt

_attempt: ContextVar[Attempt | None] = ContextVar("attempt", default=None)


@contextmanager
def track_delivery(service: Any, name: str, attempt: Attempt) -> Iterator[None]:
    """Makes an Apprise service skip the receivers that earlier attempts reached, and note new ones under `name`."""
    _watch_requests()
    service.is_delivered = lambda key, per_message=False: attempt.has_reached(f"{name} {key!r}")
    service.mark_delivered = lambda key, per_message=False: attempt.note_reached(f"{name} {key!r}")
    token = _attempt.set(attempt)
    try:
        yield
    finally:
        _attempt.reset(token)


@cache
def _watch_requests() -> None:
    """Patches `requests` so that the attempt learns of refusals, and so that a 429 raises.

    Apprise has no hook for responses. After a 429, some of its services sleep for as long as they are told.
    """
    import requests

    original = requests.api.request

    def request(*arguments: Any, **options: Any) -> requests.Response:
        response = original(*arguments, **options)
        if (attempt := _attempt.get()) and not response.ok:
            attempt.note_refusal(response.status_code, response.headers.get("Retry-After", ""))
            if response.status_code == requests.codes.too_many_requests:
                raise requests.HTTPError(response=response)
        return response

    requests.request = requests.api.request = request  # requests.post calls the latter
    # Users choose the addresses, so a login in the account's ~/.netrc must not be sent there.
    vars(requests.sessions)["get_netrc_auth"] = lambda url, raise_errors=False: None
