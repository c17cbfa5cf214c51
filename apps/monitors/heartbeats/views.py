"""The URL that jobs call, and the pages that change heartbeats."""

from http import HTTPStatus

from django.contrib import messages
from django.contrib.auth.decorators import login_not_required
from django.db import InterfaceError, OperationalError
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.urls import reverse
from django.utils import timezone
from django.views.decorators.csrf import csrf_exempt
from django.views.decorators.http import require_http_methods, require_POST

from apps import deletions
from apps.audit import versions
from apps.links import add_privacy_headers
from apps.monitors.heartbeats import calls, changes, states
from apps.monitors.heartbeats.forms import HeartbeatForm
from apps.monitors.models import Heartbeat
from apps.targets.models import Target

METHODS = ("GET", "HEAD", "POST")
UNKNOWN_SUFFIX = "Unknown suffix. Use /start, /fail, /log, or an exit status such as /0."


@login_not_required
@csrf_exempt
def call(request: HttpRequest, key: str, outcome: str = "") -> HttpResponse:
    """Receives a job's call. `outcome` is the rest of the path.

    The body of the request is not read: see `chaosboard.serving.body_limit`.
    """
    if request.method not in METHODS:
        return _text_response(HTTPStatus.METHOD_NOT_ALLOWED)
    if (asked := calls.parse_call(outcome.strip("/"), request.GET.get("rid", ""))) is None:
        return _text_response(HTTPStatus.BAD_REQUEST, UNKNOWN_SUFFIX)
    try:
        return _text_response(calls.receive_call(key, asked))
    except (OperationalError, InterfaceError):
        return _text_response(
            HTTPStatus.SERVICE_UNAVAILABLE, "chaosboard can't reach its database. Try again."
        )


def _text_response(status: HTTPStatus, text: str = "") -> HttpResponse:
    """Returns one line of text, since it ends up in the output of a job."""
    response = add_privacy_headers(HttpResponse(f"{text or status.phrase}\n", "text/plain", status=status))
    response["Allow"] = ", ".join(METHODS)
    if status == HTTPStatus.TOO_MANY_REQUESTS:
        response["Retry-After"] = str(calls.BURST.seconds)
    return response


@require_http_methods(["GET", "HEAD", "POST"])
def add(request: HttpRequest, pk: int) -> HttpResponse:
    return _handle_form(request, Heartbeat(target=get_object_or_404(Target, pk=pk)))


@require_http_methods(["GET", "HEAD", "POST"])
def edit(request: HttpRequest, pk: int) -> HttpResponse:
    return _handle_form(request, get_object_or_404(Heartbeat, pk=pk))


@require_POST
def replace(request: HttpRequest, pk: int) -> HttpResponse:
    changes.replace_key(heartbeat := get_object_or_404(Heartbeat, pk=pk))
    messages.success(request, "URL replaced. The old URL no longer works.")
    return redirect("monitors:edit_heartbeat", heartbeat.pk)


@require_POST
def delete(request: HttpRequest, pk: int) -> HttpResponse:
    deletions.delete(request, heartbeat := get_object_or_404(Heartbeat, pk=pk))
    return redirect("targets:detail", heartbeat.target_id)


def _handle_form(request: HttpRequest, heartbeat: Heartbeat) -> HttpResponse:
    is_new, form = heartbeat.pk is None, HeartbeatForm(request.POST or None, heartbeat)
    context = {"form": form, "heartbeat": heartbeat, "name": heartbeat.name, "target": heartbeat.target}
    status, is_saved = HTTPStatus.OK, False
    if request.method == "POST":
        try:
            with versions.lock_unless_stale(None if is_new else heartbeat, versions.posted_version(request)):
                status, is_saved = HTTPStatus.BAD_REQUEST, form.save()
        except versions.Stale:
            status = HTTPStatus.CONFLICT
    if is_saved:
        if is_new:
            messages.success(request, "Heartbeat added. Add its command to your job.")
            return redirect("monitors:edit_heartbeat", heartbeat.pk)
        messages.success(request, "Heartbeat saved.")
        return redirect(f"{reverse('targets:detail', args=[heartbeat.target_id])}#heartbeats")
    if not is_new:
        heartbeat.refresh_from_db()  # drops the values that the form has refused
        context |= {"url": changes.url_of(heartbeat), "state": states.state_of(heartbeat, timezone.now())}
    return render(request, "monitors/heartbeat.html", context, status=status)
