"""Add test, and the confirmation before all nodes of a store end."""

import pytest
from selectolax.lexbor import LexborHTMLParser

from apps.accounts.models import Team
from apps.experiments.models import Experiment
from apps.experiments.services import save_experiment
from apps.experiments.start.application import MAX_SERVICES
from apps.experiments.start.form import StartForm
from apps.experiments.start.recipe import Recipe
from apps.experiments.start.sentences import describe_recipe
from apps.runs.models import Run
from apps.targets import services
from apps.targets.models import Environment, Target
from engine.host.network import nft
from tests.apps.experiments.conftest import kill_document, make_target
from tests.apps.experiments.test_templates import sent
from tests.support.faults import power_scene
from tests.support.harness.root import needs_root
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["sent", "state"]
START = "/experiments/start/"


def text(response, selector="#summary"):
    return " ".join(LexborHTMLParser(response.text).css_first(selector).text().split())


def summary(client, service, **choices):
    return client.post(f"{START}summary/", {"target": service.pk, **choices})


def confirm(client, question):
    form = LexborHTMLParser(question.text).css_first("form.confirm")
    fields = {field.attributes["name"]: field.attributes["value"] or "" for field in form.css("[name]")}
    return client.post(question.request["PATH_INFO"], fields, follow=True)


@pytest.mark.slow
def test_a_service_is_all_that_a_start_needs_and_the_same_choices_share_an_experiment(ada, orders):
    for duration in ("10 s", "10s", "20s", "20s"):
        ada.post(START, {"target": orders.pk, "duration": duration}, follow=True)
    runs = Run.objects.order_by("pk")
    assert [run.name for run in runs] == ["Kill one node of orders"] * 2 + ["Kill one node of orders 2"] * 2
    assert runs[0].version.document["faults"] == [{"at": "0s", "for": "10s", "kill": {"nodes": ["n0"]}}]


@pytest.mark.parametrize(
    ("choices", "limits"),
    [
        ({}, {"users_recover_within": "5s"}),
        ({"allowed": "none", "outage": "unused"}, {"impact": "unaffected"}),
        ({"allowed": "slower", "slower": "800 ms"}, {"impact": "slower", "users_p99": "<= 800ms"}),
        ({"action": "data"}, {"users_recover_after_rollback": "5s"}),
        (
            {"action": "data", "workload": "register"},
            {"users_recover_after_rollback": "5s", "linearizable": True},
        ),
    ],
)
def test_schedule_saves_the_allowed_impact_and_starts_nothing(ada, orders, choices, limits):
    response = ada.post(START, {"target": orders.pk, "schedule": "yes", **choices})
    saved = Experiment.objects.get()
    assert (response.url, saved.current.document["expect"]) == (
        f"/schedules/add/?experiment={saved.pk}",
        limits,
    )
    assert not Run.objects.exists()


def test_the_editor_goes_on_from_the_choices_and_nothing_is_saved(ada, orders):
    page = ada.post(START, {"target": orders.pk, "duration": "17s", "editor": "yes"}, follow=True).text
    assert 'value="Kill one node of orders"' in page
    assert 'value="17s"' in page
    assert not Experiment.objects.exists()


def test_the_summary_names_the_nodes_and_the_risk(ada, orders):
    orders.nodes.filter(name="n1").update(up=True, leads=True)
    said = text(summary(ada, orders))
    assert said.startswith("Kills the leader of orders (now n1).")
    assert "n0 and n2 get no fault. Data is at risk." in said
    assert "can pass even if the service is down" not in said
    assert "can pass even if the service is down" in text(summary(ada, orders, outage="30s"))


def test_a_leader_is_cut_off_from_its_peers_and_keeps_its_clients(ada):
    cache = make_target("cache", kind="redis")
    cache.nodes.filter(name="n1").update(up=True, leads=True)
    for action in ("cut", "data"):
        choices = {"action": action, "fault": "cut", "nodes": "leader"}
        recipe = Recipe.from_form(StartForm({**choices, "target": str(cache.pk)}))
        assert recipe.fault() == {"partition": {"nodes": ["leader"], "between": "peers"}}
        assert "and any Sentinels. Clients still reach it." in " ".join(describe_recipe(recipe))


