"""Builds the manual of a checkout at the first visit of /docs/ by a signed-in user."""

from collections.abc import Callable

from django.http import HttpRequest, HttpResponse
from django.shortcuts import render

from engine.runtime import venv


def notice_unless_built(request: HttpRequest, is_built: Callable[[], bool]) -> HttpResponse | None:
    """Starts building the manual if needed. Returns a page that says why it is missing, or else None.

    A browser gets a notice at once. Other clients wait briefly for the build, and so does the script of that notice.
    """
    if is_built():
        return None
    if why := venv.obstacle(venv.MANUAL):
        return _render_notice(request, 404, why=why)
    if venv.is_anonymous():
        return _render_notice(request, 404, anonymous=True)
    if "text/html" in request.headers.get("Accept", ""):
        return _render_notice(request, 202, building=True)
    why = venv.provide(venv.MANUAL, "Sphinx for the manual", is_built)
    if why == venv.IN_PROGRESS:
        return _render_notice(request, 202, building=True)
    return _render_notice(request, 404, why=why) if why else None


def _render_notice(request: HttpRequest, status: int, **context: object) -> HttpResponse:
    return render(request, "dashboard/docs.html", {"missing": True, **context}, status=status)
