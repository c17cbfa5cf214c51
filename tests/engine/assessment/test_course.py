"""What an assessment runs next, on built results."""

from collections.abc import Callable
from dataclasses import replace
from itertools import count

import pytest

from engine.assessment import NotTested, Plan, Step, Try
from engine.assessment.coverage.table import Table
from engine.assessment.plan_parts import CHECK
from engine.assessment.progress import course
from engine.assessment.progress.course_record import Record
from engine.assessment.progress.question_answers import reasons_unanswered
from engine.assessment.reports import baseline
from engine.assessment.reports.reporting import build_report
from engine.judge.result import FailedStart, Gap, Outage, Recovery, Result
from engine.records.verdict import Judgement, Verdict
from tests.support.records.assessed import BOTH, Changes, Taken, shop_plan, step, tried

DB, CACHE = "api -> db", "api -> cache"
RESTART = "(restart api)"
WORKS = Result(ending="finished")
REFUSED = Result(ending_reason="Journey order fails at POST /orders.", started=False)
STUCK = {f"{DB}#hanging": Taken(failing=BOTH, stuck=BOTH)}
Answer = Callable[[str, Result, int], Result]  # from the key, the usual result and the number of the run


def small_plan(*repairs: str) -> Plan:
    steps = (step("api", "db", ["slow", "hanging", "down"]), step("api", "cache", ["slow", "down"]))
    others = tuple(Step(key, "api", "api", {}, {}, 10.0) for key in (CHECK, *repairs))
    return replace(shop_plan(), steps=steps, repairs=others)


def driven(
    plan: Plan, changes: Changes | None = None, answer: Answer = lambda key, result, number: result
) -> tuple[list[str], list[Try]]:
    """The keys that ran, each after `wait` where the course waited, and the tries."""
    keys: list[str] = []
    tries: list[Try] = []
    for number in count():
        assert number < 40, keys
        if not (action := course.next_action(plan, tries)).step:
            break
        key = action.step.key
        result = tried(plan, key, changes or {}, "").result if action.step.questions else WORKS
        if any(not under.recovered for journey in result.journeys for under in journey.faults):
            result = replace(result, evidence=(Judgement("recovery", Verdict.VIOLATED, "Not recovered"),))
        keys.append(f"wait {key}" if action.kind == course.WAIT else key)
        tries.append(Try(key, str(number), answer(key, result, number)))
    return keys, tries


def not_tested(plan: Plan, tries: list[Try]) -> list[NotTested]:
    return list(Table(course.open_rows(plan, Record(plan, tries), proven=(), breaking=())).not_tested)


def left_out(plan: Plan, tries: list[Try]) -> dict[str, str]:
    return {f"{one.dependency} {one.question}": one.reason for one in not_tested(plan, tries)}


def test_a_sound_application_needs_one_run_for_each_step() -> None:
    keys, tries = driven(small_plan())
    assert keys == [DB, CACHE]
    assert not left_out(small_plan(), tries)
    assert course.progress(small_plan(), tries[:1]) == {DB: "done", CACHE: "open"}


def test_a_surprising_result_is_run_again_alone() -> None:
    keys, _ = driven(small_plan(), {f"{CACHE}#down": Taken(failing=BOTH)})
    assert keys == [DB, CACHE, f"{CACHE}#down"]


def test_a_refused_fault_on_nodes_has_not_broken_the_application() -> None:
    steps = tuple(replace(one, service=one.dependency) for one in small_plan().steps)
    plan = replace(small_plan(), steps=steps)
    results = ((CHECK, WORKS), (DB, REFUSED), (CHECK, REFUSED))
    tries = [Try(key, str(number), result) for number, (key, result) in enumerate(results)]
    assert not [reason for reason in left_out(plan, tries).values() if "after a fault" in reason]


def test_no_fault_follows_while_the_application_is_broken() -> None:
    keys, tries = driven(small_plan(), STUCK, failing(1, 2))
    assert keys == [DB, CHECK, *[f"wait {CHECK}"] * 2, CACHE]
    waiting = course.next_action(small_plan(), tries[:2])
    assert waiting.text == f"The application does not work after “{DB}”. Restart api."
    assert waiting.services == ("api",)
    assert not_tested(small_plan(), tries[:2])[-1].remedy.startswith("Restart api and resume")
    assert left_out(small_plan(), tries) == {"db down": "The application stays broken after a fault of db."}


