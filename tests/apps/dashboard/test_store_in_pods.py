"""The URL of a store's Kubernetes Service, on the first page and in the dashboard's own `assess`."""

import io
from collections import defaultdict
from unittest.mock import Mock

import pytest
from django.core.management import call_command
from django.test import Client
from django.urls import reverse

from apps.assessments import course, services
from apps.targets import calls
from apps.targets.models import Target
from engine.assessment import Options
from engine.drivers.kubernetes import driver
from engine.wire import agent
from tests.support.kubernetes.fixtures import server, state
from tests.support.kubernetes.stores import PASSWORD, Stores, owner, stores
from tests.support.kubernetes.workloads import live

__all__ = ["live", "server", "state", "stores"]
pytestmark = [pytest.mark.django_db(transaction=True), pytest.mark.systems]


@pytest.fixture(autouse=True)
def running(stores: Stores, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(agent, "_present", lambda: {"node-1"})
    monkeypatch.setattr(agent, "_post", lambda *_: defaultdict(str))
    stores.start(*(stores.pod(f"db-{i}", owner("Store", "db"), {"cluster": "db"}) for i in (1, 2)))
    stores.service("db", {"cluster": "db"}, "127.2.0.1")


def agents() -> dict[str, str]:
    return {node.name: node.control_params["agent"] for node in Target.objects.get().to_engine().nodes}


def test_the_first_page_matches_the_pods_with_their_agents(stores: Stores, admin_client: Client) -> None:
    for _ in range(2):
        answer = admin_client.post(reverse("add_address"), {"url": stores.url("db.shop")})
        assert answer.url == reverse("applications:detail", args=[Target.objects.get().pk])
    assert agents() == {"db-1": "node-1", "db-2": "node-1"}


def test_a_store_gets_its_pods_and_agents_once_they_are_available(
    stores: Stores, admin_client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    def add(namespaces: str, running: set[str]) -> list[tuple[str, object]]:
        monkeypatch.setenv("CHAOSBOARD_DISCOVERY_NAMESPACES", namespaces)
        monkeypatch.setattr(agent, "_present", lambda: running)
        ip = stores.cluster.get("pods", "shop", "db-1")["status"]["podIP"]
        admin_client.post(reverse("add_address"), {"url": stores.url(ip)})
        nodes = Target.objects.get().to_engine().nodes
        return [(node.control, node.control_params.get("agent")) for node in nodes]

    assert add("other", set()) == [("", None)] * 2
    assert add("shop", set()) == [("kubernetes", None)] * 2
    assert add("shop", {"node-1"}) == [("kubernetes", "node-1")] * 2


def test_a_failing_agent_leaves_the_selector(
    stores: Stores, admin_client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(agent, "_post", lambda *_: {"error": "The agent is busy.", "remedy": ""})
    admin_client.post(reverse("add_address"), {"url": stores.url("db.shop")})
    pods = Target.objects.get().selector["kubernetes"]
    assert (pods["labels"], "agents" in pods) == ({"cluster": "db"}, False)


def test_a_busy_api_server_does_not_keep_the_next_run_from_starting(
    stores: Stores, admin_client: Client, monkeypatch: pytest.MonkeyPatch
) -> None:
    admin_client.post(reverse("add_address"), {"url": stores.url("db.shop")})
    target, options = Target.objects.get(), Options(allow_data_loss=True, only=("leader-deleted",))
    prepared = services.prepare(target, options, "admin")
    stores.live.server.trouble("POST", "/selfsubjectaccessreviews", times=2, code=503)  # a page tries twice
    monkeypatch.setattr(driver, "_why_not_offered_cache", {})
    (step,) = prepared.plan.steps
    monkeypatch.setattr(course, "advance", lambda assessment: course._start_step(assessment, step))
    monkeypatch.setattr(services.sites, "tick_now", lambda: None)
    assessment = services.begin(target, options, by="admin", prepared=prepared)
    assert [attempt.step for attempt in assessment.attempts.all()] == [step.key]


def test_the_command_takes_the_context_and_the_image_for_a_url(
    stores: Stores, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(agent, "_present", set)
    with pytest.raises(SystemExit, match="3"):
        call_command("assess", stores.url("db.shop"), "--context", "unknown", "--dry-run")
    assert "kubectl config get-contexts" in capsys.readouterr().err
    monkeypatch.setattr(calls, "save_target", saving := Mock(wraps=calls.save_target))
    call_command(
        "assess", stores.url("db.shop"), "--image", "chaosboard:7", "--context", "tests", "--dry-run"
    )
    assert saving.call_args_list[0].args[0]["selector"]["kubernetes"]["image"] == "chaosboard:7"
    assert "db doesn't use this image" in capsys.readouterr().err  # this cluster can't start it


def test_the_command_adds_the_store_and_asks_for_its_password(
    stores: Stores, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("sys.stdin", io.StringIO(f"{PASSWORD}\n"))
    url = f"redis://:PASSWORD@db.shop.svc:{stores.port}"
    with pytest.raises(SystemExit):
        call_command("assess", url, "--ask-password", "--only", "no-failure")
    printed = capsys.readouterr()
    assert "Assessment of db" in printed.out
    assert "Add --yes" in printed.err
    assert PASSWORD not in printed.out + printed.err
    assert agents() == {"db-1": "node-1", "db-2": "node-1"}
