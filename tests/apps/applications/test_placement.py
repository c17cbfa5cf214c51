"""The zones and hosts of an application's nodes: reading, correcting and exporting them."""

import re

import pytest

from apps.accounts.models import Team
from apps.applications import lookup
from apps.applications.files import applying, exporting
from apps.assessments.lists import proposals, running
from apps.audit.models import Entry
from apps.targets import services
from apps.targets.models import Node, Target
from engine import drivers
from tests.apps.assessments.conftest import client_of
from tests.support.databases.kafka_settings import reported_settings
from tests.support.rows import factories

FILE = """\
targets:
  - name: web
    kind: memory
    driver: {memory: {cluster: web}}
    nodes: [{name: a, address: "127.0.0.1:1", zone: 1, host: rack-1}, {name: b, address: "127.0.0.1:2"}]
"""


def fields_of(page):
    return dict(re.findall(r'name="((?:zone|host|shown)-\d+)" value="([^"]*)"', page.text))


def save(client, entry, fields=None, **zones):
    """Sends the map's form, with these zones by the names of nodes."""
    fields = fields or fields_of(client.get(f"/applications/{entry.pk}/map/"))
    keys = {node.name.replace("-", "_"): node.pk for node in Node.objects.all()}
    changes = {f"zone-{keys[name]}": zone for name, zone in zones.items()}
    return client.post(f"/applications/{entry.pk}/place/", fields | changes, follow=True)


def zones_of(name):
    return [node.zone for node in Target.objects.get(name=name).to_engine().nodes]


def test_one_form_changes_the_nodes_of_all_services(shop, admin_client):
    assert "2 nodes changed." in save(admin_client, shop, shop_n1=" a ", db_n3="<b>").text
    assert (zones_of("shop"), zones_of("db")) == (["a", "", ""], ["", "", "<b>"])
    assert 'value="&lt;b&gt;"' in admin_client.get(f"/applications/{shop.pk}/map/").text
    assert Entry.objects.filter(kind="node", action="changed", changes__has_key="zone").count() == 2
    assert admin_client.get(f"/api/v1/services/{shop.pk}").json()["nodes"][0]["zone"] == "a"


def test_a_form_with_an_error_saves_nothing_and_keeps_its_input(shop, admin_client):
    page = save(admin_client, shop, shop_n1="a", db_n1="two words")
    assert page.status_code == 400
    assert "Enter one word" in page.text
    assert {"a", "two words"} <= set(fields_of(page).values())
    assert zones_of("shop") == ["", "", ""]
    factories.run(factories.experiment(shop), state="running")
    assert "shop has an active run" in save(admin_client, shop, shop_n1="a").text


def test_a_second_tab_keeps_the_changes_of_the_first(shop, admin_client):
    second_tab = fields_of(admin_client.get(f"/applications/{shop.pk}/map/"))
    save(admin_client, shop, shop_n1="a")
    save(admin_client, shop, second_tab, shop_n2="b")
    page = save(admin_client, shop, second_tab, shop_n1="c")
    assert "has changed in the meantime: zone a" in page.text
    assert zones_of("shop") == ["a", "b", ""]
    save(admin_client, shop, fields_of(page))
    assert zones_of("shop") == ["c", "b", ""]


def test_the_nodes_of_another_team_are_neither_shown_nor_changed(shop, admin_client):
    save(admin_client, shop, cache_n1="secret-zone")
    fields = fields_of(admin_client.get(f"/applications/{shop.pk}/map/"))
    Target.objects.filter(name="cache").update(team=Team.objects.create(name="red"))
    assert "secret-zone" not in save(client_of(factories.user("bob")), shop, fields, cache_n1="b").text
    assert save(client_of(factories.user("eve", "viewer")), shop, fields, shop_n1="b").status_code == 403
    assert (zones_of("cache")[0], zones_of("shop")[0]) == ("secret-zone", "")


def test_racks_are_followed_unless_a_user_has_corrected_them(shop, admin_client, monkeypatch):
    Target.objects.filter(name="db").update(kind="kafka")
    racks = {"db-n1": "a", "db-n2": "a", "db-n3": "b"}
    reported_settings(monkeypatch, racks)
    running.propose(proposals.list_of(shop), "ada")
    assert zones_of("db") == ["a", "a", "b"]
    save(admin_client, shop, db_n1="mine")
    racks |= {"db-n1": "c", "db-n2": "d", "db-n3": ""}
    services.check_target(Target.objects.get(name="db"))
    assert zones_of("db") == ["mine", "d", "b"]
    save(admin_client, shop, db_n1="")
    assert zones_of("db") == ["c", "d", "b"]


def test_a_correction_outlasts_the_labels_of_a_selector(shop, admin_client, monkeypatch):
    found = Target.objects.get(name="db").to_engine().nodes
    labels = ["a", "a", "b"]

    class Labeled(drivers.Selector):
        def nodes(self, known):
            return tuple(type(n)(**vars(n) | {"zone": z}) for n, z in zip(found, labels, strict=True))

    monkeypatch.setattr(drivers, "selector_of", lambda target: Labeled() if target.selector else None)
    Target.objects.filter(name="db").update(selector={"docker": {"project": "shop"}})
    services.follow_selectors()
    save(admin_client, shop, db_n1="mine")
    labels[:2] = "c", "d"
    services.follow_selectors()
    assert zones_of("db") == ["mine", "d", "b"]
    as_in_a_run = drivers.find(Target.objects.get(name="db").to_engine())
    assert [node.zone for node in as_in_a_run.nodes] == ["mine", "d", "b"]


@pytest.mark.usefixtures("db")
def test_the_file_has_zones_and_hosts_and_a_second_apply_changes_nothing():
    applying.apply(FILE, {}, "ada")
    Node.objects.filter(name="b").update(zone="read", read_zone="read")
    assert not applying.apply(FILE, {}, "ada").made
    text = exporting.export_application(lookup.find("web"))
    assert "host: rack-1" in text
    assert not applying.apply(text, {}, "ada").made
    assert applying.apply(FILE.replace("zone: 1", "zone: 2"), {}, "ada").made
    assert zones_of("web") == ["2", "read"]
