"""The report of a run: its page, its exports, its shared links, and the notes and files that people add."""

import threading
from collections.abc import Callable

from django.contrib import messages
from django.contrib.auth.decorators import login_not_required
from django.core.cache import cache
from django.http import (
    Http404,
    HttpRequest,
    HttpResponse,
    HttpResponseBase,
    JsonResponse,
    StreamingHttpResponse,
)
from django.shortcuts import get_object_or_404, redirect, render
from django.template.loader import render_to_string
from django.views.decorators.http import require_GET, require_POST

from apps import spreadsheet, uploads
from apps.links import add_privacy_headers
from apps.reports import _live, contents, services
from apps.reports import page as _page
from apps.reports.files.exports import FORMATS
from apps.reports.files.pdf import SHEETS
from apps.reports.models import Attachment, Note, Share
from apps.runs.models import Run
from apps.runs.pages.filters import number
from apps.runs.views import detail as live_page
from apps.targets.hidden import as_team_of
from engine.errors import EngineError
from engine.formats import text
from engine.runtime.crash import log_wording_errors

ALL = Run.objects.select_related("version__experiment", "target__environment")
SHARED_KEPT = 60  # seconds for which the report behind a shared link is cached
SHARED_WAIT = 3.0  # seconds to wait for another shared report before answering 503
_render_lock = threading.Lock()
_waiting_places = threading.Semaphore(6)  # so that visitors and PDFs never hold all threads of the dashboard
# This Content-Security-Policy lets an export use its inline styles, but load and run nothing.
ONLY_ITSELF = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; font-src data:; sandbox"


@require_GET
def run_page(request: HttpRequest, pk: int) -> HttpResponse:
    """Shows the live page while a run is active, and its report afterwards."""
    run = get_object_or_404(ALL, pk=pk)
    return _render_report(request, run) if run.done else live_page(request, pk)


@require_GET
def report(request: HttpRequest, pk: int) -> HttpResponse:
    """Shows the report of a finished run, or redirects to the live page of an active one."""
    run = get_object_or_404(ALL, pk=pk)
    return _render_report(request, run) if run.done else redirect(run)


@require_GET
def key_figures(request: HttpRequest, pk: int) -> HttpResponse:
    """Renders the key figures of an active run for its live page.

    With the parameter `end`, it adds the rows of a cluster's nodes on a time axis of that many seconds.
    """
    run = get_object_or_404(ALL.defer("result"), pk=pk)
    plan, end = contents.planned(run), number(request.GET.get("end", ""))
    result, intervals, tiles = _live.compute_live_result(run, plan)
    rows = _page.cluster_rows(result, plan, intervals, end) if end else None
    return HttpResponse(render_to_string("reports/_so_far.html", {"run": run, "tiles": tiles, "rows": rows}))


def _render_report(request: HttpRequest, run: Run) -> HttpResponse:
    """Renders the report page. If that fails, it renders a page with only the verdict."""
    with log_wording_errors("the run in a report"):  # logs and suppresses any exception
        return render(
            request,
            "reports/report.html",
            {**contents.context(run, with_notes=True), **_notes_and_sharing_context(request, run)},
        )
    return render(
        request, "reports/verdict_only.html", {"run": run, "verdict": text.display_word(run.verdict)}
    )


def _notes_and_sharing_context(request: HttpRequest, run: Run) -> dict[str, object]:
    """Returns the template context for the report's exports, notes, attachments and shared links."""
    shares = list(run.shares.all()[:50])
    return {
        "formats": FORMATS.values(),
        "all_notes": run.report_notes.all(),
        "note_kinds": Note.Kind.choices,
        "attachments": run.attachments.all(),
        "endings": ",".join(sorted(services.ENDINGS)),
        "shares": [(link, request.build_absolute_uri(link.get_absolute_url())) for link in shares],
    }


@require_GET
def report_json(request: HttpRequest, pk: int) -> HttpResponse:
    """Returns the result of a finished run as JSON, or status 409 while the run is active."""
    run = get_object_or_404(ALL, pk=pk)
    if not run.done:
        return JsonResponse({"error": f"run {pk} is still active"}, status=409)
    return JsonResponse(contents.report(run).to_dict())


@require_GET
def export(request: HttpRequest, pk: int, form: str) -> HttpResponseBase:
    """Downloads the report of a finished run in the file format `form`."""
    run = get_object_or_404(ALL, pk=pk)
    if not run.done:
        return redirect(run)
    return _download_report(request, run, form)


def _download_report(request: HttpRequest, run: Run, form: str) -> HttpResponseBase:
    """Returns the report as a download in the file format `form`, or an error page if it can't be exported."""
    if form not in FORMATS:
        raise Http404
    file_format = FORMATS[form]
    try:
        content = file_format.content(run)
    except EngineError as error:
        return render(request, "error.html", {"status": 409, "message": str(error)}, status=409)
    response = spreadsheet.download(file_format.filename(run), content, file_format.media)
    response["Content-Security-Policy"] = ONLY_ITSELF
    return response


# Shared links, which need no login


def _public_share_or_404(token: str) -> Share:
    """Returns the valid shared link with this token, and marks its run so that only public fields are shown."""
    link = Share.find(token)
    if link is None:
        raise Http404
    link.run.is_public = True
    return link


