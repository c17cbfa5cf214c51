"""The assessment of a store: its plan, its consent, its findings and its table."""

import json
from dataclasses import replace

import pytest

from engine.assessment import Plan
from engine.assessment.commands import verification
from engine.assessment.plan_parts import CHECK
from engine.assessment.plans import planning
from engine.assessment.reports import baseline, formats
from engine.assessment.reports.reporting import build_report
from engine.assessment.result import Report
from engine.errors import BadInput, Refused
from engine.experiment.objectives import Objectives
from engine.judge.clusters.single_leader import AS_BEFORE
from engine.judge.result import LeaderChange, Result
from engine.judge.result_parts.cluster_result import CatchUp, Replica, Takeover, WritePause
from engine.records.verdict import Judgement, Verdict
from engine.target import Target
from tests.support.records.stores import INJECTED, changed, driven, losing, planned, sound, store, weak

HARMLESS = ["no-failure", "follower-crash", "leader-freeze", "leader-partition", "switchover"]
HARMLESS += ["follower-partition", "link-broken", "leader-slow"]
CUT, CRASH = "lost-writes:orders:in-failover", "lost-writes:orders:in-crash"


def asked(plan: Plan) -> list[str]:
    return [question for step in plan.steps for question in step.asked]


def assessed(result_of=sound, **options) -> Report:
    plan = planned(allow_data_loss=True, **options)
    return build_report(plan, driven(plan, result_of))


def at(question: str, change):
    return lambda step: change(sound(step)) if step.asked == (question,) else sound(step)


def states(found: Report) -> dict[str, str]:
    return {row.question: row.state for row in found.store.rows if row.state != "passed" and not row.option}


def test_without_consent_no_question_ends_a_leader_that_has_its_data_in_memory():
    plan = planned()
    assert asked(plan) == HARMLESS
    assert all("--allow-data-loss" in gap.remedy for gap in plan.not_tested)
    assert not any(step.may_lose_data for step in plan.steps)
    allowed = planned(allow_data_loss=True)
    assert len(allowed.steps) == 15
    assert [step.asked[0] for step in allowed.steps if not step.may_lose_data] == HARMLESS


def test_a_store_on_disk_needs_consent_only_to_kill_most_nodes():
    assert [gap.question for gap in planned(store(kind="etcd")).not_tested] == [
        "majority-down",
        "all-crash",
        "disk-stall",
        "power-failure",
    ]


def test_a_single_server_gets_the_questions_that_apply_to_it():
    titles = [step.title for step in planned(store(1, "etcd")).steps]
    assert titles == ["No failure", "The server restarts", "The server crashes"]


def test_an_http_service_is_a_store_only_if_it_describes_its_requests():
    assert planned(store(kind="http")).store is None
    requests = {"write": "PUT /kv/{key}", "read": "GET /kv/{key}"}
    plan = planned(store(kind="http", connection={"requests": requests}))
    assert [step.title for step in plan.steps[:2]] == ["No failure", "A node crashes"]
    with pytest.raises(BadInput, match="has no topics"):
        planned(store(kind="http"), like="orders")


def test_the_options_of_the_url_reach_each_workload():
    plan = planned(store(connection={"options": {"wait": "1"}}))
    documents = [step.document for step in (*plan.steps, plan.step(CHECK))]
    assert {each["client"]["wait"] for document in documents for each in document["workload"].values()} == {1}
    assert "WAIT 1" in plan.store.client


def test_what_elects_the_leader_gets_no_faults():
    plan = planned(store(kind="postgres", depends_on=["etcd"]), replace(store(kind="etcd"), name="etcd"))
    assert {step.service for step in plan.steps} == {"orders"}
    assert "Assess etcd on its own." in [gap.remedy for gap in plan.not_tested]


def test_the_health_checks_of_an_earlier_finding_can_still_be_selected():
    plan = planned(only=("orders#leader-killed#",), allow_data_loss=True)
    assert asked(plan) == ["leader-killed"]
    assert "workload" not in plan.step(CHECK).document


def test_without_test_data_the_headline_says_that_no_data_was_checked():
    plan = planned(test_data=False, allow_data_loss=True)
    assert "leader-killed" in asked(plan)
    assert not any("workload" in step.document for step in (*plan.steps, *plan.repairs))
    assert "no data was checked" in build_report(plan, []).headline


