"""What an assessment says about its test clients: how they connect, and which of them a failure leaves stuck."""

from dataclasses import replace

import pytest

from engine.assessment import Try
from engine.assessment.reports import formats
from engine.assessment.reports.reporting import build_report
from engine.judge.result import LeaderChange
from engine.judge.result_parts.clients_result import ApplicationClients, Connections
from engine.judge.result_parts.cluster_result import Takeover, WritePause
from engine.judge.result_parts.setting_result import SettingValue
from engine.target import Target
from tests.support.records.stores import INJECTED, ROLLED_BACK, changed, driven, losing, planned, sound, store

WORDS = "redis-py and its defaults, through 3 Sentinels"
SENTINELS = Target.from_dict(
    {
        "name": "sentinels",
        "kind": "redis",
        "connection": {"sentinel": "mymaster"},
        "nodes": [{"name": f"s{n}", "address": f"127.0.0.1:2637{n}"} for n in (1, 2, 3)],
    }
)


def watched(**connection) -> Target:
    return store(depends_on=["sentinels"], connection=connection)


def paused(seconds: float, *, resumed: bool = True) -> Connections:
    return Connections(WritePause(INJECTED, seconds, resumed), "The advice.")


def assessed(question: str, change=lambda result: result, **clients):
    usual = ApplicationClients(WORDS, new=paused(4.2), kept=paused(4.2), direct=paused(4.0))

    def result_of(step):
        if step.asked != (question,):
            return replace(sound(step), application_clients=usual)
        return change(replace(sound(step), application_clients=replace(usual, **clients)))

    plan = planned(watched(), SENTINELS, allow_data_loss=True)
    return build_report(plan, driven(plan, result_of))


def long_fault(result):
    """The fault lasts 25 s."""
    fault = replace(result.faults[0], healing_at=INJECTED + 25, healed_at=INJECTED + 25.1)
    return replace(result, faults=(fault,), duration=30.0)


def states(found) -> dict[str, str]:
    """These Sentinels have no driver, so the questions that kill them are not tested."""
    rows = (row for row in found.store.rows if row.question not in ("host-down", "coordinator-down"))
    return {row.question: row.state for row in rows if row.state != "passed"}


@pytest.mark.parametrize(
    ("service", "expected"),
    [
        (watched(), WORDS),
        (
            watched(url_hosts=["localhost:26371"]),
            "redis-py and its defaults, through Sentinel at localhost:26371.",
        ),
        (
            watched(url_options={"socket_timeout": "1"}),
            "redis-py and `socket_timeout=1`, through 3 Sentinels",
        ),
        (store(entry="127.0.0.1:6380"), "redis-py and its defaults, through 127.0.0.1:6380"),
        (watched(url_hosts=["127.0.0.1:6380"]), "redis-py and its defaults, through 127.0.0.1:6380"),
        (store(1, connection={"url_hosts": ["localhost:1"]}), "redis-py and its defaults, at localhost:1"),
        (store(), "chaosboard's own client, given the addresses of all 3 nodes"),
        (store(kind="etcd"), "chaosboard's own client, given the addresses of all 3 nodes"),
    ],
)
def test_the_plan_names_the_library_and_the_addresses(service, expected):
    connection = planned(service, SENTINELS).store.connection
    assert f"Test clients write with {expected}" in connection
    assert "One more client" not in connection


def test_a_url_with_a_single_node_is_tested_through_the_sentinels_and_keeps_one_client():
    connection = planned(watched(url_hosts=["localhost:1"]), SENTINELS).store.connection
    assert WORDS in connection
    assert "The URL names a single node" in connection
    assert "One more client stays on localhost:1." in connection


def test_only_the_steps_with_a_failure_of_the_store_use_test_clients():
    uses = {
        step.asked[0]: parameters.get("connect")
        for step in planned(allow_data_loss=True).steps
        for parameters in step.document["workload"].values()
    }
    assert uses.pop("no-failure") is None
    assert set(uses.values()) == {"application"}


