"""On a generated year, each figure of each period equals what the year's diary gives. `SEEDS=20` tries more years."""

import os
from datetime import timedelta
from random import Random

import pytest

from apps.assessments.lists.period import figures_of
from apps.runs.models import Run
from tests.apps.applications import from_diary
from tests.support.rows import year

pytestmark = pytest.mark.slow
SEEDS = range(int(os.environ.get("SEEDS", "1")))
PERIODS = 24


def minute(moment):
    return moment.replace(second=0, microsecond=0)


def describe_run(run):
    return {
        "number": run.run,
        "at": minute(run.at),
        "verdict": run.verdict,
        "version": run.version,
        "by": run.requested_by,
        "approver": run.approved_by,
        "is_scheduled": run.is_scheduled,
        "is_repeat": run.is_repeat,
        "is_clean": run.is_rolled_back,
        "figures": None if run.verdict == "unknown" else (run.recovery_time, run.lost, run.lost_for),
        "rto": (run.objectives.rto, run.meets_rto),
        "rpo": (run.objectives.rpo, run.meets_rpo),
    }


def describe_finding(found):
    fix = found.verified_at and (minute(found.verified_at), found.verified_in)
    return minute(found.found_at), found.found_in, found.state, found.times_back, fix


def describe(figures):
    """Returns the figures in the form that `from_diary` gives them."""
    totals = figures.totals
    return {
        "tests": {
            test.title: (test.state, test.run_count, len(test.failures), test.latest and test.latest.run)
            for test in figures.tests
        },
        "former_tests": sorted([run.run for run in test.runs] for test in figures.former_tests),
        "objectives": {each.key: (each.limit, each.state) for each in (figures.rto, figures.rpo)},
        "changes": [
            (minute(each.at), each.after.rto, each.after.rpo) for each in figures.changes_of_objectives
        ],
        "runs": list(map(describe_run, figures.runs)),
        "totals": (totals.runs, totals.passed, totals.failed, totals.scheduled, totals.repeats),
        "findings": sorted(map(describe_finding, figures.findings)),
        "incidents": [(each.began_at, each.duration, each.exceeds_rto) for each in figures.incidents],
        "never_run": sorted(test.title for test in figures.not_covered.never_run),
        "skipped": [each.at for each in figures.not_covered.skipped],
    }


@pytest.mark.parametrize("seed", SEEDS)
def test_each_figure_of_a_generated_year_equals_that_of_its_diary(shop, seed):
    diary, dice = year.generate(shop, seed).diary, Random(seed)
    assert Run.objects.count() < len(from_diary.notes(diary, "run")) / 2  # data retention has deleted most
    ends = [365, *dice.sample(range(2, 365), PERIODS)]
    for first, last in [(0, 365), *((dice.randrange(end), end) for end in ends)]:
        start, end = (year.START + timedelta(days=day) for day in (first, last))
        figures, expected = figures_of(shop, start, end), from_diary.figures(diary, start, end)
        found, reasons = describe(figures), [test.why_outdated for test in figures.tests]
        for part in expected:
            assert found[part] == expected[part], f"{part} from {start:%d %b} to {end:%d %b}, {reasons}"
