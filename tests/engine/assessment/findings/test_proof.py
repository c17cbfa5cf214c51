"""A finding that depends on timing is fixed only if its situation occurred again, or luck is ruled out."""

import json
from dataclasses import replace

import pytest

from engine.assessment.commands import verification
from engine.assessment.plan_parts import Trial
from engine.assessment.plans import plan_choice
from engine.assessment.progress import course
from engine.assessment.reports import baseline
from engine.assessment.reports.reporting import build_report
from engine.assessment.signs import reading
from engine.assessment.signs.proof import situations
from engine.assessment.signs.proof.trials import Proof
from engine.judge.result import LeaderChange, LeaderView, OpenWork
from engine.judge.result_parts.journey_result import FailedRequest
from engine.judge.result_parts.setting_result import HeldDuty
from engine.records.verdict import Verdict
from engine.run.injection.burst.sending import Backlog
from tests.support.records.assessed import Taken, shop_plan, tried, with_open_jobs

PLAN = shop_plan()
LOSS = Taken(lost={"mailed": 1})
TRIALS = {
    ".": Trial(""),
    "x": Trial("", is_shown=True),
    "o": Trial("", met=1, has_burst=True),
    "X": Trial("", is_shown=True, has_burst=True),
}


def found(step="worker", taken=LOSS):
    return build_report(PLAN, [tried(PLAN, step, {step: taken}, "1")]).defects[0]


def verified(finding, change=lambda run: run, changes=None):
    """Returns the number of runs and the report of a verification."""
    verifies, tries = verification.options_for(finding).verifies, []
    steps, _ = plan_choice.choose_for_verification(
        PLAN.steps, (), verification.options_for(finding).only, verifies
    )
    plan = replace(PLAN, steps=steps, verifies=verifies)
    while step := course.next_action(plan, tries).step:
        tries.append(change(tried(plan, step.key, changes or {}, str(len(tries) + 2))))
    return len(tries), verification.conclude_verification(finding, build_report(plan, tries))


@pytest.mark.parametrize(
    ("earlier", "passing", "needed"),
    [("", ".", 20), ("x", ".", 5), (".x", ".", 9), ("XXXX", ".", 20), ("...", "o", 3), ("oX", "o", 9)],
)
def test_the_passes_that_prove_a_fix_follow_from_the_earlier_runs(earlier, passing, needed):
    proofs = (Proof("job", [TRIALS[run] for run in earlier + passing * n]) for n in (needed - 1, needed))
    assert [proof.is_fixed for proof in proofs] == [False, True]


@pytest.mark.parametrize(
    ("runs", "summary"),
    [
        ("o", "1 of the 3 runs"),
        ("..", "2 of the 20 runs"),
        (".x...", "3 of the 9 runs"),
        ("oXo", "1 of the 9 runs"),
    ],
)
def test_it_says_how_many_runs_are_needed(runs, summary):
    assert Proof("job", [TRIALS[run] for run in runs]).summary == f"Not seen in {summary} needed"


@pytest.mark.slow
def test_kills_of_an_idle_worker_go_on_until_luck_is_ruled_out():
    runs, outcome = verified(found())
    assert (runs, outcome.verdict.exit_status) == (20, 0)
    early = verification.conclude_verification(found(), build_report(PLAN, [tried(PLAN, "worker", {}, "2")]))
    assert early.headline.endswith("was not seen in 1 of the 20 runs needed, and stays open")


def test_three_kills_during_a_job_prove_the_fix_and_one_loss_refutes_it():
    outcomes = (verified(found(), with_open_jobs, changes) for changes in ({}, {"worker": LOSS}))
    assert [(runs, outcome.verdict.exit_status) for runs, outcome in outcomes] == [(3, 0), (1, 1)]