def test_the_report_names_what_really_made_the_writes():
    found = assessed("leader-crash", words="chaosboard's own client, at n1", note="It could not connect.")
    assert f"Test clients write with {WORDS}." in found.store.connection
    assert (
        "In 1 run, they used chaosboard's own client, at n1. It could not connect." in found.store.connection
    )
    assert found.store.connection in formats.text(found)
    assert not found.findings


@pytest.mark.parametrize(
    ("kept", "new", "text"),
    [
        (
            paused(25.2),
            paused(22.0),
            "could not write for 25.2 s when the leader of orders froze, and resumed only after",
        ),
        (paused(20.0), paused(4.2), "New connections could write after 4.20 s"),
        (paused(28.0, resumed=False), paused(22.0), "and stayed broken"),
    ],
)
def test_kept_connections_that_stay_broken_are_a_risk(kept, new, text):
    found = assessed(
        "leader-freeze", long_fault, kept=kept, kept_wait=kept.pause.duration, new=new, direct=new
    )
    (finding,) = found.findings
    assert (finding.key, finding.is_risk, finding.fix) == ("stuck-clients:orders:kept", True, "The advice.")
    assert text in finding.text
    assert states(found) == {"leader-freeze": "risk"}
    for printed in (formats.text(found), formats.short_text(found)):
        assert finding.text in printed
        assert "Fix: The advice." in printed


def test_kept_connections_that_follow_a_little_later_are_no_risk():
    assert not assessed("leader-freeze", kept=paused(ROLLED_BACK - INJECTED + 0.1)).findings


def test_kept_connections_that_time_out_are_no_risk_if_the_rollback_frees_them_first():
    clients = {"kept": paused(25.2), "kept_wait": 5.0, "new": paused(22.0), "direct": paused(22.0)}
    assert not assessed("leader-freeze", long_fault, **clients).findings


def test_new_connections_that_a_smart_shutdown_refuses_get_the_advice_of_the_operator():
    settings = (SettingValue("", "setup", "CloudNativePG"), SettingValue("", "smartShutdownTimeout", "180"))
    clients = ApplicationClients(WORDS, new=paused(57.0), kept=Connections(), direct=Connections())
    plan = planned(store(kind="postgres"), only=("leader-partition",))
    tries = driven(plan, lambda step: replace(sound(step), application_clients=clients, settings=settings))
    (finding,) = build_report(plan, tries).findings
    assert (finding.key, "`smartShutdownTimeout: 0`" in finding.fix) == ("stuck-clients:orders:new", True)


def test_new_connections_that_are_refused_long_before_the_failover_are_a_risk():
    failover = Connections(WritePause(INJECTED + 184.0, 3.7))
    (finding,) = assessed("leader-crash", new=paused(187.6), kept=failover, direct=failover).findings
    assert finding.key == "stuck-clients:orders:new"
    assert "could not write for 3 min 8 s" in finding.text
    assert finding.text.endswith("The nodes took writes, except for 3.70 s.")


def test_a_pause_is_no_risk_if_other_clients_had_an_equally_long_one_at_another_time():
    second = Connections(WritePause(INJECTED + 100.0, 21.0))
    assert not assessed("leader-crash", new=paused(20.0), kept=paused(20.0), direct=second).findings


def test_new_connections_that_wait_for_a_frozen_node_are_no_failure_of_the_cluster():
    def stuck(result):
        return changed(long_fault(result), pause=WritePause(INJECTED, 25.2))

    found = assessed("follower-crash", stuck, new=paused(25.2), kept=paused(25.2), direct=Connections())
    assert [finding.key for finding in found.findings] == ["stuck-clients:orders:new"]
    assert "The nodes took writes all the time" in found.findings[0].text


def test_an_option_that_frees_new_and_open_connections_is_advised_once():
    def stuck(result):
        return changed(long_fault(result), pause=WritePause(INJECTED, 25.2))

    new = replace(paused(25.2), advice="Add a timeout. It has a cost.")
    kept = replace(paused(25.2), advice="Add a timeout. Close the connection.")
    found = assessed("follower-crash", stuck, new=new, kept=kept, direct=Connections())
    assert found.findings[0].fix == "Add a timeout. It has a cost. Close the connection."


