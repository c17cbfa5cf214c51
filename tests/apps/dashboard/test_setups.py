"""The first page sends only what a person chose, with that person's rights, and says when its worker is lost."""

import json
from collections.abc import Iterator
from typing import Any

import pytest
import redis
from django.contrib.auth.models import User
from django.test import Client
from django.urls import reverse
from django.utils import timezone

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.audit.models import Entry
from apps.dashboard import _setups, tasks
from apps.dashboard.models import KEPT, LOST_AFTER, Setup
from apps.journeys.models import Journey
from apps.targets.models import Target
from apps.targets.services import save_target
from tests.apps.journeys.application import Application, serving
from tests.apps.journeys.notes import Notes, notes
from tests.support.databases import valkey
from tests.support.programs.notes_app import PASSWORD
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["notes", "state"]
pytestmark = pytest.mark.django_db(transaction=True)


@pytest.fixture
def application() -> Iterator[Application]:
    yield from serving()


@pytest.fixture
def unrelated() -> Iterator[valkey.Server]:
    server = valkey.Server()
    server.start()
    yield server
    server.kill()


def member(team: str, role: Role = Role.OWNER) -> Client:
    user, client = factories.user(f"{role} of {team}", None), Client()
    teams.set_role(user, role, Team.objects.get_or_create(name=team)[0])
    client.force_login(user, "django.contrib.auth.backends.ModelBackend")
    return client


def find(client: Client, address: str, text: str = "") -> Any:
    return client.post(reverse("add_address"), {"url": address, "text": text})


def play(client: Client, page: str, *requests: int) -> str:
    client.post(page, {"request": requests})
    _setups.perform_setup(Setup.objects.get().pk)
    return client.get(page).content.decode()


@pytest.mark.slow
def test_the_chosen_requests_become_a_journey_and_the_store_a_service_of_the_team(
    notes: Notes, unrelated: valkey.Server
) -> None:
    client, other = member("blue"), redis.Redis.from_url(unrelated.url)
    save_target({"name": "unrelated", "team": "blue", "nodes": [{"address": unrelated.url}]})
    connections = other.info()["total_connections_received"]
    page = find(client, notes.url, f"{notes.paste()}\ncurl -X DELETE {notes.url}notes").url
    assert "does not remove the data" in client.get(page).text
    assert not notes.store.exists("notes")
    assert PASSWORD not in str(Setup.objects.values().get())
    assert ">Works<" in play(client, page, 0, 1, 2)
    journey = Journey.objects.get()
    assert "delete" not in str(journey.document)
    (store,) = journey.target.depends_on.all()
    assert (store.kind, store.team.name) == ("redis", "blue")
    assert store.name in [effect.get("service") for effect in journey.document["effects"]]
    assert other.info()["total_connections_received"] == connections
    plan = client.get(reverse("assessments:plan", args=[journey.target_id])).text
    assert f"{notes.provider}, which is not among its dependencies" in plan
    assert Setup.objects.get().recording == ""
    recorded = Entry.objects.filter(kind__in=("service", "recording", "journey")).exclude(
        name__startswith="unrelated"
    )
    assert {(entry.kind, entry.by) for entry in recorded} == {
        (kind, "editor of blue") for kind in ("service", "recording", "journey")
    }


@pytest.mark.slow
def test_without_a_recording_only_the_address_is_got(application: Application) -> None:
    client, application.pages = member("blue"), {"/shop": {}}
    assert ">Works<" in play(client, find(client, f"{application.address}/shop").url)
    assert set(application.asked) == {"GET /shop"}


@pytest.mark.slow
@pytest.mark.parametrize(("pages", "of_users"), [(["/", "/health"], "/"), (["/health"], "/health")])
def test_the_journey_gets_the_entered_page_and_the_checks_get_the_health_page(
    application: Application, pages: list[str], of_users: str
) -> None:
    client, application.pages = member("blue"), {page: {} for page in pages}
    assert ">Works<" in play(client, find(client, application.address).url)
    journey = Journey.objects.get()
    assert (journey.target.connection["path"], journey.document["steps"]) == ("/health", [{"get": of_users}])


