"""The URL that jobs call, and the pages that change heartbeats."""

from http import HTTPStatus

from django.contrib import messages
from django.contrib.auth.decorators import login_not_required
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.urls import reverse
from django.views.decorators.csrf import csrf_exempt
from django.views.decorators.http import require_http_methods, require_POST

from apps import deletions
from apps.monitors._heartbeats import calls, changes
from apps.monitors._heartbeats.forms import HeartbeatForm
from apps.monitors.models import Heartbeat
from apps.targets.models import Target
from apps.unlisted import unlisted


@login_not_required
@csrf_exempt
def call(request: HttpRequest, key: str, outcome: str = "0") -> HttpResponse:
    """`outcome` is `fail`, or the exit status of the job. The answer has only the words of its status."""
    failure = "a failure" if outcome == "fail" else f"exit status {int(outcome)}"
    status = HTTPStatus.METHOD_NOT_ALLOWED
    if request.method in ("GET", "HEAD", "POST"):
        status = calls.take(key, failure if outcome.strip("0") else "")
    response = unlisted(HttpResponse(f"{status.phrase}\n", "text/plain", status=status))
    if status == HTTPStatus.TOO_MANY_REQUESTS:
        response["Retry-After"] = str(calls.BURST.seconds)
    response._has_been_logged = True  # type: ignore[attr-defined]  # Django would log the secret path of an error
    return response


@require_http_methods(["GET", "HEAD", "POST"])
def add(request: HttpRequest, pk: int) -> HttpResponse:
    return _form(request, Heartbeat(target=get_object_or_404(Target, pk=pk)))


@require_http_methods(["GET", "HEAD", "POST"])
def edit(request: HttpRequest, pk: int) -> HttpResponse:
    return _form(request, get_object_or_404(Heartbeat, pk=pk))


@require_POST
def replace(request: HttpRequest, pk: int) -> HttpResponse:
    changes.replace_key(heartbeat := get_object_or_404(Heartbeat, pk=pk))
    messages.success(request, "URL replaced. The old URL no longer works.")
    return redirect("monitors:edit_heartbeat", heartbeat.pk)


@require_POST
def delete(request: HttpRequest, pk: int) -> HttpResponse:
    deletions.delete(request, heartbeat := get_object_or_404(Heartbeat, pk=pk))
    return redirect("targets:detail", heartbeat.target_id)


def _form(request: HttpRequest, heartbeat: Heartbeat) -> HttpResponse:
    is_new, form = heartbeat.pk is None, HeartbeatForm(request.POST or None, heartbeat)
    context = {"form": form, "heartbeat": heartbeat, "name": heartbeat.name, "target": heartbeat.target}
    if request.method == "POST" and form.save():
        if is_new:
            messages.success(request, "Heartbeat added. Add its command to your job.")
            return redirect("monitors:edit_heartbeat", heartbeat.pk)
        messages.success(request, "Heartbeat saved.")
        return redirect(f"{reverse('targets:detail', args=[heartbeat.target_id])}#heartbeats")
    context["url"] = "" if is_new else changes.url_of(heartbeat)
    return render(request, "monitors/heartbeat.html", context, status=400 if form.errors else 200)