def test_a_dependency_that_did_not_come_back_is_named_and_not_its_caller() -> None:
    def dead(key: str, result: Result, number: int) -> Result:
        faults = tuple(replace(one, state="unverified", text="db1 does not run") for one in result.faults)
        return REFUSED if number else replace(result, faults=faults)

    killed = replace(step("api", "db", ["node-killed"]), service="db", callers=("api",))
    plan = replace(small_plan(RESTART), steps=(killed,))
    waiting = course.next_action(plan, driven(plan, answer=dead)[1])
    assert waiting.text.endswith(": db1 does not run. Restart db.")
    assert waiting.services == ("db",)


def failing(*numbers: int) -> Answer:
    return lambda key, result, number: REFUSED if number in numbers else result


def test_a_restart_that_is_allowed_comes_once_and_only_if_needed() -> None:
    plan, restarted = small_plan(RESTART), [DB, CHECK, RESTART, CHECK]
    assert driven(plan, STUCK)[0] == [DB, CHECK, f"{DB}#down", CACHE, f"{DB}#hanging", CHECK], (
        "it healed by itself"
    )
    assert driven(plan, STUCK, failing(1))[0] == [*restarted, CACHE]
    assert driven(plan, STUCK, failing(1, 3))[0] == [*restarted, f"wait {CHECK}", CACHE]


def test_after_a_failed_start_no_step_and_no_restart_ends_that_service_again() -> None:
    failed = FailedStart("api", "api1", "chaosboard could not bring api1 back after its exit.")

    def answer(key: str, result: Result, number: int) -> Result:
        if key == RESTART:
            return replace(REFUSED, failed_starts=(failed,))
        return REFUSED if number in (1, 3, 6) else result

    plan = small_plan(RESTART)
    nodes = step("api", "api", ["node-killed", "frozen-node"])
    faults = [{"kill": {}, "for": "1s"}, {"pause": {}, "for": "1s"}]
    nodes = replace(nodes, document={**nodes.document, "faults": faults})
    plan = replace(plan, steps=(*plan.steps, nodes), restarts=True)
    keys, tries = driven(plan, STUCK | {f"{CACHE}#down": Taken(failing=BOTH, stuck=BOTH)}, answer)
    assert keys[:9] == [
        *(DB, CHECK, RESTART, CHECK, f"wait {CHECK}"),
        *(CACHE, CHECK, f"wait {CHECK}", "api#frozen-node"),
    ]
    assert not [key for key in keys[9:] if key in (RESTART, "api") or "node-killed" in key]
    assert course.next_action(plan, tries[:7]).text.endswith(f"{failed.text} Restart api.")
    assert (
        left_out(plan, tries)["api node-killed"]
        == f"{failed.text} The assessment will not kill or stop any more nodes of api."
    )


def with_restarts(*questions: str) -> Plan:
    plan = replace(small_plan(RESTART), restarts=True)
    return replace(plan, steps=(step("api", "db", questions), step("db", "db", ["restart", "node-killed"])))


def test_after_a_restart_that_mends_it_each_question_is_asked_that_can_show_something_else() -> None:
    plan = with_restarts("down", "hanging", "idle-reset")
    crash = Taken(failing=BOTH, stuck=BOTH, exits=[{"status": 1}])
    changes = {f"{DB}#down": crash, f"{DB}#hanging": Taken(33.0, BOTH, waiting=32.8)}
    keys, tries = driven(plan, changes)
    assert keys == [DB, RESTART, CHECK, f"{DB}#hanging", "db#node-killed"]
    assert set(left_out(plan, tries)) == {"db idle-reset", "db restart"}
    found = build_report(plan, tries)
    assert ([each.kind for each in found.defects], found.complete) == (["crash", "no-timeout"], True)


def test_the_fault_that_broke_it_is_not_repeated_and_spares_no_other_kind() -> None:
    plan = with_restarts("hanging", "down", "idle-reset")
    keys, tries = driven(plan, STUCK, failing(1))
    assert keys == [DB, CHECK, RESTART, CHECK, f"{DB}#down,idle-reset", "db"]
    assert not left_out(plan, tries)


def test_a_restart_that_does_not_help_ends_the_faults_and_is_not_advised() -> None:
    plan = with_restarts("hanging", "down")
    keys, tries = driven(plan, STUCK, failing(1, 3))
    assert keys == [DB, CHECK, RESTART, CHECK, f"wait {CHECK}"]
    assert not_tested(plan, tries[:4])[0].remedy == "Restart api and resume the assessment."


