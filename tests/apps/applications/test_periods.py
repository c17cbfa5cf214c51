"""What was true of an application in a period."""

import re
from dataclasses import replace
from datetime import timedelta

import pytest
from django.db import connection
from django.test import Client
from django.test.utils import CaptureQueriesContext
from django.urls import reverse
from django.utils import timezone

from apps.accounts.models import Team
from apps.assessments.lists import editing, running
from apps.assessments.lists.period import figures_of
from apps.dashboard import tasks
from apps.experiments.models import Experiment
from apps.experiments.services import delete_experiment, save_experiment
from apps.monitors.models import Incident
from apps.reports import trials
from apps.runs import retention
from apps.runs.models import Run
from apps.runs.services import request_run
from apps.schedules import services as schedules
from apps.schedules.models import Freeze, Schedule
from apps.targets.hidden import as_team_of
from apps.targets.models import Target
from apps.targets.services import save_target
from engine.judge.result import Fault
from tests.apps.applications.conftest import FAILED, PASSED, perform
from tests.support.rows import factories
from tests.support.rows.clock import moved_clock
from tests.support.rows.stored_assessments import HARD, end
from tests.support.rows.stored_lists import fill_lists

DAY = timedelta(days=1)


@pytest.fixture
def clock(test_list):
    with moved_clock(timezone.now()) as moved:
        yield moved


def sale():
    return Experiment.objects.get(name="sale")


def edit(service, **changes):
    row = Target.objects.get(name=service)
    save_target(row.to_engine().to_dict() | changes, by="ada", instance=row)


def test_later_changes_leave_a_period_as_it_was(test_list, shop, clock):
    start = clock.now
    with clock.at(start + DAY):
        edit("shop", rto="30s")
    with clock.at(start + 2 * DAY):
        perform(running.start(test_list, by="ada", version="4.1"), experiments={"sale": FAILED})
    with clock.at(until := start + 3 * DAY):
        before = figures_of(shop, start, until)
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
        editing.remove_tests(test_list, test_list.tests.filter(dependency__name="cache"), "ada")
    assert figures_of(shop, start, until) == before
    with clock.at(start + 51 * DAY):
        Run.objects.all().delete()
        assert delete_experiment(sale()) == "sale deleted."
    after = figures_of(shop, start, until)
    assert [(run.run, run.requested_by, run.text) for run in after.runs] == [
        (run.run, "ada", run.text) for run in before.runs
    ]
    assert (after.tally, after.totals) == (before.tally, before.totals)
    today = figures_of(shop, start, clock.now + DAY)
    assert [(test.title, test.why_outdated) for test in today.tests] == [
        ("store is down", "The objectives have changed since")
    ]
    assert {test.title for test in today.former_tests} == {"cache is down", "sale"}


def test_the_overview_of_past_days_its_link_and_the_api_keep_their_figures(
    test_list, shop, clock, admin_client
):
    start = clock.now
    with clock.at(start + DAY):
        edit("shop", rto="30s")
        perform(running.start(test_list, by="ada"), HARD, experiments={"sale": FAILED})
        tasks.snapshot()
    days = f"from={start:%Y-%m-%d}&to={start + 2 * DAY:%Y-%m-%d}"

    def shown(query):
        found = admin_client.get(f"/api/v1/overview?{query}").json()
        (row,), figures = found["applications"], found["figures"]
        limits = [each["limit"] for each in found["objectives"]]
        return row["tests"]["failed"], figures["passed"], figures["open_defects"], limits, row["score"]

    *then, score = shown(days)
    assert (then, bool(score)) == ([2, 1, 1, ["30 s"]], True)
    with clock.at(start + 9 * DAY):
        edit("shop", rto="20s")
        perform(running.start(test_list, by="ada"))
        tasks.snapshot()
    *now, later_score = shown("")
    assert (now, later_score > score) == ([0, 3, 0, ["20 s"]], True)
    assert shown(days) == (*then, score)
    past = admin_client.get(f"/api/v1/overview?{days}").json()
    assert (past["figures"]["new_defects"], [change["kind"] for change in past["changes"]]) == (1, ["new"])
    link = admin_client.post(f"/api/v1/overview/shares?{days}", {"days": 7}, "application/json").json()
    for page in (admin_client.get(f"/?{days}"), Client().get(link["url"])):
        assert all(words in page.text for words in ("1 of 3", "30 s", "as at the period's end"))
    assert "Period not changed" in admin_client.get("/?from=2026-13-01").text
    for address in ("/api/v1/overview", reverse("overview_file", args=["pdf"])):
        assert admin_client.get(f"{address}?from=2026-03-02&to=2026-03-01").status_code == 400


