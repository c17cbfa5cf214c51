"""The requests of the card that asks how to reach the nodes."""

from typing import cast

from django.contrib import messages
from django.contrib.auth.models import User
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods

from apps import rights
from apps.targets.access.connecting import Attempt
from apps.targets.access.page import card
from apps.targets.dependencies import complete
from engine.errors import EngineError


@require_http_methods(["GET", "HEAD", "POST"])
def access(request: HttpRequest, pk: int) -> HttpResponse:
    """Shows the card on access once all hosts have answered or timed out. A POST tries to reach the nodes.

    The page posts by itself, with htmx, to match agents, and until one of the `awaited` hosts is allowed.
    """
    target, given = get_object_or_404(complete(), pk=pk), request.POST
    if "reload" in request.GET:
        return HttpResponse(headers={"HX-Refresh": "true"})
    if request.method != "POST":
        context = {"target": target, "access": card(target, request.user, waits=True), "page": "edit"}
        return render(request, "targets/access/_access.html", context)
    awaited, is_automatic = given.getlist("awaited"), "HX-Request" in request.headers
    if awaited and not any(map(rights.is_allowed_host, awaited)):
        return HttpResponse(status=204)
    user = None if given.get("way") == "agents" else given.get("user", "").strip()
    attempt = Attempt(cast("User", request.user), user, is_unasked=is_automatic and user is None)
    try:
        attempt.reach(target, given.getlist("node"))
    except EngineError as error:
        messages.error(request, str(error))
    if attempt.is_unasked and not attempt.has_saved:
        return HttpResponse(status=204)
    for warning in attempt.warnings:
        messages.warning(request, warning)
    if is_automatic:
        return render(request, "targets/access/_access_reload.html", {"target": target})
    return redirect("targets:edit" if given.get("page") == "edit" else "assessments:plan", pk)
