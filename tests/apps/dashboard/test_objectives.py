"""The objectives of an application: on the Overview, and as the limits of new experiments."""

import importlib
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from django.apps import apps
from django.db import connection
from django.template.loader import render_to_string

from apps.dashboard.overview import Overview
from apps.runs.models import Figures
from apps.targets.models import Target
from engine.experiment import objectives
from tests.apps.dashboard.test_overview import nothing_kept, shop, words
from tests.support.rows import factories

__all__ = ["nothing_kept", "shop"]
pytestmark = pytest.mark.django_db


def ran(service, day, took=None, lost=None, verdict="held", impact="down", **parts):
    recovery = {"broken": impact != "unaffected", "time_to_recover_from_injected": took, "availability": 0.5}
    operations = None if lost is None else {"acknowledged": 100, "lost": lost}
    experiment = factories.experiment(Target.objects.get(name=service), name=f"on day {day}", **parts)
    began = datetime(2026, 3, day, 12, tzinfo=UTC)
    result = {"recovery": recovery, "operations": operations}
    return factories.run(
        experiment, state="done", verdict=verdict, impact=impact, started_at=began, result=result
    )


def rows():
    return [
        (row.objective, row.limit, row.worst, row.is_met, row.at and row.at.day)
        for row in Overview().objectives
    ]


@pytest.mark.slow
def test_each_objective_stands_beside_the_worst_value_and_its_date(shop, admin_client):
    assert "Objectives" not in words(admin_client)
    Target.objects.filter(name="shop").update(rto=30)
    Target.objects.filter(name="db").update(rto=60, max_lost_writes=0)
    assert rows() == [
        ("Downtime", "30 s", "Not tested", None, None),
        ("Lost writes", "0", "Not tested", None, None),
    ]
    ran("cache", 1, impact="unaffected", lost=0)
    assert rows() == [("Downtime", "30 s", "No outage", True, 1), ("Lost writes", "0", "0 writes", True, 1)]
    ran("db", 2, took=41.0, lost=3, verdict="violated")
    ran("shop", 3, took=12.0)
    ran("shop", 4, took=99.0, lost=9, verdict="unknown")
    ran("shop", 5, took=75.0, expect={"alert_within": "60s"})
    ran("shop", 6, took=80.0, impact="slower")
    ran(factories.target("other").name, 7, took=500.0)
    assert rows() == [("Downtime", "30 s", "41.0 s", False, 2), ("Lost writes", "0", "3 writes", False, 2)]
    paper = render_to_string("dashboard/overview/paper.html", {"overview": Overview(), "paper": True})
    assert "2 Mar 2026" in paper
    assert "shop Downtime 30 s 41.0 s Exceeded 2 Mar 2026" in words(admin_client)
    assert admin_client.get("/api/v1/overview").json()["objectives"][0]["worst"] == "41.0 s"
    ran("shop", 8, verdict="violated")
    assert rows()[0] == ("Downtime", "30 s", "Not recovered", False, 8)


def test_the_migration_counts_the_lost_writes_of_stored_runs(shop):
    runs = [ran("db", 1, lost=3), ran("db", 2)]
    Figures.objects.update(lost_writes=None, evidence={"data": False})
    migration = importlib.import_module("apps.runs.migrations.0017_lost_writes")
    migration.count_lost_writes(apps, SimpleNamespace(connection=connection))
    assert [Figures.objects.get(run=run).lost_writes for run in runs] == [3, None]


def test_the_api_sets_keeps_and_removes_them(shop, admin_client):
    address = f"/api/v1/services/{shop.pk}"
    service = {
        "name": "shop",
        "kind": shop.kind,
        "nodes": [node.to_dict() for node in shop.to_engine().nodes],
    }

    def put(**given):
        answer = admin_client.put(address, service | given, "application/json").json()
        return answer.get("max_downtime", answer), answer.get("max_lost_writes")

    assert put(max_downtime="2m", max_lost_writes=0) == put() == (120, 0)
    for wrong, remedy in (
        ({"max_downtime": "30"}, "with its unit"),
        ({"max_lost_writes": -1}, "whole number"),
    ):
        assert remedy in str(put(**wrong))
    assert put(max_downtime=None) == (None, 0)


OPEN_OUTAGE = {"broken": True, "outages": [{"start": 3.0, "end": None, "duration": None, "uncertainty": 0.1}]}
PAUSE = {"id": "f1", "name": "pause", "line": "", "nodes": [], "state": "clean", "text": "", "injected_at": 3}


def stopped(experiment, ending="aborted", verdict="unknown", impact="down", **result):
    result = {"faults": [PAUSE], "duration": 9.0, "recovery": OPEN_OUTAGE, **result}
    began = datetime(2026, 3, 9, 12, tzinfo=UTC)
    return factories.run(
        experiment,
        state="done",
        ending=ending,
        verdict=verdict,
        impact=impact,
        started_at=began,
        result=result,
    )


