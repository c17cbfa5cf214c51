"""Staging and production have services and experiments of the same names, and nothing of one reaches the other."""

import io
import socket
from unittest.mock import Mock

import pytest
from django.core.management import CommandError, call_command
from django.urls import reverse

from apps.accounts import roles, teams, visibility
from apps.assessments import services as assessments
from apps.assessments.lists import editing, proposals, running
from apps.assessments.lists.models import ListedTest
from apps.assessments.steps import experiments as steps
from apps.experiments import other_services
from apps.experiments.models import Experiment
from apps.experiments.services import import_experiment, save_experiment
from apps.journeys import services as journeys
from apps.journeys import surroundings
from apps.monitors.journeys import Results
from apps.runs import services as runs
from apps.runs.models import Run
from apps.runs.workers import execution
from apps.schedules.services import save_schedule
from apps.targets import hidden
from apps.targets.dependencies import add_dependency, complete, dependents, service_named
from apps.targets.models import Environment, Target
from apps.targets.names import find_service
from apps.targets.ownership import alert_filter
from apps.targets.services import change_target, register, remove_target, save_target
from engine import state as files
from engine.assessment import Plan
from engine.errors import BadInput, Refused
from engine.formats.document import dump
from engine.run import runner
from tests.apps.applications.conftest import perform
from tests.apps.assessments.conftest import _no_check_by_itself as _no_check_by_itself
from tests.apps.assessments.conftest import client_of
from tests.apps.assessments.conftest import shop as shop
from tests.apps.assessments.conftest import state as state
from tests.support.rows import factories
from tests.support.rows.stored_assessments import CACHE_DOWN

pytestmark = pytest.mark.usefixtures("state")
AMBIGUOUS = "exists in several environments. Write production/{0} or staging/{0}"
BOTH = pytest.mark.parametrize("environment", ["staging", "production"])


@pytest.fixture
def both(shop):
    """The shop with its db and cache in staging, and a copy with other addresses in production."""
    Environment.objects.update(name="staging")
    copies = {}
    for row in sorted(complete(), key=lambda row: row.name == "shop"):
        copies[row.name] = copy = add(row.name, "production")
        for node in row.nodes.all():
            node.pk, node.target, node.control_params = None, copy, {"cluster": f"other-{row.name}"}
            node.address, node.upstream = (at.replace("0.1:", "0.2:") for at in (node.address, node.upstream))
            node.save()
    copies["shop"].depends_on.set([copies["db"], copies["cache"]])
    journeys.save_all(copies["shop"], journeys.documents(shop.journeys.all()), "ada", True)


def add(name, environment):
    place, _ = Environment.objects.get_or_create(name=environment)
    return Target.objects.create(name=name, kind="memory", environment=place)


def save(name, environment, instance=None, **more):
    nodes = [{"name": "n1", "address": "127.0.0.1:9", "driver": {"memory": {}}}]
    document = {"name": name, "kind": "tcp", "environment": environment, "nodes": nodes, **more}
    return save_target(document, instance=instance, force=True)


def sale(environment, **parts):
    document = factories.document("db", name="sale", **parts)
    return save_experiment(document, by="ada", environment=environment)


def environments_of(keys):
    return set(Target.objects.filter(pk__in=keys).values_list("environment__name", flat=True))


def test_a_bare_name_works_until_it_has_a_namesake(db) -> None:
    first, with_slash = add("kafka", "staging"), add("staging/db", "production")
    add("db", "staging")
    assert find_service("kafka") == find_service("staging/kafka") == first
    assert find_service("staging/db") == with_slash
    second = add("kafka", "production")
    assert find_service("production/kafka") == find_service("kafka", "production") == second
    with pytest.raises(BadInput, match=AMBIGUOUS.format("kafka")):
        find_service("kafka")
    with pytest.raises(BadInput, match="Unknown service “db” in production"):
        find_service("db", "production")


