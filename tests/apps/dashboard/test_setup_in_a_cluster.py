"""The first page, with the address of a Kubernetes Service. The pods are web servers on loopback addresses."""

import threading
from collections.abc import Iterator
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from unittest.mock import ANY

import pytest
import yaml
from django.test import Client
from django.urls import reverse

from apps.accounts.roles import Role
from apps.dashboard import _setups
from apps.dashboard.models import Setup
from apps.targets import discovery
from apps.targets.models import Target
from engine.formats.json_object import Json
from engine.inspection.discovery import of_endpoints
from engine.inspection.formats import manifests, yaml_stream
from engine.inspection.formats.reading import Reading
from tests.support.kubernetes.fixtures import server, state
from tests.support.kubernetes.workloads import Live, deployment, env, live, service
from tests.support.rows import factories

__all__ = ["live", "server", "state"]
pytestmark = pytest.mark.django_db(transaction=True)
FRONT, PORT = "127.2.0.1", 17070


class Page(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200 if self.path in ("/ready", "/products") else 404)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        """Nothing."""


def objects() -> list[Json]:
    ready = {"readinessProbe": {"httpGet": {"path": "/ready", "port": PORT}}}
    return [
        deployment("web", PORT, **ready, **env(API_URL=f"http://api:{PORT}")),
        service("web", "web", PORT, clusterIP=FRONT),
        deployment("api", PORT, **ready),
        service("api", "api", PORT, clusterIP="None"),
        deployment("unrelated", PORT),
    ]


@pytest.fixture
def application(live: Live) -> Iterator[None]:
    live.add(objects())
    pods = [live.server.cluster.get("pods", "shop", f"{name}-1") for name in ("web", "api")]
    with ExitStack() as stack:
        for host in (FRONT, *(pod["status"]["podIP"] for pod in pods)):
            web = stack.enter_context(ThreadingHTTPServer((host, PORT), Page))
            threading.Thread(target=web.serve_forever, args=[0.01], daemon=True).start()
            stack.callback(web.shutdown)
        yield


@pytest.mark.usefixtures("application")
def test_the_workload_is_added_once_with_what_it_calls(
    client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CHAOSBOARD_IMAGE", "not-in-the-settings")
    client.force_login(factories.user("anna", Role.OWNER), "django.contrib.auth.backends.ModelBackend")
    for _ in range(2):
        answer = client.post(reverse("add_address"), {"url": f"http://{FRONT}:{PORT}/products"})
        assert answer.status_code == 302, answer.context["form"].errors
        _setups.perform_setup(Setup.objects.get().pk)
        assert Setup.objects.get().error == ""
    api, web = Target.objects.order_by("name")
    assert (web.entry, web.connection, list(web.depends_on.all())) == (
        f"{FRONT}:{PORT}",
        {"path": "/ready"},
        [api],
    )
    pods = {"workload": "deployment/web", "namespace": "shop", "port": PORT}
    assert web.selector == {"kubernetes": pods | {"context": "tests", "server": ANY}}
    assert web.journeys.get().document["steps"] == [{"get": "/products"}]

    reading = Reading()
    written = manifests.endpoints(yaml_stream.documents(yaml.safe_dump_all(objects()), reading), reading)
    offered = discovery.offers(of_endpoints(written, ask=False))
    assert {offer.name: offer.registered for offer in offered} == {"api": api, "web": web, "unrelated": None}