@pytest.fixture
def met(shop):
    """The experiment whose only run has met both objectives."""
    Target.objects.filter(name="shop").update(rto=2, max_lost_writes=5)
    return ran("db", 1, impact="unaffected", lost=0).version.experiment


@pytest.mark.slow
@pytest.mark.parametrize("ending", ["aborted", "halted", "failed"])
def test_a_run_that_ended_early_gives_a_lower_bound(met, admin_client, ending):
    stopped(met, ending, operations={"acknowledged": 9, "lost": 2})
    assert [row[2:4] for row in rows()] == [("At least 6 s", False), ("At least 2 writes", None)]
    assert "At least 2 writes Inconclusive" in words(admin_client)
    Target.objects.filter(name="shop").update(rto=30)
    Figures.objects.update(certainty=None)  # as an earlier release stored them
    assert rows()[0][2:4] == ("At least 6 s", None)
    assert not Figures.objects.filter(certainty__isnull=True).exists()


@pytest.mark.slow
@pytest.mark.parametrize(
    "run",
    [
        {"impact": "unaffected", "recovery": {}},
        {"doubt": "this host was overloaded"},
        {"ending": "finished"},
        {"ending": "finished", "verdict": "held", "impact": "", "recovery": OPEN_OUTAGE | {"in_doubt": True}},
        {"ending": "finished", "verdict": "held", "recovery": {}, "unmeasured": [{"from": 3, "to": 9}]},
    ],
)
def test_a_run_that_may_have_missed_harm_leaves_the_objectives_open(met, run):
    stopped(met, operations={"acknowledged": 9, "lost": 0}, **run)
    assert [row[2:] for row in rows()] == [("Can't tell", None, 9)] * 2


def test_a_complete_repeat_replaces_an_aborted_run_only_if_that_saw_no_harm(met):
    calm = {"impact": "unaffected", "recovery": {}}
    stopped(met, **calm)
    stopped(met, "finished", "held", **calm)
    stopped(met, faults=[], **calm)  # it injected nothing
    assert rows()[0][2:4] == ("No outage", True)
    stopped(met, duration=4.0)
    stopped(met, "finished", "held", **calm)
    assert rows()[0][2:4] == ("At least 1 s", None)


def test_an_aborted_run_on_a_shared_store_counts_for_the_application_that_it_watched(met):
    blog = factories.target("blog")
    blog.depends_on.add(met.target)
    Target.objects.filter(name="blog").update(rto=2)
    stopped(met, services=[{"service": "shop"}])
    downtimes = {row.application: row.worst for row in Overview().objectives if row.objective == "Downtime"}
    assert downtimes == {"blog": "Not tested", "shop": "At least 6 s"}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("typed", "seconds"), [("4h", 14400), ("1m30s", 90), ("1 min 30 s", 90), ("3d", 259200)]
)
def test_long_and_mixed_downtimes_are_read_and_new_experiments_still_start(
    shop, admin_client, typed, seconds
):
    assert objectives.read({"max_downtime": typed}) == {"rto": seconds}
    Target.objects.filter(name="shop").update(rto=seconds)
    for action in ("kill", "alerts"):
        given = {"target": Target.objects.get(name="db").pk, "action": action, "schedule": "yes"}
        assert admin_client.post("/experiments/start/", given).status_code == 302


def journeys(**effect):
    counted = {"name": "stored", "times": "once", "verdict": "violated", "headline": "", "acknowledged": 400}
    figures = {"passes": 400, "good": 400, "availability": 1.0, "usual_p50": None, "usual_p99": None}
    return [{"name": "order", "service": "", "steps": [], **figures, "effects": [counted | effect]}]


@pytest.mark.parametrize(
    ("stalled", "row"),
    [(242, ("Can't tell", None)), (230, ("At least 12 writes", False)), (0, ("242 writes", False))],
)
def test_writes_that_may_still_be_queued_are_no_loss(met, stalled, row):
    stopped(
        met, "finished", "violated", "unaffected", recovery={}, journeys=journeys(lost=242, stalled=stalled)
    )
    assert rows()[1][2:4] == row

    Figures.objects.filter(verdict="violated").update(lost_writes=242)  # as an earlier release stored it
    migration = importlib.import_module("apps.runs.migrations.0021_later_looks")
    migration.forget_certainty(apps, SimpleNamespace(connection=connection))
    assert rows()[1][2:4] == rows()[1][2:4] == row


def test_late_work_counts_as_downtime(met):
    recovery = {"broken": True, "time_to_recover_from_injected": 47.0, "work": "late"}
    stopped(met, "finished", "held", "slower", recovery=recovery)
    assert rows()[0][2:4] == ("47.0 s", False)


def test_the_certain_part_of_an_outage_counts_on_an_overloaded_host(met):
    recovery = {"broken": True, "time_to_recover_from_injected": 50.0, "in_doubt": True, "at_least": 42.0}
    stopped(met, "finished", "violated", recovery=recovery, doubt="this host was overloaded")
    assert rows()[0][2:4] == ("At least 42 s", False)
