"""The key `logs` of a service on the board."""

import pytest
from django.contrib.auth.models import User
from django.test import Client
from django.urls import reverse

from apps.targets.models import Target
from apps.targets.services import save_target
from engine.errors import BadInput

pytestmark = pytest.mark.django_db


def test_only_a_new_file_needs_the_right_to_use_the_host(answering: str) -> None:
    anna, web = User.objects.create_user("anna"), {"name": "web", "nodes": [{"address": answering}]}
    target = save_target({**web, "logs": ["/srv/a.log"]}, force=True)
    with pytest.raises(BadInput, match=r"b\.log” needs the right to use chaosboard's host"):
        save_target({**web, "logs": ["/srv/a.log", "/srv/b.log"]}, instance=target, by=anna)
    assert save_target(web, instance=target, by=anna).to_engine().to_dict()["logs"] == ["/srv/a.log"]
    assert save_target({**web, "logs": False}, instance=target, by=anna).to_engine().logs is False


@pytest.mark.slow
@pytest.mark.parametrize(
    ("fields", "logs"),
    [
        ({"collects_logs": "on", "logs": "/srv/a.log\r\n\r\n/srv/*.err"}, ["/srv/a.log", "/srv/*.err"]),
        ({"logs": ""}, False),
        ({}, None),
    ],
)
def test_the_form_stores_it_and_the_api_shows_it(
    admin_client: Client, answering: str, fields: dict, logs: object
) -> None:
    form = {"name": "web", "kind": "tcp", "nodes-TOTAL_FORMS": 1, "nodes-INITIAL_FORMS": 0, "force": "on"}
    admin_client.post(reverse("targets:add"), {**form, "nodes-0-address": answering, **fields})
    id = Target.objects.get().pk
    assert admin_client.get(f"/api/v1/services/{id}").json().get("logs") == logs
    shown = admin_client.get(reverse("targets:edit", args=[id])).context["form"].initial
    assert (shown["collects_logs"], shown["logs"].split()) == (logs is not False, logs or [])
