"""Services without a port, and optional dependencies."""

import json
from typing import Any

import pytest
from django.urls import reverse

from apps.monitors.recorder import Recorder
from apps.targets import discovery, services
from apps.targets.models import Target
from engine.errors import BadInput
from engine.inspection import Discovered
from engine.target import Target as EngineTarget
from tests.support.targets.workers import Start, start, worker

__all__ = ["start"]
pytestmark = pytest.mark.django_db
SIMULATED = {"memory": {}}
PATIENT = {"timeout": "60s"}


def send(client: Any, method: str, path: str, body: object = None) -> Any:
    return getattr(client, method)(f"/api/v1/services{path}", body, content_type="application/json").json()


@pytest.mark.slow
def test_a_worker_is_added_tested_and_shown_without_an_address(admin_client, start: Start) -> None:
    process = start()
    form = {"name": "mails", "kind": "worker", "nodes-TOTAL_FORMS": 1, "nodes-INITIAL_FORMS": 0}
    form |= {"nodes-0-control": "process", "nodes-0-process-pid": process.pid, "connection-timeout": "60s"}
    page = admin_client.post(reverse("targets:add"), form, follow=True)
    assert "No port" in page.content.decode()
    assert "clients" not in page.content.decode()
    key = Target.objects.get().pk
    (node,) = send(admin_client, "post", f"/{key}/check")["nodes"]
    assert (node["health"], "kill" in node["can"]) == ("up", True)
    process.kill()
    process.wait()
    assert send(admin_client, "post", f"/{key}/check")["nodes"][0]["health"] == "down"
    for name in ("targets:edit", "targets:detail"):
        assert admin_client.get(reverse(name, args=[key])).status_code == 200
    assert admin_client.get(f"{reverse('experiments:add')}?target={key}").status_code == 200


def test_a_worker_that_cannot_be_checked_has_no_state() -> None:
    target = services.save_target({"name": "mails", "connection": PATIENT, "nodes": [{"driver": SIMULATED}]})
    services.check_target(target)
    recorder = Recorder()
    recorder.take_untested(target.pk, "worker-1", "Docker is not responding.")
    recorder.exchange()
    assert list(target.nodes.values_list("up", "answer")) == [(None, "Docker is not responding.")]


def test_an_added_worker_is_not_offered_again_but_another_one_is(start: Start) -> None:
    first, second = (EngineTarget("mails", (worker(pid=start().pid),), "worker") for _ in range(2))
    added = services.save_target(first.to_dict(), force=True)
    offers = [discovery.offers([Discovered(service, "", "")])[0] for service in (first, second)]
    assert [offer.registered for offer in offers] == [added, None]


def test_a_service_of_unknown_port_can_be_added_as_a_worker(admin_client) -> None:
    found = json.dumps({"name": "mails", "nodes": [{"name": "m", "address": "mails", "driver": SIMULATED}]})
    page = admin_client.post(reverse("targets:add_discovered"), {"service": found})
    assert "Worker without a port" in page.content.decode()
    data = {"service": found, "0-worker": "on", "0-timeout": "60s"}
    admin_client.post(reverse("targets:add_discovered"), data)
    assert Target.objects.get().kind == "worker"


@pytest.mark.parametrize("kind", ["command", "prometheus"])
def test_a_probe_with_required_parameters_is_no_type(kind: str) -> None:
    with pytest.raises(BadInput, match="Unknown type"):
        services.save_target({"name": "x", "kind": kind, "nodes": [{"address": "127.0.0.1:1"}]}, force=True)


def test_an_optional_dependency_lasts_while_it_is_one(admin_client) -> None:
    def service(name: str, **more: object) -> Any:
        body = {"name": name, "force": True, "nodes": [{"address": "127.0.0.1:1"}], **more}
        return send(admin_client, "post", "", body)

    service("db"), service("tips")
    shop = service("shop", depends_on=["db"], optional=["tips"])
    assert (shop["depends_on"], shop["optional"]) == (["db", "tips"], ["tips"])
    assert "(optional)" in admin_client.get(reverse("targets:detail", args=[shop["id"]])).content.decode()
    changes = [{"description": "x"}, {"depends_on": ["tips"]}, {"optional": ["db"]}, {"depends_on": ["tips"]}]
    after = [send(admin_client, "put", f"/{shop['id']}", change).get("optional") for change in changes]
    assert after == [["tips"], ["tips"], ["db"], None]
