"""What is on an application's list, how it runs, and the state of each test."""

from datetime import timedelta

import pytest
from django.db.models import F

from apps.assessments import services
from apps.assessments.lists import editing, joining, proposals, running
from apps.assessments.lists.models import ListedResult, ListedTest, ListOfTests
from apps.assessments.models import Assessment
from apps.audit.models import Entry
from apps.experiments.models import Experiment
from apps.experiments.services import delete_experiment, save_experiment
from apps.journeys import services as journeys
from apps.notifications.models import Notice
from apps.runs.models import Figures, Run
from apps.runs.services import request_run
from apps.searches import services as searches
from apps.targets.models import Environment, Node, Target
from apps.targets.services import save_target
from engine.assessment import Options
from engine.errors import Refused
from engine.judge.result import Result
from tests.apps.applications.conftest import FAILED, PASSED, perform, states_of
from tests.support.rows import factories
from tests.support.rows.stored_assessments import HARD, end, result_of

TITLES = ("cache is down", "db is down", "sale")


def run_all(test_list, version="", **results):
    return perform(running.start(test_list, by="ada", version=version), **results)


def sale():
    return Experiment.objects.get(name="sale")


def test_run_all_runs_the_list_and_gives_each_test_its_state(test_list, shop):
    assert states_of(shop) == dict.fromkeys(TITLES, "never-run")
    assessment = run_all(test_list, "4.1", changes=HARD)
    assert (assessment.verdict, assessment.report["headline"]) == (
        "violated",
        "2 of 3 tests passed, 1 failed",
    )
    assert states_of(shop) == {"cache is down": "failed", "db is down": "passed", "sale": "passed"}
    assert set(Run.objects.values_list("target_version", flat=True)) == {"4.1"}
    assert Run.objects.listed().get().name == "sale" == Figures.objects.get().experiment.name
    assert Notice.objects.count() == 1
    assert not services.remaining_steps(assessment)


def test_a_later_inconclusive_run_changes_no_state(test_list, shop):
    end(request_run(sale()), FAILED)
    end(request_run(sale()), Result(ending="finished"))
    assert states_of(shop)["sale"] == "failed"
    end(request_run(sale()), PASSED)
    assert states_of(shop)["sale"] == "passed"


def lower_the_limit():
    save_experiment(
        factories.document("db", name="sale", expect={"recover_within": "1s"}), by="bob", instance=sale()
    )


def move_a_node_of_db():
    Node.objects.filter(name="db-n1").update(address="127.0.0.1:99")


def change_a_journey():
    shop = Target.objects.get(name="shop")
    journeys.save({"name": "search", "steps": [{"get": "/search"}]}, shop, "bob")


def let_a_month_pass():
    ListedResult.objects.update(at=F("at") - timedelta(days=31))


@pytest.mark.parametrize(
    ("change", "why", "outdated"),
    [
        (lower_the_limit, "The experiment has changed since", ["sale"]),
        (move_a_node_of_db, "Its nodes have changed since", ["db is down", "sale"]),
        (change_a_journey, "A journey has changed since", ["db is down", "sale"]),
        (
            lambda: Target.objects.update(rto=5),
            "The objectives have changed since",
            ["db is down", "sale"],
        ),
        (let_a_month_pass, "Tested more than 30 days ago", ["db is down", "sale"]),
    ],
)
def test_a_pass_becomes_outdated_and_a_failure_does_not(test_list, shop, change, why, outdated):
    run_all(test_list, changes=HARD)
    change()
    expected = {"cache is down": "failed", "db is down": "passed", "sale": "passed"}
    assert states_of(shop) == expected | dict.fromkeys(outdated, why)


def test_a_pass_counts_only_for_its_version(test_list, shop):
    run_all(test_list, "4.1")
    end(request_run(sale(), target_version="4.2"), FAILED)
    assert states_of(shop)["db is down"] == "Tested on version 4.1, and 4.2 runs now"
    assert states_of(shop, "4.1") == dict.fromkeys(TITLES, "passed")
    assert states_of(shop, "4.2") == dict.fromkeys(TITLES, "never-run") | {"sale": "failed"}


def test_a_rename_keeps_the_tests_and_their_states(test_list, shop):
    run_all(test_list)
    db = Target.objects.get(name="db")
    save_target(db.to_engine().to_dict() | {"name": "store"}, by="ada", instance=db)
    save_experiment(factories.document("store", name="rush"), by="ada", instance=sale())
    renamed = dict.fromkeys(["cache is down", "store is down", "rush"], "passed")
    assert states_of(shop) == renamed
    assert run_all(test_list).verdict == "held"


def test_a_result_outlives_its_run(test_list, shop):
    run_all(test_list, experiments={"sale": FAILED})
    Run.objects.all().delete()
    assert states_of(shop) == dict.fromkeys(TITLES, "passed") | {"sale": "failed"}


def test_a_new_dependency_is_only_proposed(test_list, shop):
    before = proposals.checksum_of_map(test_list)
    search = factories.target("search")
    shop.depends_on.add(search)
    assert proposals.checksum_of_map(test_list) != before
    run_all(test_list)
    assert set(ListedTest.objects.filter(dependency=search).values_list("state", flat=True)) == {"proposed"}
    assert not Run.objects.filter(target=search).exists()


