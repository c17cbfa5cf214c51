"""Links that show an assessment without a login. They expire, are revoked and withhold as those of runs do."""

from collections.abc import Callable

from django.contrib import messages
from django.contrib.auth.decorators import login_not_required
from django.http import Http404, HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect
from django.template.loader import render_to_string
from django.views.decorators.http import require_GET, require_POST

from apps.assessments.models import Assessment, AssessmentShare, FindingEvent
from apps.assessments.page_parts import files, paper
from apps.links import add_privacy_headers
from apps.reports.files.pdf import SHEETS
from apps.reports.services import expiry, take_back
from apps.reports.views import throttled
from apps.targets.hidden import as_team_of
from engine.errors import EngineError, Refused


def create_link(assessment: Assessment, days: object, by: str) -> AssessmentShare:
    """Creates a link to an ended assessment that lasts `days` days. Raises BadInput or Refused."""
    ends_at = expiry(days)
    if assessment.active:
        raise Refused(f"Assessment {assessment.pk} is still active.", "Share it after it ends.")
    link: AssessmentShare = assessment.shares.create(made_by=by, ends_at=ends_at)
    return link


@require_POST
def share(request: HttpRequest, pk: int) -> HttpResponse:
    assessment = get_object_or_404(Assessment, pk=pk)
    try:
        create_link(assessment, request.POST.get("days", ""), request.user.get_username())
        messages.success(request, "Link created.")
    except EngineError as error:
        messages.error(request, str(error))
    return redirect(f"{assessment.get_absolute_url()}#share")


@require_POST
def revoke(request: HttpRequest, pk: int) -> HttpResponse:
    link = get_object_or_404(AssessmentShare, pk=pk)
    take_back(link, request.user.get_username())
    messages.success(request, "Link revoked.")
    return redirect(f"{link.assessment.get_absolute_url()}#share")


@login_not_required
@require_GET
def shared_page(request: HttpRequest, token: str) -> HttpResponse:
    def render_page(link: AssessmentShare) -> HttpResponse:
        """Renders without the request, because all readers get the same cached page."""
        context = paper.paper_context(link.assessment) | {
            "paper": True,
            "share": link,
            "sheets": (*SHEETS[1:], "css/assessments.css"),
            "files": files.FILES,
        }
        return HttpResponse(render_to_string("assessments/paper.html", context))

    return _answer_publicly(request, token, "page", render_page)


@login_not_required
@require_GET
def shared_file(request: HttpRequest, token: str, form: str) -> HttpResponse:
    if form not in files.FILES:
        raise Http404
    return _answer_publicly(
        request, token, form, lambda link: files.download_file(request, link.assessment, form)
    )


def _answer_publicly(
    request: HttpRequest, token: str, form: str, make: Callable[[AssessmentShare], HttpResponse]
) -> HttpResponse:
    """Returns `make(link)` for a shared link's token, with only public fields. It is cached until a result changes."""
    link = AssessmentShare.find(token)
    if link is None:
        raise Http404
    assessment = link.assessment
    assessment.is_public = True
    events = FindingEvent.objects.filter(finding__target=assessment.target_id)
    version = hash((link.made_at, assessment.state, assessment.steps_done, events.count()))
    with as_team_of(assessment.target):
        key = f"shared-assessment:{link.pk}:{version}:{form}"
        return add_privacy_headers(throttled(request, key, lambda: make(link)))