def test_a_store_without_a_driver_does_not_pass():
    plan = planned(store(has_driver=False))
    assert asked(plan) == ["no-failure"]
    found = build_report(plan, driven(plan))
    assert found.verdict is Verdict.UNKNOWN
    assert "orders has no driver." in [gap.reason for gap in found.not_tested]


def test_a_cluster_without_a_leader_gets_no_question_about_one(monkeypatch):
    monkeypatch.setattr("engine.inspection.dependencies.failover.is_leaderless", lambda service: True)
    monkeypatch.setattr(planning.of_store, "usage_of", lambda *_, **__: planning.of_store.Usage())
    nodes = [{"name": f"n{n}", "address": f"127.0.0.1:{n}", "driver": {"memory": {}}} for n in (1, 2, 3)]
    service = Target.from_dict({"name": "orders", "kind": "mariadb", "nodes": nodes})
    for test_data in (True, False):
        options = planning.Options(test_data=test_data, allow_data_loss=True)
        faults = [
            f
            for step in planning.plan(service, [service], options=options).steps
            for f in step.document["faults"]
        ]
        assert any("kill" in fault for fault in faults)
        assert not {"leader", "follower"} & set(json.dumps(faults).replace("-", '"').split('"'))


def test_a_sound_store_passes_with_one_sentence():
    found = assessed()
    assert (found.verdict, found.headline) == (Verdict.HELD, "orders lost no writes in 14 tested failures")
    assert {each.kind: each.state for each in found.kinds if each.state != "clear"} == {
        "stalled-leader": "not-tested"  # this Redis has no append-only file
    }
    assert Report.from_dict(json.loads(formats.as_json(found))) == found


def test_the_table_fills_in_and_a_stopped_assessment_does_not_pass():
    plan = planned(allow_data_loss=True)
    found = build_report(plan, driven(plan)[:3])
    assert [row.state for row in found.store.rows] == ["passed"] * 3 + ["planned"] * 12
    assert found.verdict is Verdict.UNKNOWN
    assert found.headline.startswith("Incomplete")


def test_each_cause_of_a_loss_is_a_finding_with_its_own_fix():
    found = assessed(weak)
    fixes = {each.key: each.fix for each in found.findings}
    assert fixes.keys() == {CUT, CRASH}
    assert "WAIT 1" in fixes[CUT]
    assert "`appendonly yes` (now `no`)" in fixes[CRASH]
    assert found.headline == "orders loses writes when all nodes crash, and in 1 other case"
    assert states(found) == {"leader-freeze": "failed", "all-crash": "failed"}


def test_a_loss_that_a_client_option_prevents_is_repeated_with_it():
    found = assessed(weak)
    first, again = (row for row in found.store.rows if row.question == "leader-freeze")
    assert (first.lost, again.lost, again.option, again.state) == (400, 0, "`WAIT 1 1000`", "passed")
    assert sum(bool(row.option) for row in found.store.rows) == 1
    assert not any(each.closes(finding) for each in found.cleared for finding in found.findings)
    for text in (formats.short_text(found), formats.markdown(found)):
        assert text.count("writes take 2") == 2


def test_a_store_survives_the_loss_of_a_node_only_if_each_such_failure_passed():
    found = assessed(at("all-crash", losing))
    assert found.headline == "orders survives the loss of a node, but loses writes when all nodes crash"


@pytest.mark.parametrize(
    ("question", "advice"), [("all-crash", "deleted or not restored"), ("power-failure", "appendfsync")]
)
def test_data_that_is_gone_after_a_power_failure_was_not_synced(question, advice):
    def without_stream(result: Result) -> Result:
        return losing(replace(result, operations=replace(result.operations, gone="stream")))

    (finding,) = assessed(at(question, without_stream)).findings
    assert advice in finding.fix


@pytest.mark.parametrize(
    ("failing", "kinds"),
    [
        (("workload recovered", AS_BEFORE), ["lost-writes"]),
        (("workload recovered", "nodes recovered"), ["lost-writes", "no-recovery"]),
    ],
)
def test_a_lost_stream_takes_no_writes_although_the_store_has_recovered(failing, kinds):
    def without_stream(result: Result) -> Result:
        failed = tuple(Judgement(name, Verdict.VIOLATED, "Not as before") for name in failing)
        operations = replace(result.operations, gone="stream")
        return losing(replace(result, operations=operations, expectations=failed))

    assert [each.kind for each in assessed(at("power-failure", without_stream)).findings] == kinds


