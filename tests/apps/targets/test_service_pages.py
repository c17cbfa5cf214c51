"""Every page about a service opens, whatever its driver and its type. Nothing answers at its addresses."""

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from django.apps import apps
from django.test import Client
from django.urls import URLPattern, get_resolver

from apps.dashboard.parts import PARTS
from apps.experiments.models import Experiment, ExperimentVersion
from apps.experiments.start.actions import ACTIONS
from apps.targets.models import Environment, Node, Target
from engine import drivers, kinds
from engine.drivers.ssh import connections
from engine.errors import Unreachable
from engine.formats.json_object import Json
from engine.host.network import ports
from engine.target import WORKER
from engine.target import Node as EngineNode
from engine.wire import login_permit
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = [pytest.mark.django_db, pytest.mark.slow]

KEY = 4711  # of the service and of its experiment, so that it fits every address with a key
DRIVERS = ["", *(name for name, driver in drivers.REGISTRY if driver.chosen)]
KINDS = [name for name, _ in kinds.REGISTRY]
# Most faults and templates fit a store.
CASES = sorted({*((driver, "redis") for driver in DRIVERS), *(("process", kind) for kind in KINDS)})
ABOUT_SERVICES = re.compile(r"(api/v1/)?(services|experiments|schedules|board|metrics|$)(?!/discovery)")


def parameters_of(driver: str, port: int, folder: Path) -> Json:
    """A new driver needs an entry only if it has required parameters, or a default that leads out of the test."""
    process = {"port": port}
    known: dict[str, Json] = {
        "process": process,
        "lab": process | {"lab": "absent"},
        "linked": process | {"doors": [f"127.0.0.2:{port} -> 127.0.0.3:{port}"]},
        "ssh": {"host": "127.0.0.1", "port": port, "local": {"process": process}},
        "agent": {"host": "absent", "local": {"process": process}},
        "docker": {"container": "absent", "base_url": f"unix://{folder}/absent"},
        "kubernetes": {"pod": "absent"},
        "systemd": {"unit": "chaosboard-absent.service"},
        "toxiproxy": {"proxy": "absent", "api": f"127.0.0.1:{port}"},
    }
    return known.get(driver, {})


def store_service(driver: str, kind: str, folder: Path) -> None:
    environment, _ = Environment.objects.get_or_create(name="default")
    service = Target.objects.create(pk=KEY, name="orders", kind=kind, environment=environment)
    for port in ports.choose(2):
        node = Node.objects.create(
            target=service,
            name=f"n{port}",
            address="" if kind == WORKER else f"127.0.0.1:{port}",
            control=driver,
            control_params=parameters_of(driver, port, folder),
        )
        drivers.control(node.to_engine())  # raises BadInput if `parameters_of` lacks the driver
    faults = [{"at": "0s", "for": "1s", "power-failure": {}}]
    document = factories.document(steady_state=[{"probe": service.to_engine().checked_as}], faults=faults)
    experiment = Experiment.objects.create(pk=KEY, name=document["name"], target=service)
    ExperimentVersion.objects.create(experiment=experiment, number=1, document=document, text="")


def routes(patterns: list[Any], prefix: str = "") -> Iterator[str]:
    for pattern in patterns:
        route = f"{prefix}{pattern.pattern}"
        yield from [route] if isinstance(pattern, URLPattern) else routes(pattern.url_patterns, route)


def addresses() -> list[str]:
    filled = {route.replace("<int:pk>", str(KEY)) for route in routes(get_resolver().url_patterns)}
    query = f"service={KEY}&target={KEY}"
    return [f"/{path}?{query}" for path in sorted(filled) if ABOUT_SERVICES.match(path) and "<" not in path]


def open_all(client: Client) -> dict[str, Any]:
    client.raise_request_exception = False
    answers = {address: client.get(address) for address in addresses()}
    for part in PARTS:
        answers[part] = client.get("/changes/", {f"{part}?service={KEY}": ""})
    for action in ACTIONS:
        answers[action] = client.post("/experiments/start/summary/", {"action": action, "target": KEY})
    answers["templates"] = client.get("/experiments/templates/", {"target": KEY, "rehearse": "all"})
    answers["check"] = client.post(f"/services/{KEY}/check/")
    return answers


@pytest.mark.parametrize(("driver", "kind"), CASES)
def test_every_page_of_a_service_opens(driver, kind, admin_client: Client, state, settings, monkeypatch):
    settings.CHAOSBOARD_SSH_HOSTS = ["127.0.0.1"]
    for variable in ("HOME", "KUBECONFIG"):
        monkeypatch.setenv(variable, str(state / "absent"))
    monkeypatch.setenv("DOCKER_HOST", f"unix://{state}/absent")
    store_service(driver, kind, state)
    answers = open_all(admin_client)
    assert {name: repr(answer.exc_info[1]) for name, answer in answers.items() if answer.exc_info} == {}
    assert answers[f"/services/{KEY}/?service={KEY}&target={KEY}"].status_code == 200


def test_only_a_rollback_logs_in_to_a_host_that_is_not_allowed(admin_client: Client, state, monkeypatch):
    logins = []

    def ask(place, message, _seconds):
        logins.append(message["do"])
        raise Unreachable("No host answers in this test.")

    monkeypatch.setattr(connections, "ask", ask)
    monkeypatch.setattr(login_permit, "_why_not", None)  # restores what the next line sets
    apps.get_app_config("targets").ready()
    monkeypatch.setenv("HOME", str(state / "absent"))
    store_service("ssh", "redis", state)
    open_all(admin_client)
    admin_client.post(f"/experiments/{KEY}/start/")
    Experiment.objects.all().delete()
    assert admin_client.post(f"/services/{KEY}/delete/").status_code == 302
    assert logins == []

    driver = drivers.control(
        EngineNode("n1", "", control="ssh", control_params=parameters_of("ssh", 22, state))
    )
    with pytest.raises(Unreachable):
        driver.ask({"do": "heal"})
    assert logins == ["heal"]
