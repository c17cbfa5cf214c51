"""The findings and the advice of a failover under an application, on recorded runs of Kinto and Patroni."""

from dataclasses import replace
from typing import Any

import pytest

from engine.assessment.advice import remedies
from engine.assessment.result import Finding
from engine.assessment.runs import RunRecord, findings_of, not_measured, present_key, why_not_cleared
from engine.assessment.signs import reading
from engine.judge.result_parts.journey_result import WrongMark
from engine.judge.result_parts.setting_result import SettingValue
from engine.records.verdict import Judgement, Verdict
from engine.target import Node, Target
from tests.support.records.ordinary_runs import record

SLOW_CHECKS = {
    "entry program": "haproxy",
    "default-server": "inter 3s fall 3 rise 2",
    "on-marked-down": "not set",
}
FAST_CHECKS = SLOW_CHECKS | {"default-server": "inter 1s fall 2 rise 1"}
CLOSING = SLOW_CHECKS | {"on-marked-down": "shutdown-sessions"}


def changed(run: RunRecord, **fields: Any) -> RunRecord:
    return replace(run, result=replace(run.result, **fields))


def failover(name: str, settings: dict[str, str] | None = None, **parts: Any) -> RunRecord:
    """Returns a recorded run with other settings, and with other parts of its outage."""
    run, settings = record(f"failover-{name}"), settings or {}
    assert run.result.outage_parts
    rows = [row for row in run.result.settings if row.name not in settings]
    rows += [SettingValue("", setting, value, ("pg1",)) for setting, value in settings.items()]
    return changed(run, settings=tuple(rows), outage_parts=replace(run.result.outage_parts, **parts))


def with_kept_wait(run: RunRecord, seconds: float) -> RunRecord:
    assert run.result.application_clients
    return changed(run, application_clients=replace(run.result.application_clients, kept_wait=seconds))


def failed(run: RunRecord, name: str = "users recover") -> RunRecord:
    missed = Judgement(name, Verdict.VIOLATED, "Missed", "≤ 1 s")
    return changed(run, verdict=Verdict.VIOLATED, expectations=(*run.result.expectations, missed))


def without_loss(run: RunRecord, *, of_journey: bool = True) -> RunRecord:
    result = run.result
    assert result.operations
    run = changed(run, operations=replace(result.operations, lost=0), checks=())
    limits = tuple(each for each in result.expectations if "recover" in each.name)
    if not of_journey:
        return changed(run, expectations=tuple(e for e in result.expectations if e.name != "lost writes"))
    (journey,) = result.journeys
    effects = tuple(replace(each, lost=0, marks=(), verdict=Verdict.HELD) for each in journey.effects)
    return changed(run, expectations=limits, journeys=(replace(journey, effects=effects),))


def by_command(run: RunRecord) -> RunRecord:
    """Returns the run as if a command had failed over a store whose nodes are hidden."""
    assert run.result.outage_parts
    faults = (replace(run.result.faults[0], name="failover-command"),)
    parts = replace(run.result.outage_parts, routing=None, from_="", to="")
    return changed(run, faults=faults, outage_parts=parts, leader_changes=(), leadership=(), cluster=None)


def outage_of(run: RunRecord) -> Finding:
    (found,) = [each for each in findings_of(run) if each.kind != "lost-writes"]
    return found


def tips(run: RunRecord) -> list[str]:
    return [each.as_fix for each in remedies.advise_on_run(run.result, "postgres", ["pg1", "pg2"])]


@pytest.mark.parametrize(
    ("name", "settings", "parts", "title", "fix"),
    [
        ("crash", {}, {}, "Slow failover in kintodb", "`primary_start_timeout: 0` (now `300`)"),
        ("freeze", {"ttl": "60"}, {"failover": 58}, "Slow failover in kintodb", "`ttl: 20` (now `60`)"),
        (
            "crash",
            {"primary_start_timeout": "0", "ttl": "60"},
            {"failover": 58},
            "Slow failover",
            "`ttl: 20`",
        ),
        ("freeze", SLOW_CHECKS, {"routing": 9}, "Slow routing", "rise 1` (now `inter 3s fall 3 rise 2`)"),
        ("freeze", FAST_CHECKS, {"routing": 9}, "Slow routing", "Check that `timeout check`"),
        (
            "freeze",
            {"entry program": "haproxy"},
            {"routing": 9},
            "Slow routing",
            "Check that you use `default-",
        ),
        ("freeze", {"entry program": "pgbouncer"}, {"routing": 9}, "Slow routing", "`server_login_retry`"),
        ("freeze", {}, {"routing": 9, "address": "db.example:5432"}, "Slow routing", "DNS name has a TTL"),
        ("freeze", CLOSING, {}, "Slow reconnect from kinto to kintodb", "tries the store again"),
        ("freeze", CLOSING, {"application": 12}, "Slow reconnect from kinto", "`pool_pre_ping=True`"),
        ("freeze", FAST_CHECKS, {"application": 0}, "Outage during failover in kintodb", "`loop_wait: 2`"),
    ],
)
def test_the_longest_avoidable_part_gets_the_finding(
    name: str, settings: dict[str, str], parts: dict[str, Any], title: str, fix: str
) -> None:
    found = outage_of(failover(name, settings, **parts))
    assert f"{found.title} {found.place}".startswith(title)
    assert fix in found.fix


