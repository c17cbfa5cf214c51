"""Missing timeouts come first, spare the other silent faults, and are shown as one habit."""

import json
from dataclasses import replace

import pytest

from engine.assessment import Options, Step, Try
from engine.assessment.commands import changes
from engine.assessment.commands.new_findings import NewFindings
from engine.assessment.plan_parts import HELD_CALLS, Known
from engine.assessment.progress import course
from engine.assessment.reports import baseline, formats
from engine.assessment.reports.reporting import build_report
from engine.errors import BadInput
from engine.judge.result_parts.call_result import CallsOfJourney, CallsUnderFault
from engine.run.commands.assess_progress import print_start
from tests.support.records import assessed
from tests.support.records.applications import planned
from tests.support.records.assessed import BOTH, Taken, tried

HELD = ("payments", "recommendations", "db")
SILENT = ("half-open", "unreachable", "hanging")
GIVEN_UP = {"gave_up": 1, "gave_up_after": 2.0}
ENDLESS = {"waiting": 1, "waiting_for": 31.7, "waiting_journey": "order"}
DIED = {"died": 1, "died_after": 2.0}


def make_plan():
    faults = [{"for": "32s", "service": "api", "hang": {"to": name, "first_only": True}} for name in HELD]
    questions = {f"f{i}": "timeouts" for i in range(len(faults))}
    held = Step(HELD_CALLS, "shop", "shop", questions, {"faults": faults}, 10.0, callers=("api",))
    steps = (assessed.step("api", name, ["slow", *SILENT, "down"]) for name in HELD)
    return replace(assessed.shop_plan(), steps=(held, *steps), widest_first=True)


PLAN = make_plan()


def held_run(exits=(), stacks=(), **calls):
    """A call is given up, unless its dependency is named."""
    result = assessed.result(PLAN.step(HELD_CALLS), [Taken(32.0)] * len(HELD))
    measured = tuple(
        CallsUnderFault(
            f"f{i}",
            name,
            ports=(8000 + i,),
            journeys=tuple(CallsOfJourney(j, None, float(j in assessed.USERS[name])) for j in BOTH),
            **calls.get(name, GIVEN_UP),
        )
        for i, name in enumerate(HELD)
    )
    rows = {"exits": list(exits), "stacks": list(stacks), "logs": []}
    return Try(HELD_CALLS, "1", replace(result, calls=measured, measurements=rows))


def order_after(first, taken=None):
    tries = [first]
    while step := course.next_action(PLAN, tries).step:
        tries.append(tried(PLAN, step.key, taken or {}, str(len(tries) + 1)))
    return [one.step for one in tries[1:]], build_report(PLAN, tries)


def test_a_sound_application_gets_each_step_whole():
    assert course.next_action(PLAN, []).step.key == HELD_CALLS
    keys, found = order_after(held_run())
    assert keys == [f"api -> {name}" for name in HELD]
    assert (found.complete, found.defects) == (True, [])
    assert not {"timeouts", "hanging"} & {gap.question for gap in found.not_tested}


def test_after_a_missing_timeout_only_one_hang_of_the_caller_looks_for_a_cascade():
    keys, found = order_after(held_run(payments=ENDLESS, recommendations=ENDLESS, db=ENDLESS))
    assert keys == [
        "api -> payments#slow,hanging,down",
        "api -> recommendations#slow,down",
        "api -> db#slow,down",
    ]
    assert {(f.key, f.step) for f in found.defects} == {
        (f"no-timeout:api:{name}", f"api -> {name}#hanging") for name in HELD
    }
    assert [gap.question for gap in found.not_tested if gap.dependency == "db"] == list(SILENT)
    assert found.complete
    assert (found.cell("order", "api", "db").waited, found.cell("order", "api", "db").impact) == (
        31.7,
        "failed",
    )


def test_a_call_that_no_pass_waited_for_is_no_finding_and_its_hang_comes_first():
    first = held_run(db=ENDLESS | {"waiting_journey": ""})
    assert not build_report(PLAN, [first]).findings
    keys, found = order_after(first, {"api -> db#hanging": Taken(33.0, BOTH, waiting=32.8)})
    assert (keys[0], keys[-1]) == ("api -> db#hanging", "api -> db#slow,down")
    assert [finding.key for finding in found.defects] == ["no-timeout:api:db"]


def test_a_crash_is_blamed_on_a_call_only_if_no_other_was_open():
    crash = [{"service": "api", "node": "n1", "at": 80.0, "back_at": None, "status": 1, "how": "exited"}]
    assert [f.key for f in build_report(PLAN, [held_run(crash, db=DIED)]).findings] == ["crash:api:db"]
    assert not build_report(PLAN, [held_run(crash, db=DIED, payments=DIED)]).findings