@pytest.mark.parametrize("work", [{"waiting": ("mailed",)}, {"in_progress": ("charged",)}])
def test_a_job_that_only_waits_or_belongs_to_another_worker_proves_nothing(work):
    def changed(run):
        return replace(run, result=replace(run.result, open_work=(OpenWork("f0", "order", True, **work),)))

    runs = [changed(tried(PLAN, "worker", {}, run)) for run in "234"]
    assert not reading.is_finding_fixed(found(), PLAN, runs)


def test_the_same_loss_is_not_fixed_if_another_service_is_blamed_now():
    earlier = replace(found(), service="api", key="lost-effect:api")
    assert verified(earlier, with_open_jobs, {"worker": LOSS})[1].headline == "lost-effect:api is not fixed"


@pytest.mark.slow
def test_a_loss_at_a_failover_needs_five_failovers_with_writes():
    def failed_over(run):
        changes = (LeaderChange(3.1, 5.0, "n1", "n2"),)
        return with_open_jobs(replace(run, result=replace(run.result, leader_changes=changes)))

    finding = replace(found("queue"), kind="lost-writes", key="lost-writes:queue", situation="busy-failover")
    outcomes = (verified(finding, change) for change in (with_open_jobs, failed_over))
    assert [(runs, outcome.verdict.exit_status) for runs, outcome in outcomes] == [(20, 0), (5, 0)]


def test_losses_throughout_a_fault_need_no_luck_so_one_pass_closes_them():
    finding = found("worker -> db#down", Taken(lost={"mailed": 20}))
    assert reading.is_finding_fixed(finding, PLAN, [tried(PLAN, finding.step, {}, "2")])


def with_result(run, **changes):
    return replace(run, result=replace(run.result, **changes))


def test_a_worker_that_drops_each_job_while_its_store_is_killed_needs_one_run():
    services = [replace(s, depends_on=("cache", "queue")) if s.name == "api" else s for s in PLAN.services]
    step = replace(PLAN.step("db"), callers=("worker",))
    plan = replace(PLAN, steps=(step,), services=tuple(services))
    (finding,) = build_report(plan, [tried(plan, "db", {"db": Taken(lost={"mailed": 20})}, "1")]).defects
    assert (finding.key, finding.situation) == ("lost-effect:worker:on-error", "")
    assert reading.is_finding_fixed(finding, plan, [tried(plan, "db", {"db": Taken()}, "2")])


def test_a_run_with_a_failed_request_does_not_prove_that_open_requests_survive():
    sound = with_open_jobs(tried(PLAN, "api", {}, "1")).result
    journey = sound.journeys[0]
    failed = replace(journey.faults[0], first_failure=FailedRequest(3.1, "n1", "502 Bad Gateway"))
    weak = replace(sound, journeys=(replace(journey, faults=(failed,)),))
    assert ["request" in situations.situations_met(run, run.faults, "", "") for run in (sound, weak)] == [
        True,
        False,
    ]


def test_an_inconclusive_run_closes_nothing_and_is_repeated():
    def inconclusive(run):
        return with_result(run, verdict=Verdict.UNKNOWN)

    finding = found("worker -> db#down", Taken(lost={"mailed": 20}))
    outcomes = (
        verified(finding, inconclusive),
        verified(finding, lambda r: inconclusive(r) if r.run == "2" else r),
    )
    assert [(runs, outcome.verdict.exit_status) for runs, outcome in outcomes] == [(3, 2), (2, 0)]


@pytest.mark.parametrize(("lasted", "is_fixed"), [(16.0, False), (120.0, True)])
def test_a_fault_that_ends_early_does_not_stand_for_the_longer_one_of_an_experiment(lasted, is_fixed):
    finding = replace(
        found("worker -> db#down", Taken(lost={"mailed": 20})), experiment="7", fault_duration=120
    )
    step = PLAN.step(finding.step)
    fault = step.document["faults"][0] | {"for": "5m", "until": "steady"}
    plan = replace(PLAN, steps=(replace(step, document={"faults": [fault]}),))
    assert (
        reading.is_finding_fixed(finding, plan, [tried(plan, step.key, {step.key: Taken(lasted)}, "2")])
        == is_fixed
    )


