"""What a recovery report says about given figures."""

from dataclasses import replace
from datetime import UTC, date, datetime, timedelta

import pytest

from apps.applications.recovery.content import chart, summary, tables, words
from apps.applications.recovery.drawing import draw_chart
from apps.assessments.lists.period import (
    ChangeOfObjectives,
    Figures,
    FiguresOfTest,
    NotCovered,
    RealIncident,
    RunOfTest,
    StateOfObjective,
    Totals,
)
from apps.assessments.lists.states import Tally
from apps.hours.periods import quarter_of
from engine.experiment.objectives import Objectives

QUARTER = quarter_of(date(2026, 10, 1))
LIMITS = Objectives(rto=30, rpo=10)
PASSED = RunOfTest(
    test=1, title="<b>db</b> crashes", run=1, is_stored=True, assessment=None, at=datetime(2026, 10, 5, 12, tzinfo=UTC),
    verdict="held", text="", version="", recovery_time=12.0, has_recovered=True, needed_rollback=False, lost=0,
    lost_for=0.0, written=500, objectives=LIMITS, meets_rto=True, meets_rpo=True, meets_max_lost_writes=None,
    requested_by="ada", approved_by="", is_scheduled=True, is_rolled_back=True, is_repeat=False, load=5.0,
)  # fmt: skip
SLOW = replace(PASSED, verdict="violated", recovery_time=45.0, meets_rto=False)
STUCK = replace(SLOW, recovery_time=None, has_recovered=False)
LOSING = replace(PASSED, verdict="violated", lost=100, lost_for=20.0, meets_rpo=False)
UNDECIDED = replace(PASSED, verdict="unknown", meets_rto=None, meets_rpo=None)


def weekly(*given, **changes):
    """Returns the figures of one test that ran each week, and has passed in the end."""
    runs = tuple(replace(run, run=i + 1, at=run.at + timedelta(weeks=i)) for i, run in enumerate(given))
    figures = Figures(
        entry=1, application="shop", environment="staging", start=QUARTER.start, end=QUARTER.end,
        tests=(FiguresOfTest(1, PASSED.title, "passed", "", runs[-1], runs),), former_tests=(), tally=Tally(1, 0, 0, 0),
        rto=StateOfObjective("rto", 30, "met", 12.0, met_in=(1,)), rpo=StateOfObjective("rpo", 10, "met", 0, met_in=(1,)),
        max_lost_writes=StateOfObjective("max_lost_writes", None, "not-set", 0), changes_of_objectives=(), runs=runs,
        totals=Totals(len(runs), 0, 0, 0, 0), findings=(), incidents=(),
        not_covered=NotCovered((), (), (), None, "staging", ()),
    )  # fmt: skip
    return replace(figures, **changes)


@pytest.mark.parametrize(
    ("run", "reason"),
    [
        (SLOW, "Recovery took 45.0 s (RTO 30 s)"),
        (STUCK, "Not recovered (RTO 30 s)"),
        (LOSING, "100 writes lost over 20.0 s (RPO 10 s)"),
        (replace(LOSING, lost_for=2.0, meets_rpo=True), "100 writes lost over 2.00 s (within the RPO 10 s)"),
        (replace(PASSED, verdict="violated", is_rolled_back=False), "Rollback not verified"),
    ],
)
def test_a_failure_is_named_with_the_objective_of_its_time(run, reason):
    assert words.why_failed(run).replace("\N{NO-BREAK SPACE}", " ") == reason


def test_a_test_that_passed_on_limits_of_its_own_has_not_met_the_objectives():
    assert summary.headline(weekly(PASSED)) == "shop met its objectives in its test"
    undecided = StateOfObjective("rto", 30, "open", 45.0, open_in=(1,))
    assert summary.headline(weekly(PASSED, rto=undecided)) == "shop passed its test"


def test_an_objective_that_no_test_measures_is_not_met_in_the_headline():
    unmeasured, unset = StateOfObjective("rpo", 10, "open"), StateOfObjective("rpo", None, "not-set")
    assert summary.headline(weekly(PASSED, rpo=unmeasured)) == "shop passed its test"
    assert summary.headline(weekly(PASSED, rpo=unset)) == "shop met its objectives in its test"


def test_an_open_objective_names_its_tests():
    undecided = StateOfObjective("rpo", 10, "open", 0, open_in=(1,))
    sentence = "The RPO stays open until it is met in “<b>db</b> crashes”."
    assert sentence in summary.describe_coverage_gaps(weekly(PASSED, rpo=undecided), QUARTER)
    assert sentence not in summary.describe_coverage_gaps(weekly(PASSED), QUARTER)


def test_a_real_incident_beyond_the_rto_stands_beside_a_met_objective():
    incident = RealIncident(1, "db", PASSED.at, None, 240.0, "errors", rto=30, exceeds_rto=True)
    recovery, *_ = summary.tiles(weekly(PASSED, incidents=(incident,)))
    assert (recovery.value, recovery.note.split(" · ")[-1]) == ("Met", "1 real incident lasted longer")


def test_runs_have_a_column_for_the_version_only_if_one_has_a_version():
    assert "Version" not in next(tables.run_rows(weekly(PASSED), QUARTER))
    rows = tables.run_rows(weekly(PASSED, replace(PASSED, version="2.4")), QUARTER)
    assert [row["Version"].text for row in rows] == ["–", "2.4"]


def test_failures_stay_visible_after_the_fix():
    figures = weekly(SLOW, UNDECIDED, STUCK, PASSED, LOSING, PASSED)
    rows = [[cell.text.split() for cell in row.values()] for row in tables.failure_rows(figures, QUARTER)]
    assert [(" ".join(row[1]), " ".join(row[3])) for row in rows] == [
        ("5 Oct to 19 Oct", "Passed again 26 Oct, run 4"),
        ("2 Nov", "Passed again 9 Nov, run 6"),
    ]
    (test,) = tables.rows_of_tests(figures, QUARTER)
    assert (test["Failed"].text, test["Recovery time"].note) == ("3", "at worst not recovered")
    recovery, loss, *_ = summary.tiles(figures)
    assert (recovery.value, recovery.note.split(" · ")[1]) == ("Met", "exceeded in 2 runs of the period")
    assert (loss.value, loss.note.split(" · ")[1]) == ("Met", "exceeded in 1 run of the period")


def test_the_chart_has_each_rto_for_its_time_and_keeps_titles_as_text():
    change = ChangeOfObjectives(QUARTER.start + timedelta(days=31), Objectives(rto=60), LIMITS)
    drawn = chart.build_chart(weekly(STUCK, UNDECIDED, PASSED, changes_of_objectives=(change,)), QUARTER)
    assert drawn["limits"] == [{"from": 0, "to": 31, "y": 60}, {"from": 31, "to": 92, "y": 30}]
    stuck, passed = drawn["series"][0]["points"]
    assert {"y": stuck["y"], "text": "Not recovered"} in drawn["y_ticks"]
    assert passed["y"] == 12
    assert "&lt;b&gt;db&lt;/b&gt; crashes" in draw_chart(drawn)