def _cached_for_share(
    request: HttpRequest, link: Share, form: str, make: Callable[[], HttpResponseBase]
) -> HttpResponse:
    """Returns the response of `make` for a shared link. A new verdict, headline or note bypasses the cache."""
    run, last_note = link.run, link.run.report_notes.order_by("pk").last()
    version = hash((link.made_at, run.verdict, run.headline, last_note and last_note.pk))
    with as_team_of(run.target):
        return throttled(request, f"shared-report:{link.pk}:{version}:{form}", make)


def throttled(request: HttpRequest, key: str, make: Callable[[], HttpResponseBase]) -> HttpResponse:
    """Returns the response of `make`, which is cached under `key` for a minute.

    Anyone with a link can call this, so a process renders one response at a time. A long wait or line ends in a 503.
    """
    if cached := cache.get(key):
        return cached
    if not _wait_for_render_lock():
        message = "This report is being prepared. Load the page again in a few seconds."
        busy = render(request, "error.html", {"status": 503, "message": message}, status=503)
        busy["Retry-After"] = "5"
        return busy
    try:
        response = cache.get(key) or _read_whole(make())
        cache.set(key, response, SHARED_KEPT)
    finally:
        _render_lock.release()
    return response


def _read_whole(response: HttpResponseBase) -> HttpResponse:
    """Returns a stream as a response that can be cached, and any other response as it is."""
    if isinstance(response, StreamingHttpResponse):
        return HttpResponse(response.getvalue(), headers=dict(response.items()))
    assert isinstance(response, HttpResponse)
    return response


def _wait_for_render_lock() -> bool:
    if not _waiting_places.acquire(blocking=False):
        return False
    try:
        return _render_lock.acquire(timeout=SHARED_WAIT)
    finally:
        _waiting_places.release()


@login_not_required
@require_GET
def shared(request: HttpRequest, token: str) -> HttpResponse:
    """Shows a report to anyone who has its shared link."""
    link = _public_share_or_404(token)

    def page() -> HttpResponse:
        context = {
            **contents.context(link.run),
            "paper": True,
            "sheets": SHEETS[1:],
            "share": link,
            "formats": FORMATS.values(),
        }
        return render(request, "reports/standalone.html", context)

    return add_privacy_headers(_cached_for_share(request, link, "page", page))


@login_not_required
@require_GET
def shared_file(request: HttpRequest, token: str, form: str) -> HttpResponse:
    """Downloads a report through its shared link, in the file format `form`."""
    link = _public_share_or_404(token)
    if form not in FORMATS:
        raise Http404
    return add_privacy_headers(
        _cached_for_share(request, link, form, lambda: _download_report(request, link.run, form))
    )


# Links, notes and attachments that users add to a report


def _redirect_to_section(run_id: int, anchor: str) -> HttpResponse:
    response = redirect("runs:report", pk=run_id)
    response["Location"] += f"#{anchor}"
    return response


@require_POST
def share(request: HttpRequest, pk: int) -> HttpResponse:
    """Creates a shared link to the run's report."""
    try:
        services.share(
            get_object_or_404(Run, pk=pk), request.POST.get("days", ""), request.user.get_username()
        )
    except EngineError as error:
        messages.error(request, str(error))
    else:
        messages.success(request, "Link created.")
    return _redirect_to_section(pk, "share")


@require_POST
def take_back(request: HttpRequest, pk: int) -> HttpResponse:
    """Revokes a shared link."""
    link = get_object_or_404(Share, pk=pk)
    if services.take_back(link, request.user.get_username()):
        messages.success(request, "Link revoked.")
    else:
        messages.info(request, "Already revoked.")
    return _redirect_to_section(link.run_id, "share")


@require_POST
def note(request: HttpRequest, pk: int) -> HttpResponse:
    """Adds a note or a decision to the run's report."""
    run = get_object_or_404(Run, pk=pk)
    try:
        services.note(
            run, request.POST.get("text", ""), request.POST.get("kind", "note"), request.user.get_username()
        )
    except EngineError as error:
        messages.error(request, str(error))
    return _redirect_to_section(pk, "notes")


@require_POST
def attach(request: HttpRequest) -> HttpResponse:
    """Stores an uploaded file with the run's report."""
    run = get_object_or_404(Run, pk=number(request.POST.get("run", "")))
    upload = request.FILES.get("file")
    try:
        services.attach(
            run,
            upload.chunks() if upload else (),
            (upload.name if upload else "") or "",
            request.user.get_username(),
        )
    except EngineError as error:
        messages.error(request, str(error))
    return _redirect_to_section(run.pk, "files")


@require_GET
def attachment(request: HttpRequest, pk: int) -> StreamingHttpResponse:
    """Sends an attached file as a download, so that no browser runs its content."""
    row = get_object_or_404(Attachment, pk=pk)
    response = uploads.download(row.site, row.file, row.filename)
    response["Content-Security-Policy"] = "default-src 'none'; sandbox"
    return response


@require_POST
def detach(request: HttpRequest, pk: int) -> HttpResponse:
    """Deletes an attached file."""
    row = get_object_or_404(Attachment, pk=pk)
    services.detach(row)
    messages.success(request, f"{row.filename} removed.")
    return _redirect_to_section(row.run_id, "files")


@require_GET
def violation(request: HttpRequest, pk: int) -> HttpResponse:
    """Renders the first consistency violation of a run, as a part of the live page."""
    view = contents.first_violation(get_object_or_404(ALL, pk=pk))
    if view is None:
        raise Http404
    return render(request, "histories/_story.html", {"told": view})
