"""The pages and buttons of recovery reports. `pk` is the key of an entry service, and `signed` that of a signed report."""

from django.contrib import messages
from django.contrib.auth.decorators import login_not_required
from django.http import Http404, HttpRequest, HttpResponse, HttpResponseBase
from django.shortcuts import get_object_or_404, redirect, render
from django.template.loader import render_to_string
from django.views.decorators.http import require_GET, require_POST, require_safe

from apps import paging
from apps.accounts.visibility import all_that_is_seen, editable
from apps.applications.models import RecoveryShare, SignedReport
from apps.applications.recovery import files, services
from apps.applications.recovery.report import Report
from apps.hours import periods
from apps.links import add_privacy_headers
from apps.reports.services import take_back
from apps.reports.views import throttled
from apps.targets.models import Target
from engine.errors import BadInput, EngineError

MAX_LINKS, MAX_SIGNED = 50, 10  # on the page of a report
LABELS = {"from": "First day", "to": "Last day"}


def _find_report(request: HttpRequest, pk: int, signed: int | None) -> Report:
    """Returns the signed report, or else the present figures of the requested period.

    Raises Http404 or PermissionDenied, and BadInput for a bad period.
    """
    if signed is not None:
        return Report.from_signed(get_object_or_404(SignedReport, pk=signed))
    entry = get_object_or_404(Target, pk=pk)
    return Report.from_present_figures(
        entry, periods.read_period(request.GET.get("from"), request.GET.get("to"))
    )


@require_safe
def show_report(request: HttpRequest, pk: int = 0, signed: int | None = None) -> HttpResponse:
    try:
        return _render_report(request, _find_report(request, pk, signed))
    except BadInput as error:
        return _render_bad_period(request, pk, error)


def _render_report(
    request: HttpRequest, report: Report, *, status: int = 200, comment: str = ""
) -> HttpResponse:
    with all_that_is_seen():
        links = RecoveryShare.objects.filter(entry=report.entry)
        links = links.filter(signed=report.signed) if report.signed else links
        signed = SignedReport.objects.filter(entry=report.entry).defer("document", "runs")
        owned = (
            editable(SignedReport, [report.signed.pk]) if report.signed else editable(Target, [report.entry])
        )
        context = {
            "report": report,
            "has_application": Target.objects.filter(pk=report.entry).exists(),
            "rights": {"edit": bool(owned)},
            "choices": periods.quick_choices(),
            "formats": list(files.FILES),
            "shares": [
                (link, request.build_absolute_uri(link.get_absolute_url())) for link in links[:MAX_LINKS]
            ],
            "signed_reports": [] if report.signed else signed[:MAX_SIGNED],
            "comment": comment,
            "max_comment": services.MAX_COMMENT,
        }
        return render(request, "applications/recovery/report.html", context, status=status)


def _render_bad_period(request: HttpRequest, pk: int, error: BadInput) -> HttpResponse:
    errors = [f"{LABELS[problem.where]}: {problem.message}" for problem in error.problems]
    context = {"entry": pk, "errors": errors, "choices": periods.quick_choices()}
    return render(request, "applications/recovery/bad_period.html", context, status=400)


@require_safe
def list_signed(request: HttpRequest) -> HttpResponse:
    rows = SignedReport.objects.defer("document", "runs")
    listing = paging.listing(rows, request.GET, "application", "environment", "signed_by", "comment")
    return render(request, "applications/recovery/signed.html", {"listing": listing})


@require_GET
def export_report(
    request: HttpRequest, form: str, pk: int = 0, signed: int | None = None
) -> HttpResponseBase:
    try:
        return _download_file(request, _find_report(request, pk, signed), form)
    except BadInput as error:
        return _render_bad_period(request, pk, error)


def _download_file(
    request: HttpRequest, report: Report, form: str, *, is_public: bool = False
) -> HttpResponseBase:
    if form not in files.FILES:
        raise Http404
    try:
        return files.download_file(report, form, is_public=is_public)
    except EngineError as error:
        return render(request, "error.html", {"status": 409, "message": str(error)}, status=409)


@require_POST
def sign_report(request: HttpRequest, pk: int) -> HttpResponse:
    """Signs the report. If that fails, shows the present figures and keeps the comment."""
    try:
        report, comment = _find_report(request, pk, None), request.POST.get("comment", "")
    except BadInput as error:
        return _render_bad_period(request, pk, error)
    try:
        signed = services.sign_report(
            report, request.POST.get("checksum"), comment, request.user.get_username()
        )
    except EngineError as error:
        messages.error(request, str(error))
        return _render_report(
            request, report, status=400 if isinstance(error, BadInput) else 409, comment=comment
        )
    messages.success(request, "Report signed.")
    return redirect(signed)


@require_POST
def share_report(request: HttpRequest, pk: int = 0, signed: int | None = None) -> HttpResponse:
    try:
        report = _find_report(request, pk, signed)
    except BadInput as error:
        return _render_bad_period(request, pk, error)
    try:
        services.share_report(report, request.POST.get("days", ""), request.user.get_username())
        messages.success(request, "Link created.")
    except BadInput as error:
        messages.error(request, str(error))
    return redirect(f"{report.path}{report.query}#share")


@require_POST
def revoke_link(request: HttpRequest, pk: int) -> HttpResponse:
    link = get_object_or_404(RecoveryShare, pk=pk)
    take_back(link, request.user.get_username())
    messages.success(request, "Link revoked.")
    return redirect(f"{link.report_url}#share")


@login_not_required
@require_GET
def show_shared(request: HttpRequest, token: str, form: str = "") -> HttpResponse:
    """Returns a shared report as a page, or as a file in the format `form`. The answer is cached for all readers."""
    link = RecoveryShare.find(token)
    if link is None or form not in ("", *files.FILES):
        raise Http404

    def render_answer() -> HttpResponseBase:
        if link.signed:
            report = Report.from_signed(link.signed)
        else:
            report = Report.from_present_figures(get_object_or_404(Target, pk=link.entry_id), link.period)
        if form:
            return _download_file(request, report, form, is_public=True)
        context = {
            "report": report,
            "paper": True,
            "is_public": True,
            "share": link,
            "formats": list(files.FILES),
        }
        return HttpResponse(render_to_string("applications/recovery/paper.html", context))

    return add_privacy_headers(
        throttled(request, f"shared-recovery:{link.pk}:{link.made_at.timestamp()}:{form}", render_answer)
    )
