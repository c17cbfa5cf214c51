"""The objectives of an application: on the Overview, and as the limits of new experiments."""

import importlib
from datetime import timedelta
from types import SimpleNamespace

import pytest
from django.apps import apps
from django.db import connection
from django.template.defaultfilters import date
from django.template.loader import render_to_string
from django.utils import timezone

from apps.assessments.lists import joining
from apps.assessments.lists.models import ListedResult
from apps.assessments.lists.results import store_run
from apps.dashboard.overview import Overview
from apps.runs.models import Figures
from apps.targets.models import Node, Target
from engine.experiment import objectives
from tests.apps.dashboard.test_overview import nothing_kept, shop, words
from tests.support.rows import factories
from tests.support.rows.stored_lists import fill_lists

__all__ = ["nothing_kept", "shop"]
pytestmark = pytest.mark.django_db


RTO, RPO, WRITES = "Recovery time (RTO)", "Data loss (RPO)", "Lost writes"


def ran(service, day, took=None, lost=None, verdict="held", impact="down", **parts):
    """Runs the service's experiment so many days after the Overview's month began."""
    recovery = {"broken": impact != "unaffected", "time_to_recover_from_injected": took, "availability": 0.5}
    operations = None if lost is None else {"acknowledged": 100, "lost": lost}
    target = Target.objects.get(name=service)
    experiment = target.experiments.first() or factories.experiment(target, name=f"of {service}", **parts)
    result = {"recovery": recovery, "operations": operations, "lost_for": lost and lost * 2.0}
    return stored(experiment, day, "finished", verdict, impact, result)


def stored(experiment, day, ending, verdict, impact, result):
    if not experiment.tests.exists():
        joining.catch_up()
    said = {"ending": ending, "verdict": verdict, "impact": impact}
    run = factories.run(experiment, state="done", started_at=date_of(day), result=result | said, **said)
    store_run(run.pk)
    return run


def date_of(day):
    return timezone.now() - timedelta(days=25 - day)


def rows():
    return {row.objective: (row.worst, row.is_met) for row in Overview().objectives}


@pytest.mark.slow
def test_an_objective_follows_the_latest_result_of_each_test(shop, admin_client):
    assert "Objectives" not in words(admin_client)
    Target.objects.filter(name="shop").update(rto=30, rpo=5)
    Target.objects.filter(name="db").update(rto=60, max_lost_writes=0)
    Node.objects.update(addressed_at=None)
    assert rows() == dict.fromkeys((RTO, RPO, WRITES), ("Not tested", None))
    ran("cache", 1, impact="unaffected", lost=0)
    assert [is_met for _, is_met in rows().values()] == [True] * 3
    ran("db", 2, took=41.0, lost=3, verdict="violated")
    ran("db", 3, took=99.0, lost=9, verdict="unknown")
    ran("shop", 4, took=75.0, expect={"alert_within": "60s"})
    ran(factories.target("other").name, 5, took=500.0)
    assert rows() == {RTO: ("41.0 s", False), RPO: ("6.00 s", False), WRITES: ("3 writes", False)}
    paper = render_to_string("dashboard/overview/paper.html", {"overview": Overview(), "paper": True})
    assert date(date_of(2), "j M Y") in paper
    assert "shop Recovery time (RTO) 30 s Exceeded 41.0 s" in words(admin_client)
    assert admin_client.get("/api/v1/overview").json()["objectives"][0]["worst"] == "41.0 s"
    page = words(admin_client, f"/applications/{shop.pk}/")
    assert "Recovery time (RTO 30 s) Exceeded" in page
    assert "Data loss (RPO 5 s, max lost writes 0) Exceeded 3 of 100 writes, over 6.00 s" in page
    found = admin_client.get(f"/api/v1/applications/{shop.pk}").json()["objectives"]
    assert [(each["limit"], each["state"]) for each in found] == [
        (30, "exceeded"),
        (5, "exceeded"),
        (0, "exceeded"),
    ]
    ran("db", 6, verdict="violated", lost=0)
    assert (rows()[RTO], rows()[WRITES]) == (("Not recovered", False), ("0 writes", None))
    ran("db", 7, took=12.0, lost=0)
    assert (rows()[RTO], rows()[WRITES]) == (("12.0 s", True), ("0 writes", True))
    assert "Recovery time (RTO 30 s) Met" in words(admin_client, f"/applications/{shop.pk}/")
    ran("db", 8, took=45.0, lost=0)  # within a limit of its own
    assert rows()[RTO] == ("45.0 s", None)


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
    return stored(experiment, 9, ending, verdict, impact, result)


