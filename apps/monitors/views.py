from django.contrib import messages
from django.db.models import Exists, OuterRef, Q
from django.http import HttpRequest, HttpResponse
from django.shortcuts import get_object_or_404, redirect, render
from django.views.decorators.http import require_POST, require_safe

from apps import paging
from apps.monitors import incidents, services, story
from apps.monitors.charts import views as chart_views
from apps.monitors.models import Incident
from apps.targets.models import Target
from engine.errors import BadInput


@require_POST
def change(request: HttpRequest, pk: int) -> HttpResponse:
    """Pauses or resumes monitoring, or starts or ends maintenance."""
    target = get_object_or_404(Target, pk=pk)
    match request.POST.get("do"):
        case "pause" | "resume" as asked:
            services.set_paused(target, asked == "pause")
            messages.success(request, f"Monitoring {'paused' if target.paused else 'resumed'}.")
        case "maintenance":
            try:
                services.set_maintenance(target, request.POST.get("for", ""))
                messages.success(request, "Maintenance started.")
            except BadInput as error:
                messages.error(request, error.problems[0].message)
        case "end":
            services.set_maintenance(target, None)
            messages.success(request, "Maintenance ended.")
    return redirect("targets:detail", pk)


@require_safe
def incident_list(request: HttpRequest) -> HttpResponse:
    cause = asked if (asked := request.GET.get("cause", "")) in story.TABS else "real"
    condition = story.TABS[cause]
    rows = Incident.objects.filter(condition) if request.GET.get("q") else story.main_incidents(condition)
    open_parts = Incident.objects.filter(part_of=OuterRef("pk"), ended_at=None)
    rows = rows.select_related("target").defer("logs").alias(is_open=Q(ended_at=None) | Exists(open_parts))
    open_first = rows.order_by("-is_open", "-began_at", "-pk")
    listing = paging.listing(open_first, request.GET, "target__name", "answer", keep=("cause",))
    counts = {tab: story.main_incidents(condition).count() for tab, condition in story.TABS.items()}
    context = {
        "listing": listing,
        "summaries": story.summaries(listing.rows),
        "cause": cause,
        "counts": counts,
    }
    return render(request, "monitors/incidents.html", context)


@require_safe
def incident(request: HttpRequest, pk: int) -> HttpResponse:
    row = get_object_or_404(Incident.objects.select_related("target"), pk=pk)
    return render(request, "monitors/incident.html", {"incident": row, "details": story.Details(row)})


@require_POST
def answer(request: HttpRequest, pk: int) -> HttpResponse:
    """Acknowledges an incident, or adds a note to it."""
    row, by = get_object_or_404(Incident, pk=pk), request.user.get_username()
    if request.POST.get("do") == "acknowledge":
        incidents.acknowledge(row, by)
    elif text := request.POST.get("text", "").strip():
        incidents.add_note(row, by, text)
    return redirect(row)


@require_safe
def response_times(request: HttpRequest, pk: int) -> HttpResponse:
    """All charts of a service's page."""
    return chart_views.show_service_charts(request, get_object_or_404(Target, pk=pk))
