"""The tests of an application that lose a zone or a host."""

import pytest

from apps.accounts.models import Team
from apps.applications import lookup
from apps.applications.files import applying, exporting
from apps.assessments import consent
from apps.assessments.lists import editing, proposals, running
from apps.assessments.lists.models import ListedResult, ListedTest
from apps.assessments.models import Assessment, Finding
from apps.experiments.models import Experiment
from apps.targets.models import Environment, Node, Target
from engine import drivers
from engine.drivers.memory import Memory
from engine.errors import Refused
from tests.apps.applications.conftest import perform, states_of
from tests.apps.assessments.conftest import client_of
from tests.support.records.assessed import BOTH, Taken
from tests.support.rows import factories

OUTAGE = {"shop (zone-lost:a)": Taken(30.0, BOTH)}


def place(key="zone", **letters):
    """Each letter is the zone or the host of one node of that service."""
    for name, own in letters.items():
        for node, letter in zip(Node.objects.filter(target__name=name), own, strict=True):
            Node.objects.filter(pk=node.pk).update(**{key: letter})


def listed_losses(shop):
    test_list = proposals.list_of(shop)
    running.propose(test_list, "ada")
    editing.add(test_list, ListedTest.objects.filter(question__contains="-lost:"), "ada")
    return test_list


@pytest.fixture(autouse=True)
def _nodes_stay_down(monkeypatch):
    """Nothing restarts a simulated node. The driver is a new class, since Python remembers what each class offers."""
    methods = dict.fromkeys(("keep_down", "let_restart"), lambda *arguments: None)
    driver = type("Memory", (Memory,), methods | {"__module__": Memory.__module__})
    monkeypatch.setitem(drivers.REGISTRY._members, "memory", driver)


@pytest.fixture
def zones(shop):
    """All nodes of db are in zone a."""
    place(shop="abb", db="aaa", cache="abb")
    return listed_losses(shop)


def test_new_zones_are_proposed_with_warnings_and_not_listed(test_list, shop, admin_client):
    url, before = f"/applications/{shop.pk}/", states_of(shop)
    place(shop=["a", "<{b}>", ""], db="aaa")
    assert "propose/" in admin_client.get(url).text
    page = admin_client.post(f"{url}propose/").text
    assert "Zone &lt;{b}&gt; is lost" in page
    assert "No zone is known for shop-n3 of shop, cache-n1 of cache" in page
    for text in (page, admin_client.get(f"/services/{shop.pk}/assess/").text):
        assert "Zone a holds all 3 nodes of db." in text
    assert states_of(shop) == before


def test_a_zone_fails_for_its_placement_and_the_fix_is_verified(zones, shop, admin_client):
    assessment = perform(running.start(zones, by="ada"), OUTAGE)
    assert states_of(shop) == {"Zone a is lost": "failed", "Zone b is lost": "passed"}
    finding = Finding.objects.get()
    for url in (f"/applications/{shop.pk}/", assessment.get_absolute_url(), finding.get_absolute_url()):
        assert "Zone a held all 3 nodes of db." in admin_client.get(url).text
    place(db="abb")
    assert states_of(shop)["Zone b is lost"] == "The zones or hosts of its nodes have changed since"
    Target.objects.filter(pk=shop.pk).update(name="store")
    admin_client.post(f"{finding.get_absolute_url()}again/")
    perform(Assessment.objects.get(finding=finding))
    finding.refresh_from_db()
    assert finding.state == Finding.State.CLOSED
    assert states_of(shop)["Zone a is lost"] == "passed"


def test_placement_outdates_only_the_tests_that_rest_on_it(test_list, shop):
    perform(running.start(test_list, by="ada"))
    assert all("placement" not in result.basis for result in ListedResult.objects.all())
    place(shop="abb", db="abb")
    perform(
        running.start(
            listed_losses(shop), by="ada", chosen=[ListedTest.objects.get(question="zone-lost:a").pk]
        )
    )
    place("host", db="xyz")
    Target.objects.filter(name="db").update(name="orders")
    assert [title for title, state in states_of(shop).items() if state != "passed"] == ["Zone b is lost"]


def test_a_service_that_enters_the_zone_needs_new_consent(shop):
    place(shop="abb", db="bbb")
    test_list = listed_losses(shop)
    place(db="abb")
    plan = running.prepare(test_list, "ada").plan
    assert [step.title for step in plan.steps] == ["Zone b is lost"]
    assert plan.not_tested[0].reason == "This test kills db, which needs consent."


