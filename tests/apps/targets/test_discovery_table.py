"""Selecting, renaming and merging the rows of discovery."""

from collections.abc import Callable
from typing import Any

import pytest
from django.test import Client
from django.urls import reverse

from apps.targets import discovery
from apps.targets.models import Target
from apps.targets.pages.discovery_form import DiscoveryForm
from engine.inspection import Discovered
from engine.inspection.sources.processes import PORTS
from engine.target import Node
from engine.target import Target as Service
from tests.apps.targets.test_discovery import arrows, submitted
from tests.support import web_shop
from tests.support.rows import factories

pytestmark = pytest.mark.django_db
ADD = "/services/discovery/add/"
Send = Callable[[dict[str, str]], Any]


@pytest.fixture
def send(admin_client: Client, answering: str) -> Send:
    """Submits the rows web, db-2 and db with changes. web depends on both others."""
    found = [
        Discovered(Service(name, (Node(name, address),), "tcp", depends_on=needs), "Processes", name)
        for name, address, needs in (
            ("db", answering, ()),
            ("db-2", answering.replace("127.0.0.1", "localhost"), ()),
            ("web", answering, ("db", "db-2")),
        )
    ]
    table = DiscoveryForm.from_offers(discovery.offers(found))
    fields = {"found": table.signed, **{field.name: field.value() or "" for field in table}}
    return lambda changes: admin_client.post(ADD, fields | changes)


def nodes(service: str) -> list[str]:
    return [node.name for node in Target.objects.get(name=service).nodes.all()]


def test_dependencies_and_nodes_follow_a_new_name(send: Send) -> None:
    response = send({"name-0": "db", "name-2": " Order store "})
    assert arrows() == {("db", "Order store"), ("db", "db-2")}
    assert nodes("Order store") == ["order-store"]
    assert response.url == reverse("targets:detail", args=[Target.objects.get(name="db").pk])


def test_an_unselected_row_is_left_out_with_its_arrows(send: Send) -> None:
    send({"add-1": "", "name-1": ""})
    assert (Target.objects.count(), arrows()) == (2, {("web", "db")})


def test_merged_rows_become_the_nodes_of_one_service(send: Send) -> None:
    send({"merge-1": "2", "name-2": "cache"})
    assert (nodes("cache"), arrows()) == (["cache1", "cache2"], {("web", "cache")})


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"name-2": " "}, "Enter a service name."),
        ({"name-2": "x" * 101}, "Use at most 100."),
        ({"name-2": "d\u200bb"}, "invisible character"),
        ({"name-2": "orders"}, "“orders” already exists"),
        ({"name-2": "db-2"}, "Another row is also named “db-2”"),
        ({"merge-1": "2", "merge-2": "1"}, "is merged into another row"),
        ({"merge-1": "2", "add-2": ""}, "is merged into another row"),
        ({"merge-1": "7"}, "Select a valid choice"),
        ({"add-0": "", "add-1": "", "add-2": ""}, "Select at least one service."),
    ],
)
def test_an_error_adds_nothing_and_keeps_the_input(send: Send, changes: dict[str, str], message: str) -> None:
    factories.target()
    page = send({"name-0": "<b>site", **changes})
    assert (page.status_code, Target.objects.count()) == (400, 1)
    assert message in page.text
    assert submitted(page)["name-0"] == ["<b>site"]


def test_a_damaged_list_starts_discovery_again(send: Send) -> None:
    assert send({"found": "[]"}).url == reverse("targets:add")


@pytest.mark.systems
def test_one_click_adds_a_whole_stack(admin_client: Client, monkeypatch: pytest.MonkeyPatch) -> None:
    with web_shop.running() as port:
        monkeypatch.setenv(PORTS, ",".join(map(str, port.values())))
        page = admin_client.get(reverse("targets:discovery"))
        added = admin_client.post(ADD, submitted(page))
    assert page.text.count("<table") == 1
    for role in ("primary", "replica"):
        assert f':{port[role]}</span> <span class="muted small">{role}<' in page.text
    assert arrows() == {("nginx", "shop"), ("shop", "postgres"), ("shop", "redis"), ("worker", "redis")}
    assert (nodes("shop"), nodes("redis")) == (["shop1", "shop2"], ["redis1", "redis2"])
    assert set(Target.objects.values_list("nodes__control", flat=True)) == {"process"}
    assert added.url == reverse("targets:detail", args=[Target.objects.get(name="nginx").pk])
