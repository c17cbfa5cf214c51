from django.contrib import messages
from django.db.models.functions import Now
from django.http import HttpRequest, HttpResponse, JsonResponse
from django.shortcuts import redirect, render
from django.urls import reverse
from django.utils.functional import SimpleLazyObject
from django.utils.http import url_has_allowed_host_and_scheme
from django.views.decorators.http import require_POST, require_safe

from apps import deletions
from apps.accounts.roles import Role, load_roles, role_of
from apps.dashboard import overview, parts
from apps.dashboard._setup_views import AddressForm
from apps.dashboard.models import Period
from apps.dashboard.search import search as find
from apps.hours.periods import quick_choices
from apps.targets.models import Target
from engine.errors import BadInput, Refused


@require_safe
def home(request: HttpRequest) -> HttpResponse:
    try:
        chosen = overview.overview_from_query(request.GET)
    except BadInput as error:
        chosen = overview.Overview()
        messages.error(request, f"Period not changed: {error.problems[0].message}")
    links = overview.sharing.links_of(request.user).filter(revoked_at=None, ends_at__gt=Now())
    load_roles([link.user for link in links])
    demo_states = set(Target.objects.order_by().values_list("demo", flat=True).distinct())
    any_service, query = bool(demo_states), f"?{request.GET.urlencode()}" if request.GET else ""
    context = {
        "any_service": any_service,
        "has_only_demo": all(demo_states),
        # Rendering these here keeps the stack shallow: see `engine.runtime.garbage.on_large_stack`.
        "parts": {name: parts.for_new_page(name + query) for name in parts.OVERVIEW_PARTS if any_service},
        "chosen": chosen,
        "quick_choices": quick_choices(),
        "periods": Period.choices,
        "shares": [(link, request.build_absolute_uri(link.get_absolute_url())) for link in links],
        "create": f"{reverse('share_overview')}?{chosen.query}",
        "form": SimpleLazyObject(AddressForm),  # only an empty dashboard shows it
    }
    return render(request, "dashboard/home.html", context)


@require_safe
def world_map(request: HttpRequest) -> HttpResponse:
    context = {"any_service": Target.objects.exists(), "asked": request.GET.urlencode()}
    return render(request, "dashboard/map.html", context)


@require_safe
def board(request: HttpRequest) -> HttpResponse:
    return render(request, "dashboard/board.html")


@require_safe
def search(request: HttpRequest) -> HttpResponse:
    """The results alone with `part` in the query, for the search of every page."""
    q, role = request.GET.get("q", ""), role_of(request.user)
    context = {
        "q": q,
        "hits": find(q, role.includes(Role.OWNER), role.includes(Role.ADMINISTRATOR)),
        "part": "part" in request.GET,
    }
    return render(request, "parts/hits.html" if context["part"] else "dashboard/search.html", context)


@require_POST
def undo(request: HttpRequest) -> HttpResponse:
    """Restores what was deleted last."""
    try:
        messages.success(request, f"{deletions.restore(request)} restored.")
    except Refused as error:
        messages.error(request, str(error), deletions.UNDO if deletions.KEY in request.session else "")
    back = request.headers.get("Referer", "")
    return redirect(back if url_has_allowed_host_and_scheme(back, request.get_host()) else "home")


@require_safe
def changes(request: HttpRequest) -> HttpResponse:
    """The parts of an open page that have changed: the query has the tag of each part that the page shows."""
    now = {name: parts.shared(name) for name in list(request.GET)[: parts.MAX_ASKED]}
    changed = {name: part for name, part in now.items() if part.tag != request.GET[name]}
    return JsonResponse(
        {name: {"tag": part.tag, "html": part.html(request)} for name, part in changed.items()}
    )
