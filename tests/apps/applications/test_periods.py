"""What was true of an application in a period."""

from datetime import timedelta

import pytest
from django.utils import timezone

from apps.assessments.lists import editing, running
from apps.assessments.lists.period import figures_of
from apps.experiments.models import Experiment
from apps.experiments.services import delete_experiment
from apps.runs.models import Run
from apps.targets.models import Target
from apps.targets.services import save_target
from tests.apps.applications.conftest import FAILED, perform
from tests.support.rows.clock import moved_clock

DAY = timedelta(days=1)


@pytest.fixture
def clock(test_list):
    with moved_clock(timezone.now()) as moved:
        yield moved


def edit(service, **changes):
    row = Target.objects.get(name=service)
    save_target(row.to_engine().to_dict() | changes, by="ada", instance=row)


def test_later_changes_leave_a_period_as_it_was(test_list, shop, clock):
    start = clock.now
    with clock.at(start + DAY):
        edit("shop", rto="30s")
    with clock.at(start + 2 * DAY):
        perform(running.start(test_list, by="ada", version="4.1"), experiments={"sale": FAILED})
    with clock.at(end := start + 3 * DAY):
        before = figures_of(shop, start, end)
    assert sorted((test.title, test.state, test.run_count) for test in before.tests) == [
        ("cache is down", "passed", 1),
        ("db is down", "passed", 1),
        ("sale", "failed", 1),
    ]
    assert {(run.requested_by, run.version, run.objectives.rto) for run in before.runs} == {
        ("ada", "4.1", 30)
    }
    with clock.at(start + 50 * DAY):
        edit("db", name="store")
        edit("shop", rto="5s")
        editing.remove(test_list, test_list.tests.filter(dependency__name="cache"), "ada")
    assert figures_of(shop, start, end) == before
    with clock.at(start + 51 * DAY):
        Run.objects.all().delete()
        assert delete_experiment(Experiment.objects.get(name="sale")) == "sale deleted."
    after = figures_of(shop, start, end)
    assert [(run.run, run.requested_by, run.text) for run in after.runs] == [
        (run.run, "ada", run.text) for run in before.runs
    ]
    assert (after.tally, after.totals) == (before.tally, before.totals)
    today = figures_of(shop, start, clock.now + DAY)
    assert [(test.title, test.why_outdated) for test in today.tests] == [
        ("store is down", "The objectives have changed since")
    ]
    assert {test.title for test in today.former_tests} == {"cache is down", "sale"}