@pytest.mark.parametrize(("is_busy", "kinds"), [(True, []), (False, ["no-recovery"])])
def test_reads_that_keep_failing_are_no_finding_on_a_busy_host(is_busy, kinds):
    def without_reads(result: Result) -> Result:
        failed = (Judgement("workload recovered", Verdict.VIOLATED, "Reads not recovered"),)
        return replace(result, cluster=replace(result.cluster, on_busy_host=is_busy), expectations=failed)

    found = assessed(at("follower-crash", without_reads))
    assert ([each.kind for each in found.findings], found.complete) == (kinds, not is_busy)


def test_a_loss_within_the_objective_is_a_risk():
    for lost, is_risk in ((5, True), (6, False)):
        found = assessed(
            at("all-crash", lambda result, lost=lost: losing(result, lost)),
            objectives=Objectives(max_lost_writes=5),
        )
        assert [each.is_risk for each in found.findings] == [is_risk]
        assert "lost no writes" not in found.headline


def test_an_abort_or_a_busy_host_hides_no_loss():
    def change(result: Result) -> Result:
        return replace(losing(result), ending="aborted", doubt="this host was overloaded")

    assert [each.key for each in assessed(at("all-crash", change)).findings] == [CRASH]


def no_failover(result: Result, timeout: float, verdict: Verdict | None) -> Result:
    judged = (Judgement("failover", verdict, "No failover within 7 s"),) if verdict else ()
    result = replace(result, leader_changes=(), expectations=judged)
    pause, takeovers = WritePause(INJECTED, 7.5), (Takeover("f0", "n1", 7.0),)
    return changed(result, pause=pause, takeovers=takeovers, failover_timeout=timeout)


def with_anomaly(result: Result, kind: str) -> Result:
    return replace(result, checks=(Judgement("set", Verdict.VIOLATED, "", findings=[{"kind": kind}]),))


def with_failed(result: Result, name: str, headline: str) -> Result:
    return replace(result, expectations=(Judgement(name, Verdict.VIOLATED, headline),))


def with_other_replica(result: Result) -> Result:
    result = changed(result, replicas=(Replica("n3", "differs", 9),))
    return with_failed(result, "replicas", "Replica n3 lacks 9 acknowledged writes")


def with_replica_behind(result: Result) -> Result:
    result = replace(result, catch_ups=(CatchUp("n3", None, "it has not synchronized with the primary"),))
    return with_failed(result, "nodes caught up", "n3 did not catch up with the leader")


def test_a_redis_replica_that_never_catches_up_fails_and_names_the_limit():
    found = assessed(at("follower-crash", with_replica_behind))
    (finding,) = found.findings
    assert (finding.kind, states(found)) == ("no-recovery", {"follower-crash": "failed"})
    assert "client-output-buffer-limit" in finding.fix
    assert next(row for row in found.store.rows if row.findings).back_after is None


def logged(text: str, last_at: float, count: int = 1, level: str = "warning", new: bool = True) -> dict:
    row = {"service": "orders", "node": "n1", "fault": "f0", "at": INJECTED, "last_at": last_at}
    return row | {"text": text, "pattern": text, "count": count, "level": level, "new": new}


LIMIT = "# Client id=9 scheduled to be closed ASAP for overcoming of output buffer limits."
NOISE = [
    logged("# Error during the fault", INJECTED, 90, "error"),
    logged("# Usual error", 999, 90, "error", new=False),
    logged("* Starting BGSAVE", 999, 90, "info"),
    logged("[WARNING] Deprecated flag at the start", 999, 2) | {"at": 999},
]


@pytest.mark.parametrize(
    ("rows", "cause", "quoted"),
    [
        (
            [*NOISE, logged("# Connection with replica lost.", 999, 30), logged(LIMIT, 999, 20)],
            f"n1 logged “{LIMIT}” 20 times.",
            2,
        ),
        (NOISE, "The nodes logged no new error that could explain it.", 0),
        (
            [{"service": "orders", "node": "n1", "missing": "Set `logs`."}],
            "A log could not be read: Set `logs`.",
            0,
        ),
    ],
)
def test_a_finding_without_a_known_cause_quotes_the_servers(rows, cause, quoted):
    def change(result: Result) -> Result:
        return replace(with_replica_behind(result), measurements={"logs": rows})

    (finding,) = assessed(at("follower-crash", change)).findings
    assert (finding.cause, len(finding.evidence)) == (cause, quoted)


