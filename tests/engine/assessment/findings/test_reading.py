"""Findings from built results: each weakness under its kind, and nothing for what only looks like one."""

from dataclasses import replace

import pytest

from engine.assessment import plan_parts as asks
from engine.assessment.plan_parts import Plan, Try
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import Report
from engine.assessment.signs import reading
from engine.judge.result import Gap, Outage
from engine.judge.result_parts.journey_result import EffectResult
from engine.records.verdict import Verdict
from tests.support.records.assessed import (
    BOTH,
    Changes,
    Taken,
    assessed,
    example_report,
    result,
    shop_plan,
    step,
    tried,
)

BROWSE, ORDER = ["browse"], ["order"]
STORM = Taken(calls=16, backs_off=False)
HANG = "api -> recommendations#hanging"


def keys(found: Report) -> list[str]:
    """Without the single point that the sound shop has, too."""
    return [finding.key for finding in found.findings if finding.key != "single-point:db"]


def gaps(found: Report) -> list[str]:
    return [gap.reason for gap in found.not_tested if gap.service != "payments"]


def test_the_sound_shop_has_only_its_single_point() -> None:
    found = build_report(*assessed({}))
    assert [f.text for f in found.findings] == [
        "Killing the only node of db stopped all journeys for 9.40 s."
    ]
    assert (found.complete, found.unconfirmed, gaps(found)) == (True, (), [])


def test_the_weak_shop_has_one_finding_for_each_cause_and_the_most_harmful_first() -> None:
    found = example_report()
    assert [(f.kind, f.service, f.dependency, f.journey) for f in found.findings] == [
        ("duplicate-effect", "api", "payments", "order"),
        ("lost-writes", "queue", "queue", "order"),
        ("lost-effect", "worker", "worker", "order"),
        ("no-reconnect", "api", "db", "browse"),
        ("hard-dependency", "api", "recommendations", "browse"),
        ("no-timeout", "api", "recommendations", "browse"),
        ("retry-storm", "api", "recommendations", "browse"),
        ("single-point", "db", "db", "browse"),
        ("blind-health-check", "api", "payments", "order"),
    ]
    assert {finding.affected for finding in found.findings} == {"shop"}
    assert all(shop_plan().step(f.step).questions == {"f0": f.question} for f in found.findings)
    assert Report.from_dict(found.to_dict()) == found


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "key", "sentence"),
    [
        pytest.param(
            {HANG: Taken(12, BROWSE, timeout=10.0)},
            "hard-dependency:api:recommendations",
            "60 of 60 requests of journey browse failed while recommendations hung, although",
            id="a finite timeout that users don't wait for",
        ),
        pytest.param(
            {"api -> recommendations#down": STORM, HANG: Taken(failing=BROWSE, timeout=0.4, calls=16)},
            "retry-storm:api:recommendations",
            "api made 16 calls instead of 1 for each request of journey browse while recommendations was down, without",
            id="retries that outlast the user's patience",
        ),
        pytest.param(
            {"api -> cache#down": Taken(failing=BOTH, blind=True), "cache": Taken(failing=BOTH, blind=True)},
            "hard-dependency:api:cache",
            "60 of 60 requests of journeys browse and order failed while cache was down",
            id="an optional node is no single point, and no concern of the health page",
        ),
        pytest.param(
            {"worker": Taken(lost={"mailed": 1}), "worker -> queue#lost-response": Taken(lost={"mailed": 4})},
            "lost-effect:worker:in-crash",
            "1 of 60 orders was never mailed when a node of worker was killed",
            id="one job that is taken too early",
        ),
        pytest.param(
            {"worker -> db#down": Taken(lost={"mailed": 45})},
            "no-reconnect:worker:db",
            "45 of 60 orders were never mailed: worker did no work after db was back.",
            id="a worker that never reconnects",
        ),
        pytest.param(
            {"api": Taken(30, BOTH, share=1 / 3)},
            "single-point:api",
            "Killing one node of api failed 100 of 300 requests of journeys browse and order, with no failover in 30.0 s.",
            id="a balancer without checks",
        ),
        pytest.param(
            {"db": Taken(failing=BOTH, stuck=ORDER)},
            "no-reconnect:api:db",
            "Journey order still failed 1 min after db was back.",
            id="the caller is blamed for a restart",
        ),
        pytest.param(
            {"worker -> queue#down": Taken(calls=400, backs_off=False)},
            "retry-storm:worker:queue",
            "worker made 2,000 calls a second while queue was down",
            id="a worker's busy loop",
        ),
    ],
)
def test_one_cause_gives_one_finding(changes: Changes, key: str, sentence: str) -> None:
    found = build_report(*assessed(changes))
    assert keys(found) == [key]
    assert next(f.text for f in found.findings if f.key == key).startswith(sentence)


