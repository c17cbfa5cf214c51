"""The addresses of all pages."""

from typing import Any

from django.test import Client

from apps.experiments.models import Experiment
from apps.histories.models import History
from apps.journeys import services as journeys
from apps.monitors.models import Incident
from apps.notifications.models import Route
from apps.runs.models import Run
from apps.schedules.models import Schedule
from apps.status.models import StatusPage
from apps.targets.models import Target

ELSEWHERE = {"nowhere", "shared:report"}  # no page, and the report once more
EXPORT = "/api/v1/applications/export"
OVERVIEWS = ("home", "weekly:preview", "/api/v1/overview")
MAX_OVERVIEW_QUERIES = 61  # it sums up all other pages


def addresses(
    service: int,
    experiment: int,
    schedule: int,
    runs: list[int],
    history: int,
    shared: str,
    incident: int,
    route: int,
    status: int,
    status_page: str,
    journey: int,
) -> dict[str, str]:
    """By the name of the page; `runs` are over, and `shared` is the address of a report for people without a login."""
    return {
        "home": "/", "map": "/services/map/", "board": "/board/", "search": "/search/", "account": "/account/",
        "people": "/people/", "docs": "/docs/", "docs_page": "/docs/experiments/", "nowhere": "/nowhere/",
        "shared:report": shared,
        "audit:list": "/audit/", "weekly:settings": "/weekly/", "weekly:preview": "/weekly/preview/",
        "targets:list": "/services/", "targets:add": "/services/add/", "targets:discovery": "/services/discovery/",
        "add_address": "/services/address/add/", "targets:environments": "/services/environments/",
        "targets:detail": f"/services/{service}/",
        "targets:edit": f"/services/{service}/edit/", "targets:delete": f"/services/{service}/delete/",
        "journeys:add": f"/services/journeys/add/?service={service}", "journeys:write": f"/services/{service}/journeys/add/",
        "journeys:edit": f"/services/journeys/{journey}/edit/", "journeys:delete": f"/services/journeys/{journey}/delete/",
        "experiments:list": "/experiments/", "experiments:add": "/experiments/add/",
        "experiments:templates": "/experiments/templates/",
        "experiments:import": "/experiments/import/", "experiments:faults": "/experiments/faults/",
        "experiments:fault": "/experiments/faults/latency/", "experiments:driver": "/experiments/drivers/process/",
        "experiments:detail": f"/experiments/{experiment}/",
        "experiments:edit": f"/experiments/{experiment}/edit/",
        "assessments:list": "/assessments/", "assessments:plan": f"/services/{service}/assess/",
        "assessments:findings": "/findings/",
        "schedules:list": "/schedules/", "schedules:add": "/schedules/add/", "schedules:edit": f"/schedules/{schedule}/edit/",
        "histories:list": "/consistency/",
        "histories:add": "/consistency/add/", "histories:detail": f"/consistency/{history}/",
        "histories:delete": f"/consistency/{history}/delete/", "runs:list": "/runs/", "runs:approvals": "/runs/approvals/",
        "runs:keeping": "/runs/retention/",
        "runs:detail": f"/runs/{runs[1]}/", "runs:report": f"/runs/{runs[1]}/report/",
        "runs:judgements": f"/runs/{runs[1]}/judgements/", "runs:compare": f"/runs/compare/?runs={runs[0]},{runs[1]}",
        "runs:experiment_trend": f"/experiments/{experiment}/trend/", "runs:service_trend": f"/services/{service}/trend/",
        "notifications:list": "/notifications/", "notifications:add": "/notifications/add/",
        "notifications:edit": f"/notifications/{route}/edit/",
        "monitors:incidents": "/services/incidents/", "monitors:incident": f"/services/incidents/{incident}/",
        "monitors:plan_maintenance": f"/services/{service}/maintenance/add/",
        "monitors:add_heartbeat": f"/services/{service}/heartbeats/add/",
        "status:list": "/services/status-pages/", "status:add": "/services/status-pages/add/",
        "status:edit": f"/services/status-pages/{status}/edit/",
        "status:page": status_page, "status:wall": f"{status_page}wall/",
        "runs:hurt": "/faults/", "runs:halt": "/halt/",
    }  # fmt: skip


def of_first_rows() -> dict[str, str]:
    """The pages of the first service, its experiment and its runs, and every list of the API."""
    of = Target.objects.order_by("pk")[0]
    experiment = Experiment.objects.filter(target=of)[0]
    runs = list(Run.objects.filter(state="done", target=of).order_by("pk").values_list("pk", flat=True)[:2])
    schedule = Schedule.objects.filter(experiment=experiment)[0]
    history = History.objects.order_by("pk")[0]
    incident = Incident.objects.order_by("pk")[0]
    route, page = Route.objects.all()[0], StatusPage.objects.all()[0]
    journey = of.journeys.first() or journeys.save({"name": "browse", "steps": [{"get": "/"}]}, of, "ada")
    known = addresses(
        of.pk,
        experiment.pk,
        schedule.pk,
        runs,
        history.pk,
        "",
        incident.pk,
        route.pk,
        page.pk,
        page.get_absolute_url(),
        journey.pk,
    )
    known["assessments:detail"] = of.assessments.all()[0].get_absolute_url()
    pages = {name: path for name, path in known.items() if name not in ELSEWHERE}
    return pages | _api_lists() | {EXPORT: f"{EXPORT}?application={of.pk}"}


def _api_lists() -> dict[str, str]:
    paths: dict[str, Any] = Client(headers={"Host": "localhost"}).get("/api/v1/openapi.json").json()["paths"]
    return {path: path for path, methods in paths.items() if "get" in methods and "{" not in path}
