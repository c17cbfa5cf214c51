"""The Overview, Compare and the webhook say the same of a slower start, and only what the runs can tell."""

import pytest

from apps.dashboard.overview.content import Overview
from apps.notifications.models import Notice, Route
from apps.reports.comparisons import comparison_page
from apps.runs import _notices, changes
from engine.judge.result_parts.journey_result import JourneyResult
from tests.apps.runs.test_changes import ran, result
from tests.support.rows import factories

pytestmark = pytest.mark.django_db


@pytest.fixture
def experiment(settings, tmp_path):
    settings.CHAOSBOARD_STATE, settings.REDIS_URL = tmp_path, ""
    Route.objects.create(name="webhook", events=["run_failed", "run_passed"])
    return factories.experiment(name="Kill vote")


def killed(experiment, total, after_rollback, verdict="violated", **more):
    stored = result(total, verdict=verdict, ending="finished", **more)
    stored["recovery"]["time_to_recover_from_healed"] = after_rollback
    run = ran(experiment, 0, result=stored, verdict=verdict)
    _notices.notify_of_end(run, stored)
    return run


def plain(text):
    return text.replace("\xa0", " ")


def overview():
    page = Overview()
    return [plain(f"{row.label}: {row.text}") for row in page.changes.rows], plain(page.comparison)


def compared(*runs):
    return plain(comparison_page.context(list(runs))["pairs"][0]["verdict"])


def webhook():
    change = Notice.objects.last().about["change"]
    return change and (change["worse"], plain(change["text"]))


def test_one_slower_run_is_too_few_and_the_second_is_worse_everywhere(experiment):
    first, second = killed(experiment, 24.2, 7.3), killed(experiment, 37.0, 17.7)
    undecided = "Too few runs to tell: 7.30 s, then 17.7 s (recovery after rollback"
    assert overview() == ([], f"Compared 1 experiment with earlier runs. {undecided} in Kill vote).")
    assert (compared(first, second), webhook()) == (f"{undecided})", None)
    assert undecided in plain(Notice.objects.last().text)

    third = killed(experiment, 38.3, 16.3)
    rose = "recovery after rollback rose from 7.30 s to"
    assert overview() == ([f"Worse: {rose} 17.0 s"], "Compared 1 experiment with earlier runs.")
    assert webhook() == (True, f"{rose} 17.0 s")
    assert compared(first, second) == f"Worse: {rose} 17.7 s"
    assert compared(third, first) == "Better: recovery after rollback fell from 16.3 s to 7.30 s"
    assert compared(second, third) == "No significant change"


@pytest.mark.slow
@pytest.mark.parametrize("usual", [0.5, 3, 14, 30])
def test_a_start_that_is_10_s_slower_is_worse_by_its_second_run(experiment, usual):
    for took in (usual, usual + 10.4, usual + 9.8):
        killed(experiment, 10 + took, 0.1, outage_ended_by="start", service_recovery_time=took)
    assert overview()[0][0].startswith("Worse: recovery after the restart rose")
    assert sum(bool(notice.about["change"]) for notice in Notice.objects.all()) == 1


def test_the_time_for_which_chaosboard_kept_it_down_is_no_change(experiment):
    runs = [killed(experiment, kept_down + 2, 2) for kept_down in (10, 28, 29, 28)]
    assert overview() == ([], "Compared 1 experiment with earlier runs, and found none worse.")
    assert compared(runs[0], runs[-1]) == "No significant change"


def test_a_failover_that_stops_working_is_worse_although_the_restart_is_fast(experiment):
    killed(experiment, 2, 0), killed(experiment, 10.5, 0.5)
    assert webhook() == (True, "recovery time rose from 2.00 s to 10.5 s")


@pytest.mark.parametrize(("doubt", "is_worse"), [("", True), ("the host was overloaded", False)])
def test_times_in_doubt_are_no_evidence(experiment, doubt, is_worse):
    runs = killed(experiment, 12, 2), killed(experiment, None, None, doubt=doubt)
    assert bool(webhook()) is is_worse
    assert compared(*runs).startswith("Worse" if is_worse else "Can't tell")


def test_compare_judges_no_inconclusive_run(experiment):
    first, second = killed(experiment, 12, 2), killed(experiment, 50, 40, "unknown")
    assert compared(first, second) == f"Can't tell: run {second.pk} is inconclusive"


def test_an_erratic_service_is_worse_nowhere(experiment, admin_client):
    times = (2, 8, 3, 9, 2, 7, 3, 8)
    runs = [
        killed(experiment, 10 + took, took, "violated" if took > 5 else "held") for took in (8, 2, *times)
    ]
    assert (webhook(), overview()[1]) == (
        None,
        "Compared 1 experiment with earlier runs, and found none worse.",
    )
    page = admin_client.get(f"/runs/compare/?runs={runs[-2].pk},{runs[-1].pk}").text
    assert "No lasting change: 3.00 s, then 8.00 s" in plain(page)
    assert "Worse" not in page


def test_records_that_a_journey_now_loses_are_worse(experiment):
    for lost in (0, 40):
        effect = {"name": "stored", "acknowledged": 125, "found": 125 - lost, "lost": lost}
        effect |= {"times": 1, "verdict": "violated", "headline": ""}
        journey = JourneyResult("vote", "", (), 125, 125, 1.0, None, None).to_dict() | {"effects": [effect]}
        run = ran(experiment, 0, result=result(12, journeys=[journey]))
    assert changes.change_brought_by(run).text == "lost or repeated records rose from 0 to 40"
