"""The result in a terminal, and the estimate of the time left."""

from dataclasses import replace

import pytest

from engine.assessment import NotTested, Step, wording
from engine.assessment.commands import estimates
from engine.assessment.plan_parts import CHECK
from engine.assessment.reports import formats
from engine.assessment.result import Excerpt, Report
from tests.support.records.assessed import example_report

WEAK = example_report()
FRAMES = "".join(
    f'  File "/srv/shop/layer{i}.py", line {i}, in handle\n    return inner(request)\n' for i in range(9)
)
# Of real assessments: the planned and the measured seconds of each run. A repair has none in the plan.
COURSES = {
    "a sound service": [(20, 16), (21, 21), (48, 52), (18, 30), (18, 19)],
    "slow starts and long timeouts": [(20, 29), (21, 72), (48, 129), (18, 39), (18, 55)],
    "a worker that exits twice": [
        (26, 150),
        (0, 40),
        (21, 35),
        (29, 34),
        (48, 63),
        (48, 84),
        (0, 45),
        (18, 34),
    ],
    "a slow recovery from each fault": [(20, 20), (56, 347), (21, 39), (18, 45), (13, 60)],
    "three crashes": [(20, 97), (0, 32), (21, 21), (48, 138), (0, 28), (12, 78), (0, 31), (18, 23)],
}


def logged(at: str, error: str) -> Excerpt:
    return Excerpt(
        "log", "n1", 1.0, f"{at} ERROR\nTraceback (most recent call last):\n{FRAMES}{error}", "api"
    )


def test_a_result_without_defects_says_what_was_tested() -> None:
    assert formats.short_text(replace(WEAK, findings=())).startswith("Tested and not found")


def test_a_short_result_names_each_defect_and_explains_the_worst() -> None:
    lines = formats.short_text(WEAK).splitlines()
    assert len(lines) < 30 < len(formats.text(WEAK).splitlines())
    assert all(any(finding.text in line for line in lines) for finding in WEAK.defects)
    assert f"     Fix: {WEAK.defects[0].fix}" in lines
    assert f"--verify {WEAK.defects[0].key}" in "".join(lines)
    assert lines[-1] == formats.text(WEAK).splitlines()[-1]


def test_known_defects_leave_their_room_to_new_ones() -> None:
    *known, new = (replace(finding, location="shop/cart.py:7") for finding in WEAK.defects)
    said = formats.short_text(replace(WEAK, findings=(*(replace(f, new=False) for f in known), new)))
    assert (said.count("Fix: "), new.fix in said) == (1, True)
    assert said.count("shop/cart.py:7") == len(WEAK.defects)


@pytest.mark.parametrize(("fail_on", "is_explained"), [("findings", True), ("defects", False)])
def test_a_risk_is_explained_where_it_alone_fails_the_build(fail_on: str, is_explained: bool) -> None:
    said = formats.short_text(replace(WEAK, findings=tuple(WEAK.risks), fail_on=fail_on))
    assert (WEAK.risks[0].fix in said) == is_explained


@pytest.mark.parametrize(("complete", "shown"), [(True, 3), (False, 6)])
def test_an_incomplete_assessment_gives_each_reason(complete: bool, shown: int) -> None:
    gaps = tuple(NotTested("api", "db", "down", f"Reason {i}.") for i in range(6))
    said = formats.short_text(Report("api", not_tested=gaps, complete=complete))
    assert (said.count("Reason"), "3 more reasons" in said) == (shown, shown == 3)


def test_a_missing_location_is_explained_once_but_files_keep_it() -> None:
    found = replace(WEAK, findings=tuple(replace(f, missing="Log a traceback.") for f in WEAK.defects[:3]))
    for written in (formats.short_text, formats.text):
        assert written(found).count("Log a traceback.") == 1
        assert "No location for 1, 2 and 3: Log a traceback." in written(found)
    assert formats.junit(found).count("Log a traceback.") == 3


def test_nearly_equal_excerpts_are_shown_once_but_files_keep_them() -> None:
    evidence = (
        logged("12:00:01", "redis.ConnectionError: Error 104 while writing to socket"),
        logged("12:00:02", "redis.ConnectionError: Error while reading from cache:6379"),
        logged("12:00:03", "redis.TimeoutError: Timeout reading from socket"),
        Excerpt("log", "n1", 1.0, "Restoring 1 unacknowledged message", "api"),
        Excerpt("log", "n1", 1.0, "Task mail received", "api"),
    )
    assert wording.distinct_excerpts(evidence) == [evidence[0], *evidence[2:]]
    found = replace(WEAK, findings=(replace(WEAK.defects[0], evidence=evidence),))
    assert [
        written(found).count("redis.ConnectionError")
        for written in (formats.text, formats.junit, formats.markdown)
    ] == [1, 2, 2]


def run(planned: float, took: float, *, is_whole: bool = True) -> estimates.TimedRun:
    step = Step("key", "web", "db", {"f0": "down"} if planned else {}, {}, planned or 10.0)
    return estimates.TimedRun(step, took, is_whole)


@pytest.mark.parametrize("course", COURSES.values(), ids=COURSES)
def test_halfway_the_measured_pace_gives_the_time_left_within_a_factor_of_three(course) -> None:
    half = len(course) // 2
    planned, took = map(sum, zip(*course[half:], strict=True))
    assert took / 3 < estimates.seconds_left(planned, [run(*each) for each in course[:half]]) < 3 * took


def test_quick_runs_shorten_the_time_left_and_slow_ones_lengthen_it() -> None:
    quick, planned, slow = (estimates.seconds_left(600, [run(60, took)] * 9) for took in (30, 60, 120))
    assert (quick, planned, slow) == pytest.approx((330, 600, 1140))


def test_a_run_that_ended_early_and_a_repair_are_no_signs_of_speed() -> None:
    assert estimates.seconds_left(300, [run(60, 5, is_whole=False), run(0, 3)]) > 300


def test_a_wait_for_a_person_does_not_lengthen_the_time_left() -> None:
    check = estimates.TimedRun(replace(run(0, 0).step, key=CHECK), 20.0, is_whole=True)
    assert estimates.seconds_left(300, [run(60, 90), *[check] * 90]) == estimates.seconds_left(
        300, [run(60, 90), check]
    )


def test_the_plan_gives_one_time_within_its_limit() -> None:
    steps = [run(100, 0).step] * 4
    assert (estimates.describe_duration(steps), estimates.describe_duration(steps, 180)) == (
        "about 7 min",
        "about 3 min",
    )
    assert estimates.seconds_left(100, [run(60, 170)], time_limit=180) == 10
