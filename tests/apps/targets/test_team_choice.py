"""A new service goes to the team that its user chose, in every way of adding one."""

import pytest
from django.test import Client
from django.urls import reverse

from apps.accounts import teams
from apps.accounts.roles import Role
from apps.targets import discovery
from apps.targets.models import Target
from apps.targets.pages.discovery_form import DiscoveryForm
from engine.inspection import Discovered
from engine.target import Node
from engine.target import Target as Service
from tests.support.rows import factories

pytestmark = [pytest.mark.django_db, pytest.mark.slow, pytest.mark.usefixtures("state")]
ADD_DISCOVERED = reverse("targets:add_discovered")


@pytest.fixture
def owner(client: Client) -> Client:
    """Signs in an owner of two teams."""
    user = factories.user("olga", None)
    for name in ("Payments", "Shipping"):
        teams.set_role(user, Role.OWNER, teams.save(name))
    client.force_login(user)
    return client


def team_names() -> list[str | None]:
    return list(Target.objects.values_list("team__name", flat=True))


def add_with_a_choice(client: Client, url: str, fields: dict[str, object]) -> str:
    """Sends a form without a team, and then with one. Returns the page that follows."""
    refusal = client.post(url, fields)
    assert (refusal.status_code, team_names()) == (400, [])
    assert "Choose a team." in refusal.text
    assert '<option value="Shipping">' in refusal.text
    page = client.post(url, fields | {"team": "Shipping"}, follow=True)
    assert team_names() == ["Shipping"]
    return page.text


def table_of(address: str) -> dict[str, object]:
    found = Discovered(Service("labels", (Node("labels", address),), "tcp"), "Processes", "labels")
    return {
        "found": DiscoveryForm.from_offers(discovery.offers([found])).signed,
        "add-0": "on",
        "name-0": "labels",
    }


def test_the_form_preselects_no_team(owner: Client, answering: str) -> None:
    field = owner.get(reverse("targets:add")).context["form"].fields["team"]
    assert field.choices[0] == ("", "Choose a team")
    form = {"name": "labels", "kind": "tcp", "nodes-TOTAL_FORMS": 1, "nodes-INITIAL_FORMS": 0, "team": ""}
    page = add_with_a_choice(owner, reverse("targets:add"), form | {"nodes-0-address": answering})
    assert "labels added to team Shipping." in page


def test_discovered_services_go_to_the_chosen_team(owner: Client, answering: str) -> None:
    page = add_with_a_choice(owner, ADD_DISCOVERED, table_of(answering))
    assert "1 service added to team Shipping: labels." in page


def test_the_team_outlasts_the_page_for_an_incomplete_service(owner: Client, silent: str) -> None:
    texts = owner.post(ADD_DISCOVERED, table_of(silent) | {"team": "Shipping"}).context["texts"]
    form = owner.post(ADD_DISCOVERED, {"service": texts, "edit": "0"}).context["form"]
    assert (form["name"].value(), form["team"].value()) == ("labels", "Shipping")


def test_the_api_asks_for_a_team(owner: Client, answering: str) -> None:
    web = {"name": "labels", "nodes": [{"address": answering}]}
    refusal = owner.post("/api/v1/services", web, "application/json")
    assert (refusal.status_code, team_names()) == (400, [])
    assert "Payments, Shipping" in refusal.text
    added = owner.post("/api/v1/services", web | {"team": "Shipping"}, "application/json").json()
    changed = owner.put(f"/api/v1/services/{added['id']}", {"description": "x"}, "application/json")
    assert changed.json()["team"] == "Shipping"


def test_the_owner_of_one_team_is_not_asked(client: Client, answering: str) -> None:
    user = factories.user("paul", None)
    teams.save("Payments")
    teams.set_role(user, Role.OWNER, teams.save("Shipping"))
    client.force_login(user)
    assert "added to team Shipping" in client.post(ADD_DISCOVERED, table_of(answering), follow=True).text


def test_the_message_says_that_a_service_has_no_team(admin_client: Client, answering: str) -> None:
    teams.save("Shipping")
    assert "added without a team" in admin_client.post(ADD_DISCOVERED, table_of(answering), follow=True).text
