"""The words and colors of the matrix."""

import pytest

from engine.assessment import wording
from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.judge.result_parts.journey_result import Backlog
from tests.support.records.assessed import (
    BOTH,
    Taken,
    assessed,
    example_report,
    shop_plan,
    tried,
    with_effects,
)


def test_a_sound_application_has_no_red_cell_although_requests_fail() -> None:
    found = build_report(*assessed({}))
    assert {wording.cell_label(cell, found).tone for cell in found.matrix if cell.impact == "failed"} == {
        "neutral"
    }


@pytest.mark.parametrize(
    ("question", "taken", "label"),
    [
        ("hanging", Taken(failing=BOTH, timeout=2.02), ("Fails fast (2 s)", "neutral")),
        ("hanging", Taken(25, BOTH, timeout=20.1), ("Times out (20 s)", "neutral")),
        ("down", Taken(failing=BOTH), ("Fails as expected", "neutral")),
        ("down", Taken(failing=BOTH, calls=16), ("Retry storm (seen once)", "warn")),
    ],
)
def test_a_failure_without_a_defect_says_how_it_failed(question, taken, label) -> None:
    plan, key = shop_plan(), f"api -> db#{question}"
    found = build_report(plan, [tried(plan, key, {key: taken}, "1")])
    assert wording.cell_label(found.cell("order", "api", "db"), found) == label
    assert all(label[0] in written(found).replace("\\", "") for written in (formats.text, formats.markdown))


def test_a_journey_whose_work_arrived_late_is_not_unaffected() -> None:
    plan, key = shop_plan(), "api -> db#down"
    run = tried(plan, key, {key: Taken()}, "1")
    late = with_effects(run, backlog=Backlog(run.result.faults[0].id, start=5.0, end=40.0))
    assert [build_report(plan, [each]).cell("order", "api", "db").impact for each in (run, late)] == [
        "unaffected",
        "slower",
    ]


def test_each_defect_has_a_red_cell() -> None:
    found = example_report()
    red = [cell for cell in found.matrix if wording.cell_label(cell, found).tone == "bad"]
    assert {f.key for cell in red for f in wording.defects_of(cell, found)} == {f.key for f in found.defects}


def test_a_cell_repeats_the_figure_of_its_finding_and_the_recovery_time_of_its_run() -> None:
    plan, key = shop_plan(), "api -> payments"
    changes = {
        f"{key}#hanging": Taken(failing=["order"], timeout=2.0, duplicated={"charged": 16}),
        f"{key}#lost-response": Taken(duplicated={"charged": 13}),
    }
    run = tried(plan, key, changes, "1")
    found = build_report(plan, [run])
    cell = found.cell("order", "api", "payments")
    assert found.findings[0].text.startswith("13 orders were charged twice")
    assert found.findings[0].text.endswith("were lost. The same run had 16 more such cases at other times.")
    assert formats.cell_figures(cell)[:2] == ["16 duplicated (hanging)", "13 duplicated (lost response)"]
    (order,) = (journey for journey in run.result.journeys if journey.name == "order")
    assert cell.recovery_time == max(under.time_to_recover_from_injected or 0 for under in order.faults)
