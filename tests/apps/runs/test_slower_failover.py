"""A failover that takes much longer is worse at once and everywhere. Its usual spread is no change."""

from random import Random

import pytest

from apps.notifications.models import Notice
from apps.reports.comparisons import trend
from apps.runs import _notices, changes
from apps.runs.models import Figures
from engine.judge.change_points import MIN_SECONDS, Sample, advance
from engine.judge.result import Fault
from engine.judge.result_parts.outage_result import OutageParts
from tests.apps.runs.test_changes import ran, result
from tests.apps.runs.test_slower_start import compared, experiment, overview, plain, webhook
from tests.support.records.steady_services import FAILOVER_TIMES

__all__ = ["experiment"]
pytestmark = pytest.mark.django_db
BUSY = "this host was overloaded (load 12 on 2 cores)"
SWITCHOVER = Fault("f0", "transfer-leader", "transfer leader from n1", ("n1",), "clean", "", 5.0)


def failed_over(experiment, routing, failover=1.5, *, lost=0, at_least=None, version="", **more):
    """`at_least` is the part of the recovery time that an overload can't explain."""
    verdict = "violated" if lost else "held"
    parts = OutageParts("f0", 5.0, failover, routing, 0.3)
    stored = result(parts.total, verdict=verdict, ending="finished", operations={"lost": lost})
    stored |= {"outage_parts": parts.to_dict(), "faults": [SWITCHOVER.to_dict()], **more}
    stored["recovery"]["time_to_recover_from_healed"] = 0.4 * routing
    if at_least is not None:
        stored["doubt"] = BUSY
        stored["recovery"] |= {"in_doubt": True, "at_least": at_least or None}
    run = ran(experiment, 0, result=stored, verdict=verdict, target_version=version)
    _notices.notify_of_end(run, stored)
    return run


@pytest.mark.parametrize("earlier", [[1.2], [0.4, 2.6, 1.2]])
def test_all_pages_name_the_seconds_and_the_part_at_the_first_run(experiment, admin_client, earlier):
    *_, before = (failed_over(experiment, routing) for routing in earlier)
    slow = failed_over(experiment, 13.2)
    text = "recovery time rose from 3.00 s to 15.0 s (routing rose from 1.20 s to 13.2 s)"
    assert (overview()[0], compared(before, slow)) == ([f"Worse: {text}"], f"Worse: {text}")
    assert webhook() == (True, text)
    for page in (f"/runs/{slow.pk}/report/", f"/experiments/{experiment.pk}/trend/"):
        assert text[1:] in plain(admin_client.get(page).text)
    page = plain(admin_client.get(f"/runs/compare/?runs={before.pk},{slow.pk}").text)
    assert page.index("Failover<") < page.index("Routing <span") < page.index("Application<")
    failed_over(experiment, 1.0)
    assert webhook() == (
        False,
        "recovery time fell from 15.0 s to 2.80 s (routing fell from 13.2 s to 1.00 s)",
    )


def test_no_part_is_named_if_none_makes_up_most_of_the_change(experiment):
    failed_over(experiment, 1.2), failed_over(experiment, 7.0, failover=7.3, outage_parts=None)
    assert webhook() == (True, "recovery time rose from 3.00 s to 14.6 s")


@pytest.mark.parametrize(
    ("doubt", "text"),
    [
        ({"doubt": BUSY}, "15.0 s (routing rose from 1.20 s to 13.2 s)"),
        (
            {"at_least": 12},
            "12.0 s or more (routing rose from 1.20 s to 13.2 s), even allowing for the overloaded host",
        ),
        ({"at_least": 3.2}, None),
        ({"at_least": 0}, None),
    ],
)
def test_a_busy_host_hides_only_what_it_can_explain(experiment, doubt, text):
    runs = failed_over(experiment, 1.2), failed_over(experiment, 13.2, **doubt)
    text = text and f"recovery time rose from 3.00 s to {text}"
    assert webhook() == (text and (True, text))
    assert compared(*runs) == (
        f"Worse: {text}" if text else f"Can't tell: run {runs[1].pk} has no reliable times"
    )


def test_a_time_in_doubt_makes_no_later_run_better_and_hides_no_regression(experiment, admin_client):
    failed_over(experiment, 20, at_least=2.5)
    for routing in (1.2, 1.4):
        failed_over(experiment, routing)
        assert webhook() is None
    failed_over(experiment, 13.2)
    assert webhook()[0]
    assert "≥ 2.50 s" in plain(admin_client.get(f"/experiments/{experiment.pk}/trend/").text)


@pytest.mark.parametrize(("lost", "is_worse"), [(1, False), (26, True)])
def test_the_last_write_may_or_may_not_be_lost(experiment, lost, is_worse):
    runs = failed_over(experiment, 1.2), failed_over(experiment, 1.2, lost=lost)
    assert bool(webhook()) is compared(*runs).startswith("Worse") is is_worse


@pytest.mark.parametrize(("versions", "named"), [(("15", "15"), ""), (("", "15"), ""), (("15", "16"), "16")])
def test_a_version_is_named_only_if_it_changed(experiment, versions, named):
    failed_over(experiment, 1.2, version=versions[0])
    slow = failed_over(experiment, 13.2, version=versions[1])
    assert changes.change_brought_by(slow).version == named
    assert ("with version" in Notice.objects.last().text) is bool(named)
    assert [mark.text for mark in trend.marks(trend.points(Figures.objects.all()))] == [named] * bool(named)


def is_ever_worse(values, floor):
    series, shift = [], None
    for run, value in enumerate(values):
        series.append(Sample(run, value, is_failover=True))
        if (shift := advance(shift, series, floor)) and shift.worse:
            return True
    return False


@pytest.mark.parametrize("name", [*FAILOVER_TIMES, "last write"])
def test_at_most_1_in_50_series_of_20_unchanged_failovers_is_ever_worse(name):
    dice, draw = Random(1), FAILOVER_TIMES.get(name, lambda dice: float(dice.random() < 0.3))
    floor = MIN_SECONDS if name in FAILOVER_TIMES else 0.1
    assert sum(is_ever_worse([draw(dice) for _ in range(20)], floor) for _ in range(200)) <= 4
