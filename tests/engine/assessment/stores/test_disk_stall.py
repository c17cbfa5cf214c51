"""A leader with a stalled disk is reported only if writes stop for longer than the cluster may need."""

from dataclasses import replace

import pytest

from engine.assessment.cluster.question import Store
from engine.assessment.questions import disk_stall
from engine.assessment.reports import reporting
from engine.clients.usage import Usage, Volatile
from engine.judge.result_parts.clients_result import Connections
from engine.judge.result_parts.cluster_result import Takeover, WritePause
from engine.judge.result_parts.setting_result import SettingValue
from engine.records.verdict import Verdict
from tests.support.records.stalled_disk import analyzed
from tests.support.records.stores import INJECTED, ROLLED_BACK, changed, driven, planned, sound, store

WATCHDOG = "watchdogPeriodSeconds"
LASTED = ROLLED_BACK - INJECTED
STAYED = (Takeover("f0", "n1", LASTED),)


def assessed(pause, takeovers=STAYED, watchdog="-1", doubt=""):
    def result_of(step):
        result = replace(sound(step), settings=(SettingValue("", WATCHDOG, watchdog),), doubt=doubt)
        return changed(result, pause=pause, takeovers=takeovers, failover_timeout=5.0)

    return report_of(result_of)


def report_of(result_of):
    plan = planned(store(kind="mongodb"), only=("disk-stall",), allow_data_loss=True)
    return reporting.build_report(plan, driven(plan, result_of))


def until_rollback(start=INJECTED):
    return WritePause(start, ROLLED_BACK - start + 0.1)


def test_writes_that_stop_without_a_failover_are_a_defect_with_its_cause_and_setting():
    (finding,) = assessed(until_rollback()).findings
    assert (finding.kind, finding.is_risk) == ("stalled-leader", False)
    assert "n1 stayed the leader" in finding.text
    assert f"{WATCHDOG}=60" in finding.fix


@pytest.mark.parametrize(
    ("pause", "takeovers"),
    [
        (WritePause(INJECTED, 2.0), (Takeover("f0", "n1", LASTED, "n2", 1.8, took_writes=True),)),
        (None, STAYED),
        (WritePause(INJECTED, 1.0), STAYED),
    ],
    ids=["failover", "no pause", "short pause"],
)
def test_a_failover_passes_and_so_do_writes_that_go_on_without_the_disk(pause, takeovers):
    report = assessed(pause, takeovers)
    assert (report.verdict, report.findings) == (Verdict.HELD, ())


@pytest.mark.parametrize(
    ("facts", "reason"),
    [
        ({"pause": until_rollback(ROLLED_BACK - 2)}, "too short for a failover"),
        ({"watchdog": "60"}, "own check of its disk may need"),
        ({"doubt": "this host was overloaded"}, "this host was overloaded"),
        ({"takeovers": ()}, "did not hit the leader"),
        ({"takeovers": (Takeover("f0", "n1", LASTED, "n2", 6.0),)}, "n2 took no write"),
    ],
)
def test_without_evidence_it_cannot_tell(facts, reason):
    report = assessed(**{"pause": until_rollback(), **facts})
    assert (report.verdict, report.findings) == (Verdict.UNKNOWN, ())
    assert any(reason in gap.reason for gap in report.not_tested)


@pytest.fixture(scope="module")
def recorded(tmp_path_factory):
    return analyzed(tmp_path_factory.mktemp("run"))


def on_quiet_host(result, **clients):
    """`clients` replace the recorded test clients. If one kind of them kept writing, the cluster had no pause."""
    if clients:
        result = changed(result, pause=None)
    result = replace(result, doubt="", application_clients=replace(result.application_clients, **clients))
    return report_of(lambda step: result)


def test_an_observer_that_still_writes_at_the_stalled_leader_does_not_clear_it(recorded):
    assert recorded.application_clients.direct == Connections()
    (finding,) = on_quiet_host(recorded).findings
    assert finding.kind == "stalled-leader"
    assert finding.text.startswith("Writes stopped for 37.1")
    assert f"{WATCHDOG}=60" in finding.fix


def test_on_an_overloaded_host_the_clients_are_not_blamed_either(recorded):
    report = report_of(lambda step: recorded)
    assert (report.verdict, report.findings) == (Verdict.UNKNOWN, ())
    assert any("overloaded" in gap.reason for gap in report.not_tested)


def test_a_stalled_leader_that_serves_only_open_connections_is_reported_too(recorded):
    report = on_quiet_host(recorded, kept=Connections(), on_url=Connections())
    (finding,) = report.findings
    assert finding.kind == "stalled-leader"
    assert finding.text.startswith("New connections could not write for 37.1")
    assert report.store.rows[-1].new_connections_stopped == pytest.approx(37.2, abs=0.1)


def test_open_connections_need_a_timeout_if_new_ones_can_write(recorded):
    (finding,) = on_quiet_host(recorded, new=Connections(), on_url=Connections()).findings
    assert (finding.kind, finding.key.rpartition(":")[2]) == ("stuck-clients", "kept")


@pytest.mark.parametrize(("period", "longest"), [("-1", 35), ("60", 155), ("86400", 635)])
def test_the_stall_lasts_until_a_watchdog_can_act(monkeypatch, period, longest):
    monkeypatch.setattr(disk_stall.node_settings, "read", lambda *_: {("", WATCHDOG): {"n1": period}})
    cluster = Store(store(kind="mongodb"), True, 15.0, 15.0, Usage(), leader_name="n1")
    ((stall,),) = disk_stall.DiskStall().faults(cluster)
    assert stall.longest == longest


@pytest.mark.parametrize(("volatile", "is_asked"), [(Volatile.NONE, True), (Volatile.LEADER, False)])
def test_redis_is_asked_only_with_an_append_only_file(volatile, is_asked):
    cluster = Store(store(), True, 15.0, 15.0, Usage(volatile=volatile))
    assert bool(disk_stall.DiskStall().faults(cluster)) == is_asked