def test_a_manager_that_crashed_with_its_server_gets_no_advice_on_the_start_timeout() -> None:
    run = failover("crash", {"ttl": "60"}, failover=58)
    assert run.result.cluster
    fix = outage_of(changed(run, cluster=replace(run.result.cluster, failover_timeout=75))).fix
    assert "`ttl: 20`" in fix
    assert "primary_start_timeout" not in fix


def test_connections_that_wait_for_a_frozen_leader_are_closed_by_what_is_known_to_stand_in_front() -> None:
    run = with_kept_wait(failover("freeze", SLOW_CHECKS, application=14.6), 40)
    balancer = Target("lb", (Node("lb", "localhost:5000"),), depends_on=("kintodb",))
    found = outage_of(replace(run, services=[*run.services, balancer]))
    assert (found.title, found.service, found.library) == ("Stuck connections", "lb", "HAProxy")
    assert found.fix.startswith("Add `on-marked-down shutdown-sessions`")
    assert "14.6 s before users" in found.text.replace("\xa0", " ")
    unknown = outage_of(with_kept_wait(failover("freeze", application=14.6), 40))
    assert (unknown.title, unknown.service, unknown.library) == ("Stuck connections", "kinto", "SQLAlchemy")
    assert "HAProxy" not in unknown.fix


def test_a_passed_switchover_has_the_advice_as_its_next_step_also_without_test_clients() -> None:
    run = failover("switchover", SLOW_CHECKS)
    for each in (run, changed(run, outage_parts=None, application_clients=None)):
        assert not findings_of(each)
        (tip,) = tips(each)
        assert tip.startswith("Use `default-server inter 1s fall 2 rise 1`")
    assert not tips(failover("switchover", FAST_CHECKS, routing=2.5))


def test_a_slow_switchover_gets_no_timeout_that_concerns_crashes() -> None:
    run = failed(failover("switchover", {"ttl": "60"}, failover=40, routing=1))
    assert outage_of(run).fix.startswith("Check what delayed the switchover")
    assert not not_measured(run)


def test_a_managed_store_gets_no_setting_of_its_servers() -> None:
    loss, outage = findings_of(by_command(failover("cut", {"ttl": "60"}, failover=58)))
    assert "the provider replicates" in loss.fix
    assert "`" not in loss.fix + outage.fix


def test_the_losses_of_a_journey_and_of_test_clients_are_one_finding_of_the_store() -> None:
    run = failover("cut")
    alone = changed(without_loss(run, of_journey=False), operations=None, outage_parts=None, cluster=None)
    for each in (run, alone):
        loss, outage = findings_of(each)
        assert (loss.key, loss.service, outage.title) == (
            "lost-writes:kintodb:in-failover",
            "kintodb",
            "Slow routing",
        )
        assert loss.fix.startswith("Use `synchronous_mode: true` (now `false`)")
        assert sum("synchronous_mode" in tip for tip in tips(each)) == 1
    assert findings_of(run)[0].text == (
        "62 of 170 records were lost after pg2 was cut off. The test clients lost 313 of 833 acknowledged writes."
    )


def test_the_store_is_not_blamed_for_a_loss_that_its_test_clients_did_not_have() -> None:
    found = findings_of(without_loss(failover("cut"), of_journey=False))
    assert [each.title for each in found] == ["Wrong data", "Slow routing"]
    assert len({each.key for each in found}) == 2


