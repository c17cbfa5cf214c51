from django.contrib import messages
from django.contrib.auth.decorators import login_not_required
from django.db.models import Count
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods, require_POST, require_safe

from apps import deletions, paging
from apps.audit import versions
from apps.links import add_privacy_headers
from apps.status import contents
from apps.status.forms import PageForm
from apps.status.models import StatusPage


@login_not_required
@require_safe
def page(request: HttpRequest, key: str) -> HttpResponse:
    return _shown(request, key, "status/page.html")


@login_not_required
@require_safe
def wall(request: HttpRequest, key: str) -> HttpResponse:
    return _shown(request, key, "status/wall.html")


def _shown(request: HttpRequest, key: str, template: str) -> HttpResponse:
    status_page = get_object_or_404(StatusPage, key=key)
    response = render(request, template, {"page": status_page, "status": contents.latest(status_page)})
    return response if status_page.public else add_privacy_headers(response)


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    listing = paging.listing(
        StatusPage.objects.annotate(size=Count("services")).order_by("title"), request.GET, "title"
    )
    return render(request, "status/list.html", {"pages": listing.rows, "listing": listing})


@require_http_methods(["GET", "HEAD", "POST"])
def edit(request: HttpRequest, pk: int | None = None) -> HttpResponse:
    by = request.user.get_username()
    status_page = get_object_or_404(StatusPage, pk=pk) if pk else StatusPage(created_by=by)
    form = PageForm(request.POST or None, instance=status_page)
    status = 400 if form.errors else 200
    if form.is_valid():
        try:
            with versions.lock_unless_stale(status_page, versions.posted_version(request)):
                form.save()
        except versions.Stale:
            status = 409
        else:
            messages.success(request, f"{status_page.title} saved.")
            return redirect("status:list")
    context = {"form": form, "page": status_page}
    return render(request, "status/edit.html", context, status=status)


@require_POST
def replace_link(request: HttpRequest, pk: int) -> HttpResponse:
    status_page = get_object_or_404(StatusPage, pk=pk, public=False)
    status_page.renew_key()
    status_page.save()
    messages.success(request, "Link replaced. The old link no longer works.")
    return redirect("status:list")


@require_POST
def delete(request: HttpRequest, pk: int) -> HttpResponse:
    status_page = get_object_or_404(StatusPage, pk=pk)
    deletions.delete(request, status_page)
    return redirect("status:list")
