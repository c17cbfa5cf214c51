"""A list of the API without `page` and `limit` has all rows."""

import json
from typing import Any

import httpx
import pytest
from asgiref.sync import async_to_sync
from django.test import Client
from django.utils import timezone

from apps.accounts import teams
from apps.accounts.models import Team, Token
from apps.accounts.roles import Role
from apps.histories.models import History
from apps.runs.models import Approval
from apps.schedules.models import Schedule
from apps.targets.models import Target
from chaosboard.api import lists
from chaosboard.asgi import application
from tests.support.rows import factories

pytestmark = pytest.mark.django_db
LISTS = ("services", "experiments", "schedules", "histories", "approvals")


def fill(count: int, team: Team | None = None) -> None:
    """That many rows in each list."""
    for i in range(count):
        name = f"{team or 'shop'} {i}"
        target = factories.target(name)
        Target.objects.filter(pk=target.pk).update(team=team)
        experiment = factories.experiment(target, name=name)
        Schedule.objects.create(experiment=experiment, cron="0 3 * * *")
        History.objects.create(name=name, filename="a.jsonl", size=1, team=team)
        Approval.objects.create(version=experiment.current, ends_at=timezone.now())


def get(client: Client, path: str) -> Any:
    return json.loads(client.get(f"/api/v1/{path}").getvalue())


@pytest.mark.slow
@pytest.mark.parametrize("batch", [lists.BATCH, 40])
def test_a_list_goes_past_the_hundred_rows_of_a_page(batch: int, admin_client, monkeypatch) -> None:
    monkeypatch.setattr(lists, "BATCH", batch)
    fill(101)
    for name in LISTS:
        first, second = (get(admin_client, f"{name}?page={page}")[name] for page in (1, 2))
        assert (len(first), len(second)) == (100, 1)
        assert get(admin_client, name) == {name: first + second, "total": 101, "next": None}
        assert get(admin_client, f"{name}?q=shop 10")["total"] == 2  # 10 and 100


def test_a_long_list_is_read_while_it_is_sent(admin_client, monkeypatch) -> None:
    monkeypatch.setattr(lists, "BATCH", 2)
    fill(5)
    read: list[Any] = []
    from_db = History.from_db
    monkeypatch.setattr(History, "from_db", lambda *row: read.append(row) or from_db(*row))
    assert [len(read) for _ in admin_client.get("/api/v1/histories").streaming_content] == [0, 2, 4, 5, 5]


@pytest.mark.django_db(transaction=True)
def test_a_streamed_list_has_nothing_of_another_team(monkeypatch) -> None:
    monkeypatch.setattr(lists, "BATCH", 2)
    red, blue = Team.objects.create(name="red"), Team.objects.create(name="blue")
    fill(3, red)
    fill(3, blue)
    Target.objects.get(name="red 2").depends_on.add(Target.objects.get(name="blue 0"))
    user = factories.user(role=None)
    teams.set_role(user, Role.VIEWER, red)
    headers = {"Authorization": f"Bearer {Token.make(user, 'CI')[1]}"}

    async def ask(name: str) -> httpx.Response:
        async with httpx.AsyncClient(transport=httpx.ASGITransport(application), headers=headers) as client:
            return await client.get(f"http://localhost/api/v1/{name}")

    for name in LISTS:
        answer = async_to_sync(ask)(name)
        assert len(answer.json()[name]) == 3
        assert "blue" not in answer.text
