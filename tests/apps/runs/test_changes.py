"""A change compares an experiment with its own earlier runs, beyond their usual spread."""

from datetime import timedelta
from random import Random

import pytest
from django.utils import timezone

from apps.accounts.visibility import Sight, seeing
from apps.experiments.models import ExperimentVersion
from apps.runs import changes as _changes
from apps.runs.models import Figures, Run
from apps.runs.pages.bulk_actions import archive
from apps.runs.scoring import metrics
from engine.judge.result import Result
from tests.support.records.steady_services import RECOVERY_TIMES
from tests.support.rows import factories

pytestmark = pytest.mark.django_db
DAY = timedelta(days=1)


@pytest.fixture
def experiment():
    return factories.experiment()


def result(took, availability=None, **more):
    recovery = {
        "time_to_recover_from_injected": took or None,
        "broken": took != 0,
        "uncertainty": 0.1,
        "availability": availability or 1 - (took or 0) / 60,
    }
    return {"recovery": recovery, "users": {"source": "target", "probes": [], "recovery": recovery}, **more}


def ran(experiment, *times, **row):
    row = {"state": "done", "verdict": "held", "impact": "errors", **row}
    return [factories.run(experiment, **{"result": result(took), **row}) for took in times][-1]


def week():
    return _changes.changes_between(timezone.now() - 7 * DAY, timezone.now())


def told():
    return [(change.worse, change.text.replace("\xa0", " ")) for change in week().changes]


def test_a_first_run_has_nothing_to_compare_with(experiment):
    ran(experiment, 11, verdict="violated")
    assert week() == _changes.Changes([], compared=0, without_history=1, pending=0)


def test_a_change_is_told_once_and_stands_with_its_version_until_it_is_fixed(experiment):
    ran(experiment, 1.2, target_version="2.7")
    first = ran(experiment, 11, target_version="2.8")
    later = ran(experiment, 10.5, 11.4, 11, 12, target_version="2.9")
    assert told() == [(True, "recovery time rose from 1.20 s to 11.0 s")]
    (change,) = week().changes
    assert (change.version, change.at, change.run) == ("2.8", first.created_at, later.pk)
    assert _changes.change_brought_by(first).worse
    assert _changes.change_brought_by(later) is None
    assert not _changes.change_brought_by(ran(experiment, 1.3)).worse
    assert told() == [(False, "recovery time fell from 11.0 s to 1.30 s")]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("times", "is_worse"),
    [
        ((4.0, 4.1, 3.9, 4.0, 4.2, 4.0, 7), True),
        ((2, 8, 3, 6, 1, 4, 9), False),  # within its spread
        ((0.02, 0.02, 0.02, 0.2), False),  # too small to matter
        ((1, 1, 1, 9, 1, 1, 1, 1, 9), False),  # an outlier, as before
        ((1, 9, *[1] * 20, 9, 9, 9, 9), True),  # no outlier any more
        ((1, 1, 1, 9, 9, 9, 1, 1, 1, 9), True),  # back after a fix
        ((9, 9, 9, 1, 9), False),  # one lucky run
    ],
)
def test_worse_is_beyond_the_usual_spread(experiment, times, is_worse):
    ran(experiment, *times)
    assert any(worse for worse, _ in told()) is is_worse


@pytest.mark.parametrize(
    ("losses", "changes"),
    [
        ((1, 5, 2), []),  # of one Celery worker that was killed three times
        ((0, 5, 1), [(True, "lost writes rose from 0 to 5")]),
        ((0, 5, 0), [(False, "lost writes fell from 5 to 0")]),
        ((2, 80), [(True, "lost writes rose from 2 to 80")]),
    ],
)
def test_a_loss_that_differs_only_by_chance_is_no_change(experiment, losses, changes):
    for lost in losses:
        ran(experiment, 1, result=result(1, operations={"lost": lost}), verdict="violated")
    assert told() == changes


