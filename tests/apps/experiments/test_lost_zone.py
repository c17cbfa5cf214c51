"""Roles, guard rails, approvals and consent cover each service that has a node in a lost zone."""

from contextlib import nullcontext

import pytest
from django.test import Client

from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.assessments.lists.joining import add_to_list
from apps.experiments import validity
from apps.experiments.models import Experiment
from apps.experiments.services import export_experiment, save_experiment
from apps.runs import services, transitions
from apps.runs.access.fault_places import other_service
from apps.runs.controls import interventions
from apps.runs.controls.approvals import ApprovalNeeded
from apps.runs.models import Approval, Run
from apps.schedules.models import Schedule
from apps.schedules.services import save_schedule
from apps.targets.models import Environment, Node, Target
from apps.targets.services import delete_target, save_target
from engine.errors import BadInput, Refused
from engine.formats.json_object import Json
from tests.apps.experiments.test_pages import fields_of
from tests.apps.runs.test_several_services import member
from tests.support.rows import factories

PORTS = {"shop": 7100, "ledger": 7200, "cache": 7300, "blog": 7400}
DOCUMENT = factories.document(
    "shop", name="Zone a", steady_state=[{"probe": "tcp"}], faults=[{"for": "5s", "lose": {"zone": "a"}}]
)


def place(name: str, *zones: str, **more: object) -> Target:
    nodes = [
        {
            "name": f"{name}{i}",
            "address": f"127.0.0.1:{PORTS[name] + i}",
            "zone": zone,
            "driver": {"process": {"port": PORTS[name] + i}},
        }
        for i, zone in enumerate(zones, 1)
    ]
    document: Json = {"name": name, "nodes": nodes, **more}
    return save_target(document, instance=Target.objects.filter(name=name).first())


def hit_by(run: Run) -> set[str]:
    return set(Target.objects.filter(pk__in=run.service_keys).values_list("name", flat=True))


@pytest.fixture
def lost(db: None, monkeypatch: pytest.MonkeyPatch) -> Experiment:
    """The blog is in the same zone, but no part of the application. No process runs: nothing is injected."""
    monkeypatch.setattr("apps.targets.services.examine", lambda *args, **kwargs: nullcontext())
    place("ledger", "a", "b", "c")
    place("cache", "b", kind="redis")
    place("shop", "a", "b", depends_on=["ledger", "cache"])
    place("blog", "a")
    return save_experiment(DOCUMENT, by="root")


def test_a_run_covers_the_services_of_the_application_that_have_a_node_there(lost: Experiment) -> None:
    run = services.request_run(lost)
    assert hit_by(run) == {"shop", "ledger"}
    assert [other_service(run.version, step) for step in ("f0", "f1")] == [
        None,
        Target.objects.get(name="ledger"),
    ]
    assert [step.service for step in run.version.to_engine().faults] == ["", "ledger"]


def test_a_moved_node_is_followed_and_an_earlier_request_is_refused(lost: Experiment) -> None:
    written, queued = export_experiment(lost), services.request_run(lost)
    place("cache", "a", kind="redis")
    services.execute(queued.pk, lambda *args, **kwargs: pytest.fail("It was performed."))
    assert "have moved to another zone or host" in Run.objects.get().headline
    assert hit_by(services.request_run(lost)) == {"shop", "ledger", "cache"}
    assert (hit_by(queued), export_experiment(lost)) == ({"shop", "ledger"}, written)


def test_it_follows_a_rename_and_a_deletion(lost: Experiment) -> None:
    queued, ledger = services.request_run(lost), Target.objects.get(name="ledger")
    save_target({**ledger.to_engine().to_dict(), "name": "books"}, instance=ledger)
    queued.refresh_from_db()
    assert queued.version.to_engine().fault_services == ("books",)
    queued.delete()
    delete_target(ledger)
    assert hit_by(services.request_run(lost)) == {"shop"}


def test_a_zone_that_is_gone_makes_it_invalid(lost: Experiment) -> None:
    place("ledger", "b", "b", "c")
    place("shop", "b", "b")
    lost.refresh_from_db()
    assert lost.problem == "No node is in zone a. Choose from: b, c."
    with pytest.raises(Refused, match="No node is in zone a"):
        services.request_run(lost)


def test_an_approval_does_not_cover_a_service_that_has_moved_in(lost: Experiment) -> None:
    Environment.objects.update(confirmation="approval")
    with pytest.raises(ApprovalNeeded):
        services.request_run(Experiment.objects.get(), by="bob")
    place("cache", "a", kind="redis")
    with pytest.raises(Refused):
        services.approve(Approval.objects.get(), "root")
    assert not Run.objects.exists()


@pytest.mark.parametrize(
    ("rail", "error"),
    [
        ({"allowed_faults": ["kill"]}, "faults.0.lose: .* allow lose"),
        ({"allowed_faults": ["lose"]}, "faults.0.lose: .* allow kill"),
        ({"max_duration": 2}, "faults.0.for: .* at most 2s"),
        ({"max_down": 0.4}, "faults.0.lose: Can't lose zone a in shop: .* 1 of 2 nodes of shop"),
    ],
)
def test_guard_rails_apply(lost: Experiment, rail: Json, error: str) -> None:
    Environment.objects.update(**rail)
    with pytest.raises(BadInput, match=error):
        save_experiment(DOCUMENT | {"name": "copy"}, by="root")
    with pytest.raises(Refused):
        services.request_run(Experiment.objects.get())


