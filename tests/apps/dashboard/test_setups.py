"""The first page sends only what a person chose, with that person's rights, and says when its worker is lost."""

from typing import Any

import pytest
from django.test import Client
from django.urls import reverse
from django.utils import timezone

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.audit.models import Entry
from apps.dashboard import _setups
from apps.dashboard.models import LOST_AFTER, Setup
from apps.journeys.models import Journey
from apps.targets.models import Target
from tests.engine.run.test_init import LOGIN, store, url
from tests.support import factories
from tests.support.addresses import state
from tests.support.notes_app import PASSWORD

__all__ = ["state", "store", "url"]
pytestmark = pytest.mark.django_db(transaction=True)


def member(team: str, role: Role = Role.OWNER) -> Client:
    user, client = factories.user(f"{role} of {team}", None), Client()
    teams.set_role(user, role, Team.objects.get_or_create(name=team)[0])
    client.force_login(user, "django.contrib.auth.backends.ModelBackend")
    return client


def find(client: Client, address: str, text: str = "") -> Any:
    return client.post(reverse("add_address"), {"url": address, "text": text})


def play(client: Client, page: str, *requests: int) -> str:
    client.post(page, {"request": requests})
    _setups.perform(Setup.objects.get().pk)
    return client.get(page).content.decode()


def test_the_chosen_requests_become_a_journey_and_the_store_a_service_of_the_team(url: str) -> None:
    client, login = member("blue"), LOGIN.format(url=url, password=PASSWORD)
    page = find(client, url, f"{login}\ncurl {url}notes\ncurl -X DELETE {url}notes").url
    assert Setup.objects.get().state == "choosing"
    assert PASSWORD not in str(Setup.objects.values().get())
    assert "Proved" in play(client, page, 0, 1)
    journey = Journey.objects.get()
    assert "delete" not in str(journey.document)
    assert [(one.kind, one.team.name) for one in journey.target.depends_on.all()] == [("redis", "blue")]
    assert Setup.objects.get().recording == ""
    recorded = Entry.objects.filter(kind__in=("service", "recording", "journey"))
    assert {(entry.kind, entry.by) for entry in recorded} == {
        (kind, "editor of blue") for kind in ("service", "recording", "journey")
    }


def test_a_secret_of_the_host_needs_its_right(url: str) -> None:
    client = member("blue")
    page = find(client, url, LOGIN.format(url=url, password="env:HOME")).url
    assert "needs the right to use" in play(client, page, 0)
    assert not Journey.objects.exists()
    assert "needs the right to use" in find(client, url.replace("//", "//a:env:HOME@")).content.decode()


def test_other_teams_and_roles_are_refused(url: str) -> None:
    page = find(member("blue"), url).url
    other = member("red")
    assert "may not change" in find(other, url).content.decode()
    assert other.get(page).status_code == 404
    assert find(member("blue", Role.OPERATOR), url).status_code == 403
    assert Target.objects.count() == 1


def test_a_job_that_no_worker_takes_says_so_and_is_not_played_later(url: str) -> None:
    client = member("blue")
    page = find(client, url).url
    Setup.objects.update(heard_at=timezone.now() - 2 * LOST_AFTER)
    _setups.perform(Setup.objects.get().pk)
    assert "No worker took the job" in client.get(page).content.decode()
    assert not Journey.objects.exists()


def test_an_address_without_an_answer_adds_nothing() -> None:
    answer = find(member("blue"), "127.0.0.1:1")
    assert (answer.status_code, "reach" in answer.content.decode()) == (400, True)
    assert not Target.objects.exists()