@needs_root
def test_the_summary_of_slow_down_names_the_package_that_is_missing(ada, monkeypatch):
    monkeypatch.setattr(nft, "why_not_available", lambda: "libnftables is missing on this host.")
    back = make_target("back", kind="http")
    back.nodes.update(control="process", control_params={"port": 1})
    response = summary(ada, back, action="slow")
    assert "Network faults need libnftables. Install the nftables package." in text(response)


def test_names_stay_text(ada):
    response = summary(ada, make_target("<i>shop</i>"))
    assert "<i>shop</i>" in text(response)
    assert "<i>shop" not in response.text


@pytest.mark.parametrize(
    ("field", "value", "error"),
    [
        ("duration", "10", "Duration: Enter a time with its unit, from 1 s to 3600 s."),
        ("duration", "10h", "Duration: Enter a time with its unit, from 1 s to 3600 s."),
        ("path", "http://127.0.0.1:1/", "Request: Enter a path without spaces or braces, such as /products."),
    ],
)
def test_a_bad_value_is_named_and_kept(ada, field, value, error):
    response = ada.post(START, {"target": make_target(kind="http").pk, field: value})
    assert (response.status_code, text(response)) == (400, error)
    assert f'value="{value}"' in response.text


def test_what_the_environment_forbids_is_said_before_the_start(ada, orders):
    Environment.objects.update(max_down=0.5)
    response = summary(ada, orders, nodes="all")
    assert "The limit for default is 1 (50%)." in text(response)
    assert "data-ready" not in response.text
    assert ada.post(START, {"target": orders.pk, "nodes": "all", "confirmed": "yes"}).status_code == 400


@pytest.mark.parametrize("button", ["start", "schedule"])
def test_killing_all_nodes_of_a_store_needs_a_confirmation(ada, orders, button):
    question = ada.post(START, {"target": orders.pk, "nodes": "all", button: "yes"})
    assert "takes down all nodes of orders (n0, n1 and n2)" in text(question, ".confirm")
    assert not Experiment.objects.exists()
    confirm(ada, question)
    assert (Experiment.objects.count(), Run.objects.count()) == (1, button == "start")


def test_a_template_shows_its_risk_and_needs_the_confirmation_each_time(ada):
    cache = make_target("cache", "redis")
    cards = text(ada.get("/experiments/templates/"), "#templates")
    assert (
        "Takes down all nodes of cache (n0, n1 and n2). cache loses all data that it has not saved" in cards
    )
    for runs in (0, 1):
        question = ada.post(f"/services/{cache.pk}/templates/database-crashes/start/")
        assert Run.objects.count() == runs
        confirm(ada, question)
    assert Run.objects.count() == 2


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "steps", "asks"),
    [
        ("postgres", [("0s", "kill", "100%")], True),
        ("postgres", [("0s", "kill", "n0 n1"), ("2s", "kill", "n2")], True),
        ("postgres", [("0s", "kill", "n0 n1"), ("9s", "kill", "n2")], False),
        ("redis", [("0s", "pause", "all")], False),
        ("redis", [("0s", "kill", "leader")], True),
        ("postgres", [("0s", "kill", "leader")], False),
        ("redis", [("0s", "kill", "one")], True),
        ("redis", [("0s", "kill", "followers")], False),
        ("http", [("0s", "kill", "all")], False),
    ],
)
def test_each_run_of_a_saved_experiment_asks_too(ada, kind, steps, asks):
    make_target(kind=kind)
    faults = [{"at": at, "for": "5s", fault: {"nodes": nodes.split()}} for at, fault, nodes in steps]
    address = f"/experiments/{save_experiment(kill_document(faults=faults), by='ada').pk}/start/"
    ada.post(address, {"confirmed": "yes"})
    Run.objects.update(state="done")
    ada.post(address)
    assert Run.objects.count() == (1 if asks else 2)


