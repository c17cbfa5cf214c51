"""The choice Fail over in Add test."""

import sys

import pytest

from apps.dashboard import _setup_views
from apps.dashboard.models import Setup
from apps.experiments.models import Experiment
from apps.experiments.start.failover import FailoverRecipe
from apps.experiments.start.form import StartForm
from apps.runs.changes.storing import incomparable_figures
from apps.targets.models import Target
from engine import faults
from engine.assessment.cluster import under_application
from engine.clients.usage import Usage
from engine.experiment import Experiment as Definition
from engine.experiment import preflight
from engine.inspection import catalogue, checks
from engine.inspection.dependencies import failover
from engine.kinds import NO_FAILOVER, Failover
from tests.apps.experiments.conftest import make_target
from tests.apps.experiments.test_start import START, summary, text


@pytest.fixture
def timeouts(monkeypatch):
    """The manager's timeouts, by whether the leader is silent."""
    known = {False: Failover(20, ""), True: Failover(40, "")}
    monkeypatch.setattr(failover, "known_failover", lambda _, is_cut_off: known[is_cut_off])
    return known


@pytest.fixture
def orders(db, monkeypatch):
    """A Redis with three nodes, none of which is asked."""
    monkeypatch.setattr(preflight, "find", lambda *_: None)
    monkeypatch.setattr(checks, "leader", lambda _: None)
    monkeypatch.setattr(under_application, "usage_of", lambda *_, live: Usage())
    return make_target(kind="redis")


@pytest.fixture
def shop(orders, timeouts):
    shop = make_target("shop", kind="http")
    shop.depends_on.add(orders)
    orders.nodes.filter(name="n1").update(up=True, leads=True)
    return shop


def document(**choices):
    recipe = FailoverRecipe.from_form(StartForm({"action": "failover", **choices}))
    return Definition.from_dict(recipe.document("")).to_document()


@pytest.mark.parametrize(
    ("way", "fault", "longest", "limit"),
    [
        ("crash", {"kill": {"nodes": ["leader"], "keep_down": True}}, 75, "30s"),
        ("freeze", {"pause": {"nodes": ["leader"]}}, 95, "30s"),
        ("cut", {"partition": {"nodes": ["leader"], "between": "peers"}}, 95, "30s"),
        ("switchover", {"transfer-leader": {}}, 95, "10s"),
    ],
)
def test_each_way_waits_for_users_within_the_timeouts_of_the_manager(shop, way, fault, longest, limit):
    made = document(fault=way, duration="unused")
    until = "2s, 10 good passes, 30 writes, new leader"
    assert made["faults"] == [{"at": "0s", "for": f"{longest}s", "until": until, **fault}]
    assert (made["target"], made["watch"]) == ("orders", ["dependents"])
    assert made["expect"] == {"users_recover_within": limit}
    assert {"rate": "20/s", "connect": "application"}.items() <= made["workload"]["set"].items()


def test_other_timeouts_of_the_store_keep_the_experiment_and_its_history(ada, shop, timeouts):
    for seconds in (20, 200):
        timeouts[True] = Failover(seconds, "")
        ada.post(START, {"action": "failover", "fault": "freeze", "schedule": "yes", "confirmed": "yes"})
    first, second = (version.document for version in Experiment.objects.get().versions.order_by("number"))
    assert (first["faults"][0]["for"], first["recovery"]) != (second["faults"][0]["for"], second["recovery"])
    assert not incomparable_figures(first, second)
    assert incomparable_figures(first, document(fault="cut"))


def test_the_environment_limits_the_wait(shop):
    shop.environment.max_duration = 50
    shop.environment.save()
    assert document()["faults"][0]["for"] == "50s"


def test_health_checks_are_lenient_only_beside_journeys(shop):
    assert document()["steady_state"][1]["tolerance"] == {"availability": ">= 99%"}
    shop.journeys.create(name="order", document={"name": "order", "steps": [{"get": "/"}]})
    assert [check["tolerance"]["availability"] for check in document()["steady_state"]] == [
        ">= 99%",
        ">= 80%",
    ]


def test_the_store_that_can_fail_over_is_preselected(shop, orders):
    pooler, cache = make_target("pooler", "redis"), make_target("cache", "redis")
    cache.nodes.exclude(name="n0").delete()
    pooler.depends_on.add(orders)
    orders.depends_on.add(make_target("coordinator", "etcd"))
    Target.objects.filter(pk=orders.pk).update(entry="127.0.0.1:9100")
    assert StartForm({"action": "failover"}).service == orders
    assert StartForm({"action": "failover", "target": str(cache.pk)}).takes_command


def test_a_set_up_asks_for_the_login_of_the_store_and_not_of_its_balancer(shop, orders):
    balancer = make_target("balancer", "redis")
    shop.depends_on.set([balancer])
    balancer.depends_on.add(orders)
    Target.objects.filter(kind="redis").update(connection={"port_only": True})
    Target.objects.filter(pk=orders.pk).update(entry="127.0.0.1:9100")
    checked = {"name": "order", "steps": [{"post": "/{mark}"}], "effects": [{"name": "listed", "get": "/"}]}
    shown = _setup_views._result_context(
        Setup(target=shop, journey=shop.journeys.create(name="order", document=checked))
    )
    assert [row for row, _ in shown["locked"]] == [orders]


def test_the_summary_says_what_is_missing(ada, shop, orders, timeouts):
    def said():
        return text(summary(ada, orders, action="failover", fault="freeze"))

    assert said().startswith("Freezes the leader of orders (now n1).")
    timeouts |= {False: NO_FAILOVER, True: NO_FAILOVER}
    assert "No failover manager of orders was recognized" in said()
    assert "for 1 min 25 s at most" in said()
    orders.nodes.exclude(name="n1").delete()
    assert "no second node that could take over. Add its other nodes" in said()
    Target.objects.filter(pk=orders.pk).update(connection={"port_only": True})
    assert "without a login" in said()


def test_kill_on_a_leader_points_to_fail_over(ada, shop, orders):
    assert f"action=failover&amp;target={orders.pk}" in summary(ada, orders).text
    assert "action=failover" not in summary(ada, orders, nodes="n0").text


@pytest.mark.parametrize(
    ("word", "found"),
    [("switchover", {"transfer-leader"}), ("failover", {"kill", "transfer-leader", "failover-command"})],
)
def test_the_search_in_the_editor_finds_the_faults_of_a_failover(word, found):
    assert found <= {
        name for name, fault in faults.REGISTRY if word in f"{name} {catalogue.first_paragraph(fault)}"
    }


def test_a_command_needs_the_allowlist_and_stays_out_of_addresses(ada, orders, settings):
    cache = make_target("cache", kind="redis", control="", control_params={})
    cache.nodes.exclude(name="n0").delete()
    choices = {"action": "failover", "command": f"{sys.executable} --token 'top secret'"}
    assert "only your own command" in text(summary(ada, cache, action="failover"))
    assert "is not in CHAOSBOARD_COMMANDS" in text(summary(ada, cache, **choices))
    assert "has an open quote" in text(summary(ada, cache, action="failover", command="a 'b"))
    assert "secret" not in ada.get(START, choices).context["form"].data["command"]
    settings.CHAOSBOARD_COMMANDS = [sys.executable]
    assert "secret" not in summary(ada, cache, **choices).context["address"]
    ada.post(START, {"target": cache.pk, "schedule": "yes", "confirmed": "yes", **choices})
    (step,) = Experiment.objects.get().current.to_engine().faults
    assert (step.kind, step.until.new_leader, len(step.fault.command)) == ("failover-command", True, 3)