def test_the_score_follows_the_state_of_a_test(test_list, shop):
    def score():
        db = Target.objects.get(name="db")
        return trials.scores([db])[db.pk]

    end(request_run(sale()), replace(PASSED, faults=(Fault("f0", "pause", "", (), "clean", "", 1.0),)))
    fresh = score()
    edit("shop", rto="30s")
    assert (fresh.ageing, score().ageing, score().total < fresh.total) == (False, True, True)


def test_another_team_is_nameless_in_the_figures_and_in_their_history(test_list, shop, clock):
    start, (blue, red) = clock.now, (Team.objects.create(name=name) for name in ("blue", "red"))
    Target.objects.update(team=blue)
    Target.objects.filter(name="db").update(team=red)
    with clock.at(start + DAY):
        edit("shop", rto="30s")
        end(request_run(sale(), by="rita"), FAILED)
        Incident.objects.create(target=sale().target, status="down", began_at=clock.now, seen_at=clock.now)
    with clock.at(start + 3 * DAY):
        edit("shop", rto="5s")
    for days in (2, 4):
        with as_team_of(Target.objects.get(name="shop")):
            figures = figures_of(Target.objects.get(name="shop"), start, start + days * DAY)
        assert (figures.tally.failed, figures.incidents, figures.runs[0].is_stored) == (1, (), False)
        assert not re.search(rf"\bdb\b|sale|rita|{FAILED.headline[:12]}", repr(figures))


def test_a_service_takes_the_headlines_and_people_of_its_runs_to_its_new_team(test_list, shop, clock):
    start = clock.now
    with clock.at(start + DAY):
        end(request_run(sale(), by="rita"), FAILED)
    for team, is_shown in ((None, True), (Team.objects.create(name="red"), False)):
        Target.objects.filter(name="db").update(team=team)
        with as_team_of(shop):
            (run,) = figures_of(shop, start, start + 2 * DAY).runs
        assert (bool(run.text), run.requested_by == "rita", run.is_stored) == (is_shown,) * 3


def test_skipped_runs_outlast_their_schedule(test_list, shop, clock):
    start = clock.now
    schedule = schedules.save_schedule({"experiment": sale(), "cron": "0 3 * * *"}, by="ada")
    with clock.at((start + DAY).replace(hour=2)):
        Freeze.objects.create(name="Sale", starts_at=start, ends_at=start + 3 * DAY)
        Schedule.objects.update(since=clock.now)
        schedules.tick(clock.now.replace(hour=3, minute=0))
    (skipped,) = figures_of(shop, start, start + 2 * DAY).not_covered.skipped
    assert (skipped.title, "Sale" in skipped.reason) == ("sale", True)
    schedules.delete_schedule(schedule)
    assert figures_of(shop, start, start + 2 * DAY).not_covered.skipped == (skipped,)


def test_data_of_an_earlier_release_gives_what_it_can(shop):
    experiment, now = factories.experiment(Target.objects.get(name="db"), name="sale"), timezone.now()
    result = {"operations": {"acknowledged": 9, "lost": 2}, "clean": True}
    row = {"state": "done", "verdict": "violated", "result": result, "requested_by": "ada"}
    kept, deleted = (
        factories.run(experiment, started_at=now - 9 * DAY, finished_at=now, **row) for _ in range(2)
    )
    fill_lists()
    assert (
        retention.due(retention.Rules(keep_last=0, keep_violated=False)) == []
    )  # until their details are copied
    numbers = [kept.pk, deleted.pk]
    deleted.delete()
    figures = figures_of(shop, now - 10 * DAY, now - 8 * DAY)
    assert [(run.run, run.requested_by, run.is_rolled_back, run.lost) for run in figures.runs] == [
        (numbers[0], "ada", True, 2),
        (numbers[1], None, None, 2),
    ]
    changes, people, loss = figures.not_covered.unknown
    assert "were not recorded" in changes
    assert people == "The requester, the approver and the rollback of 1 run are unknown."
    assert loss == "The data loss of 2 runs is known only as a count."


def test_the_number_of_queries_does_not_grow(test_list, shop):
    def queries():
        perform(running.start(test_list, by="ada"), HARD)
        with CaptureQueriesContext(connection) as captured:
            figures_of(shop, timezone.now() - DAY, timezone.now())
        return len(captured)

    few = queries()
    save_experiment(factories.document("cache", name="rush"), by="ada")
    assert queries() == few