def test_registering_in_another_environment_adds_a_service(db) -> None:
    with socket.create_server(("127.0.0.1", 0)) as one, socket.create_server(("127.0.0.1", 0)) as two:
        first, second = (
            {
                "name": "kafka",
                "kind": "tcp",
                "nodes": [{"name": "n1", "address": f"127.0.0.1:{each.getsockname()[1]}"}],
            }
            for each in (one, two)
        )
        register([first | {"environment": "staging"}])
        register([second | {"environment": "production"}])
        register([second | {"environment": "staging"}], environment="production")
        with pytest.raises(BadInput, match="several environments"):
            register([second])
    stored = Target.objects.values_list("environment__name", "nodes__address")
    assert dict(stored) == {
        "staging": first["nodes"][0]["address"],
        "production": second["nodes"][0]["address"],
    }


def test_a_move_is_refused_where_a_name_is_taken(both) -> None:
    with pytest.raises(BadInput, match="“db” already exists"):
        save("db", "production", find_service("staging/db"))
    sale("production")
    own = save("queue", "staging")
    factories.experiment(own, name="sale")
    with pytest.raises(BadInput, match="production already has an experiment “sale”"):
        save("queue", "production", own)


def test_a_dependency_on_another_environment_is_never_rebound(db) -> None:
    called = save("db", "production")
    api = save("api", "staging", depends_on=["db"])
    save("db", "dev")
    assert service_named("db", "staging") == called
    assert list(save("api", "staging", api, depends_on=["db"]).depends_on.all()) == [called]
    with pytest.raises(BadInput, match="would use two services named “db”"):
        save("db", "staging")
    with pytest.raises(BadInput, match="several environments"):
        save("web", "qa", depends_on=["db"])
    save("api", "staging", api, depends_on=[])
    own = save("db", "staging")
    assert list(save("api", "staging", api, depends_on=["db"]).depends_on.all()) == [own]


@pytest.mark.parametrize(("place", "watched"), [("shared", "staging"), ("production", "production")])
def test_two_namesakes_can_depend_on_one_shared_service(both, place, watched) -> None:
    login = save("login", place)
    shops = {environment: find_service(f"{environment}/shop") for environment in ("staging", "production")}
    for entry in shops.values():
        add_dependency(entry, login)
    assert dependents(login) == [shops[watched]]
    experiment = save_experiment(factories.document("login"), by="ada")
    around = surroundings.services_for_run(experiment.current.to_engine(), login.to_engine(), login)
    assert [(service.name, service.environment) for service in around.watched] == [("shop", watched)]
    for environment, entry in shops.items():
        assessment = perform(assessments.begin(entry, CACHE_DOWN, by="ada"))
        keys = {service["key"] for service in assessment.involved} - {login.pk}
        assert environments_of(keys) == {environment}
        assert "login" in [service["name"] for service in assessment.plan["services"]]


def test_a_watched_service_of_another_environment_is_never_rebound(both) -> None:
    watched = save("status", "production")
    experiment = sale("staging", watch=["status"])
    first = experiment.current
    save("status", "dev")
    around = surroundings.services_for_run(
        first.to_engine(), experiment.target.to_engine(), experiment.target
    )
    assert [service.environment for service in around.watched] == ["production"]
    with pytest.raises(BadInput, match="would use two services"):
        save("status", "staging")
    save_experiment(factories.document("db", name="sale"), by="ada", instance=experiment)
    save("status", "staging")
    assert first.references["services"]["status"] == watched.pk
    with pytest.raises(Refused, match="now means another service"):
        other_services.check_other_services(first, experiment.target)