WEAKNESSES = {
    "stale": ("no-failure", lambda r: with_anomaly(r, "stale"), "stale-read", True),
    "uncommitted": ("leader-partition", lambda r: with_anomaly(r, "vanished"), "stale-read", True),
    "duplicated": ("leader-crash", lambda r: with_anomaly(r, "duplicated"), "inconsistent-data", False),
    "replica": ("leader-restart", with_other_replica, "inconsistent-data", False),
    "not back": (
        "all-crash",
        lambda r: with_failed(r, "nodes recovered", "Not recovered: n2"),
        "no-recovery",
        False,
    ),
    "broken failover": (
        "leader-crash",
        lambda r: no_failover(r, 5.0, Verdict.VIOLATED),
        "single-point",
        False,
    ),
    "no failover": ("leader-crash", lambda r: no_failover(r, 0.0, None), "single-point", True),
    "needed follower": (
        "follower-crash",
        lambda r: changed(r, pause=WritePause(INJECTED, 7.5), failover_timeout=5.0),
        "single-point",
        False,
    ),
    "slow": ("rolling-restart", lambda r: changed(r, pause=WritePause(9.1, 31.0)), "slow-failover", True),
}


@pytest.mark.parametrize(("question", "change", "kind", "is_risk"), WEAKNESSES.values(), ids=WEAKNESSES)
def test_a_weakness_is_one_finding_in_its_row(question, change, kind, is_risk):
    found = assessed(at(question, change))
    assert [(each.kind, each.is_risk) for each in found.findings] == [(kind, is_risk)]
    assert states(found) == {question: "risk" if is_risk else "failed"}


UNKNOWN = {
    "short fault": lambda r: no_failover(r, 60.0, Verdict.UNKNOWN),
    "unread data": lambda r: replace(r, operations=replace(r.operations, lost=None)),
    "no effect": lambda r: replace(r, faults=(replace(r.faults[0], untested="the process was not stopped"),)),
    "failed rollback": lambda r: replace(
        with_failed(r, "nodes recovered", "Not recovered: n1"),
        faults=(replace(r.faults[0], state="unverified"),),
    ),
    "busy host": lambda r: replace(with_failed(r, "nodes recovered", "Not recovered: n1"), doubt="a gap"),
}


@pytest.mark.parametrize("change", UNKNOWN.values(), ids=UNKNOWN)
def test_a_row_without_evidence_is_not_tested_and_nothing_passes(change):
    found = assessed(at("leader-crash", change))
    assert (found.verdict, found.findings) == (Verdict.UNKNOWN, ())
    assert states(found) == {"leader-crash": "not-tested"}


def test_a_loss_leaves_no_gap_if_the_clients_stayed_with_the_old_leader():
    stayed = (Takeover("f0", "n1", 7.0, "n2", 4.0, took_writes=False),)
    found = assessed(at("leader-partition", lambda result: losing(changed(result, takeovers=stayed))))
    assert states(found) == {"leader-partition": "failed"}
    assert "tested" not in found.headline


def verified(finding, result_of, **options) -> tuple[Verdict, int]:
    plan = planned(**vars(verification.options_for(finding, planning.Options(**options))))
    verification.refuse_left_out(finding, plan)
    tries = driven(plan, result_of)
    return verification.conclude_verification(finding, build_report(plan, tries)).verdict, len(tries)


def test_a_fix_is_verified_by_its_own_question_and_only_with_consent():
    (finding,) = assessed(at("all-crash", losing)).findings
    with pytest.raises(Refused, match="--allow-data-loss"):
        verified(finding, sound)
    assert verified(finding, weak, allow_data_loss=True) == (Verdict.VIOLATED, 1)
    assert verified(finding, sound, allow_data_loss=True) == (Verdict.HELD, 1)


def test_one_clean_failover_does_not_close_the_loss_of_a_single_write():
    old = assessed(at("leader-freeze", lambda result: losing(result, 1)))
    assert verified(old.findings[0], sound) == (Verdict.HELD, 5)
    assert not baseline.compare_with_baseline(
        assessed(), baseline.parse_baseline(formats.as_json(old).encode())
    ).fixed


