"""A plan that is narrowed down to a list, its course, and the result of each test."""

from dataclasses import replace
from xml.etree import ElementTree as xml

import pytest

from engine.assessment import Try, wording
from engine.assessment.lists import results, selection
from engine.assessment.plan_parts import CHECK, DEFECTS, Place
from engine.assessment.progress import course
from engine.assessment.questions import REGISTRY
from engine.assessment.reports import baseline, formats
from engine.assessment.reports.reporting import add_verdict, build_report
from engine.experiment import Experiment
from engine.judge.result import Result
from engine.records.causes import aborts
from engine.records.verdict import Judgement, Verdict
from tests.engine.assessment.test_recorded import recording
from tests.support.records.assessed import BOTH, Taken, shop_plan, tried

DB_DOWN, CACHE_DOWN = Place("api", "db", "down"), Place("api", "cache", "down")
PASSED = Result(verdict=Verdict.HELD, ending="finished", headline="Recovered in 1 s")
FAILED = Result(verdict=Verdict.VIOLATED, ending="finished", headline="Recovery took 9 s")
BROKE_IT = replace(FAILED, evidence=(Judgement("recovery", Verdict.VIOLATED, ""),))
NOT_STARTED = Result(ending_reason="api is not in steady state", started=False)
SALE, NIGHT = "(experiment sale)", "(experiment night)"


def saved(name):
    faults = [{"for": "5s", "kill": {"nodes": "one"}}]
    document = {"name": name, "target": "api", "steady_state": [{"probe": "tcp"}], "faults": faults}
    return selection.experiment_step(Experiment.from_dict(document))


def listed(*places, experiments=("sale", "night")):
    return selection.narrow_plan(shop_plan(), places, [saved(name) for name in experiments])


def drive(plan, given=None, changes=None):
    """`given` has the results of each key in turn. Other experiments pass."""
    keys, tries, given = [], [], given or {}
    while (action := course.next_action(plan, tries)).step:
        key, run = action.step.key, str(len(tries) + 1)
        keys.append(f"wait {key}" if action.kind == course.WAIT else key)
        assert len(keys) < 20, keys
        if given.get(key):
            tries.append(Try(key, run, given[key].pop(0)))
        else:
            tries.append(
                Try(key, run, PASSED) if action.step.is_experiment else tried(plan, key, changes or {}, run)
            )
    return keys, build_report(plan, tries)


def verdicts(found):
    return {test.title: test.verdict.value for test in found.tests}


def test_a_list_runs_only_its_questions_and_then_its_experiments():
    keys, found = drive(listed(DB_DOWN, CACHE_DOWN))
    assert keys == ["api -> db#down", "api -> cache#down", SALE, NIGHT]
    assert verdicts(found) == dict.fromkeys(
        ["db is down for api", "cache is down for api", "sale", "night"], "held"
    )
    assert (found.verdict, found.headline) == (Verdict.HELD, "4 of 4 tests passed")


def test_each_question_has_a_title_in_words():
    patterns = [selection.title_pattern(Place("db", "db", name)) for name in REGISTRY.names()]
    assert [pattern for pattern in patterns if not pattern or pattern.startswith("{dependency}:")] == []


def test_a_recovery_time_that_is_in_doubt_is_not_given():
    measured = {"time_to_recover_from_injected": 11.0, "broken": True, "availability": 0.5}
    certain, doubted = (
        results.result_of_run("sale", "1", Result.from_dict({"verdict": "held", "recovery": measured | more}))
        for more in ({}, {"in_doubt": True})
    )
    assert (certain.recovery_time, doubted.recovery_time, doubted.has_recovered) == (11.0, None, True)


def test_a_failed_experiment_fails_the_list_and_is_not_repeated():
    keys, found = drive(listed(), {SALE: [FAILED]})
    assert keys == [SALE, NIGHT]
    assert (found.verdict, found.headline) == (Verdict.VIOLATED, "1 of 2 tests passed, 1 failed")
    assert drive(listed())[1].verdict is Verdict.HELD


def test_only_the_test_that_showed_a_finding_fails():
    changes = {"api -> cache#down": Taken(failing=BOTH)}
    _, found = drive(listed(DB_DOWN, CACHE_DOWN, experiments=()), changes=changes)
    db, cache = found.tests
    assert (db.verdict, cache.verdict) == (Verdict.HELD, Verdict.VIOLATED)
    assert (cache.text, cache.recovery_time) == (found.findings[0].text, 6.4)
    known = baseline.compare_with_baseline(found, found)
    assert (known.verdict, known.tests[1].verdict) == (Verdict.HELD, Verdict.HELD)


