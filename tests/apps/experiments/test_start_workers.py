"""Add test on Docker's voting app: its worker, and services that are gone for the whole fault."""

import pytest
from selectolax.lexbor import LexborHTMLParser

from apps.experiments.models import Experiment
from apps.journeys import services as journeys
from apps.journeys import surroundings
from apps.targets.models import Target
from engine.drivers.local import restarters
from engine.experiment import Experiment as Definition
from engine.experiment.journeys import with_all_journeys
from tests.apps.experiments.conftest import make_target
from tests.apps.experiments.test_start import START, summary, text

CALLS = {"nginx": ["vote"], "vote": ["redis"], "worker": ["redis", "db"], "redis": [], "db": []}
KINDS = {"nginx": "http", "vote": "http", "worker": "worker", "redis": "redis", "db": "postgres"}
VOTE = {"name": "vote", "steps": [{"post": "/", "form": {"vote": "{mark}"}}]}
STORED = {"name": "stored", "service": "db", "sql": "select vote from votes"}
AFTER_THE_FAULT, OUTAGE = {"users_recover_after_rollback": "5s"}, {"users_recover_within": "5s"}


@pytest.fixture
def voting(db) -> dict[str, Target]:
    rows = {name: make_target(name, kind) for name, kind in KINDS.items()}
    for name, row in rows.items():
        row.nodes.exclude(name="n0").delete()
        row.depends_on.set([rows[called] for called in CALLS[name]])
    rows["worker"].nodes.update(address="")
    return rows


def saved(client, target, **choices) -> dict:
    response = client.post(START, {"target": target, "schedule": "yes", "confirmed": "yes", **choices})
    assert response.status_code == 302, text(response)
    return Experiment.objects.latest("pk").current.document


def performed(document: dict, row: Target) -> list[str]:
    experiment = Definition.from_dict(document)
    target, watched, others = surroundings.services_for_run(experiment, row.to_engine(), row)
    return [journey.name for journey in with_all_journeys(experiment, [target, *watched, *others]).journeys]


@pytest.mark.slow
@pytest.mark.parametrize(("action", "target"), [("kill", "worker"), ("data", "worker"), ("kill", "db")])
def test_a_fault_behind_the_queue_runs_the_journeys_that_fill_it(ada, voting, action, target):
    journeys.save(VOTE | {"effects": [STORED]}, voting["nginx"], "ada")

    document = saved(ada, voting[target].pk, action=action)

    assert performed(document, voting[target]) == ["vote"]
    assert "workload" not in document
    assert document["recovery"]["redelivery"] == "30s"


def test_a_journey_keeps_its_name_beside_a_service_of_that_name(ada, voting):
    journeys.save(VOTE | {"effects": [STORED]}, voting["nginx"], "ada")
    assert performed(saved(ada, voting["redis"].pk), voting["redis"]) == ["Vote"]


def test_the_summary_says_that_a_fault_on_the_entry_service_checks_data(ada, voting):
    assert "late, lost or repeated" not in text(summary(ada, voting["nginx"]))
    journeys.save(VOTE | {"effects": [STORED]}, voting["nginx"], "ada")
    assert "late, lost or repeated" in text(summary(ada, voting["nginx"]))


def test_the_form_names_the_journey_that_needs_the_worker(ada, voting):
    journeys.save(VOTE | {"effects": [STORED]}, voting["nginx"], "ada")
    response = summary(ada, voting["worker"])
    assert "Measured with the journey vote." in text(response, "#measured")
    assert "late, lost or repeated" in text(response)
    assert "Add journey" not in text(response)


@pytest.mark.parametrize(("action", "can_start"), [("kill", True), ("data", False)])
def test_without_an_effect_the_form_offers_to_add_a_journey(ada, voting, action, can_start):
    journeys.save(VOTE, voting["nginx"], "ada")

    response = summary(ada, voting["worker"], action=action)

    link = LexborHTMLParser(response.text).css_first("#summary a")
    assert link.text() == "Add journey"
    assert link.attributes["href"].endswith(f"/journeys/add/?service={voting['nginx'].pk}")
    assert ("data-ready" in response.text) is can_start


def test_without_a_journey_a_worker_has_no_limit_for_users(ada, voting):
    assert saved(ada, voting["worker"].pk)["expect"] == {"recover_within": "15s"}


@pytest.mark.slow
@pytest.mark.parametrize(("why", "limits"), [("its unit has Restart=no", AFTER_THE_FAULT), ("", OUTAGE)])
def test_the_limit_starts_after_the_fault_if_nothing_restarts_the_node(ada, voting, monkeypatch, why, limits):
    monkeypatch.setattr(restarters, "why_left_down", lambda node: why)
    assert saved(ada, voting["db"].pk)["expect"] == limits
    assert ("db will probably stay down" in text(summary(ada, voting["db"]))) is bool(why)
    assert ("exceeds the allowed impact" in text(summary(ada, voting["db"], allowed="outage"))) is bool(why)
    assert saved(ada, voting["db"].pk, allowed="outage")["expect"] == OUTAGE


@pytest.mark.parametrize(("is_optional", "proposed"), [(False, "errors"), (True, "outage")])
def test_a_cut_lasts_for_users_unless_the_service_is_optional(ada, voting, is_optional, proposed):
    Target.objects.update(optional=[voting["redis"].pk] * is_optional)
    page = LexborHTMLParser(summary(ada, voting["redis"], action="cut").text)
    assert page.css_first("[name=allowed][checked]").attributes["value"] == proposed


def test_other_nodes_may_take_over(ada, orders, monkeypatch):
    monkeypatch.setattr(restarters, "why_left_down", lambda node: "no supervisor was found")
    assert saved(ada, orders.pk)["expect"] == OUTAGE


def test_only_the_target_and_its_entry_are_checked_at_the_full_rate(ada, voting):
    checks = saved(ada, voting["redis"].pk)["steady_state"]
    rates = {check.get("service", "redis"): check["every"] for check in checks}
    assert rates == {"redis": "100ms", "nginx": "100ms", "vote": "500ms", "worker": "500ms"}