def test_a_failover_without_the_loss_clears_it_although_the_outage_stays() -> None:
    loss, outage = findings_of(failover("cut"))
    sound = without_loss(failover("cut"))
    assert not why_not_cleared(sound, loss)
    assert why_not_cleared(sound, outage)
    assert why_not_cleared(changed(sound, outage_parts=None, leader_changes=(), cluster=None), loss)


def test_a_cause_has_one_key_and_is_cleared_by_the_same_fault_in_any_experiment() -> None:
    found = outage_of(failover("freeze", SLOW_CHECKS, routing=9))
    assert outage_of(replace(failover("cut", SLOW_CHECKS), experiment_id="8")).key == found.key
    assert not why_not_cleared(replace(failover("freeze", FAST_CHECKS, routing=1), experiment_id="8"), found)
    assert why_not_cleared(failover("freeze", FAST_CHECKS, routing=9), found)
    assert why_not_cleared(failover("freeze", FAST_CHECKS, routing=1, in_doubt=True), found)
    assert why_not_cleared(failover("crash", FAST_CHECKS, routing=1), found)


def test_a_split_brain_has_its_own_key_beside_the_outage() -> None:
    run = failed(without_loss(failover("freeze")), "one leader")
    split, outage = findings_of(run)
    assert (split.title, outage.title) == ("Split brain", "Slow reconnect")
    assert findings_of(replace(run, experiment_id="8"))[0].key == split.key
    assert present_key(replace(split, key="missed-limit:kintodb:#7")) == split.key


def assessed(run: RunRecord, limit: str = "120s") -> dict[str, Finding]:
    """Returns by kind what the rules say if an assessment has asked about the silent leader."""
    (seen,) = run.observations
    document = {"faults": [{"for": limit, "until": "new leader"}]}
    step = replace(
        seen.step, key="kintodb#leader-silent", questions={"f0": "leader-silent"}, document=document
    )
    return {
        each.kind: each for group in reading.derive_findings([replace(seen, step=step)]) for each in group
    }


def test_an_assessment_advises_on_the_parts_of_a_silent_leader() -> None:
    run = with_kept_wait(failover("freeze", SLOW_CHECKS, application=14.6), 40)
    found = assessed(run)
    assert list(found) == ["slow-failover"]
    assert found["slow-failover"].fix.startswith("Add `on-marked-down shutdown-sessions`")


def test_users_who_fail_until_a_silent_leader_is_back_are_not_told_that_no_failover_came() -> None:
    run = with_kept_wait(failover("freeze", SLOW_CHECKS, application=14.6), 40)
    run = changed(run, faults=(replace(run.result.faults[0], injected_at=-5.0, healing_at=36.0),))
    found = assessed(run, "41s")["single-point"]
    assert "although another node was the leader" in found.text
    assert found.fix.startswith("Add `on-marked-down shutdown-sessions`")


def test_an_assessment_blames_the_store_for_the_last_write_of_a_silent_leader() -> None:
    run = failover("freeze")
    (journey,), at = run.result.journeys, run.result.faults[0].injected_at + 0.01
    mark = WrongMark("a", "lost", at, "", 0, True, "f0")
    effect = replace(journey.effects[0], lost=1, marks=(mark,), verdict=Verdict.VIOLATED)
    found = assessed(changed(run, journeys=(replace(journey, effects=(effect,)),)))
    assert "lost-effect" not in found
    assert found["lost-writes"].fix.startswith("Use `synchronous_mode: true`")


def test_an_overlap_of_leaders_without_a_write_opens_no_finding() -> None:
    run = without_loss(failover("freeze"))
    assert run.result.split_brain
    assert [each.title for each in findings_of(run)] == ["Slow reconnect"]


def test_two_leaders_are_no_second_finding_beside_the_writes_that_they_lost() -> None:
    run = failed(failover("cut"), "one leader")
    assert "Split brain" not in [each.label for each in findings_of(run)]
    assert "Split brain" in [each.label for each in findings_of(failed(without_loss(run), "one leader"))]


@pytest.mark.parametrize(("fault", "advice"), [("transfer-leader", "CLIENT PAUSE"), ("kill", "WAIT 1")])
def test_wait_is_not_advised_against_the_losses_of_a_switchover_by_sentinel(fault: str, advice: str) -> None:
    run = failover("cut", {"setup": "Sentinel"})
    result = replace(run.result, faults=(replace(run.result.faults[0], name=fault),))
    assert advice in next(remedies.advise_on_writes(result, "redis", alone=False)).as_fix
