import json
from pathlib import Path
from typing import Any

import pytest
from django.core.management import call_command

from apps.accounts import roles, teams, visibility
from apps.accounts.models import Team
from apps.journeys import services, surroundings
from apps.journeys.models import Journey
from apps.targets.models import Target
from apps.targets.services import save_target
from engine.errors import BadInput
from engine.formats.document import dump
from engine.formats.json_object import Json
from tests.apps.journeys.application import ORDER, PASSWORD, add_service
from tests.support.rows import factories


def with_effect(**source: Any) -> Json:
    return ORDER | {"effects": [{"name": "mailed", **source}]}


def test_a_password_is_stored_sealed(shop: Target) -> None:
    stored = json.dumps(services.save(ORDER, shop, "ada").document)
    assert PASSWORD not in stored
    assert "sealed:" in stored


@pytest.mark.parametrize(
    ("changed", "error"),
    [
        ({}, "name: Journey “order” already exists"),
        ({"monitor": "1s"}, "monitor: Enter an interval"),
        ({"service": "other"}, "service: The journey already belongs to shop"),
        (with_effect(service="db", sql="select 1"), "effects.0.service: Unknown service “db”"),
        (with_effect(command=["cat", "mails"]), "effects.0.command: “cat” is not in CHAOSBOARD_COMMANDS"),
    ],
)
def test_a_bad_journey_is_not_stored(shop: Target, changed: Json, error: str) -> None:
    services.save(ORDER, shop, "ada")
    with pytest.raises(BadInput, match=error):
        services.save(ORDER | changed, shop, "ada")
    assert Journey.objects.count() == 1


@pytest.mark.parametrize(
    "source", [{"command": ["cat"]}, {"get": "/mails", "headers": {"X-Key": "env:HOME"}}]
)
def test_programs_and_secrets_of_the_host_need_the_right(shop: Target, settings: Any, source: Json) -> None:
    settings.CHAOSBOARD_COMMANDS = ["cat"]
    with pytest.raises(BadInput, match="needs the right to use chaosboard's host"):
        services.save(with_effect(**source), shop, factories.user())
    services.save(with_effect(**source), shop, factories.user("root", None, is_superuser=True))


def test_a_journey_cannot_read_a_service_of_another_team(shop: Target) -> None:
    red = Team.objects.create(name="red")
    add_service("db", "127.0.0.1:9", team=red)
    user = factories.user()
    with (
        visibility.seeing(roles.sight(user, roles.Role.OWNER)),
        pytest.raises(BadInput, match="Unknown service"),
    ):
        services.save(with_effect(service="db", sql="select 1"), shop, user)
    teams.set_role(user, roles.Role.OWNER, red)
    with visibility.seeing(roles.sight(user, roles.Role.OWNER)):
        services.save(with_effect(service="db", sql="select 1"), shop, user)


def test_an_effect_follows_its_service_and_not_the_name(shop: Target) -> None:
    db = add_service("db", "127.0.0.1:9")
    services.save(with_effect(service="db", sql="select 1"), shop, "ada")
    Target.objects.filter(pk=db.pk).update(name="main db")
    add_service("db", "127.0.0.1:10")
    assert services.with_journeys([shop.to_engine()])[0].journeys[0]["effects"][0]["service"] == "main db"


def test_a_run_gets_the_journeys_of_dependents_and_the_services_that_they_name(shop: Target) -> None:
    orders, api = factories.target(), add_service("api", "127.0.0.1:9")
    add_service("db", "127.0.0.1:10")
    add_service("unrelated", "127.0.0.1:11")
    api.depends_on.add(orders)
    shop.depends_on.add(api)
    services.save(with_effect(service="db", sql="select 1") | {"monitor": "1m"}, shop, "ada")
    experiment = factories.experiment(orders, watch=["api"]).current.to_engine()
    found = surroundings.services_for_run(experiment, orders.to_engine(), orders)
    assert [(s.name, len(s.journeys)) for s in found.others] == [("shop", 1), ("db", 0)]
    assert [s.name for s in found.watched] == ["api"]


def test_a_file_adds_journeys_and_a_document_replaces_them(shop: Target, tmp_path: Path) -> None:
    services.save({"name": "browse", "steps": [{"get": "/"}]}, shop, "ada")
    own = shop.to_engine().to_dict()
    later = {**own, "name": "mailer", "journeys": [{"name": "ping", "steps": [{"get": "/"}]}]}
    order = with_effect(service="mailer", get="/mails") | {"service": "shop"}
    (tmp_path / "targets.yaml").write_text(dump({"targets": [own, later], "journeys": [order]}))
    call_command("register_services", tmp_path / "targets.yaml")
    assert list(map(str, Journey.objects.all())) == ["shop/browse", "shop/order", "mailer/ping"]
    save_target(own, instance=shop)
    assert shop.journeys.count() == 2
    save_target({**own, "journeys": [ORDER]}, instance=shop)
    assert list(map(str, shop.journeys.all())) == ["shop/order"]
