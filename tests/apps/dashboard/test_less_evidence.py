"""Less evidence never improves a result: nothing passes, no finding closes, and no objective is met.

The runs are real: those of `bench.witness`, and assessments of weak applications. `SEEDS=200` tries more combinations.
"""

import json
import os
import shutil
import tarfile
from dataclasses import replace
from random import Random

import pytest
from django.utils import timezone

from apps.assessments.lists.models import ListedResult
from apps.assessments.lists.results import store_run
from apps.dashboard.overview import Overview
from apps.targets.models import Target
from engine import ROOT
from engine.assessment import Plan, Try
from engine.assessment.commands import verification
from engine.assessment.reports import baseline
from engine.assessment.reports.reporting import build_report
from engine.assessment.runs import RunRecord, findings_of, why_not_cleared
from engine.assessment.signs import reading
from engine.judge import judge
from engine.judge.recording import load
from tests.apps.dashboard.test_objectives import ran
from tests.apps.dashboard.test_overview import nothing_kept, shop
from tests.support.records.degraded import degraded
from tests.support.rows import factories
from tests.support.rows.stored_lists import fill_lists

__all__ = ["nothing_kept", "shop"]
pytestmark = pytest.mark.slow
SEEDS = range(int(os.environ.get("SEEDS", "8")))
ARCHIVES = ("judge/recorded/witness.tar.xz", "assessment/recorded/failing.tar.xz")
FAILING_RUNS = [  # with limits in place of the recorded ones
    ("gitea-kill-postgres", None),
    ("gitea-kill-postgres", {"availability": ">= 50%"}),
    ("pretix-kill-celery-worker", None),
    ("pretix-slow-nginx-to-pretix", None),
    ("voting-cut-nginx", {"impact": "unaffected"}),
    ("voting-cut-nginx", {"availability": ">= 70%"}),
    ("voting-cut-nginx", {"users_recover_within": "8s"}),
    ("voting-cut-vote-to-redis", None),
    ("voting-kill-db", None),
    ("voting-slow-vote", None),
]


@pytest.fixture(scope="module")
def recordings(tmp_path_factory):
    folder = tmp_path_factory.mktemp("recordings")
    for name in ARCHIVES:
        with tarfile.open(ROOT / "tests/engine" / name) as archive:
            archive.extraction_filter = lambda member, _: member  # early Python 3.11 has no filters
            archive.extractall(folder)
    return folder


def record_of(folder, result):
    run = load(folder)
    return RunRecord("1", result, run.experiment, [run.target, *run.watched], "7")


def objectives_after(experiment, result, is_met):
    columns = {"verdict": result.verdict.value, "ending": result.ending, "impact": result.impact}
    run = factories.run(
        experiment, state="done", result=result.to_dict(), started_at=timezone.now(), **columns
    )
    store_run(run.pk)
    names = {row.objective for row in Overview().objectives if row.is_met is is_met}
    ListedResult.objects.filter(run=run).delete()
    return names


@pytest.mark.django_db
@pytest.mark.parametrize(("scene", "limits"), FAILING_RUNS)
def test_a_failed_run_never_improves(scene, limits, recordings, shop, tmp_path):
    source = shutil.copytree(recordings / scene / "run", tmp_path / "whole")
    if limits:
        file = source / "experiment.json"
        file.write_text(json.dumps(json.loads(file.read_text()) | {"expect": limits}))
    whole = judge(source)
    findings = findings_of(record_of(source, whole))
    assert (whole.verdict, bool(findings)) == ("violated", True)
    Target.objects.filter(name="shop").update(rto=2, max_lost_writes=0)
    ran("cache", 1, impact="unaffected", lost=0)
    experiment = factories.experiment(shop)
    fill_lists()
    exceeded = objectives_after(experiment, whole, is_met=False)

    for seed in SEEDS:
        result, losses = degraded(source, tmp_path / str(seed), Random(f"{scene} {limits} {seed}"))
        assert result.verdict != "held", (seed, losses)
        later = record_of(source, result)
        assert [each.key for each in findings if not why_not_cleared(later, each)] == [], (seed, losses)
        assert objectives_after(experiment, result, is_met=True) & exceeded == set(), (seed, losses)


@pytest.mark.parametrize("name", ["two-journeys", "charged-no-order"])
def test_a_failed_assessment_never_improves(name, recordings, tmp_path):
    folder = recordings / name
    stored = json.loads((folder / "assessment.json").read_text())
    plan = Plan.from_dict(stored["plan"])
    tries = [Try(step, run, judge(folder / run)) for run, step in stored["steps"].items()]
    whole = build_report(plan, tries)
    assert (whole.verdict, whole.complete) == ("violated", True)

    for seed in SEEDS:
        dice, fewer, losses = Random(f"{name} {seed}"), [], []
        # One disturbance often lasts through the repeats of a fault, so the runs may share their dice.
        shared, may_abort = dice.choice([None, dice.random()]), dice.random() < 0.3
        for one in tries:
            own = Random(shared or dice.random())
            result, lost = degraded(
                folder / one.run, tmp_path / f"{seed}-{one.run}", own, may_abort=may_abort
            )
            fewer.append(replace(one, result=result))
            losses.append(lost)
        limited = replace(plan, time_limit=dice.choice([0.0, 0.0, 10.0]))
        for count in range(1, len(fewer) + 1):  # it may be stopped after any run
            later = build_report(limited, fewer[:count])
            assert later.verdict != "held", (seed, count, losses)
            assert baseline.compare_with_baseline(later, whole).fixed == (), (seed, count, losses)
            for finding in whole.findings:
                assert not reading.is_finding_fixed(finding, limited, fewer[:count]), (seed, count, losses)
                assert verification.conclude_verification(finding, later).verdict != "held", (
                    seed,
                    count,
                    losses,
                )
