"""The stored rows that stand for the arguments of addresses. Those that the seed lacks are added when they are asked for."""

import json
import shutil
from collections.abc import Callable
from typing import Any

from django.apps import apps
from django.conf import settings
from django.test import Client
from django.utils import timezone

from apps.accounts import teams
from apps.accounts.roles import Role
from apps.dashboard.documentation import BUILT
from apps.histories import services as histories
from apps.journeys import services as journeys
from apps.reports import services as reports
from apps.searches import services as searches
from apps.targets.models import Target
from tests.support.rows import factories

RUNNABLE = "Pause vote-1"
JOURNEY = {"name": "browse", "steps": [{"get": "/"}]}


def first(label: str, **conditions: Any) -> Any:
    return apps.get_model(label).objects.filter(**conditions).order_by("pk").first()


def first_or_new(label: str, **fields: Any) -> Any:
    return first(label) or apps.get_model(label).objects.create(**fields)


def seeded(page: str) -> str:
    """Returns the last argument in the address of a page of `make dev`."""
    address = json.loads((settings.CHAOSBOARD_STATE / "pages.json").read_text())[page]
    return str(address.removesuffix("/").rpartition("/")[2])


def service() -> Any:
    """Returns the service with the most data."""
    return first("targets.Target", name__startswith="service ")


def web_service() -> Any:
    """Returns a service whose nodes answer over HTTP."""
    return first("targets.Target", name="vote")


def unused_service() -> Any:
    return first("targets.Target", name="unused") or Target.objects.create(
        name="unused", kind="memory", environment=service().environment
    )


def experiment() -> Any:
    return first("experiments.Experiment", target=service())


def run() -> Any:
    """Returns a recorded run, which has its files."""
    return first("runs.Run", pk=seeded("runs:detail"))


def open_run() -> Any:
    now = timezone.now()
    return factories.run(experiment(), state="running", phase="recovery", started_at=now, heartbeat_at=now)


def history() -> Any:
    """Analyzes it at first, as a worker would."""
    if first("histories.History", pk=(key := seeded("histories:detail"))).state != "judged":
        histories.perform(int(key))
    return key


def approval() -> Any:
    teams.set_role(first("auth.User", username="anna"), Role.OPERATOR, None)
    return first("runs.Approval")


def listed_tests() -> list[int]:
    test_list = first("assessments.ListedTest", service=service()).test_list
    return list(test_list.tests.values_list("pk", flat=True))


def fetch(address: str) -> Any:
    client = Client(headers={"Host": "localhost"})
    client.force_login(first("auth.User"), "django.contrib.auth.backends.ModelBackend")
    return client.get(address)


def application_file() -> str:
    return str(fetch(f"/applications/{assessment().target_id}/yaml/").text)


def assessment() -> Any:
    return first("assessments.Assessment", pk=seeded("assessments:detail"))


def finding() -> Any:
    return first("assessments.Finding", pk=seeded("assessments:finding"))


def journey() -> Any:
    return first("journeys.Journey", target=web_service()) or journeys.save(JOURNEY, web_service(), "admin")


def attachment() -> Any:
    return reports.attach(run_without_attachments(), [b"text"], "notes.txt", "admin")


def run_without_attachments() -> Any:
    """A file outlives the rollback of its row."""
    run().attachments.all().delete()
    shutil.rmtree(settings.CHAOSBOARD_STATE / "attachments", ignore_errors=True)
    return run()


def search() -> Any:
    return searches.begin(first("experiments.Experiment", name=RUNNABLE), by=first("auth.User"))


def template() -> Any:
    return first_or_new("experiments.SavedTemplate", name="saved", kind="memory", document={})


def calendar() -> Any:
    return first_or_new("schedules.FreezeCalendar", name="holidays", url="", timezone="UTC")


def role() -> Any:
    member = first("accounts.Member", user__username="carla")
    return first_or_new(
        "accounts.RoleInEnvironment",
        member=member,
        environment=first("targets.Environment"),
        role=Role.OPERATOR,
    )


def status_page() -> Any:
    return first("status.StatusPage", title="all")


def picture() -> str:
    return min((BUILT / "_images").glob("*.png")).name


# An argument gets the value of the longest key with which its address ends. A row stands for its primary key.
ARGUMENTS: dict[str, Callable[[], Any]] = {
    "applications/{pk}": service,
    "applications/{pk}/tests/{test}": lambda: first("assessments.ListedTest", service=service()),
    "applications/shares/{pk}": lambda: first("applications.RecoveryShare"),
    "approvals/{pk}": approval,
    "assessments/{pk}": assessment,
    "assessments/shares/{pk}": lambda: first("assessments.AssessmentShare"),
    "attachments/{pk}": attachment,
    "calendars/{pk}": calendar,
    "consistency/{pk}": history,
    "docs/{name}": lambda: "experiments",
    "docs/_images/{name}": picture,
    "drivers/{name}": lambda: "process",
    "environments/{pk}": lambda: service().environment,
    "experiments/{pk}": experiment,
    "experiments/{pk}/{number}": lambda: 1,
    "exports/{key}": lambda: "ended",
    "faults/{name}": lambda: "latency",
    "faults/{record}": lambda: "0" * 16,
    "findings/{pk}": finding,
    "freezes/{pk}": lambda: first("schedules.Freeze"),
    "heartbeat/{key}": lambda: first("monitors.Heartbeat").key,
    "heartbeats/{pk}": lambda: first("monitors.Heartbeat"),
    "histories/{pk}": history,
    "hurt/{record}": lambda: "0" * 16,
    "incidents/{pk}": lambda: seeded("monitors:incident"),
    "journeys/{pk}": journey,
    "maintenance/{pk}": lambda: first("monitors.PlannedMaintenance"),
    "notifications/{pk}": lambda: first("notifications.Route"),
    "outgoing/{pk}": service,
    "overview/shares/{pk}": lambda: first("dashboard.OverviewShare"),
    "people/{pk}": lambda: first("auth.User", username="anna"),
    "roles/{pk}": role,
    "runs/{pk}": run,
    "schedules/{pk}": lambda: first("schedules.Schedule", experiment=experiment()),
    "searches/{pk}": search,
    "services/{pk}": service,
    "shared/{token}": lambda: seeded("shared:report"),
    "shared/assessment/{token}": lambda: seeded("assessments:shared"),
    "shared/overview/{token}": lambda: seeded("shared_overview"),
    "shared/recovery/{token}": lambda: seeded("shared_recovery"),
    "shares/{pk}": lambda: first("reports.Share"),
    "signed/{pk}": lambda: first("applications.SignedReport"),
    "signed/{signed}": lambda: first("applications.SignedReport"),
    "status/{key}": lambda: status_page().key,
    "status-pages/{pk}": status_page,
    "teams/{pk}": lambda: first("accounts.Team", name="most"),
    "templates/{name}": lambda: "node-paused",
    "templates/{pk}": template,
    "tokens/{pk}": lambda: first("accounts.Token"),
}