def test_of_many_services_the_map_shows_those_around_the_target(ada, django_assert_max_num_queries):
    *_, front, back = (make_target(f"s{i:02}") for i in range(MAX_SERVICES + 1))
    front.depends_on.add(back)
    with django_assert_max_num_queries(18):
        page = LexborHTMLParser(ada.get(START, {"target": back.pk}).text)
    assert [name.text() for name in page.css(".picker .service b")] == [front.name, back.name]
    assert len(page.css("#other-service option")) == MAX_SERVICES + 2


def test_a_service_of_another_team_is_neither_shown_nor_started(client, orders):
    hidden = make_target("payroll")
    hidden.depends_on.add(orders)
    Target.objects.filter(pk=hidden.pk).update(team=Team.objects.create(name="finance"))
    client.force_login(factories.user())
    assert "payroll" not in summary(client, orders).text
    assert client.post(START, {"target": hidden.pk}).status_code == 400
    assert not Experiment._base_manager.exists()


@pytest.mark.parametrize(("action", "verb"), [("pause", "Freezes"), ("restart", "Stops")])
def test_pause_and_restart_are_offered(ada, orders, action, verb):
    assert text(summary(ada, orders, action=action)).startswith(f"{verb} the node n0 of orders")
    ada.post(START, {"target": orders.pk, "action": action}, follow=True)
    assert Run.objects.get().version.document["faults"][0][action] == {"nodes": ["n0"]}


def test_services_stand_below_their_application_once_and_without_its_name(ada):
    rows = {
        name: make_target(name, "http") for name in ("shop", "shop-db", "blog", "wiki", "shared", "alone")
    }
    for caller, called in (("shop", "shop-db"), ("blog", "shared"), ("wiki", "shared")):
        rows[caller].depends_on.add(rows[called])
    page = LexborHTMLParser(ada.get(START).text)
    assert [title.text() for title in page.css("#picker h3")] == ["blog and wiki", "shop", "Other services"]
    maps = [[name.text() for name in each.css("b")] for each in page.css(".picker")]
    assert maps == [["blog", "shared", "wiki"], ["shop", "db"], ["alone"]]


@pytest.mark.parametrize(
    ("entered", "directory"), [("", {}), (" /srv/{node} ", {"directory": "/srv/{node}"})]
)
def test_a_power_failure_hits_all_nodes_of_a_store_and_checks_its_data(orders, entered, directory):
    recipe = Recipe.from_form(StartForm({"action": "power", "target": str(orders.pk), "directory": entered}))
    document = recipe.document("")
    assert document["faults"][0]["power-failure"] == {"nodes": ["all"], **directory}
    assert list(document["workload"]) == ["set"]
    assert "discards all that is not synced to disk" in " ".join(describe_recipe(recipe))


def test_a_disk_stall_hits_one_node_of_a_store_and_says_that_it_restarts(orders):
    recipe = Recipe.from_form(StartForm({"action": "stall", "target": str(orders.pk)}))
    document = recipe.document("")
    assert document["faults"][0]["disk-stall"] == {"nodes": [orders.nodes.all()[0].name]}
    assert list(document["workload"]) == ["set"]
    assert "restarts on a copy of its data" in " ".join(describe_recipe(recipe))


def test_a_power_failure_of_an_application_without_a_data_check_asks_for_a_journey(ada):
    web = make_target("web", kind="http")
    response = ada.get(START, {"action": "power", "target": web.pk})
    assert response.context["new_journey"] == f"/services/journeys/add/?service={web.pk}"
    assert "workload" not in Recipe.from_form(response.context["form"]).document("")


@needs_root
def test_the_plan_of_a_power_failure_names_the_directory(ada, tmp_path):
    with power_scene.serving(tmp_path, "careful") as scene:
        service = services.save_target(scene.service, force=True)
        document = power_scene.document(scene.service) | {"target": service.name}
        del document["targets"]
        experiment = save_experiment(document, by="ada")
        note = f"A power failure of files discards the unsynced data in {scene.data}."
        assert note in ada.get(experiment.get_absolute_url()).text
        assert note in ada.get(f"/experiments/{experiment.pk}/edit/").text
        assert ada.get(f"/api/v1/experiments/{experiment.pk}/plan").json()["notes"] == [note]
