"""A run that passes by luck closes no finding, and Verify fix repeats the experiment in the right situation."""

from dataclasses import replace

import pytest

from apps.assessments import finding_list
from apps.runs import services
from apps.runs.models import Approval, Run
from apps.runs.scoring import rejudge
from apps.targets.models import Environment
from engine.judge.result import LeaderChange
from engine.judge.result_parts.recovery_result import Users
from engine.judge.result_parts.setting_result import HeldDuty
from engine.records.verdict import Judgement, Verdict
from tests.apps.assessments import test_run_findings as recorded
from tests.apps.assessments.test_run_findings import end, finding, ran
from tests.support.rows import factories

lost, sound, kill = recorded.lost, recorded.sound, recorded.kill


def failed_over(result):
    (fault,) = result.faults
    change = LeaderChange(fault.injected_at, fault.injected_at + 1, fault.nodes[0], "another")
    return replace(result, leader_changes=(change,))


@pytest.fixture
def lost_one(kill, lost):
    """A kill has happened to hit the leader, which lost its last write."""
    result = failed_over(replace(lost, operations=replace(lost.operations, lost=1)))
    ran(kill, result)
    return result


def verify(client, result):
    """Returns the number of runs and the outcome."""
    address, runs = f"/api/v1/findings/{finding().pk}", 0
    client.post(f"{address}/verify")
    while run := Run.objects.filter(state="queued").first():
        assert finding_list.adjust_to_finding(run, run.version.to_engine()).faults[0].fault.nodes == [
            "leader"
        ]
        end(run, result)
        runs += 1
    outcome = client.get(address).json()["verification"]
    return runs, outcome["state"], outcome["text"]


@pytest.mark.slow
def test_a_scheduled_pass_leaves_it_open_and_starts_nothing(kill, lost_one, sound):
    run = ran(kill, sound, trigger="schedule 1")
    finding_list.store_run_findings(run.pk)
    assert (finding().state, Run.objects.count()) == ("open", 2)
    assert finding_list.latest_verification(finding()).text.startswith(
        "Not seen in 1 of the 20 runs needed. That may be luck"
    )
    rejudge._replace(run, replace(sound, verdict=Verdict.UNKNOWN), "ada")
    assert finding().sources.get().trials == []


@pytest.mark.slow
def test_five_passes_close_what_failed_twice_in_a_row(kill, lost_one, sound):
    ran(kill, lost_one)
    assert [ran(kill, sound) and finding().state for _ in range(5)] == [*["open"] * 4, "closed"]


@pytest.mark.slow
def test_verify_fix_goes_on_until_it_can_tell(admin_client, lost_one, sound):
    assert verify(admin_client, lost_one)[:2] == (1, "found")
    assert verify(admin_client, replace(sound, ending="aborted"))[:2] == (1, "unverified")
    assert verify(admin_client, replace(sound, verdict=Verdict.UNKNOWN))[:2] == (5, "unverified")
    runs, state, text = verify(admin_client, failed_over(sound))
    assert (runs, state, text.endswith("writes in progress 5 times.")) == (5, "fixed", True)


@pytest.mark.slow
def test_one_click_makes_all_the_runs_that_rule_out_luck(admin_client, kill, lost_one, sound):
    ran(kill, lost_one)
    runs, state, text = verify(admin_client, sound)
    assert (runs, state, text.endswith("5 runs pass by luck is under 5%.")) == (5, "fixed", True)


@pytest.mark.slow
def test_a_finding_that_is_back_after_one_pass_needs_repeats(admin_client, kill, sound):
    missed = replace(sound.expectations[0], name="p99", verdict=Verdict.VIOLATED)
    slow = replace(sound, verdict=Verdict.VIOLATED, expectations=(missed,))
    fast = replace(sound, expectations=(replace(missed, verdict=Verdict.HELD),))
    states = [ran(kill, result) and finding().state for result in (slow, fast, slow, fast)]
    assert states == ["open", "closed", "open", "open"]
    assert finding_list.latest_verification(finding()).text.startswith("Not seen in 1 of the 9 runs needed.")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("times", "is_closed"),
    [
        ([5.7, 4.9], False),
        ([7.9, 4.8], False),
        ([5.7, 9.7, 6.2, 10.1, 4.9], False),
        ([5.7, 9.7, 6.2, 10.1, 4.9, 4.8, 4.9], True),
        ([5.7, 4.9, 1.0], True),
        ([5.7, 1.0], True),
        ([30.0, 4.9], True),
    ],
)
def test_a_narrow_pass_after_a_narrow_miss_may_be_luck(kill, sound, times, is_closed):
    limited = factories.experiment(
        kill.target, name="Limited", faults=recorded.KILL, expect={"users_recover_after_rollback": "5s"}
    )
    for took in times:
        verdict = Verdict.HELD if took <= 5 else Verdict.VIOLATED
        judged = Judgement("users recover after rollback", verdict, f"It took {took} s", "≤ 5 s")
        users = Users("target", (), replace(sound.recovery, time_to_recover_from_healed=took))
        ran(limited, replace(sound, verdict=verdict, expectations=(judged,), users=users))
    assert finding().state == ("closed" if is_closed else "open")


@pytest.mark.slow
def test_verify_fix_hits_the_node_that_has_the_role_now(admin_client, kill, lost, sound):
    def on(node, result, coordinator):
        duties = (HeldDuty("", coordinator, "coordinator"),)
        return replace(result, faults=(replace(result.faults[0], nodes=(node,)),), duties=duties)

    first, second, *_ = kill.target.nodes.values_list("name", flat=True)
    faults = [{"at": "0s", "for": "4s", "kill": {"nodes": [first]}}]
    named = factories.experiment(kill.target, name="Kill the first", faults=faults)
    ran(named, on(first, lost, first))
    ran(named, on(first, sound, second))
    assert "hit the coordinator, and this run hit" in finding_list.latest_verification(finding()).text
    admin_client.post(f"/api/v1/findings/{finding().pk}/verify")
    run = Run.objects.get(state="queued")
    assert finding_list.adjust_to_finding(run, run.version.to_engine()).faults[0].fault.nodes == [
        "coordinator"
    ]
    end(run, on(second, sound, second))
    assert finding().state == "closed"


@pytest.mark.slow
def test_an_approval_covers_one_run(admin_client, lost_one, sound):
    Environment.objects.update(confirmation="approval")
    assert verify(admin_client, sound)[:2] == (0, "waiting")
    services.approve(Approval.objects.get(), "bob")
    assert verify(admin_client, failed_over(sound))[:2] == (1, "unverified")