def test_only_a_fault_on_the_same_role_closes_it_and_a_verification_aims_at_that_role():
    def run_with(coordinator, changes, run):
        duties = (HeldDuty("", coordinator, "coordinator:billing"),)
        views = (LeaderView(0.0, "n3", "n3", True),)
        return with_result(tried(plan, "queue", changes, run), duties=duties, leadership=views)

    document = {"faults": [{"for": "6s", "kill": {"nodes": "follower:1"}}]}
    plan = replace(
        PLAN, steps=(replace(PLAN.step("queue"), questions={"f0": "node-killed"}, document=document),)
    )
    stuck = {"queue": Taken(failing=["order"], stuck=["order"])}
    finding = next(
        f for f in build_report(plan, [run_with("n1", stuck, "1")]).defects if f.kind == "no-reconnect"
    )
    assert [reading.is_finding_fixed(finding, plan, [run_with(node, {}, "2")]) for node in ("n2", "n1")] == [
        False,
        True,
    ]
    options = verification.options_for(finding)
    (step,), _ = plan_choice.choose_for_verification(plan.steps, (), options.only, options.verifies)
    assert step.document["faults"][0]["kill"] == {"nodes": "coordinator:billing"}


def test_each_fault_that_showed_it_must_pass():
    changes = dict.fromkeys(("worker -> db#errors", "worker -> db#down"), Taken(lost={"mailed": 20}))
    before = build_report(PLAN, [tried(PLAN, "worker -> db", changes, "1")])
    (finding,) = baseline.parse_baseline(json.dumps(before.to_dict()).encode()).findings
    assert {case.step for case in finding.cases} == changes.keys()
    assert not any(reading.is_finding_fixed(finding, PLAN, [tried(PLAN, step, {}, "2")]) for step in changes)
    assert verified(finding)[1].verdict is Verdict.HELD


def test_a_lost_job_of_a_killed_worker_and_one_after_a_failed_call_are_two_findings():
    changes = {"worker": LOSS, "worker -> db#down": Taken(lost={"mailed": 20})}
    findings = build_report(
        PLAN, [tried(PLAN, step, changes, str(n)) for n, step in enumerate(changes)]
    ).defects
    assert len({finding.fix for finding in findings}) == 2


def test_a_defect_that_showed_in_two_of_three_runs_needs_repeats():
    step, failing = "api -> cache#down", {"api -> cache#down": Taken(failing=["browse"])}
    runs = [tried(PLAN, step, changes, run) for run, changes in (("a", failing), ("b", {}), ("c", failing))]
    (finding,) = build_report(PLAN, runs).defects
    assert not reading.is_finding_fixed(finding, PLAN, [tried(PLAN, step, {}, "d")])
    runs, outcome = verified(finding)
    assert (runs, outcome.verdict) == (9, Verdict.HELD)


@pytest.mark.parametrize("left_out", ["", "situation"])
def test_a_baseline_of_any_release_keeps_the_finding_after_one_pass(left_out):
    stored = {key: value for key, value in found().to_dict().items() if key != left_out}
    old = baseline.parse_baseline(json.dumps({"findings": [stored]}).encode())
    compared = baseline.compare_with_baseline(build_report(PLAN, [tried(PLAN, "worker", {}, "2")]), old)
    assert (compared.fixed, len(compared.still_open)) == ((), 1)
    assert "not seen in 1 of the 20 runs needed. That may be luck" in compared.not_tested[-1].reason


def test_a_worker_is_at_work_only_while_it_is_partway_through_its_backlog():
    backlog, states = Backlog(), []
    for acknowledged, listed in ((3, 0), (3, 0), (3, 1), (4, 1), (6, 4)):
        backlog.note(set(range(acknowledged)), set(range(listed)))
        states.append(backlog.is_in_progress)
    assert states == [False, False, True, True, False]
