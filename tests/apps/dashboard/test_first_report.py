"""From an address to an experiment that checks data, for an application with a worker and for a cluster."""

import json
import sys
from contextlib import ExitStack
from pathlib import Path
from subprocess import Popen

import pytest
import redis
from django.urls import reverse

from apps.dashboard import _setups
from apps.dashboard.models import Setup
from apps.journeys import services as journeys
from apps.journeys.models import Journey
from apps.targets.models import Target
from chaosboard import ports
from engine.host.processes import listeners
from tests.apps.dashboard.test_setups import find, member, play
from tests.support.databases import valkey
from tests.support.harness.deadline import until
from tests.support.programs import events_app
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = [pytest.mark.django_db(transaction=True), pytest.mark.systems]
PASSWORD = "kept-from-pages"
EVENT = {"event_id": "5f0c2a9e7b1d4c3e8a6f9b2d4e7c1a30", "message": "Checkout failed"}


@pytest.fixture
def cleanup():
    with ExitStack() as stack:
        yield stack


def locked_store(cleanup):
    server = valkey.Server()
    server.start()
    cleanup.callback(server.kill)
    redis.Redis.from_url(server.url).config_set("requirepass", PASSWORD)
    return server.port, server.url.replace("//", f"//:{PASSWORD}@")


def start(cleanup, script, *arguments):
    script.write_text(f"#!{sys.executable}\n{Path(events_app.__file__).read_text()}")
    script.chmod(0o700)
    with script.with_suffix(".log").open("w") as log:
        child = cleanup.enter_context(Popen([script, *arguments], cwd=script.parent, stdout=log, stderr=log))
    cleanup.callback(child.kill)


def test_an_address_a_request_and_a_login_give_a_data_check_on_the_worker(cleanup, tmp_path):
    client, (_, store_url), (port,) = member("blue"), locked_store(cleanup), ports.choose(1)
    start(cleanup, tmp_path / "events", store_url, str(port))
    start(cleanup, tmp_path / "events-background-worker", store_url)
    until(lambda: listeners(port, anew=True) and redis.Redis.from_url(store_url).info()["blocked_clients"])

    url = f"http://127.0.0.1:{port}"
    page = find(client, url, f"curl {url}/store --json '{json.dumps(EVENT)}'").url
    assert ">Not verified<" in play(client, page, 0)
    assert Journey.objects.get().document["steps"][0]["json"]["event_id"] == "{hex32}"
    worker, store = Target.objects.get(name="events-background-worker"), Target.objects.get(kind="redis")

    for wrong in (PASSWORD, store_url.replace(PASSWORD, "wrong"), f"postgres://a:{PASSWORD}@127.0.0.1:1/a"):
        refused = client.post(page, {"store": store.pk, "url": wrong})
        assert (refused.status_code, PASSWORD in refused.text) == (400, False)
    client.post(page, {"store": store.pk, "url": store_url})
    _setups.perform_setup(Setup.objects.get().pk)
    result = client.get(page).text
    assert f"stored in {store.name}" in result
    assert f'href="/applications/{Setup.objects.get().target_id}/">Choose tests' in result

    journey = Journey.objects.get()
    repeating = {"name": "repeat", "steps": [{"post": "/store", "json": EVENT}]}
    journeys.save(repeating, journey.target, "root", journey)
    tried = client.post(reverse("journeys:edit", args=[journey.pk]), {"do": "try"}).text
    assert f"{worker.name}: ValueError: &lt;Event&gt; already exists" in tried
    assert (">Passed<" in tried, PASSWORD in tried) == (False, False)


def test_one_node_of_a_cluster_gives_its_tests_and_their_plan(cleanup):
    (port, url), (_, replica_url) = locked_store(cleanup), locked_store(cleanup)
    redis.Redis.from_url(url).config_set("repl-diskless-sync-delay", 0)
    replica, client = redis.Redis.from_url(replica_url), member("blue")
    replica.config_set("masterauth", PASSWORD)
    replica.replicaof("127.0.0.1", port)
    until(lambda: replica.info()["master_link_status"] == "up")

    assert "needs the right password. Enter a URL such as redis://" in find(client, f"127.0.0.1:{port}").text
    proposed = find(client, replica_url).url
    assert find(client, url).url == proposed
    assert "are not allowed to change" in find(member("red"), url).text
    assert Target.objects.get().nodes.count() == 2

    assert "Writes test data" in client.post(f"{proposed}propose/").text
    page = client.get(reverse("assessments:plan", args=[Target.objects.get().pk]))
    assert page.context["plan"].steps[0].document["workload"]
    assert "has no append-only file" in page.text
    assert PASSWORD not in page.text