def test_a_node_that_cannot_be_controlled_keeps_the_tests_from_passing(zones, shop, admin_client):
    Node.objects.filter(name="cache-n1").update(control="", control_params={})
    assert perform(running.start(zones, by="ada")).verdict == "unknown"
    assert states_of(shop) == {"Zone a is lost": "never-run", "Zone b is lost": "passed"}
    assert "no driver controls cache-n1 of cache" in admin_client.get(f"/applications/{shop.pk}/").text


def test_the_zones_of_another_team_are_neither_lost_nor_shown(zones, shop):
    Target.objects.filter(name="db").update(team=Team.objects.create(name="red"))
    running.propose(zones, "ada")
    bob = factories.user("bob")
    assert "nodes of hidden" not in client_of(bob).get(f"/applications/{shop.pk}/").text
    assessment = running.start(zones, by=bob)
    assert [step["title"] for step in assessment.plan["steps"]] == ["Zone b is lost"]


def test_a_zone_with_a_worker_of_another_team_is_not_planned(zones, shop):
    db = Target.objects.get(name="db")
    worker = Target.objects.create(
        name="billing", kind="worker", environment=db.environment, team=Team.objects.create(name="red")
    )
    worker.depends_on.add(db)
    Node.objects.create(target=worker, name="billing-n1", address="127.0.0.1:7999", zone="a")
    plan = running.prepare(zones, factories.user("bob")).plan
    assert [step.title for step in plan.steps] == ["Zone b is lost"]
    reason = f"Can't lose zone a: hidden-service-{worker.pk} belongs to another team."
    assert [gap.reason for gap in plan.not_tested] == [reason]


def test_a_zone_with_an_own_service_behind_one_of_another_team_is_not_planned(zones, shop):
    def add_service(name, zone, **more):
        row = Target.objects.create(name=name, kind="http", environment=shop.environment, **more)
        Node.objects.create(
            target=row, name=f"{name}-n1", address=f"127.0.0.1:{7900 + row.pk % 100}", zone=zone
        )
        return row

    gateway = add_service("gateway", "c", team=Team.objects.create(name="red"))
    shop.depends_on.add(gateway)
    gateway.depends_on.add(add_service("billing", "a", team=shop.team))
    plan = running.prepare(zones, factories.user("bob")).plan
    assert [step.title for step in plan.steps] == ["Zone b is lost"]
    assert "Can't lose zone a: billing is behind a service of another team." in [
        gap.reason for gap in plan.not_tested
    ]


def test_guard_rails_that_allow_only_kill_keep_a_loss_out_of_the_plan(zones):
    Environment.objects.update(allowed_faults=["kill"])
    plan = running.prepare(zones, "ada").plan
    assert not plan.steps
    assert "doesn't allow lose" in plan.not_tested[0].reason


def test_an_approval_covers_the_zones_of_each_service(zones, shop):
    Environment.objects.update(confirmation="approval")
    shop.refresh_from_db()
    assessment = running.start(proposals.list_of(shop), by=factories.user("bob"))
    place(db="aab")
    with pytest.raises(Refused, match="have changed since the request"):
        consent.refuse_changed_scope(assessment, assessment.approval)


def test_the_file_has_the_tests(zones, shop):
    text = exporting.export_application(lookup.get_application(shop.pk))
    assert "zone-lost:a" in text
    assert not applying.apply(text, {}, "ada").made
    editing.remove_tests(zones, ListedTest.objects.filter(question="zone-lost:a"), "ada")
    assert [change.name for change in applying.apply(text, {}, "ada").made] == ["Zone a is lost"]


def test_the_map_offers_each_zone_and_saves_one_fault_for_all_services(shop, admin_client):
    chosen = {"action": "lose", "application": shop.pk}
    assert "No node has a zone or a host yet" in admin_client.get("/experiments/start/", chosen).text
    place(shop="bbb", db="abb", cache="aab")
    assert '<option value="zone:b">zone b' in admin_client.get("/experiments/start/", chosen).text
    chosen |= {"target": shop.pk, "place": "zone:a"}
    summary = admin_client.post("/experiments/start/summary/", chosen).text
    assert "This hits db (db-n1) and cache (cache-n1 and cache-n2)." in summary
    assert (
        admin_client.post("/experiments/start/", chosen | {"place": "zone:c", "save": "yes"}).status_code
        == 400
    )
    admin_client.post("/experiments/start/", chosen | {"save": "yes"})
    assert Experiment.objects.get().current.fault_names == {"db", "cache"}
    perform(running.start(proposals.list_of(shop), by="ada"))
    assert states_of(shop) == {"Zone a crashes": "passed"}
    place(db="bab")
    assert states_of(shop) == {"Zone a crashes": "The zones or hosts of its nodes have changed since"}