@pytest.mark.parametrize("callers", [("shop", "api", "worker"), ("shop", "api")])
@pytest.mark.parametrize("is_exit_seen", [True, False])
def test_the_service_that_is_down_is_restarted_first(callers: tuple[str, ...], is_exit_seen: bool) -> None:
    def without_worker(key: str, result: Result, number: int) -> Result:
        gone = Recovery("worker", "worker", outages=(Outage(4.0, None, None, 0.2),))
        return REFUSED if number else replace(result, probes=(*result.probes, *[gone] * (not is_exit_seen)))

    restarts = [Step(f"(restart {name})", name, name, {}, {}, 10.0) for name in ("shop", "api", "worker")]
    steps = (replace(step("api", "db", ["down"]), callers=callers),)
    plan = replace(small_plan(), steps=steps, repairs=(*small_plan().repairs, *restarts))
    taken = Taken(failing=BOTH, stuck=BOTH, exits=[{"service": "worker", "status": 1}] * is_exit_seen)
    keys, tries = driven(plan, {DB: taken}, without_worker)
    assert [key for key in keys[1:] if key != CHECK] == ["(restart worker)", "(restart shop)", RESTART]
    assert course.next_action(plan, tries).services == ("worker", "shop", "api")


def test_an_assessment_does_not_wait_when_nothing_is_left() -> None:
    plan = replace(small_plan(), steps=small_plan().steps[:1])
    keys, tries = driven(plan, STUCK, failing(1))
    assert keys == [DB, CHECK]
    assert course.next_action(plan, tries).services == ("api",)


def test_a_fault_is_repeated_if_a_journey_was_failing_before_it() -> None:
    def failed_early(key: str, result: Result, number: int) -> Result:
        outage = Outage(0.0, result.faults[0].injected_at + 1, 4.0, 0.2)
        early = Recovery("shop", "order", journey=True, outages=(outage,))
        return result if number else replace(result, probes=(early,))

    assert driven(small_plan(), answer=failed_early)[0] == [DB, f"{DB}#slow", CACHE]


def test_a_break_after_a_stall_is_not_blamed_on_the_dependency() -> None:
    def stall_once(key: str, result: Result, number: int) -> Result:
        if key == CHECK:
            return REFUSED if number in (1, 4) else result
        back = result.faults[-1].healed_at or 0.0
        return result if number else replace(result, unmeasured=(Gap(back, back + 2),))

    keys = [key for key in driven(small_plan(), STUCK, stall_once)[0] if CHECK not in key]
    assert keys == [DB, f"{DB}#hanging,down", CACHE]


def test_a_stalled_fault_is_repeated_three_times_at_most() -> None:
    def stall_last(key: str, result: Result, number: int) -> Result:
        last = result.faults[-1].injected_at
        return replace(result, unmeasured=(Gap(last, last + 2),)) if key.startswith(DB) else result

    keys, tries = driven(small_plan(), answer=stall_last)
    assert keys == [DB, f"{DB}#down", f"{DB}#down", CACHE]
    assert left_out(small_plan(), tries) == {"db down": "This machine stalled for 2.00 s of the fault."}
    assert build_report(small_plan(), tries).verdict is Verdict.UNKNOWN


def test_a_fault_that_a_stall_cut_short_or_left_without_calls_is_repeated() -> None:
    plan = replace(small_plan(), steps=(small_plan().step(f"{CACHE}#down"),))
    for why, gaps in (("ended after 3.00 s of 10 s", ()), ("hit 0 connections", (Gap(0.0, 9.0),))):
        spoiled = tried(plan, f"{CACHE}#down", {f"{CACHE}#down": Taken(untested=why)}, "1")
        spoiled = replace(spoiled, result=replace(spoiled.result, unmeasured=gaps))
        assert course.next_action(plan, [spoiled]).step == plan.steps[0]


def test_a_fault_without_effect_is_repeated_only_where_another_one_had_one() -> None:
    idle = Taken(untested="hit 0 connections")
    keys, tries = driven(small_plan(), dict.fromkeys([f"{DB}#down", f"{CACHE}#slow", f"{CACHE}#down"], idle))
    assert keys == [DB, f"{DB}#down", CACHE]
    assert not_tested(small_plan(), tries)[-1].remedy == "Add a journey that uses cache."


@pytest.mark.parametrize(
    ("stored", "is_repeated", "remedy"),
    [
        ({"untested": "in other words", "untested_cause": "cut short"}, True, ""),
        (
            {"untested": "ended after hours", "untested_cause": "no hits"},
            False,
            "Add a journey that uses cache.",
        ),
        ({"untested": "in other words", "untested_cause": "unread"}, False, ""),
        ({"untested": "n1: not measured after 1.00 s of 10 s"}, True, ""),  # as releases have stored it
        ({"untested": "hit 0 requests"}, False, "Add a journey that uses cache."),
    ],
)
def test_the_cause_of_an_untested_fault_decides_and_its_words_only_without_one(
    stored: dict[str, str], is_repeated: bool, remedy: str
) -> None:
    plan = replace(small_plan(), steps=(small_plan().step(f"{CACHE}#down"),))
    one = tried(plan, f"{CACHE}#down", {}, "1")
    result = one.result.to_dict()
    del result["faults"][0]["untested_cause"]
    result["faults"][0] |= stored
    tries = [replace(one, result=Result.from_dict(result))]
    assert (course.next_action(plan, tries).step == plan.steps[0]) is is_repeated
    if not is_repeated:
        assert not_tested(plan, tries)[-1].remedy == remedy