def test_a_baseline_accepts_the_known_loss_and_not_one_with_another_cause():
    old = baseline.parse_baseline(formats.as_json(assessed(at("all-crash", losing))).encode())
    assert baseline.compare_with_baseline(assessed(at("all-crash", losing)), old).verdict is Verdict.HELD
    assert [
        each.key for each in baseline.compare_with_baseline(assessed(weak), old).findings if each.new
    ] == [CUT]
    assert [each.key for each in baseline.compare_with_baseline(assessed(), old).fixed] == [CRASH]


def test_a_loss_in_the_power_failure_gets_the_setting_that_syncs_and_says_what_time_it_spans():
    def lost(result):
        settings = [replace(row, value="yes") if row.name == "appendonly" else row for row in result.settings]
        result = losing(replace(result, settings=tuple(settings)))
        return replace(result, operations=replace(result.operations, lost_span=0.8))

    found = assessed(at("power-failure", lost))
    (finding,) = found.findings
    assert (finding.key, states(found)) == (CRASH, {"power-failure": "failed"})
    assert finding.fix.startswith("Use `appendfsync always` (now `everysec`)")
    assert finding.cause.startswith("The lost writes span 800 ms.")


@pytest.mark.parametrize("has_failed_over", [False, True])
def test_a_loss_in_a_power_failure_is_blamed_on_the_disk_alone_only_without_a_failover(has_failed_over):
    def lost(result):
        changes = (LeaderChange(1.0, 2.0, "n1", "n2"),) * has_failed_over
        result = losing(replace(result, leader_changes=changes))
        return replace(result, operations=replace(result.operations, lost_span=0.8))

    (finding,) = assessed(at("power-failure", lost)).findings
    assert ("became the leader" in finding.cause) == has_failed_over


def test_a_node_that_does_not_start_after_the_power_failure_is_a_defect():
    def restored(result):
        return replace(result, faults=(replace(result.faults[0], restored=("n2",)),))

    (finding,) = assessed(at("power-failure", restored)).findings
    assert (finding.kind, finding.is_risk) == ("no-recovery", False)
    assert finding.text.startswith("n2 could not start again when all nodes of orders lost power")


def test_a_second_leader_that_the_sentinels_leave_is_a_defect():
    def demoted(result):
        return replace(result, faults=(replace(result.faults[0], demoted=("n1",)),))

    (finding,) = assessed(at("leader-crash", demoted)).findings
    assert (finding.kind, finding.is_risk) == ("no-recovery", False)
    assert "did not demote n1 after a restart, so chaosboard did" in finding.text
    assert "REPLICAOF" in finding.fix


@pytest.mark.parametrize("has_recovered", [True, False])
def test_a_partition_that_leaked_closes_no_finding_of_a_baseline(has_recovered):
    def leaking(result: Result) -> Result:
        cut = replace(result.faults[0], untested="n1 still reached its coordinator", untested_cause="leaked")
        evidence = () if has_recovered else (Judgement("recovery", Verdict.VIOLATED, "Not recovered"),)
        return replace(result, faults=(cut,), evidence=evidence)

    before = assessed(at("leader-partition", losing))
    assert [finding.key for finding in baseline.compare_with_baseline(assessed(), before).fixed] == [CUT]
    after = baseline.compare_with_baseline(assessed(at("leader-partition", leaking)), before)
    assert (after.fixed, [finding.key for finding in after.still_open]) == ((), [CUT])
    assert any("The fault did not hold: n1 still reached" in gap.reason for gap in after.not_tested)


def test_a_set_gets_updates_and_a_loss_of_only_those_has_its_own_advice():
    plan = planned(store(kind="etcd"), only=("leader-partition",))
    assert plan.steps[0].document["workload"]["set"]["updates"] == "20%"

    def finding(lost_updates: int):
        def result_of(step):
            result = sound(step)
            return replace(result, operations=replace(result.operations, lost=4, lost_updates=lost_updates))

        return build_report(plan, driven(plan, result_of)).findings[0]

    assert "only updates of existing keys" in finding(4).text
    assert finding(4).fix.startswith("Check how the nodes merge")
    assert "update" not in finding(3).text + finding(3).fix