def test_a_test_that_would_now_kill_more_waits_for_consent(test_list, shop):
    killing = ListedTest.objects.filter(test_list=test_list).exclude(needed=[]).exclude(question="down")
    test = editing.add(test_list, killing[:1], "ada")[0]
    ListedTest.objects.filter(pk=test.pk).update(agreed=[])
    assessment = run_all(test_list)
    (skipped,) = (each for each in assessment.report["tests"] if each["verdict"] == "unknown")
    assert (assessment.verdict, skipped["title"], skipped["run"]) == ("unknown", test.title, "")
    assert "needs consent" in skipped["text"]


def test_an_experiment_that_is_edited_meanwhile_does_not_run(test_list):
    assessment = running.start(test_list, by="ada")
    lower_the_limit()
    perform(assessment)
    assert assessment.state == "stopped"
    assert assessment.reason == "“sale” was changed or deleted after the tests began. Run the tests again."
    assert not sale().runs.exists()


def test_one_approval_covers_the_experiments_too(test_list, shop):
    Environment.objects.update(confirmation="typed")
    test_list = ListOfTests.objects.get()
    assert running.start(test_list, by="ada").state == "asked"
    assert not Run.objects.exists()
    assessment = perform(running.start(test_list, by="ada", confirmation="default"))
    assert assessment.verdict == "held"


def test_an_experiment_follows_its_service_and_stays_off_once_removed(test_list, shop):
    other = factories.target("other")
    save_experiment(factories.document("other", name="sale"), by="ada", instance=sale())
    assert ("sale" in states_of(shop), "sale" in states_of(other)) == (False, True)
    editing.remove_tests(other.test_list, other.test_list.tests.all(), "ada")
    save_experiment(factories.document("other", name="sale", baseline="2s"), by="ada", instance=sale())
    assert not states_of(other)
    entry = Entry.objects.filter(kind="list of tests").first()
    assert (entry.name, entry.by, entry.changes) == ("other", "ada", {"removed": [None, ["sale"]]})
    with pytest.raises(Refused, match="not part of this application"):
        editing.add_experiment(test_list, sale(), "ada")


def test_an_experiment_that_returns_to_its_service_is_on_its_list_again(test_list, shop):
    other = factories.target("other")
    for name in ("other", "db"):
        save_experiment(factories.document(name, name="sale"), by="ada", instance=sale())
    assert ("sale" in states_of(shop), "sale" in states_of(other)) == (True, False)


def test_a_journey_may_call_a_service_that_the_map_does_not_connect(test_list, shop):
    other = factories.target("other")
    other.nodes.update(address="127.0.0.1:9")
    journeys.save({"name": "sign in", "steps": [{"get": "/", "service": "other"}]}, shop, "ada")
    assert perform(running.start(test_list, by="ada")).state == "done"
    assert not Run.objects.hitting([other.pk]).exists()


def test_a_pass_rests_on_the_nodes_of_a_service_outside_the_application(test_list, shop):
    other = factories.target("other")
    faults = [{"for": "1s", "service": "other", "pause": {"nodes": ["one"]}}]
    save_experiment(factories.document("db", name="sale", faults=faults), by="ada", instance=sale())
    end(request_run(sale()), PASSED)
    assert states_of(shop)["sale"] == "passed"
    other.nodes.update(address="127.0.0.1:9")
    assert states_of(shop)["sale"] == "Its nodes have changed since"


def test_the_experiment_of_a_search_joins_no_list(test_list, shop):
    faults = [{"at": f"{i}s", "for": "1s", "pause": {"nodes": ["one"]}} for i in (0, 2)]
    both = save_experiment(factories.document("db", name="sale", faults=faults), by="ada", instance=sale())
    search = searches.begin(both, by="ada")
    joining.catch_up()
    assert not search.experiment.tests.exists()


def test_an_archived_experiment_leaves_the_list(test_list, shop):
    end(request_run(sale()), PASSED)
    delete_experiment(sale())
    assert "sale" not in states_of(shop)


def test_the_plan_of_the_first_assessment_is_the_first_list(shop):
    first = services.begin(shop, Options(only=("down",)), by="ada")
    end(run := services.current_run(first), result_of(run, {}))
    assert states_of(shop) == {"cache is down": "passed", "db is down": "never-run"}
    perform(first)
    perform(services.begin(shop, Options(only=("slow", "all -> cache#down")), by="ada"))
    assert list(states_of(shop)) == ["cache is down", "db is down"]


def test_the_data_of_an_earlier_release_fills_the_first_list(shop):
    perform(services.begin(shop, Options(only=("down",)), by="ada"), HARD)
    experiment = factories.experiment(Target.objects.get(name="db"), name="sale")
    factories.run(experiment, state="done", verdict="violated", started_at=Run.objects.first().started_at)
    ListOfTests.objects.all().delete()
    (old,) = Assessment.objects.all()
    Assessment.objects.update(is_in_list=False, report={k: v for k, v in old.report.items() if k != "tests"})
    while joining.catch_up():
        pass
    assert states_of(shop) == {"cache is down": "failed", "db is down": "passed", "sale": "failed"}
