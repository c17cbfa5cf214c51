"""Roles, guard rails and the queue cover each service that an experiment has a fault on."""

import json

import pytest
from django.test import Client

from apps.accounts import teams
from apps.accounts.models import Team
from apps.accounts.roles import Role
from apps.experiments.editor_page.editor import current_document
from apps.experiments.models import Experiment
from apps.experiments.services import save_experiment
from apps.monitors.rollup import disturbed
from apps.runs import active_faults, services, transitions
from apps.runs.models import Approval, Run
from apps.runs.workers import turns
from apps.schedules.models import Schedule
from apps.schedules.services import save_schedule, tick
from apps.targets.models import Environment, Node, Target
from apps.targets.services import delete_target, save_target
from engine import undo
from engine.errors import BadInput, Refused
from engine.faults.pause import Pause
from engine.records.events import Event
from tests.apps.assessments.conftest import client_of
from tests.apps.experiments.test_pages import fields_of
from tests.support.rows import factories

FAULTS = [
    {"for": "5s", "service": "ledger", "pause": {"nodes": ["vault"]}},
    {"for": "1s", "during": True, "kill": {}},
]
DOCUMENT = factories.document(name="both", faults=FAULTS, recovery={"after_each": True})


@pytest.fixture
def ledger(db: None) -> Target:
    """The service beside the target. Each has a team of its name."""
    for name in ("orders", "ledger"):
        Target.objects.filter(pk=factories.target(name).pk).update(team=Team.objects.create(name=name))
    Node.objects.filter(target__name="ledger", name="ledger-n1").update(name="vault")
    service: Target = Target.objects.get(name="ledger")
    return service


@pytest.fixture
def both(ledger: Target, sent: list[int]) -> Experiment:
    return save_experiment(DOCUMENT, by="root")


def member(name: str, **roles: Role) -> Client:
    user = factories.user(name, None)
    for team, role in roles.items():
        teams.set_role(user, role, Team.objects.get(name=team))
    return client_of(user)


def injecting(both: Experiment) -> Run:
    run = transitions.claim(services.request_run(both).pk)
    assert run
    fault = {"id": "f0", "fault": "pause", "line": "pause vault in ledger", "state": "active"}
    fault |= {"nodes": ["vault"], "service": "ledger", "text": "vault is frozen"}
    events = Event(1, 0, "run", {"watched": [{"name": "ledger"}]}), Event(2, 1, "fault", fault)
    transitions.store(run, events, phase="fault")
    return run


def test_saving_starting_scheduling_and_approving_need_the_role_for_each_service(both: Experiment) -> None:
    eva = member("eva", orders=Role.OWNER, ledger=Role.VIEWER)
    bob = member("bob", orders=Role.OPERATOR, ledger=Role.OPERATOR)
    start = f"experiments/{both.pk}/start"
    Environment.objects.update(confirmation="approval")
    bob.post(f"/api/v1/{start}")
    for path, body in {
        "experiments": {**DOCUMENT, "name": "copy"},
        start: {},
        "schedules": {"experiment": "both", "cron": "0 * * * *"},
        f"approvals/{Approval.objects.get().pk}/approve": {},
    }.items():
        answer = eva.post(f"/api/v1/{path}", body, content_type="application/json")
        assert "allow faults on ledger" in answer.text, path
    assert not Run.objects.exists()
    assert services.approve(Approval.objects.get(), "root")


def test_a_schedule_stops_when_its_user_loses_the_role_for_the_other_service(both: Experiment) -> None:
    member("eva", orders=Role.OWNER, ledger=Role.VIEWER)
    save_schedule({"experiment": "both", "cron": "0 * * * *"}, by="eva")
    tick()
    assert Schedule.objects.get().stop_reason.startswith("eva lacks the role Operator for hidden-service-")


@pytest.mark.parametrize(
    ("rail", "error"),
    [
        ({"allowed_faults": ["kill"]}, "allow pause"),
        ({"max_duration": 2}, "at most 2s"),
        ({"max_down": 0.1}, "nodes of ledger"),
    ],
)
def test_guard_rails_cover_the_other_service(ledger: Target, rail: dict[str, object], error: str) -> None:
    Environment.objects.update(**rail)
    with pytest.raises(BadInput, match=error):
        save_experiment(DOCUMENT, by="root")