def test_a_test_that_cannot_run_keeps_the_list_from_passing():
    _, found = drive(
        listed(DB_DOWN, Place("payments", "payments", "node-killed"), Place("api", "gone", "slow"))
    )
    assert [(test.title, test.text) for test in found.tests if test.verdict is Verdict.UNKNOWN] == [
        ("A node of payments crashes", "payments has no driver Give its nodes a driver."),
        ("gone is slow for api", f"{selection.NOT_PLANNED} {selection.TAKE_OFF}"),
    ]
    assert (found.verdict, found.headline) == (Verdict.UNKNOWN, "3 of 5 tests passed, 2 without a result")


def test_no_experiment_begins_while_an_earlier_one_has_left_the_application_broken():
    keys, found = drive(listed(DB_DOWN), {SALE: [BROKE_IT], CHECK: [NOT_STARTED, NOT_STARTED]})
    assert keys == ["api -> db#down", SALE, CHECK, f"wait {CHECK}", f"wait {CHECK}", NIGHT]
    assert (verdicts(found)["db is down for api"], found.findings) == ("held", ())


@pytest.mark.parametrize(
    ("ending", "reason", "runs"),
    [
        ("failed", "worker stopped responding", 2),
        ("halted", "Halted by ada", 2),
        ("aborted", aborts.by_person("ada"), 2),
        ("aborted", aborts.by_condition("availability below 20%"), 1),
        ("finished", "", 1),
    ],
)
def test_an_experiment_is_repeated_only_if_it_was_interrupted(ending, reason, runs):
    keys, _ = drive(listed(), {SALE: [Result(ending=ending, ending_reason=reason)]})
    assert keys.count(SALE) == runs


def test_an_experiment_is_not_given_up_for_three_stops():
    keys, _ = drive(listed(), {SALE: [Result(ending="halted", ending_reason="Halted by ada")] * 3})
    assert keys.count(SALE) == 4


def test_an_experiment_that_never_starts_is_given_up():
    keys, found = drive(listed(), {SALE: [NOT_STARTED] * 5})
    assert keys == [SALE, CHECK, SALE, CHECK, NIGHT]
    assert verdicts(found) == {"sale": "unknown", "night": "held"}


@pytest.mark.parametrize(
    "name", ["breaker", "celery-stops", "gunicorn-kills-worker", "subscriber-resumes", "subscriber-stops"]
)
def test_each_recorded_finding_belongs_to_a_test(name):
    found = add_verdict(replace(build_report(*recording(name)), fail_on=DEFECTS))
    assert {key for test in found.tests for key in test.findings} == {each.key for each in found.findings}
    failed = [test for test in found.tests if test.verdict is Verdict.VIOLATED]
    assert bool(failed) == bool(found.defects)
    assert all(test.run and test.text for test in failed)


def test_the_junit_case_of_a_test_has_its_time_and_the_version():
    given = {SALE: [replace(PASSED, duration=12.5)], NIGHT: [replace(FAILED, duration=3.0)]}
    _, found = drive(listed(), given)
    suites = xml.fromstring(formats.junit(replace(found, target_version="1.4.2")))
    assert [part.get("time") for part in (suites, *suites.iter("testcase"))] == ["15.5", "12.5", "3"]
    assert suites.find("*/properties/property").attrib == {"name": "version", "value": "1.4.2"}
    assert all("Version: 1.4.2" in case[0].text for case in suites.iter("testcase"))


def test_the_exports_of_a_list_have_each_test_once():
    plan = listed(DB_DOWN, CACHE_DOWN, Place("api", "gone", "slow"), experiments=("sale", "a | b"))
    unclear = Result(ending="finished", headline="No data")
    changes = {"api -> cache#down": Taken(failing=BOTH)}
    _, found = drive(plan, {SALE: [unclear] * 3}, changes)
    suites = xml.fromstring(formats.junit(found))
    assert [(case.get("classname"), case.get("name"), case[0].tag) for case in suites.iter("testcase")] == [
        (wording.format_place("api", "db"), "db is down for api", "system-out"),
        (wording.format_place("api", "cache"), "cache is down for api", "failure"),
        ("experiments", "sale", "error"),
        ("experiments", "a | b", "system-out"),
        (wording.format_place("api", "gone"), "gone is slow for api", "skipped"),
    ]
    assert [suites.get(name) for name in ("tests", "failures", "errors", "skipped")] == ["5", "1", "1", "1"]
    assert found.findings[0].fix in suites.find("*/*/failure").text
    for write in (formats.text, formats.short_text):
        words = [line.split()[0] for line in write(found).splitlines()[:6]]
        assert words == ["Tests", "Passed", "Failed", "Inconclusive", "Passed", "Skipped"]
    lines = formats.markdown(found).splitlines()
    assert (lines[0], lines[4]) == ("## Tests of shop: Failed", "| Test | Result | Details | Run |")
    assert lines[9].startswith("| a \\| b | Passed |")
    assert "| Test |" not in formats.markdown(replace(found, is_list=False))
