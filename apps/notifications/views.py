from django.contrib import messages
from django.db.models import Count, Q
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_http_methods, require_POST, require_safe

from apps import deletions, hours, paging
from apps.audit import versions
from apps.notifications import services
from apps.notifications.forms import RouteForm
from apps.notifications.models import Delivery, Route
from apps.notifications.providers import provider_of

MAX_DELIVERIES = 50  # shown


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    deliveries = Delivery.objects.select_related("route")[:MAX_DELIVERIES]
    waiting = Count("notices", filter=Q(notices__delivery=None))
    routes = (
        Route.objects.prefetch_related("targets", "environments", "schedules__experiment")
        .annotate(waiting=waiting)
        .order_by("name", "pk")
    )
    listing = paging.listing(routes, request.GET, "name")
    rows = [(route, provider_of(route.shown_url)) for route in listing.rows]
    context = {"listing": listing, "rows": rows, "deliveries": deliveries}
    return render(request, "notifications/list.html", context)


@require_http_methods(["GET", "HEAD", "POST"])
def edit(request: HttpRequest, pk: int | None = None) -> HttpResponse:
    route = get_object_or_404(Route, pk=pk) if pk else Route(created_by=request.user.get_username())
    form = RouteForm(request.POST or None, instance=route)
    if form.is_bound and request.GET.get("do") == "test":
        return render(request, "notifications/_test_result.html", form.send_test())
    status = 400 if form.errors else 200
    if form.is_valid():
        try:
            with versions.lock_unless_stale(route, versions.posted_version(request)):
                form.store()
        except versions.Stale:
            status = 409
        else:
            messages.success(request, f"{route.name} saved.")
            return redirect("notifications:list")
    context = {"form": form, "route": route, "zones": hours.common_zones()}
    return render(request, "notifications/edit.html", context, status=status)


@require_POST
def test(request: HttpRequest, pk: int) -> HttpResponse:
    delivery = services.send_test(get_object_or_404(Route, pk=pk))
    if delivery.state == Delivery.State.SENT:
        messages.success(request, f"Test message sent. {delivery.answer}")
    else:
        messages.error(request, f"Test message not sent: {delivery.answer}")
    return redirect("notifications:list")


@require_POST
def delete(request: HttpRequest, pk: int) -> HttpResponse:
    route = get_object_or_404(Route, pk=pk)
    deletions.delete(request, route, lambda: services.delete_route(route))
    return redirect("notifications:list")