@pytest.fixture
def met(shop):
    """The experiment whose only run has met both objectives."""
    Target.objects.filter(name="shop").update(rto=2, max_lost_writes=5)
    Node.objects.update(addressed_at=None)
    experiment = ran("db", 1, impact="unaffected", lost=0).version.experiment
    assert rows() == {RTO: ("No outage", True), WRITES: ("0 writes", True)}
    return experiment


def test_an_aborted_run_changes_no_objective(met):
    stopped(met, operations={"acknowledged": 9, "lost": 2})
    assert rows() == {RTO: ("No outage", True), WRITES: ("0 writes", True)}


@pytest.mark.slow
@pytest.mark.parametrize(
    "run",
    [
        {"impact": "", "recovery": OPEN_OUTAGE | {"in_doubt": True}},
        {"recovery": {"availability": 1.0}, "unmeasured": [{"from": 3, "to": 9}]},
    ],
)
def test_a_pass_that_may_have_missed_harm_leaves_the_objectives_open(met, run):
    stopped(met, "finished", "held", operations={"acknowledged": 9, "lost": 0}, **run)
    assert list(rows().values()) == [("Can't tell", None)] * 2


def test_the_recovery_of_a_process_does_not_meet_the_rto(met):
    recovery = {"broken": True, "time_to_recover_from_injected": 1.5, "availability": 0.9}
    stopped(met, "finished", "held", "", recovery=recovery, impact_basis="process checks")
    assert rows()[RTO] == ("Can't tell", None)


def test_a_recovery_that_needed_the_rollback_meets_no_objective(met):
    recovery = {"broken": True, "time_to_recover_from_injected": 1.5}
    stopped(met, "finished", "held", recovery=recovery, outage_ended_by="rollback")
    assert rows()[RTO] == ("1.50 s", None)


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
    ("stalled", "row"), [(242, ("Can't tell", None)), (230, ("12 writes", False)), (0, ("242 writes", False))]
)
def test_writes_that_may_still_be_queued_are_no_loss(met, stalled, row):
    stopped(
        met, "finished", "violated", "unaffected", recovery={}, journeys=journeys(lost=242, stalled=stalled)
    )
    assert rows()[WRITES] == row

    Figures.objects.filter(verdict="violated").update(lost_writes=242)  # as an earlier release stored it
    migration = importlib.import_module("apps.runs.migrations.0021_later_looks")
    migration.forget_certainty(apps, SimpleNamespace(connection=connection))
    fill_lists()
    assert ListedResult.objects.first().lost == (242 - stalled or None)


def test_late_work_counts_as_downtime(met):
    recovery = {"broken": True, "time_to_recover_from_injected": 47.0, "work": "late"}
    stopped(met, "finished", "violated", "slower", recovery=recovery)
    assert rows()[RTO] == ("47.0 s", False)


def test_the_certain_part_of_an_outage_counts_on_an_overloaded_host(met):
    recovery = {"broken": True, "time_to_recover_from_injected": 50.0, "in_doubt": True, "at_least": 42.0}
    doubt = "this host was overloaded"
    stopped(met, "finished", "violated", recovery=recovery, doubt=doubt, limits={"rto": 2})
    assert rows()[RTO] == ("42.0 s", False)
