"""The pages that show applications."""

from django.core.paginator import Paginator
from django.db.models import Q, QuerySet
from django.http import HttpRequest, HttpResponse
from django.shortcuts import render
from django.utils.text import slugify
from django.views.decorators.http import require_safe

from apps import paging
from apps.applications import lookup
from apps.applications.content import Content
from apps.applications.files import exporting
from apps.applications.lookup import Application
from apps.applications.placement import PlacementForm
from apps.assessments import finding_list, queries
from apps.assessments.lists import joining, states
from apps.assessments.models import Assessment, Finding
from apps.targets.models import Target

PAGE_SIZE = 25  # applications
MAX_FINDINGS = 100


@require_safe
def index(request: HttpRequest) -> HttpResponse:
    found = lookup.search(q := paging.search_text(request.GET.get("q", "")))
    listing = paging.Listing(Paginator(found, PAGE_SIZE).get_page(request.GET.get("page")), q, {})
    by_entry = states.states_by_application(one.pk for one in listing.rows)
    rows = [
        {
            "application": one,
            "tally": states.tally(own := by_entry[one.pk]),
            "last_run": max((each.recent[-1].at for each in own if each.recent), default=None),
        }
        for one in listing.rows
    ]
    return render(request, "applications/list.html", {"listing": listing, "rows": rows})


@require_safe
def detail(request: HttpRequest, pk: int) -> HttpResponse:
    application = lookup.get_application(pk)
    if joining.catch_up(application.members):
        application = lookup.get_application(pk)
    return render_tests(request, application)


def render_tests(request: HttpRequest, application: Application, **more: object) -> HttpResponse:
    content = Content(application, request.GET.get("version", "").replace("\0", ""))
    return render_tab(request, application, "tests", status=200, content=content, **more)


def render_tab(
    request: HttpRequest, application: Application, tab: str, *, status: int = 200, **more: object
) -> HttpResponse:
    """Renders one tab of an application's page, with the header that all tabs share."""
    services = Target.objects.filter(pk__in=application.members).only("entry_error", "problem")
    unhealthy = sum(service.state in ("warn", "bad") for service in services.prefetch_related("nodes"))
    context = {
        "application": application,
        "target": application.entry,
        "tab": tab,
        "unhealthy": unhealthy,
        "open_findings": _open_findings(application).count(),
    }
    return render(request, f"applications/{tab}.html", context | more, status=status)


@require_safe
def download(request: HttpRequest, pk: int) -> HttpResponse:
    application = lookup.get_application(pk)
    headers = {
        "Content-Disposition": f'attachment; filename="{slugify(application.name) or "application"}.yaml"'
    }
    return HttpResponse(
        exporting.export_application(application), "application/yaml; charset=utf-8", headers=headers
    )


@require_safe
def service_map(request: HttpRequest, pk: int) -> HttpResponse:
    application = lookup.get_application(pk)
    return render_map(request, application, PlacementForm(application))


def render_map(
    request: HttpRequest, application: Application, form: PlacementForm, *, is_refused: bool = False
) -> HttpResponse:
    more = {"asked": f"application={application.pk}", "placement": form, "is_refused": is_refused}
    return render_tab(request, application, "map", status=400 if is_refused else 200, **more)


@require_safe
def findings(request: HttpRequest, pk: int) -> HttpResponse:
    application = lookup.get_application(pk)
    found = finding_list.group_by_habit(_open_findings(application)[:MAX_FINDINGS])
    return render_tab(request, application, "findings", found=found)


@require_safe
def history(request: HttpRequest, pk: int) -> HttpResponse:
    application = lookup.get_application(pk)
    rows = Assessment.objects.filter(target=pk, finding=None).defer("plan")
    listing = paging.listing(rows, request.GET, "created_by", "target_version")
    return render_tab(request, application, "history", listing=listing)


def _open_findings(application: Application) -> QuerySet[Finding]:
    """Returns the open findings that the application's tests have shown, or that its services must fix."""
    return queries.open_findings().filter(
        Q(target__in=application.members) | Q(service__in=application.members)
    )
