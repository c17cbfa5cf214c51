"""Which requests install a package. The installer is a stand-in: tests/engine/runtime/test_first_use.py runs the real one."""

import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from django.contrib.auth.models import User
from django.test import Client

from apps.dashboard.models import Period
from apps.dashboard.overview import sharing
from apps.dashboard.overview.content import Overview
from apps.experiments.models import Experiment
from apps.monitors.models import Incident
from apps.reports import services as reports
from apps.runs import services as runs
from apps.targets.models import Node, Target
from engine.runtime import extras, venv
from engine.runtime.venv import visitors
from tests.support.dashboard.monitoring import monitoring
from tests.support.harness.deadline import until
from tests.support.rows import factories

pytestmark = pytest.mark.django_db
MODULES = ("asyncmy", "kubernetes", "weasyprint")


@pytest.fixture
def installs(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> list[str]:
    """The packages whose install has begun. Each fails."""
    asked: list[str] = []
    for module in MODULES:
        monkeypatch.setitem(sys.modules, module, None)
    (tmp_path / "kubeconfig").touch()
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "kubeconfig"))
    monkeypatch.setenv("CHAOSBOARD_DISCOVERY_PORTS", "1")
    monkeypatch.setenv("DOCKER_HOST", f"unix://{tmp_path}/no-docker")
    monkeypatch.delenv("CHAOSBOARD_FETCH", raising=False)
    monkeypatch.setattr(venv, "is_own", lambda: True)
    monkeypatch.setattr(venv.os, "access", lambda *_: True)
    monkeypatch.setattr(venv, "_attempts", {})
    monkeypatch.setattr(venv, "_install", lambda package: asked.append(package) or "no space left")
    return asked


def experiment_on_pods() -> Experiment:
    service = factories.target("db")
    Target.objects.update(kind="mariadb", look_every=0.1, incident_checks=1)
    Node.objects.update(control="kubernetes", control_params={"pod": "db-0"})
    service.refresh_from_db()
    return factories.experiment(service, faults=[{"at": "0s", "for": "1s", "kill": {"nodes": ["one"]}}])


@pytest.mark.slow
def test_pages_and_validations_install_nothing_and_say_that_the_run_will(
    installs: list[str], admin_client: Client
) -> None:
    experiment = experiment_on_pods()
    text, service = experiment.current.text, experiment.target_id
    plan = admin_client.post("/api/v1/experiments/plan", text, content_type="application/yaml").json()
    assert plan.get("installs") == ["the MariaDB client", "the Kubernetes client"], plan
    assert plan["steps"]
    for page in (
        admin_client.post("/experiments/preview/", {"mode": "yaml", "text": text}),
        admin_client.get(f"/experiments/{experiment.pk}/"),
    ):
        assert "The run installs the MariaDB client first." in page.text
    for path in ("/", f"/services/{service}/", f"/services/{service}/assess/", "/api/v1/discovery"):
        assert admin_client.get(path).status_code == 200, path
    assert installs == []


def test_discovery_installs_only_with_its_button(installs: list[str], admin_client: Client) -> None:
    assert "Discovery needs the Kubernetes client" in admin_client.get("/services/discovery/").text
    assert installs == []
    page = admin_client.post("/services/discovery/", {"install": ["kubernetes", "unknown"], "text": ""})
    assert installs == ["kubernetes"]
    assert "The installation failed: no space left. Run `" in page.text


@pytest.mark.slow
@pytest.mark.parametrize("action", ["test connection", "add service", "run"])
@pytest.mark.django_db(transaction=True)
def test_an_action_installs_its_clients(installs: list[str], admin_client: Client, action: str) -> None:
    experiment = experiment_on_pods()
    if action == "test connection":
        said = admin_client.post(f"/services/{experiment.target_id}/check/").text
    elif action == "add service":
        service = {"name": "new", "kind": "mariadb", "nodes": [{"name": "one", "address": "127.0.0.1:9"}]}
        said = admin_client.post("/api/v1/services", service, content_type="application/json").text
    else:
        runs.execute((run := factories.run(experiment)).pk)
        run.refresh_from_db()
        said = str(run.result)
    assert installs[0] == "asyncmy"
    assert "The installation failed: no space left." in said


@pytest.mark.django_db(transaction=True)
def test_the_monitor_installs_nothing_and_calls_no_node_down(installs: list[str]) -> None:
    experiment_on_pods()
    with monitoring():
        node = until(Node.objects.exclude(answer="").first)
    assert "The MariaDB client is not installed" in node.answer
    assert (node.up, installs, Incident.objects.exists()) == (None, [], False)


def test_a_shared_link_installs_nothing(installs: list[str], admin_user: User, client: Client) -> None:
    report = reports.share(factories.run(state="done", verdict="held"), 1, "ada")
    for link in (report, sharing.share(admin_user, Overview(Period.WEEK), "1")):
        assert (
            "Only a signed-in user can install this package."
            in client.get(f"{link.get_absolute_url()}pdf").text
        )
    assert installs == []
    client.force_login(admin_user, "django.contrib.auth.backends.ModelBackend")
    client.get("/overview/report/pdf")
    assert installs == ["weasyprint"]


@pytest.fixture
def hanging(installs: list[str], monkeypatch: pytest.MonkeyPatch) -> Iterator[threading.Event]:
    released = threading.Event()
    monkeypatch.setattr(venv, "_install", lambda package: installs.append(package) or str(released.wait()))
    yield released
    released.set()
    until(lambda: not venv.is_in_progress("asyncmy"))


def request() -> str:
    with venv.serving(lambda: True, print), pytest.raises(extras.Missing) as refusal:
        extras.require("mariadb")
    return str(refusal.value)


def test_few_requests_wait_for_the_one_install(
    installs: list[str], hanging: threading.Event, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(visitors, "PATIENCE", 600.0)
    with ThreadPoolExecutor(16) as pool:
        try:
            requests = [pool.submit(request) for _ in range(16)]
            until(lambda: sum(not each.done() for each in requests) == visitors.MAX_WAITING)
        finally:
            hanging.set()
    assert (
        sum("The package is being installed." in each.result() for each in requests)
        == 16 - visitors.MAX_WAITING
    )
    assert installs == ["asyncmy"]


def test_a_request_stops_waiting_and_validation_stays_possible(
    hanging: threading.Event, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(visitors, "PATIENCE", 0.0)
    assert request().endswith("The package is being installed. Try again in a minute.")
    assert extras.why_not_installed("mariadb") == ""