@BOTH
def test_a_run_and_its_lock_stay_in_their_environment(both, state, environment) -> None:
    other = {"staging": "production", "production": "staging"}[environment]
    sale(other)
    experiment = sale(environment, watch=["dependents", "cache"])
    assert environments_of(experiment.current.references["services"].values()) == {environment}
    run, given = runs.request_run(experiment), []

    def perform_run(definition, target, *, watched, services, **_):
        given.extend([target, *watched, *services])
        raise Refused("That is enough.")

    with files.lock(runner.lock_file(state, "db", environment), "7"):
        assert execution.why_waiting(run)
    with files.lock(runner.lock_file(state, "db"), "a file without an environment"):
        assert execution.why_waiting(run)
    with files.lock(runner.lock_file(state, "db", other), "8"):
        assert not execution.why_waiting(run)
        with pytest.raises(Refused, match="enough"):
            execution._run_experiment(run, Mock(), perform_run)
    assert {(one.environment, one.name) for one in given} == {
        (environment, n) for n in ("db", "shop", "cache")
    }
    assert [len(one.journeys) for one in given if one.name == "shop"] == [2]
    assert environments_of(service["key"] for service in run.involved) == {environment}


def test_run_all_stays_in_its_environment(both) -> None:
    for environment in ("staging", "production"):
        test_list = proposals.list_of(find_service("shop", environment))
        running.propose(test_list, "ada")
        editing.add(test_list, ListedTest.objects.filter(test_list=test_list, question="down"), "ada")
        experiment, before = sale(environment), list(Run.objects.values_list("pk", flat=True))
        assessment = perform(running.start(test_list, by="ada"))
        new = Run.objects.exclude(pk__in=before)
        assert assessment.state == "done"
        assert new.filter(version__experiment=experiment).exists()
        assert {run.target.environment.name for run in new} == {environment}
        assert environments_of(service["key"] for service in assessment.involved) == {environment}
    own, copied = (Experiment.objects.filter(target__environment=one) for one in Environment.objects.all())
    assert {row.name for row in own} == {row.name for row in copied}


def test_an_assessment_never_goes_on_with_the_namesake_of_a_deleted_service(both) -> None:
    assessment = assessments.begin(find_service("staging/shop"), CACHE_DOWN, by="ada")
    (step,) = (one for one in Plan.from_dict(assessment.plan).steps if "cache#down" in one.key)
    Run.objects.all().delete()
    Experiment.objects.all().delete()
    find_service("staging/cache").delete()
    with pytest.raises(BadInput, match="cache was deleted or moved"):
        steps.experiment_for_step(assessment, step, "ada")


@BOTH
def test_a_journey_uses_the_service_of_its_environment(both, environment) -> None:
    entry = find_service("shop", environment)
    journeys.save({"name": "peek", "monitor": "1m", "steps": [{"get": "/", "service": "db"}]}, entry, "ada")
    monitor = Results()
    monitor.load([entry], list(complete()))
    (monitored,) = monitor.monitored.values()
    assert [one.environment for one in monitored.services] == [environment, environment]


def test_a_rename_and_a_deletion_leave_the_namesake_alone(both) -> None:
    own, other = (sale(environment, watch=["cache"]) for environment in ("staging", "production"))
    cache = find_service("staging/cache")
    change_target(cache, cache.to_engine().to_dict() | {"name": "redis"}, "ada", force=True)
    assert [one.current.to_engine().watched for one in (own, other)] == [("redis",), ("cache",)]
    change_target(cache, cache.to_engine().to_dict() | {"name": "cache"}, "ada", force=True)
    remove_target(cache)
    assert [Experiment.objects.get(pk=one.pk).problem for one in (own, other)] == ["cache was deleted.", ""]


