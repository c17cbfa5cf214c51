"""Try replays a journey against real servers, corrects it, proposes its effects and offers its calls."""

import json
from typing import Any

import pytest
from django.test import Client
from django.urls import reverse

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.assessments import services as assessments
from apps.journeys.models import Journey
from apps.targets import calls
from apps.targets.models import Target
from apps.targets.services import save_target
from tests.apps.assessments.conftest import client_of
from tests.apps.journeys.application import ORDER, PASSWORD, Application
from tests.apps.journeys.notes import Notes, notes
from tests.apps.journeys.test_pages import added
from tests.support.programs import notes_app
from tests.support.rows import factories

__all__ = ["notes"]


@pytest.fixture
def web(db: None, notes: Notes) -> Target:
    node = {"address": f"{notes.url}login", "driver": {"process": {"port": notes.port}}}
    return save_target({"name": "web", "nodes": [node]})


def add(client: Client, web: Target, added_as: str, **more: str) -> Any:
    web.refresh_from_db()
    (call,) = (call for call in calls.offers(web) if call.added_as == added_as)
    return client.post(reverse("targets:calls", args=[web.pk]), {"call": call.id, **more})


def prove(client: Client, shop: Target, journey: object) -> Any:
    return client.post(f"/api/v1/services/{shop.pk}/journeys/prove", journey, "application/json")


@pytest.mark.slow
def test_try_offers_the_calls_and_finds_the_effect_in_a_store_once_it_is_added(
    admin_client: Client, web: Target, notes: Notes
) -> None:
    proposed = added(admin_client, web, text=notes.paste())
    assert "“Try” sends the requests several times" in proposed.text
    assert not notes.store.exists("notes")

    tried = proposed.press("try", {"timeout": "30s"})
    stored = notes.store.lrange("notes", 0, -1)
    assert ">Passed<" in tried.text
    assert len(set(stored)) == len(stored) >= 2
    assert reverse("targets:calls", args=[web.pk]) in tried.text
    assert not [effect for effect in tried.fields.get("effect", ()) if "redis" in effect]
    web.refresh_from_db()
    plan = assessments.preview(web, by="root", rehearse=False)
    assert (len(plan.unlisted), {step.service for step in plan.steps}) == (2, {"web"})

    add(admin_client, web, "New service, process driver")
    assert "Unlisted dependencies" not in add(admin_client, web, "Host and port").text
    assert {one.kind for one in web.depends_on.all()} == {"redis", "tcp"}
    assert web.depends_on.get(kind="tcp").nodes.get().address == notes.provider

    again = tried.press("try")
    (found,) = (effect for effect in again.boxes + again.fields.get("effect", []) if "redis" in effect)
    again.press("save", {"effect": found})
    assert json.loads(found) in Journey.objects.get().document["effects"]
    assert notes_app.PASSWORD not in tried.text + again.text + str(Journey.objects.values().get())


@pytest.mark.slow
def test_a_store_that_needs_a_login_asks_for_it(admin_client: Client, web: Target, notes: Notes) -> None:
    notes.store.config_set("requirepass", "of-the-store")
    admin_client.post(reverse("assessments:watch", args=[web.pk]))
    kind = "New service, process driver"
    assert 'name="call-password"' in add(admin_client, web, kind).text
    assert 'role="alert"' in add(admin_client, web, kind, login="given", **{"call-password": "wrong"}).text
    add(admin_client, web, kind, login="given", **{"call-password": "of-the-store"})
    assert web.depends_on.get().connection["password"].startswith("sealed:")


@pytest.mark.slow
def test_a_plan_watches_first_and_changes_no_data(admin_client: Client, web: Target, notes: Notes) -> None:
    added(admin_client, web, text=notes.paste()).press("save")
    plan = assessments.preview(web, by="root")
    assert (len(plan.unlisted), notes.store.exists("notes")) == (1, 0)


@pytest.mark.slow
def test_a_refused_login_fails_and_offers_no_effect(admin_client: Client, web: Target, notes: Notes) -> None:
    tried = added(admin_client, web, text=notes.paste("wrong")).press("try")
    assert ">Failed<" in tried.text
    assert "Data checks found" not in tried.text


def test_a_postman_collection_keeps_its_order_and_waits_for_a_choice(
    admin_client: Client, shop: Target, application: Application
) -> None:
    lines = ("DELETE /cart", "GET /cart", "POST /orders")
    items = [
        {
            "name": f"<i>{line}",
            "request": {"method": line.split()[0], "url": application.address + line.split()[1]},
        }
        for line in lines
    ]
    schema = "https://schema.getpostman.com/json/collection/v2.1.0/collection.json"
    offered = added(admin_client, shop, text=json.dumps({"info": {"schema": schema}, "item": items}))
    assert "3 requests of the Postman collection" in offered.text
    assert "&lt;i&gt;DELETE /cart" in offered.text
    (read,), (delete, post) = offered.fields["call"], offered.boxes
    offered.press("use", {"call": [delete, read, post]}).press("save")
    assert [next(iter(step)) for step in Journey.objects.get().document["steps"]] == ["delete", "get", "post"]
    assert application.asked == []


@pytest.mark.slow
def test_the_api_proves_a_journey_and_stores_nothing(
    admin_client: Client, shop: Target, application: Application
) -> None:
    url, api = f"http://{application.address}", f"/api/v1/services/{shop.pk}/journeys"
    paste = f"""curl {url}/login --json '{{"password": "{PASSWORD}"}}'
        curl {url}/orders -H 'Authorization: Bearer old' --json '{{"ref": "a"}}'"""
    proposed = admin_client.post(f"{api}/read", {"text": paste}, "application/json").json()["document"]
    answer = admin_client.post(
        f"{api}/prove?proposed=true", proposed | {"timeout": "30s"}, "application/json"
    )
    proof = answer.json()
    assert (proof["ok"], proof["document"]["setup"][0]["keep"]) == (True, {"token": "session.jwt"})
    assert proof["found"] == [effect["name"] for effect in proof["document"]["effects"]] != []
    assert proof["passes"] >= len(application.orders) >= 2
    assert (PASSWORD in answer.text, Journey.objects.exists()) == (False, False)

    application.broken = True
    assert "status 500" in prove(admin_client, shop, ORDER).json()["error"]


def test_proving_needs_the_role_the_team_and_the_right(shop: Target, application: Application) -> None:
    Target.objects.update(team=(blue := Team.objects.create(name="blue")))

    def member(name: str, role: Role, team: Team) -> Client:
        teams.set_role(user := factories.user(name, None), role, team)
        return client_of(user)

    assert prove(member("otto", Role.OPERATOR, blue), shop, ORDER).status_code == 403
    assert prove(member("rita", Role.OWNER, Team.objects.create(name="red")), shop, ORDER).status_code == 404
    of_host = ORDER | {"setup": [ORDER["setup"][0] | {"json": {"password": "env:HOME"}}]}
    assert "needs the right to use" in prove(member("anna", Role.OWNER, blue), shop, of_host).text
    assert application.asked == []
