"""The result in a terminal, and the estimate of the time left."""

from dataclasses import replace

import pytest

from engine.assessment import NotTested, Step, _wording, formats
from engine.assessment._commands import estimates
from engine.assessment.plan_parts import CHECK
from engine.assessment.result import Excerpt, Report
from engine.journeys._passes import capacity_search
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
    assert _wording.distinct(evidence) == [evidence[0], *evidence[2:]]
    found = replace(WEAK, findings=(replace(WEAK.defects[0], evidence=evidence),))
    assert [
        written(found).count("redis.ConnectionError")
        for written in (formats.text, formats.junit, formats.markdown)
    ] == [1, 2, 2]


def run(planned: float, took: float) -> tuple[Step, float]:
    return Step("key", "web", "db", {"f0": "down"} if planned else {}, {}, planned or 10.0), took


@pytest.mark.parametrize("course", COURSES.values(), ids=COURSES)
def test_the_time_left_holds_before_each_run(course: list[tuple[float, float]]) -> None:
    for i in range(len(course)):
        planned, took = map(sum, zip(*course[i:], strict=True))
        left = estimates.left(planned, [run(*each) for each in course[:i]])
        assert 0.9 * left.least <= took <= left.most


def test_a_run_that_ended_early_and_a_repair_are_no_signs_of_speed() -> None:
    assert estimates.left(300, [run(60, 5), run(0, 3)]).likely > 300


def test_a_wait_for_a_person_does_not_lengthen_the_time_left() -> None:
    check = replace(run(0, 0)[0], key=CHECK), 20.0
    assert estimates.left(300, [run(60, 90), *[check] * 90]) == estimates.left(300, [run(60, 90), check])


def test_the_range_narrows_with_runs_that_keep_to_the_plan_and_ends_near_a_time_limit() -> None:
    assert str(estimates.left(600)) == "10 to 62 min"
    assert str(estimates.left(600, [run(60, 60)] * 10)) == "10 to 24 min"
    assert (str(estimates.left(150, time_limit=180)), str(estimates.left(13))) == (
        "2 to 6 min",
        "up to 3 min",
    )


def test_the_plan_says_how_long_a_sound_application_takes() -> None:
    steps = [run(planned, took)[0] for planned, took in COURSES["a sound service"]]
    assert estimates.in_words(steps) == "2 to 14 min"
    assert estimates.explanation(steps).startswith("Without defects, the assessment takes about 3 min.")


def test_a_capacity_above_the_rate_is_explained_by_the_reserve() -> None:
    assert (
        "at most 1.35 times per second. To catch up after a fault at a rate of 1/s, it must be able to complete 1.67/s"
        in capacity_search.shortfall(1.35, 1)
    )