@pytest.mark.slow
@pytest.mark.parametrize(
    "changes",
    [
        pytest.param({"api -> cache#down": Taken(10, BOTH, until=2)}, id="a breaker opens"),
        pytest.param({"api -> cache#down": Taken(10, BOTH, share=0.04)}, id="two pooled connections fail"),
        pytest.param({"api -> db#hanging": Taken(27, BOTH, timeout=25.0)}, id="a long timeout"),
        pytest.param({"api -> db#down": Taken(failing=BOTH, calls=5, backs_off=True)}, id="polite retries"),
        pytest.param(
            {"api -> db#down": Taken(failing=BOTH, calls=4, backs_off=False)}, id="a few quick ones"
        ),
        pytest.param({"worker -> db#down": Taken(calls=12, backs_off=False)}, id="each waiting job retries"),
        pytest.param({"queue": Taken(20, ORDER, until=17.5)}, id="a slow failover"),
        pytest.param({"queue": Taken(7.6, ORDER, until=5.1)}, id="a quick one"),
        pytest.param({"api -> db#down": Taken(1.5, BOTH, blind=True)}, id="too short for a health page"),
    ],
)
def test_what_only_looks_like_a_weakness_is_no_finding(changes: Changes) -> None:
    found = build_report(*assessed(changes))
    assert (keys(found), found.unconfirmed, gaps(found)) == ([], (), [])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({HANG: Taken(10, waiting=9.8)}, "Timeout: the fault ended after a wait of 9.80 s"),
        ({HANG: Taken(33, slower=BROWSE, waiting=32.8)}, "Timeout: calls to recommendations stayed open"),
        (
            {"api -> db#hanging": Taken(33, BOTH, timeout=2.0, waiting=32.8, users_wait=False)},
            "Timeout: calls to db stayed open, but users waited at most 2.00 s",
        ),
        ({"api -> payments#lost-response": Taken(2)}, "Duplicates: the fault hit 10 of the 20 requests"),
        ({"api -> db#lost-response": Taken(6)}, "Duplicates: the fault hit 30 of the 50 requests"),
        ({"queue": Taken(5, ORDER)}, "Journeys failed until the node was back after 5.00 s"),
        ({"api -> cache#down": Taken(failing=BOTH, untested="hit 0 calls")}, "The fault had no effect"),
    ],
)
def test_what_could_not_be_measured_is_not_tested(changes: Changes, reason: str) -> None:
    found = build_report(*assessed(changes))
    (gap,) = gaps(found)
    assert keys(found) == []
    assert gap.startswith(reason)


def test_without_journeys_no_wait_of_users_is_claimed() -> None:
    plan, tries = assessed({"api -> db#hanging": Taken(33, waiting=32.8)})
    checked = [replace(each, result=replace(each.result, journeys=())) for each in tries]
    reasons = gaps(build_report(replace(plan, journeys=()), checked))
    assert "Timeout: calls to db stayed open. Add a journey that shows whether users wait for them" in str(
        reasons
    )


def lost(plan: Plan) -> Try:
    return tried(plan, "worker", {"worker": Taken(lost={"mailed": 2})}, "1")


def test_a_run_proves_nothing_if_it_ended_early_stalled_or_began_broken() -> None:
    plan = shop_plan()
    whole = lost(plan).result
    broken = tuple(replace(probe, outages=(Outage(0.5, 4.0, 3.5, 0.2),)) for probe in whole.probes)
    assert [finding.kind for finding in reading.findings_of_try(plan, lost(plan))] == ["lost-effect"]
    for spoiled in (
        replace(whole, ending="aborted"),
        replace(whole, unmeasured=(Gap(3.0, 8.0),)),
        replace(whole, probes=broken),
        replace(whole, faults=(replace(whole.faults[0], effect=""),)),
    ):
        found = build_report(plan, [Try("worker", "1", spoiled)])
        assert (found.findings, found.verdict) == ((), "unknown")
        assert ("worker", asks.NODE_KILLED) in [(gap.service, gap.question) for gap in found.not_tested]


def test_a_clean_repeat_does_not_pass_after_a_stalled_run_has_lost_data() -> None:
    plan = replace(shop_plan(), steps=(shop_plan().step("worker"),))
    clean = tried(plan, "worker", {}, "2")

    def after_stalled(first: Try):
        return build_report(
            plan, [Try("worker", "1", replace(first.result, unmeasured=(Gap(3.0, 8.0),))), clean]
        )

    assert after_stalled(clean).verdict == "held"
    doubtful = after_stalled(lost(plan))
    assert doubtful.verdict == "unknown"
    assert any("A run lost data" in gap.reason for gap in doubtful.not_tested)


