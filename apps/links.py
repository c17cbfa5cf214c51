"""Links to the dashboard: absolute ones for messages and other tools, and pages that only their link reveals."""

from contextlib import suppress

from django.conf import settings
from django.http import HttpResponse


def absolute(path: str = "") -> str:
    """Returns the URL of `path` below CHAOSBOARD_URL, or else below where the dashboard last started.

    The address is read each time, since a worker may outlive a restart on another port.
    """
    started = ""
    if file := settings.CHAOSBOARD_URL_FILE:  # type: ignore[misc]  # unknown to the stubs
        with suppress(OSError, UnicodeError):
            started = file.read_text(encoding="utf-8-sig").strip()
    return str(started or settings.CHAOSBOARD_URL).rstrip("/") + path  # type: ignore[misc]  # as above


def add_privacy_headers(response: HttpResponse) -> HttpResponse:
    """Disables caching, search indexing and the Referer header for a response."""
    response["Cache-Control"] = "private, no-store"
    response["X-Robots-Tag"] = "noindex, nofollow"
    response["Referrer-Policy"] = "no-referrer"
    return response