@pytest.mark.parametrize(
    ("facts", "text"),
    [
        (
            {"on_url": paused(10.0, resumed=False), "lost_on_url": 90, "url_worked": True},
            "A client of db:6379 lost 90 acknowledged writes and could not write for at least 10.0 s when",
        ),
        ({"on_url": paused(7.5), "url_worked": True}, "A client of db:6379 could not write for 7.50 s when"),
        (
            {"on_url": paused(10.0, resumed=False)},
            "A client of db:6379 could not write, even before the failure",
        ),
    ],
)
def test_what_happened_to_the_client_on_a_single_node_url_is_a_risk(facts, text):
    found = assessed("leader-crash", url="db:6379", **facts)
    (finding,) = found.findings
    assert (finding.kind, finding.is_risk) == ("single-node-url", True)
    assert text in finding.text
    assert states(found) == {"leader-crash": "risk"}
    assert not any(row.lost for row in found.store.rows)


def test_a_client_on_the_url_that_fares_like_the_others_is_no_risk():
    assert not assessed("leader-crash", url="db:6379", on_url=paused(5.0), url_worked=True).findings


def test_the_url_is_not_blamed_if_the_run_ended_just_after_the_others_resumed():
    waiting = paused(4.3, resumed=False)
    assert not assessed("leader-crash", url="db:6379", on_url=waiting, url_worked=True).findings


def test_the_url_is_not_blamed_if_all_kept_connections_wait_as_long():
    found = assessed("leader-crash", url="db:6379", on_url=paused(19.8), kept=paused(19.9), url_worked=True)
    assert "single-node-url" not in {finding.kind for finding in found.findings}


def test_without_a_leader_the_node_that_clients_try_first_fails():
    requests = {"write": "PUT /kv/{key}", "read": "GET /kv/{key}"}
    service = store(
        kind="http", connection={"requests": requests, "url_hosts": ["127.0.0.1:2", "127.0.0.1:1"]}
    )
    faults = {step.asked[0]: step.document["faults"] for step in planned(service, allow_data_loss=True).steps}
    assert faults["leader-crash"][0]["kill"]["nodes"] == ["n2"]
    assert faults["leader-freeze"][0]["pause"]["nodes"] == "n2"
    assert faults["leader-partition"][0]["partition"]["nodes"] == "n2"


@pytest.mark.parametrize(
    ("takeover", "has_changed", "cell"),
    [
        (Takeover("f0", "n1", 7.0, "n2", 4.0, took_writes=True), False, "n1 → n2 → n1"),
        (Takeover("f0", "n1", 7.0, "n2", 7.5), True, "n1 → n2 (only after the failure)"),
    ],
)
def test_the_table_names_a_leader_that_came_late_or_did_not_stay(takeover, has_changed, cell):
    def change(result):
        changes = result.leader_changes if has_changed else ()
        return changed(replace(result, leader_changes=changes), takeovers=(takeover,))

    assert cell in formats.text(assessed("leader-freeze", change))


def test_a_replica_that_is_elected_after_a_crash_of_all_nodes_gets_the_advice_on_replication():
    def durable_but_behind(result):
        synced = {"appendonly": "yes", "appendfsync": "always"}
        settings = tuple(replace(each, value=synced.get(each.name, each.value)) for each in result.settings)
        return losing(
            replace(result, settings=settings, leader_changes=(LeaderChange(2.0, 9.5, "n1", "n2"),))
        )

    plan = planned(allow_data_loss=True, only=("all-crash",))
    (step,) = plan.steps
    (finding,) = build_report(plan, [Try(step.key, "1", durable_but_behind(sound(step)))]).findings
    assert finding.fix.startswith("Use `WAIT 1 1000`")


@pytest.mark.parametrize(("seconds", "kinds"), [(3.04, []), (12.0, ["stuck-clients"])])
def test_a_late_pause_that_the_end_of_the_run_cuts_short_is_no_finding(seconds, kinds):
    late = Connections(WritePause(10.7, seconds, resumed=False), "The advice.")
    found = assessed("follower-partition", new=late, kept=Connections(), direct=Connections())
    assert [finding.kind for finding in found.findings] == kinds
