"""One Verify fix repeats every test that showed a finding. The results are those of recorded runs."""

from dataclasses import replace

import pytest

from apps.assessments import finding_list, services
from apps.experiments.services import save_experiment
from apps.runs.models import Run
from apps.runs.visibility.involved import of_services
from apps.targets.models import Environment, Target
from tests.apps.assessments import test_run_findings as recorded
from tests.apps.assessments.test_lucky_runs import failed_over
from tests.apps.assessments.test_run_findings import as_experiment, end, failed, finding, ran
from tests.support.rows import factories
from tests.support.rows.stored_assessments import CACHE_DOWN, HARD, perform

lost, sound, kill = recorded.lost, recorded.sound, recorded.kill
pytestmark = pytest.mark.slow


@pytest.fixture
def other(kill, lost):
    """It showed the finding after `kill`, so Verify fix begins with it."""
    experiment = factories.experiment(kill.target, name="Kill it again", faults=recorded.KILL)
    ran(kill, lost)
    ran(experiment, lost)
    return experiment


def click(client, **body):
    assert client.post(f"/api/v1/findings/{finding().pk}/verify", body, "application/json").status_code == 202


def end_runs(result):
    """Returns the experiments that ran, and the outcome."""
    experiments = []
    while queued := list(Run.objects.filter(state="queued")):
        (run,) = queued
        assert finding_list.latest_verification(finding()).run == run
        experiments.append(run.version.experiment)
        end(run, result)
    return experiments, finding_list.latest_verification(finding()).state


def test_one_click_repeats_both_experiments_in_turn(admin_client, kill, other, sound):
    click(admin_client)
    assert end_runs(sound) == ([other, kill], "fixed")


def test_each_experiment_gets_the_runs_that_it_needs(admin_client, kill, lost, sound):
    lost_one = failed_over(replace(lost, operations=replace(lost.operations, lost=1)))
    other = factories.experiment(kill.target, name="Kill it again", faults=recorded.KILL)
    for experiment in (kill, kill, other, other):
        ran(experiment, lost_one)
    click(admin_client)
    assert end_runs(sound) == ([other] * 5 + [kill] * 5, "fixed")


def test_the_second_experiment_can_still_fail(admin_client, kill, other, lost, sound):
    click(admin_client)
    end(Run.objects.get(state="queued"), sound)
    assert end_runs(lost) == ([kill], "found")


def test_no_fault_follows_a_failure_or_a_doubtful_rollback(admin_client, other, lost, sound):
    click(admin_client)
    assert end_runs(lost) == ([other], "found")
    click(admin_client)
    assert end_runs(replace(sound, faults=(replace(sound.faults[0], state="stuck"),)))[0] == [other]


def test_an_experiment_that_was_edited_after_the_click_waits(admin_client, kill, other, sound):
    click(admin_client)
    save_experiment(kill.current.document | {"baseline": "9s"}, by="ada", instance=kill)
    assert end_runs(sound) == ([other], "unverified")


def test_a_confirmation_covers_one_run(admin_client, other, sound):
    Environment.objects.update(confirmation="typed")
    click(admin_client, confirm=Target.objects.get().environment.name)
    assert end_runs(sound) == ([other], "unverified")


def test_the_question_names_each_experiment_that_puts_data_at_risk(admin_client, kill, other):
    Target.objects.update(kind="redis")
    page = admin_client.post(f"{finding().get_absolute_url()}again/").text
    assert ("Data at risk" in page, kill.name in page, other.name in page) == (True, True, True)


@pytest.mark.parametrize("is_fixed", [True, False])
def test_the_experiment_follows_an_assessment_that_has_passed(admin_client, shop, lost, is_fixed):
    perform(services.begin(shop, CACHE_DOWN, by="ada"), HARD)
    experiment, result = as_experiment(Run.objects.first())
    ran(experiment, failed(result, lost), involved=of_services(["cache", "shop", "db"]))
    perform(services.begin(shop, CACHE_DOWN, by="ada"), HARD)
    source = finding().sources.get(experiment=experiment)
    source.data |= {"fault_duration": 600.0, "role": "leader"}  # the assessment's fault can't stand in for it
    source.save()
    click(admin_client)
    perform(finding().checks.get(), {} if is_fixed else HARD)
    queued = [run.version.experiment for run in Run.objects.filter(state="queued")]
    assert queued == ([experiment] if is_fixed else [])
