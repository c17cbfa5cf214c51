from datetime import tzinfo

from django.contrib import messages
from django.contrib.auth.decorators import login_not_required
from django.http import Http404, HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.template.loader import render_to_string
from django.urls import reverse
from django.views.decorators.http import require_GET, require_POST

from apps.accounts.visibility import seeing
from apps.dashboard.models import OverviewShare
from apps.dashboard.overview import sharing
from apps.dashboard.overview.choice import overview_from_query
from apps.dashboard.overview.content import Overview
from apps.dashboard.overview.listed import public_view
from apps.links import add_privacy_headers
from apps.reports.services import take_back
from apps.reports.views import throttled
from apps.targets.models import Target
from engine.errors import BadInput, EngineError


@require_GET
def export(request: HttpRequest, form: str) -> HttpResponse:
    try:
        return _download_file(request, overview_from_query(request.GET), form)
    except BadInput as error:
        return render(request, "error.html", {"status": 400, "message": str(error)}, status=400)


def _requested_time_zone(request: HttpRequest) -> tzinfo:
    return sharing.time_zone(request.GET.get("zone", ""))


def _download_file(request: HttpRequest, overview: Overview, form: str) -> HttpResponse:
    try:
        return sharing.download(overview, form, _requested_time_zone(request))
    except EngineError as error:
        return render(request, "error.html", {"status": 409, "message": str(error)}, status=409)


@require_POST
def share(request: HttpRequest) -> HttpResponse:
    try:
        sharing.share(request.user, overview_from_query(request.GET), request.POST.get("days", ""))
    except EngineError as error:
        messages.error(request, str(error))
    return redirect(f"{reverse('home')}?{request.GET.urlencode()}#share")


@require_POST
def revoke(request: HttpRequest, pk: int) -> HttpResponse:
    link = get_object_or_404(sharing.links_of(request.user), pk=pk)
    take_back(link, request.user.get_username())
    messages.success(request, "Link revoked.")
    return redirect(f"{reverse('home')}?{sharing.overview_of(link).query}#share")


@login_not_required
@require_GET
def show_shared(request: HttpRequest, token: str, form: str = "") -> HttpResponse:
    link = OverviewShare.find(token)
    if link is None:
        raise Http404
    overview = public_view(sharing.overview_of(link))

    def render_answer() -> HttpResponse:
        if form:
            return _download_file(request, overview, form)
        context = {"overview": overview, "paper": True, "share": link}
        return HttpResponse(render_to_string("dashboard/overview/paper.html", context))

    with seeing(link.sight):
        visible = tuple(Target.objects.values_list("pk", flat=True))  # no copy outlives a lost right
        key = hash((link.made_at, visible, form, form and str(_requested_time_zone(request))))
        return add_privacy_headers(throttled(request, f"shared-overview:{link.pk}:{key}", render_answer))