def test_a_fault_after_one_without_a_recovery_is_not_blamed() -> None:
    plan, both = shop_plan(), Taken(failing=BOTH, stuck=BOTH)
    part = plan.step("api -> cache#hanging,down")
    found = reading.findings_of_try(plan, Try(part.key, "1", result(part, [both, both])))
    assert {finding.question for finding in found} == {asks.HANGING}


def test_an_application_that_recovers_when_the_load_stops_does_reconnect() -> None:
    plan, key = shop_plan(), "api -> db#hanging"
    check = plan.step(asks.CHECK)
    clogged = tried(plan, key, {key: Taken(failing=BOTH, stuck=BOTH, timeout=5.0, waiting=4.0)}, "1")

    def kinds_after(*, works: bool) -> list[str]:
        checked = Try(check.key, "2", replace(result(check, []), started=works))
        found = build_report(plan, [clogged, checked, replace(clogged, run="3"), checked])
        return [finding.kind for finding in found.findings]

    assert (kinds_after(works=True), kinds_after(works=False)) == (["metastable"], ["no-reconnect"])


@pytest.mark.parametrize(
    ("shown", "doubted", "found", "passed"),
    [
        ("x", True, False, False),
        ("xx", False, True, False),
        ("x.", True, False, False),
        ("x..", False, False, True),
        ("x.x", False, True, False),
        ("xx.", False, True, True),
    ],
)
def test_two_runs_decide_on_a_surprise(shown: str, *, doubted: bool, found: bool, passed: bool) -> None:
    plan, key = shop_plan(), "api -> cache#down"
    tries = [tried(plan, key, {key: STORM} if sign == "x" else {}, str(i)) for i, sign in enumerate(shown)]
    (finding,) = reading.findings_of_try(plan, tries[0])
    assert reading.steps_to_confirm(plan, tries) == [key] * doubted
    assert bool(build_report(plan, tries).findings) is found
    assert reading.is_finding_fixed(finding, plan, tries) is passed


def test_a_finding_does_not_pass_by_a_run_that_could_not_show_it() -> None:
    plan = shop_plan()
    (finding,) = reading.findings_of_try(
        plan, tried(plan, HANG, {HANG: Taken(33, BROWSE, waiting=32.8)}, "1")
    )
    assert reading.is_finding_fixed(finding, plan, [tried(plan, HANG, {}, "2")])
    assert not reading.is_finding_fixed(
        finding, plan, [tried(plan, HANG, {HANG: Taken(9, waiting=8.8)}, "2")]
    )
    assert not reading.is_finding_fixed(finding, plan, [tried(plan, "api -> cache", {}, "2")])


def test_a_duplicate_passes_only_where_its_effect_was_counted_in_enough_passes() -> None:
    plan, key = shop_plan(), "api -> payments#lost-response"
    (finding,) = reading.findings_of_try(plan, tried(plan, key, {key: Taken(duplicated={"charged": 3})}, "1"))
    again = tried(plan, key, {}, "2")
    browse, order = again.result.journeys
    stored, charged, _ = order.effects

    def passes_with(*effects: EffectResult) -> bool:
        changed = replace(again.result, journeys=(browse, replace(order, effects=effects)))
        return reading.is_finding_fixed(finding, plan, [replace(again, result=changed)])

    assert passes_with(charged)
    assert not passes_with(stored)
    assert not passes_with(stored, replace(charged, times="at-least-once", duplicated=None))
    assert not reading.is_finding_fixed(finding, plan, [tried(plan, key, {key: Taken(1)}, "2")])


@pytest.mark.parametrize(("limit", "lasted", "passed"), [(2, 2, False), (8, 3, True), (12, 12, True)])
def test_a_fault_that_a_guard_rail_cuts_off_closes_nothing(limit: int, lasted: int, *, passed: bool) -> None:
    def plan_with(seconds: int) -> Plan:
        hang = shop_plan().step(HANG)
        faults = [{**hang.document["faults"][0], "for": f"{seconds}s", "until": "3 timeouts"}]
        return replace(shop_plan(), steps=(replace(hang, document={"faults": faults}),))

    whole, cut = plan_with(33), plan_with(limit)
    (finding,) = reading.findings_of_try(
        whole, tried(whole, HANG, {HANG: Taken(12, BROWSE, timeout=10.0)}, "1")
    )
    assert reading.is_finding_fixed(finding, cut, [tried(cut, HANG, {HANG: Taken(lasted)}, "2")]) is passed


