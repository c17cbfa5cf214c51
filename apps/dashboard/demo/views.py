"""The demo's banner on the Overview, and the page that removes its data."""

from django.contrib import messages
from django.http import HttpRequest, HttpResponse, QueryDict
from django.shortcuts import redirect, render
from django.views.decorators.http import require_http_methods

from apps.accounts import visibility
from apps.dashboard.demo import progress, removal
from apps.dashboard.demo.services import BY, SHOP, demo_services, state_directory
from apps.experiments.models import Experiment
from apps.runs.models import Run
from apps.schedules.models import Schedule
from apps.targets import uses
from apps.targets.models import Target
from engine.errors import Refused


def banner(_: QueryDict) -> dict[str, object]:
    sight, state = visibility.current(), state_directory()
    if not (progress.folder(state).exists() and _is_outside_teams(sight.reached)):
        return {}
    systems, states = progress.read(state), set(demo_services().values_list("demo", flat=True))
    is_busy = any(not system.has_ended for system in systems)
    return {
        "systems": [system for system in systems if is_busy or system.stage == progress.Stage.ERRORED],
        "shop": next((system for system in systems if system.system == SHOP and system.path), None),
        "is_busy": is_busy,
        "is_on": Target.Demo.ON in states,
        "has_data": bool(states),
        "may_edit": _is_outside_teams(sight.edited),
    }


def _is_outside_teams(places: visibility.Places) -> bool:
    """Returns whether the places include services without a team, such as the demo's."""
    return places is None or any(place.team is None and not place.only for place in places)


@require_http_methods(["GET", "HEAD", "POST"])
def delete(request: HttpRequest) -> HttpResponse:
    template = "dashboard/demo/delete.html"
    try:
        if request.method != "POST":
            removal.check_removable()
            return render(request, template, _removal_context())
        removal.remove_demo_data()
    except Refused as error:
        status = 409 if request.method == "POST" else 200
        return render(request, template, {"refusal": str(error)}, status=status)
    messages.success(request, "Demo data removed.")
    return redirect("home")


def _removal_context() -> dict[str, object]:
    services = list(demo_services())
    if not services:
        return {}
    experiments = Experiment.objects.listed().select_related("target")
    urls = {use.url for service in services for use in uses.uses_of(service).listed}
    others = experiments.filter(archived=False).exclude(target__in=services)
    return {
        "services": services,
        "runs": Run.objects.listed().filter(target__in=services).count(),
        "schedules": Schedule.objects.filter(experiment__target__in=services).count(),
        "added": experiments.filter(target__in=services).exclude(created_by=BY),
        "kept": [experiment for experiment in others if experiment.get_absolute_url() in urls],
    }