def test_only_a_question_whose_fault_hits_nothing_may_stay_without_an_answer() -> None:
    plan = small_plan()
    _, tries = driven(plan, {f"{DB}#down": Taken(untested="hit 0 connections")})
    assert build_report(plan, tries).verdict is Verdict.HELD
    assert (
        build_report(plan, [tried(plan, key, {}, key) for key in (DB, f"{CACHE}#slow")]).verdict
        is Verdict.UNKNOWN
    )


def test_an_assessment_that_can_reach_no_dependency_does_not_pass() -> None:
    alone = replace(small_plan(), entry="api", steps=(step("api", "api", ["node-killed"]),))
    unable = replace(alone, not_tested=(NotTested("api", "db", "down", "db has no driver."),))
    assert [build_report(plan, driven(plan)[1]).verdict for plan in (alone, unable)] == ["held", "unknown"]


def test_a_baseline_excuses_the_steps_that_its_finding_keeps_from_running() -> None:
    plan = small_plan(RESTART)
    plan = replace(plan, steps=(*plan.steps, step("db", "db", ["restart"])))
    keys, tries = driven(plan, STUCK, failing(1))
    found = build_report(plan, tries)
    assert "db" not in keys
    assert (found.verdict, baseline.compare_with_baseline(found, found).verdict) == ("violated", "held")


def test_a_check_that_begins_well_and_ends_broken_is_not_repeated_without_a_wait() -> None:
    _, (broken, check, *_) = driven(small_plan(), STUCK)
    relapse = replace(check, result=replace(WORKS, evidence=broken.result.evidence))
    assert course.next_action(small_plan(), [broken, relapse]).kind == course.WAIT


def test_a_fault_that_keeps_its_step_from_starting_is_found_and_left_out() -> None:
    keys, tries = driven(small_plan(), answer=lambda key, r, n: REFUSED if key in (DB, f"{DB}#slow") else r)
    asked = [key for key in keys if key != CHECK]
    assert asked == [DB, DB, f"{DB}#slow", f"{DB}#hanging", f"{DB}#down", CACHE]
    assert left_out(small_plan(), tries) == {"db slow": REFUSED.ending_reason}


def test_an_application_that_never_worked_gets_no_fault() -> None:
    keys, tries = driven(small_plan(RESTART), answer=lambda *_: REFUSED)
    assert keys == [DB, CHECK, CHECK]
    assert course.next_action(small_plan(), tries).text.endswith(REFUSED.ending_reason)


def test_a_stopped_run_is_made_again_and_an_unknown_one_ignored() -> None:
    keys, tries = driven(small_plan(), answer=lambda key, r, n: replace(r, ending="aborted") if n < 4 else r)
    assert keys == [*[DB] * 5, CACHE]
    assert course.next_action(small_plan(), [*tries, Try("gone", "9", REFUSED)]).kind == course.DONE


def test_a_failed_rollback_ends_the_assessment() -> None:
    def stuck(key: str, result: Result, number: int) -> Result:
        return replace(result, faults=(replace(result.faults[0], state="stuck"),))

    keys, tries = driven(small_plan(), answer=stuck)
    assert keys == [DB]
    assert course.next_action(small_plan(), tries).text.startswith("Rollback failed")


def test_an_assessment_whose_last_rollback_failed_does_not_pass() -> None:
    def stuck(key: str, result: Result, number: int) -> Result:
        *others, last = result.faults
        return replace(result, faults=(*others, replace(last, state="stuck"))) if key == CACHE else result

    assert build_report(small_plan(), driven(small_plan(), answer=stuck)[1]).verdict is Verdict.UNKNOWN


def test_requests_that_an_overloaded_host_has_spoiled_were_still_sent():
    plan, key = shop_plan(), "api -> db#slow"
    result = tried(plan, key, {}, "1").result
    journeys = tuple(replace(j, faults=(replace(j.faults[0], impact="untested"),)) for j in result.journeys)
    spoiled = replace(result, journeys=journeys, doubt="this host was overloaded")
    assert reasons_unanswered(plan.step(key), spoiled) == {
        "slow": "Can't tell what the fault did: this host was overloaded."
    }