def slowed(by):
    found = result(0)
    return {**found, "users": {**found["users"], "usual_p50": 0.1, "slowdown": by}}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("before", "after", "text"),
    [
        (result(0), result(4), "recovery time rose to 4.00 s, with no outage before"),
        (result(2), result(None), "the service no longer recovers"),
        (result(2, 0.95), result(2, 0.6), "availability fell from 95.0% to 60.0%"),
        (slowed(None), slowed(7), "response time during the fault rose from 100 ms to 700 ms"),
        (result(4.9), result(5.1), "the run now fails, and passed before"),
        (
            result(1, operations={"lost": 0}),
            result(9, operations={"lost": 1169}),
            "lost writes rose from 0 to 1,169",
        ),
    ],
)
def test_the_change_names_the_figure_that_matters_most(experiment, before, after, text):
    ran(experiment, 0, result=before)
    ran(experiment, 0, result=after, verdict="violated")
    assert told() == [(True, text)]


@pytest.mark.parametrize("row", [{"verdict": "unknown"}, {"trigger": "search 1"}, {"archived": True}])
def test_a_run_that_does_not_count_hides_no_change(experiment, row):
    ran(experiment, 1, 9)
    ran(experiment, 1, **row)
    assert [worse for worse, _ in told()] == [True]


@pytest.mark.parametrize(
    ("edit", "took", "changes"),
    [
        ({"faults": [{"at": "0s", "for": "9s", "pause": {"nodes": ["one"]}}]}, 9, 0),
        ({"expect": {"recover_within": "500ms"}}, 1, 0),
        ({"expect": {"recover_within": "500ms"}}, 9, 1),
        ({"name": "renamed"}, 1, 1),
    ],
)
def test_an_edit_of_the_experiment_is_no_change_of_the_service(experiment, edit, took, changes):
    ran(experiment, 1)
    ExperimentVersion.objects.create(experiment=experiment, number=2, document=factories.document(**edit))
    ran(type(experiment).objects.get(), took, verdict="violated")
    assert len(told()) == changes


def test_a_change_of_an_earlier_period_is_not_told_again(experiment):
    ran(experiment, 1, 9, started_at=timezone.now() - 9 * DAY)
    ran(experiment, 9)
    assert week() == _changes.Changes([], compared=1, without_history=0, pending=0)


def test_archiving_and_a_new_analysis_compare_later_runs_again(experiment):
    first, _ = ran(experiment, 1), ran(experiment, 9)
    archive(Run.objects.filter(pk=first.pk))
    assert told() == []
    archive(Run.objects.filter(pk=first.pk), archived=False)
    assert told() != []
    Run.objects.filter(pk=first.pk).update(result=result(9))
    metrics.store(first, Result.from_dict(result(9, verdict="held", ending="finished")))
    assert told() == []


def test_runs_of_an_earlier_release_give_the_same_changes(experiment):
    ran(experiment, 1, 1.1, 9, 9.2)
    before = week()
    Figures.objects.update(comparison=None)
    assert before.changes
    assert week() == before


def test_another_team_sees_no_change(experiment):
    ran(experiment, 1, 9)
    with seeing(Sight(frozenset(), frozenset())):
        assert week() == _changes.Changes([], 0, 0, 0)


@pytest.mark.slow
def test_fewer_than_1_in_50_steady_experiments_is_called_worse_after_four_weeks():
    dice, target, now = Random(1), factories.target(), timezone.now()
    draws = [*RECOVERY_TIMES.values()] * 17
    for number, draw in enumerate(draws):
        version = factories.experiment(target, name=f"nightly {number}").current
        runs = Run.objects.bulk_create(
            Run(
                version=version,
                target=target,
                target_document={},
                started_at=now - days * DAY,
                result=result(
                    took := draw(dice), verdict="held" if took < 15 else "violated", ending="finished"
                ),
            )
            for days in range(28, 0, -1)
        )
        Figures.objects.bulk_create(
            Figures(run=run, **metrics.measured(run, Result.from_dict(run.result))) for run in runs
        )
    _changes.compare_pending()
    found = _changes.changes_between(now - 28 * DAY, now)
    assert found.compared == len(draws)
    assert sum(change.worse for change in found.changes) < len(draws) / 50