def test_a_fault_behind_an_optional_call_is_blamed_on_that_call() -> None:
    plan = shop_plan()
    services = [
        replace(s, depends_on=("models",)) if s.name == "recommendations" else s for s in plan.services
    ]
    services.append(replace(services[3], name="models"))
    kill = step("models", "models", [asks.NODE_KILLED])
    plan = replace(plan, services=tuple(services), steps=(kill,))
    (finding,) = reading.findings_of_try(plan, Try(kill.key, "1", result(kill, [Taken(failing=BROWSE)])))
    assert (finding.key, finding.step) == ("hard-dependency:api:recommendations", "models")


def test_without_a_view_of_the_calls_only_a_pass_that_waited_throughout_shows_no_timeout() -> None:
    pause = replace(step("db", "db", [asks.HANGING]), key="all -> db")
    plan = replace(shop_plan(), steps=(pause,))

    def signs(longest: float) -> list[str]:
        hung = result(pause, [Taken(33, BOTH, waiting=longest)])
        return [finding.key for finding in reading.findings_of_try(plan, Try(pause.key, "1", hung))]

    assert (signs(32.8), signs(30.5)) == (["no-timeout:api:db"], [])


def test_without_journeys_the_health_check_stands_in() -> None:
    plan, tries = assessed({})
    found = build_report(
        replace(plan, journeys=()), [replace(t, result=replace(t.result, journeys=())) for t in tries]
    )
    assert [f.text for f in found.findings] == [
        "Killing the only node of db stopped the health check of shop for 9.40 s."
    ]
    cell = found.cell("health check", "api", "db")
    assert cell
    assert (cell.impact, cell.timeout) == ("failed", 2.02)
    assert "optional" not in {arrow.measured for arrow in found.arrows}


def test_the_matrix_has_the_worst_impact_and_the_figures_of_each_call() -> None:
    found = build_report(
        *assessed({"api -> recommendations#down": STORM, "api -> cache#down": Taken(failing=ORDER)})
    )
    assert {
        (cell.journey, cell.dependency): (cell.impact, cell.timeout, cell.calls, cell.recovery)
        for cell in found.matrix
        if cell.service == "api"
    } == {
        ("browse", "db"): ("failed", 2.02, 1, 0.3),
        ("browse", "cache"): ("slower", 0.251, 1, None),
        ("browse", "queue"): ("unaffected", None, 0, None),
        ("browse", "payments"): ("unaffected", None, 0, None),
        ("browse", "recommendations"): ("slower", 0.251, 16, None),
        ("order", "db"): ("failed", 2.02, 1, 0.3),
        ("order", "cache"): ("failed", 0.251, 1, 0.3),
        ("order", "queue"): ("failed", 2.02, 1, 0.3),
        ("order", "payments"): ("failed", 2.02, 2, 0.3),
        ("order", "recommendations"): ("unaffected", None, 0, None),
    }
    assert {cell.impact for cell in found.matrix if cell.service == "worker"} == {"unaffected"}
    assert {(a.dependency, a.declared, a.measured) for a in found.arrows if a.service != "worker"} >= {
        ("api", "hard", ""),
        ("db", "hard", "hard"),
        ("cache", "optional", "hard"),
        ("recommendations", "optional", "optional"),
    }


def test_a_journey_is_not_slower_by_calls_that_it_does_not_make() -> None:
    found = build_report(
        *assessed({"worker -> db#slow": Taken(slower=BOTH), "api -> payments#slow": Taken(slower=BOTH)})
    )
    slower = {(c.journey, c.dependency) for c in found.matrix for a in c.answers if a.impact == "slower"}
    assert {journey for journey, dependency in slower if dependency == "payments"} == {"order"}
    assert {(cell.impact, cell.timeout) for cell in found.matrix if cell.service == "worker"} == {
        ("unaffected", 2.02)
    }


def test_an_unfinished_assessment_calls_nothing_fine() -> None:
    plan = shop_plan()
    found = build_report(plan, [tried(plan, "api -> cache#slow", {}, "1")])
    assert (found.verdict, found.complete) == ("unknown", False)
    assert {cell.impact for cell in found.matrix} == {"untested"}
    assert {arrow.measured for arrow in found.arrows} == {""}


def test_an_effect_that_could_not_be_read_leaves_the_assessment_incomplete() -> None:
    plan, (first, *others) = assessed({})
    journeys = tuple(
        replace(journey, effects=tuple(replace(e, verdict=Verdict.UNKNOWN) for e in journey.effects))
        for journey in first.result.journeys
    )
    found = build_report(plan, [replace(first, result=replace(first.result, journeys=journeys)), *others])
    assert not found.complete
    assert any("could not read all the data" in reason for reason in gaps(found))