@pytest.mark.slow
def test_what_changes_data_in_a_postman_collection_is_not_selected(application: Application) -> None:
    items = [{"request": {"method": method, "url": "{{base}}/orders"}} for method in ("GET", "DELETE")]
    schema = "https://schema.getpostman.com/json/collection/v2.1.0/collection.json"
    find(member("blue"), application.address, json.dumps({"info": {"schema": schema}, "item": items}))
    setup = Setup.objects.get()
    assert (setup.state, [request["chosen"] for request in setup.requests]) == ("choosing", [True, False])


@pytest.mark.slow
def test_a_secret_of_the_host_needs_its_right(notes: Notes) -> None:
    client = member("blue")
    page = find(client, notes.url, notes.paste("env:HOME")).url
    assert "needs the right to use" in play(client, page, 0, 1, 2)
    assert not Journey.objects.exists()
    assert "needs the right to use" in find(client, notes.url.replace("//", "//a:env:HOME@")).text


@pytest.mark.slow
def test_other_teams_and_roles_are_refused(application: Application) -> None:
    page = find(member("blue"), application.address).url
    other = member("red")
    assert "are not allowed to change" in find(other, application.address).text
    assert other.get(page).status_code == 404
    assert find(member("blue", Role.OPERATOR), application.address).status_code == 403
    assert Target.objects.count() == 1


@pytest.mark.slow
def test_a_job_that_no_worker_takes_says_so_and_is_not_played_later(application: Application) -> None:
    client = member("blue")
    page = find(client, application.address).url
    Setup.objects.update(heard_at=timezone.now() - 2 * LOST_AFTER)
    _setups.perform_setup(Setup.objects.get().pk)
    assert "No worker picked up the job" in client.get(page).text
    assert not Journey.objects.exists()


@pytest.mark.slow
def test_a_recording_that_is_never_played_is_deleted_after_a_day(application: Application) -> None:
    find(member("blue"), application.address, f"curl {application.address}/orders -d a=1")
    tasks.sweep()
    assert Setup.objects.update(heard_at=timezone.now() - KEPT) == 1
    tasks.sweep()
    assert not Setup.objects.exists()


def test_an_address_without_an_answer_adds_nothing() -> None:
    answer = find(member("blue"), "127.0.0.1:1")
    assert (answer.status_code, "reach" in answer.content.decode()) == (400, True)
    assert not Target.objects.exists()


@pytest.mark.slow
def test_requests_that_are_added_later_replace_the_first_journey(application: Application) -> None:
    client, application.pages = member("blue"), {"/shop": {}, "/offers": {}}
    page = find(client, f"{application.address}/shop").url
    assert "add a request that stores something" in play(client, page)
    assert client.post(page, {"text": ""}).status_code == 400
    client.post(page, {"text": f"curl {application.address}/offers"})
    _setups.perform_setup(Setup.objects.get().pk)
    assert [step["get"] for step in Journey.objects.get().document["steps"]] == ["/offers"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["application", "store"])
def test_the_owner_of_two_teams_chooses_one(notes: Notes, unrelated: valkey.Server, kind: str) -> None:
    client = member("Payments")
    teams.set_role(User.objects.get(), Role.OWNER, teams.save("Shipping"))
    url = notes.url if kind == "application" else unrelated.url
    refusal = find(client, url)
    assert (refusal.status_code, "Choose a team." in refusal.text) == (400, True)
    page = client.post(reverse("add_address"), {"url": url, "team": "Shipping"}, follow=True)
    assert "added to team Shipping." in page.text
    assert set(Target.objects.values_list("team__name", flat=True)) == {"Shipping"}