def test_no_fault_reaches_another_environment(both: Experiment, ledger: Target) -> None:
    queued = services.request_run(both)
    Target.objects.filter(pk=ledger.pk).update(environment=Environment.objects.create(name="production"))
    with pytest.raises(BadInput, match="ledger is in environment production"):
        save_experiment(DOCUMENT, by="root", instance=both)
    with pytest.raises(Refused, match="no longer in the environment"):
        services.request_run(both)
    services.execute(queued.pk, lambda *args, **kwargs: pytest.fail("It was performed."))
    assert "no longer in the environment" in Run.objects.get().headline


def test_a_service_that_takes_the_name_gets_no_fault(both: Experiment, ledger: Target) -> None:
    with pytest.raises(Refused, match="experiment “both”"):
        delete_target(ledger)
    Target.objects.filter(pk=ledger.pk).update(name="books")
    factories.target("ledger")
    assert services.request_run(both).service_keys == [both.target_id, ledger.pk]


@pytest.mark.parametrize("order", [1, -1])
def test_each_service_has_one_run_at_a_time(
    both: Experiment, ledger: Target, sent: list[int], order: int
) -> None:
    first, second = [factories.run(both), factories.run(factories.experiment(ledger))][::order]
    claimed = transitions.claim(first.pk)
    assert claimed
    assert (transitions.claim(second.pk), services.waits_for(second)) == (None, first)
    assert not Run.objects.filter(turns.has_free_services()).exists()
    transitions.finish(claimed, {})
    assert sent == [second.pk]
    assert transitions.claim(second.pk)


def test_an_active_fault_counts_for_its_own_service(both: Experiment, ledger: Target) -> None:
    run = injecting(both)
    assert disturbed()[ledger.pk] == run.pk
    assert [row["target"] for row in services.active_faults()] == ["ledger"]
    with pytest.raises(Refused, match="ledger has an active run"):
        save_target({}, instance=ledger)


@pytest.mark.slow
def test_each_team_sees_the_fault_without_the_names_of_the_other(both: Experiment, ledger: Target) -> None:
    run, node = injecting(both), ledger.to_engine().node("vault")
    record = undo.prepare(active_faults.state_directory(), str(run.pk), "f0", "pause", Pause(), node, 600)
    eva, bob = member("eva", orders=Role.OWNER), member("bob", ledger=Role.OPERATOR)
    for path in (f"runs/{run.pk}/events", f"experiments/{both.pk}", "hurt", "halt"):
        text = eva.get(f"/api/v1/{path}").text
        assert ("hidden-service" in text, "ledger" in text, "vault" in text) == (True, False, False), path
    assert "vault" not in eva.get("/").text
    (fault,) = bob.get("/api/v1/hurt").json()["hurt"]
    assert (fault["service"], fault["node"]) == ("ledger", "vault")
    assert "orders" not in json.dumps(fault) + bob.get("/").text
    assert f"/runs/{run.pk}/" not in bob.get("/").text
    assert bob.post(f"/api/v1/hurt/{record.id}/heal").json()["state"] == "clean"


@pytest.mark.slow
def test_the_editor_keeps_both_keys_and_offers_the_nodes_of_the_service(
    both: Experiment, admin_client: Client
) -> None:
    address, before = f"/experiments/{both.pk}/edit/", current_document(both)["faults"]
    fields = fields_of(admin_client.get(address).text)
    assert admin_client.post(address, fields).status_code == 302
    assert current_document(both)["faults"] == before
    moved = {"step-0-service": "", "step-1-service": "ledger", "step-1-kill-nodes": "vault"}
    assert admin_client.post(address, fields | moved).status_code == 302
    faults = current_document(both)["faults"]
    assert [(f.get("service"), "vault" in str(f)) for f in faults] == [(None, False), ("ledger", True)]