def test_an_experiment_is_named_with_its_environment(both, admin_client) -> None:
    text = dump(factories.document("db", name="sale"))
    with pytest.raises(BadInput, match=AMBIGUOUS.format("db")):
        import_experiment(text, by="ada")
    own = import_experiment(text, by="ada", environment="staging")
    qualified = "# kept\n" + text.replace("target: db", "target: production/db")
    made = admin_client.post("/api/v1/experiments", qualified, "application/yaml").json()
    assert (made["environment"], made["yaml"]) == ("production", "# kept\n" + text)
    assert import_experiment(qualified, by="ada").pk == made["id"] != own.pk
    with pytest.raises(BadInput, match="already exists"):
        save_experiment(factories.document("staging/cache", name="sale"), by="ada")
    with pytest.raises(CommandError, match=AMBIGUOUS.format("sale")):
        call_command("run_experiment", "sale")
    call_command("run_experiment", "staging/sale", stdout=io.StringIO())
    assert Run.objects.get().target == own.target
    for query in ("runs?service=db", "runs?experiment=sale", "findings?entry=db", "assessments?service=db"):
        assert "several environments" in admin_client.get(f"/api/v1/{query}").json()["error"]
    assert "several environments" in admin_client.get("/runs/?service=db").text
    for environment, number in (("staging", 1), ("production", 0)):
        assert len(admin_client.get(f"/api/v1/runs?service={environment}/db").json()["runs"]) == number


def test_a_schedule_names_the_environment(both, admin_client) -> None:
    sale("staging")
    other = sale("production")
    for key, name in (("experiment", "sale"), ("service", "shop")):
        with pytest.raises(BadInput, match=AMBIGUOUS.format(name)):
            save_schedule({key: name, "cron": "0 3 * * *"}, by="ada")
    assert save_schedule({"experiment": "production/sale", "cron": "0 3 * * *"}, by="ada").experiment == other
    assert ">production/sale<" in admin_client.get(reverse("schedules:add")).text


@BOTH
def test_the_editor_keeps_an_experiment_in_its_environment(both, admin_client, environment) -> None:
    experiment = sale(environment)
    for address in (
        f"{reverse('experiments:add')}?clone={experiment.pk}",
        reverse("experiments:edit", args=[experiment.pk]),
    ):
        page = admin_client.get(address)
        assert f'<option value="{environment}/db" selected>' in page.text
        editor = page.context["editor"]
        editor.to_yaml()
        editor.to_form()
        editor.to_yaml()
        assert admin_client.post(address, {"mode": "yaml", "text": editor.text}).status_code == 302
    assert admin_client.post(address, {"mode": "yaml", "text": experiment.current.text}).status_code == 302
    assert [one.target for one in Experiment.objects.all()] == [experiment.target] * 2
    assert {one.current.document["target"] for one in Experiment.objects.all()} == {"db"}


def test_a_hidden_service_keeps_its_name_and_its_veil(both) -> None:
    experiment = sale("staging", watch=["cache"])
    other = teams.save("other")
    Target.objects.filter(name="cache", environment__name="staging").update(team=other)
    key, user = find_service("staging/cache").pk, factories.user("bob")
    with visibility.seeing(roles.sight(user)):
        assert find_service("cache").environment.name == "production"
        assert service_named("cache", "staging") is None
    Target.objects.filter(name="cache").update(team=other)
    assert hidden.neutral(key) in client_of(user).get(f"/api/v1/experiments/{experiment.pk}").json()["yaml"]


def test_an_alert_about_a_namesake_does_not_abort_a_run(both, admin_client) -> None:
    run = factories.run(sale("staging"), state="running")
    for environment, aborted in (("production", []), ("staging", [run.pk])):
        labels = {"alertname": "Down", "service": "db", "environment": environment}
        assert alert_filter(run.target)(labels) == bool(aborted)
        message = {"alerts": [{"status": "firing", "labels": labels}]}
        assert admin_client.post("/api/v1/alerts", message, "application/json").json()["aborted"] == aborted


def test_an_alert_that_names_no_environment_aborts_the_runs_of_both(both, admin_client) -> None:
    keys = {factories.run(sale(environment), state="running").pk for environment in ("staging", "production")}
    message = {"alerts": [{"status": "firing", "labels": {"alertname": "Down", "service": "db"}}]}
    assert set(admin_client.post("/api/v1/alerts", message, "application/json").json()["aborted"]) == keys