def test_a_zone_with_a_shared_service_of_another_environment_is_refused(lost: Experiment) -> None:
    Target.objects.filter(name="ledger").update(environment=Environment.objects.create(name="shared"))
    with pytest.raises(Refused, match="another environment has a node there"):
        services.request_run(Experiment.objects.get())
    faults = [{"for": "5s", "lose": {"zone": "a", "services": ["shop"]}}]
    assert save_experiment(DOCUMENT | {"name": "only shop", "faults": faults}, by="root")


def test_a_zone_is_refused_while_a_paused_service_may_have_moved_there(lost: Experiment) -> None:
    Target.objects.filter(name="cache").update(paused=True, selector={"process": {"name": "redis-server"}})
    with pytest.raises(Refused, match="monitoring of cache is paused"):
        services.request_run(Experiment.objects.get())
    Target.objects.filter(name="cache").update(selector={})
    assert services.request_run(Experiment.objects.get())


def test_the_extensions_of_all_parts_count_against_the_longest_duration(lost: Experiment) -> None:
    Environment.objects.update(max_duration=10)
    run = transitions.claim(services.request_run(lost).pk)
    assert run
    interventions.extend(run, "f0", "4s", "root")
    with pytest.raises(Refused, match="at most 10s"):
        interventions.extend(run, "f1", "4s", "root")


def test_a_service_of_another_team_is_neither_hit_nor_named(lost: Experiment) -> None:
    shop, ledger = (Team.objects.create(name=name) for name in ("shop", "books"))
    Target.objects.update(team=shop)
    Target.objects.filter(name="ledger").update(team=ledger)
    eva = member("eva", shop=Role.OWNER)
    for path, body in {
        "experiments": DOCUMENT | {"name": "copy"},
        f"experiments/{lost.pk}/start": {},
    }.items():
        answer = eva.post(f"/api/v1/{path}", body, content_type="application/json")
        assert "allow faults on hidden-service-" in answer.text, path
    for path in ("", "edit/"):
        page = eva.get(f"/experiments/{lost.pk}/{path}")
        assert (page.status_code, "ledger" in page.text) == (200, False), path
    assert not Run.objects.exists()


def test_the_zones_of_another_team_are_not_suggested(lost: Experiment) -> None:
    shop, books = (Team.objects.create(name=name) for name in ("shop", "books"))
    place("ledger", "a", "vault", "vault")
    Target.objects.update(team=shop)
    Target.objects.filter(name="ledger").update(team=books)
    faults = [{"at": f"{i}m", "for": "5s", "lose": {"zone": zone}} for i, zone in enumerate("ax")]
    body = DOCUMENT | {"name": "copy", "faults": faults}
    answer = member("eva", shop=Role.OWNER).post("/api/v1/experiments", body, content_type="application/json")
    assert "No node is in zone x. Choose from: a, b." in answer.text


def test_its_problem_names_no_zone_of_another_team(lost: Experiment) -> None:
    Target.objects.filter(name="ledger").update(team=Team.objects.create(name="books"))
    Node.objects.filter(zone="a").update(zone="b")
    validity.store_problems([Experiment.objects.get()])
    assert Experiment.objects.get().problem == "It no longer fits its services."


def test_its_page_offers_no_search(lost: Experiment, admin_client: Client) -> None:
    kill = save_experiment(DOCUMENT | {"name": "kill", "faults": [{"for": "5s", "kill": {}}]}, by="root")
    assert "Weakest point" in admin_client.get(kill.get_absolute_url()).text
    assert "Weakest point" not in admin_client.get(lost.get_absolute_url()).text


def test_a_store_that_moves_in_needs_consent_and_stops_the_schedule(
    lost: Experiment, admin_client: Client
) -> None:
    save_schedule({"experiment": "Zone a", "cron": "0 * * * *"}, by="root")
    shop = Target.objects.get(name="shop")
    add_to_list(shop, lost, "root")
    save_schedule({"application": shop, "cron": "0 * * * *"}, by="root")
    place("ledger", "b", "b", "c")
    assert Schedule.objects.filter(enabled=True).count() == 2
    place("cache", "a", kind="redis")
    assert Schedule.objects.filter(enabled=False, stop_reason__contains="can lose data").count() == 2
    assert "the only node of cache" in admin_client.post(f"/experiments/{lost.pk}/start/").text
    assert not Run.objects.exists()


def test_a_store_whose_last_node_moves_in_stops_the_schedule(lost: Experiment) -> None:
    place("ledger", "a", "b", "b", kind="postgres")
    schedule = save_schedule({"experiment": "Zone a", "cron": "0 * * * *"}, by="root")
    for zones, is_enabled in (("aab", True), ("aaa", False)):
        place("ledger", *zones, kind="postgres")
        schedule.refresh_from_db()
        assert schedule.enabled is is_enabled


def test_the_editor_offers_the_zones_and_draws_one_fault(lost: Experiment, admin_client: Client) -> None:
    page = admin_client.get(f"/experiments/{lost.pk}/edit/")
    assert "Zone a is lost" in page.text
    assert page.text.count("Roll back and verify") == 1
    assert 'value="c"' in page.text
    fields = fields_of(page.text)
    assert "step-0-lose-nodes" not in fields
    admin_client.post(f"/experiments/{lost.pk}/edit/", fields | {"step-0-lose-zone": "b"})
    assert lost.current.document["faults"][0]["lose"] == {"zone": "b"}
    assert lost.current.fault_names == {"ledger", "cache"}