def test_a_stack_is_quoted_only_for_the_dependency_on_whose_socket_it_waited():
    text = "Thread 1 (idle)\n    charge (/srv/pay.py:12)\n"
    row = {"service": "api", "node": "n1", "at": 9.0, "new": True, "count": 1, "total": 4, "text": text}
    stacks = [row | {"fault": fault, "peer": "127.0.0.1:8000"} for fault in ("f0", "f2")]
    found = {
        f.dependency: f
        for f in build_report(PLAN, [held_run((), stacks, payments=ENDLESS, db=ENDLESS)]).findings
    }
    assert ([each.text for each in found["payments"].evidence], found["db"].evidence) == ([text], ())
    assert found["db"].missing.startswith("Several calls of api waited at once")


def test_one_habit_is_one_finding_with_a_key_for_each_call():
    first = held_run(payments=ENDLESS, db=ENDLESS)
    found = build_report(PLAN, [first])
    assert found.headline.startswith("1 defect · ")
    for written in (formats.short_text(found), formats.text(found)):
        assert "  1. no-timeout (high): api → 2 dependencies" in written
        assert "  2. " not in written
        assert all(f"--verify no-timeout:api:{name}" in written for name in ("payments", "db"))
    assert formats.markdown(found).count("| `no-timeout` |") == 1
    assert NewFindings(PLAN).after([first]) == [
        "Found no-timeout (high): api waited more than 31 s for db. The same applies to payments."
    ]


@pytest.mark.slow
def test_outages_of_http_services_wait_for_a_health_check_only_until_one_has_missed_it():
    def waits(tries, name):
        plan = planned()
        step = plan.step(f"api -> {name}#down")
        adapted = course.blind_checks.drop_wait_for_detection(
            plan, step, [(step, one.result) for one in tries]
        )
        return "detected" in adapted.document["faults"][0]["until"]

    key = "api -> db#down"
    noticed, missed = (
        [tried(PLAN, key, {key: Taken(10.0, BOTH, blind=blind)}, "1")] for blind in (False, True)
    )
    assert (waits(noticed, "pay"), waits(missed, "pay")) == (True, False)
    assert (waits(missed, "db"), waits(missed, "ads")) == (True, True)  # a store, and an optional service


def test_calls_to_stores_are_held_only_with_restarts_and_no_selection_holds_others():
    def held(**options):
        steps = (step for step in planned(Options(**options)).steps if step.key == HELD_CALLS)
        return [fault["hang"]["to"] for step in steps for fault in step.document["faults"]]

    assert held() == ["pay", "ads", "model"]
    assert held(restart=True) == ["pay", "ads", "db", "queue", "model", "queue"]
    assert held(only=("api",)) == []


def test_changed_keeps_new_arrows_open_defects_and_timeouts_and_lists_the_rest():
    arrows = ("api -> db", "api -> queue", "mailer -> queue", "api -> ads", "ads -> model")
    known = Known(arrows, {"api -> db": ["order: INSERT INTO orders:"]}, ("api -> db#down",))
    plan = planned(Options(known=known))
    steps = {step.whole: step for step in plan.steps}
    assert steps["api -> pay"] == planned().step("api -> pay")
    assert (steps["api -> db"].asked, steps["api -> ads"].asked) == (("hanging", "down"), ("hanging",))
    assert "api -> ads#hanging" in plan.fallbacks
    assert "db" not in steps
    skipped = {
        fault["fail-call"]["to"]: fault["fail-call"]["skip"] for fault in steps["(calls)"].document["faults"]
    }
    assert (skipped["db"], skipped["pay"]) == (["order: INSERT INTO orders:"], [])
    left = {(gap.dependency, gap.question) for gap in plan.not_tested if gap.reason == changes.LEFT_OUT}
    assert {("db", "calls"), ("db", "restart"), ("ads", "down")} <= left


def test_a_baseline_says_what_is_known_or_is_refused():
    written = json.loads(formats.as_json(assessed.example_report()))
    known = changes.known_from(baseline.parse_baseline(json.dumps(written).encode()))
    assert "api -> db" in known.arrows
    assert {"api -> recommendations#hanging", "worker#node-killed"} <= {*known.open_steps}
    assert "db#node-killed" not in known.open_steps  # a risk
    with pytest.raises(BadInput, match="Use the whole --json file"):
        changes.known_from(baseline.parse_baseline(b'{"findings": []}'))


@pytest.mark.parametrize(("verbose", "number"), [(False, "[2/4]"), (True, "[4/4]")])
def test_steps_are_counted_as_they_begin_unless_the_plan_was_printed(capsys, verbose, number):
    print_start(PLAN, [held_run()], PLAN.steps[-1], "", verbose=verbose)
    assert capsys.readouterr().out.startswith(number)


def test_changed_lists_a_hang_as_skipped_only_if_it_did_not_run():
    plan = replace(PLAN, fallbacks=("api -> db#hanging", "api -> payments#hanging"))
    hang = tried(plan, "api -> db#hanging", {"api -> db#hanging": Taken(33.0, BOTH, waiting=32.8)}, "2")
    found = build_report(plan, [held_run(db=ENDLESS | {"waiting_journey": ""}), hang])
    assert [gap.dependency for gap in found.not_tested if gap.reason == changes.LEFT_OUT] == ["payments"]
