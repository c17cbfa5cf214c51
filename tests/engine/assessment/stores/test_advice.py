"""Advice follows from the cause of a failure, and from the settings that the run has read."""

import re
from dataclasses import replace
from typing import get_args

import pytest

from bench.advice._cases import CASES
from bench.power._servers import SERVERS
from engine import kinds, managers
from engine.assessment import rules
from engine.assessment.advice import Advice, Change, Store, libraries
from engine.assessment.advice.remedies import _advise_on_missing_takeover, advise_on_run
from engine.assessment.runs import findings_of
from engine.judge.result import Result
from engine.records.verdict import Judgement, Verdict
from engine.stores.consul.members import CONNECTION as CONSUL
from tests.support.records import results
from tests.support.records.ordinary_runs import record

NODES = ["n1", "n2", "n3"]
LOST = {"operations": {"acknowledged": 9, "lost": 3}}
CRASH = {"faults": [results.fault(name="kill", nodes=NODES)], **LOST}
SAFEGUARDS = [(name, safeguard) for name, _ in kinds.built_in() for safeguard in managers.safeguards(name)]


def elected(after):
    return {"leader_changes": [{"lost_at": 2.0, "elected_at": 2.0 + after, "from": "n1", "to": "n2"}]}


def late(fault, election, outage=None):
    return elected(election) | {
        "faults": [results.fault(name=fault)],
        "expectations": [results.judgement("recovers", "violated")],
        "recovery": {"broken": True, "time_to_recover_from_injected": outage or election},
    }


def anomaly(kind):
    return {"checks": [results.judgement("check", "violated", findings=[{"kind": kind}])]}


CUT = {"faults": [results.fault(name="partition", nodes=NODES)], **elected(5), **LOST}


def result(parts, settings):
    pairs = (each.split("=") for each in settings.split())
    return Result.from_dict(parts | {"settings": [results.setting(*pair) for pair in pairs]})


def advice(kind, parts, settings=""):
    return advise_on_run(result(parts, settings), kind, NODES)[0]


TAKEOVER = {"fault": "f0", "from": "n1", "to": "n2", "after": 30.0, "fault_lasted": 30.1}
LATE_CUT = late("partition", 30) | {
    "faults": CUT["faults"],
    "cluster": {"nodes": NODES, "takeovers": [TAKEOVER]},
}
GALERA = "setup=Galera read_from=replicas client.isolation=serializable"
UNSYNCED_STREAM = {
    "faults": [results.fault(name="power-failure", nodes=NODES)],
    "operations": {"acknowledged": 9, "lost": 9, "gone": "stream"},
}
PATRONI = "setup=Patroni ttl=30 loop_wait=2 retry_timeout=5 primary_start_timeout=300"


@pytest.mark.parametrize(
    ("kind", "parts", "settings", "code"),
    [
        ("redis", CRASH, "appendonly=no appendfsync=always client.wait=0", "appendonly yes"),
        ("redis", CUT, "appendonly=no client.wait=0", "WAIT 1 1000"),
        ("postgres", CRASH, "synchronous_commit=off fsync=off", "synchronous_commit = on"),
        ("mariadb", anomaly("stale read"), f"{GALERA} wsrep_sync_wait=6", "wsrep_sync_wait=1"),
        ("mongodb", CUT, "w=majority client.w=1", "w: majority"),
        ("nats", UNSYNCED_STREAM, "sync_interval=120s", "sync_interval: always"),
        ("mongodb", CUT, "w=1", "w: majority"),
        ("postgres", late("kill", 40), PATRONI, "primary_start_timeout: 0, ttl: 20"),
        ("postgres", late("pause", 30), PATRONI, "ttl: 20"),
        ("postgres", LATE_CUT, PATRONI, "ttl: 20"),
    ],
)
def test_the_cause_decides_which_settings_to_change(kind, parts, settings, code):
    found = advice(kind, parts, settings)
    assert (found.code, found.is_certain) == (code, settings != PATRONI)  # its timeouts are not proven


@pytest.mark.parametrize(
    ("kind", "parts", "settings", "words"),
    [
        ("postgres", CRASH, "synchronous_commit=local fsync=on", "unlogged"),
        ("mariadb", CRASH, "innodb_flush_log_at_trx_commit=2", "data directory"),
        ("mariadb", CUT, GALERA, "enough nodes"),
        ("mariadb", anomaly("stale read"), f"{GALERA} wsrep_sync_wait=7", "don't explain"),
        ("mariadb", anomaly("lost update"), "setup=Galera client.isolation=serializable", "one node"),
        ("redis", CUT, "client.wait=2", "enough replicas"),
        ("redis", {"faults": [results.fault(name="truncate-files")], **LOST}, "appendonly=no", "damaged"),
        ("redis", {"faults": [results.fault(nodes=NODES)], **LOST}, "appendonly=no", "No crash or failover"),
        ("redis", late("kill", 4), "setup=Sentinel down-after-milliseconds=1000", "already short"),
        ("mongodb", late("stop", 1), "settings.electionTimeoutMillis=10000", "how long"),
        ("mongodb", late("kill", 10, outage=60), "settings.electionTimeoutMillis=10000", "your clients"),
    ],
)
def test_a_setting_that_is_in_place_or_is_not_the_cause_is_not_advised(kind, parts, settings, words):
    found = advice(kind, parts, settings)
    assert (found.code, found.as_fix.split()[0]) == ("", "Check")
    assert words in found.as_fix


@pytest.mark.parametrize(
    ("kind", "finding", "settings", "words"),
    [
        ("etcd", "link-broken", "pre-vote=false", "`--pre-vote=true` (now `false`)"),
        ("etcd", "link-broken", "pre-vote=true", "don't explain"),
        ("etcd", "leader-slow", "election-timeout=250 heartbeat-interval=100", "=1000` (now `250`) on each"),
        ("etcd", "leader-slow", "election-timeout=5000 heartbeat-interval=500", "not below its default"),
        ("mongodb", "disk-stall", "watchdogPeriodSeconds=-1", "watchdogPeriodSeconds=60` (now `-1`)"),
        ("mongodb", "disk-stall", "watchdogPeriodSeconds=90", "watchdog is on"),
        ("redis", "follower-partition", "min-replicas-to-write=2", "`min-replicas-to-write 1` (now `2`)"),
        ("redis", "follower-partition", "min-replicas-to-write=0", "has more replicas"),
        ("mariadb", "leader-slow", "setup=Galera evs.suspect_timeout=1.5", "PT5S` (now `1.5`)"),
    ],
)
def test_a_harder_failure_names_only_a_setting_that_falls_short(kind, finding, settings, words):
    assert words in Store(result({}, settings), kind).advice(finding, waited=0.5).as_fix


def test_a_broken_link_of_galera_gets_a_shorter_wait_for_the_relay():
    store = Store(result({}, "setup=Galera gmcast.peer_timeout=3"), "mariadb")
    assert "`gmcast.peer_timeout=PT1.5S` (now `3`)" in store.advice("link-broken").as_fix


def test_each_finding_has_advice_when_all_settings_are_in_place():
    for kind, safeguard in SAFEGUARDS:
        rows = [results.setting(each.name, each.value) for each in safeguard.settings]
        rows += [results.setting("setup", setup) for setup in safeguard.setups[:1] if setup]
        store = Store(Result.from_dict({"settings": rows}), kind)
        assert all(store.advice(finding).as_fix for finding in safeguard.against)


OPERATOR = (
    "setup=CloudNativePG postgresql.synchronous.dataDurability=required smartShutdownTimeout=180 "
    "failoverDelay=0 probes.readiness.periodSeconds=10 probes.readiness.timeoutSeconds=3"
)


@pytest.mark.parametrize(
    ("parts", "settings", "code"),
    [
        (CUT, "postgresql.synchronous=", "postgresql.synchronous: {method: any, number: 1}"),
        (CRASH, "synchronous_commit=off", 'synchronous_commit: "on"'),
        (LATE_CUT, "", "smartShutdownTimeout: 0, probes.readiness.periodSeconds: 3"),
        (late("restart", 180), "", "smartShutdownTimeout: 0, probes.readiness.periodSeconds: 3"),
        (late("kill", 50), "", "probes.readiness.periodSeconds: 3"),
        (late("pause", 80), "", "probes.readiness.periodSeconds: 3"),
    ],
)
def test_an_operator_is_advised_in_the_terms_of_its_resource(parts, settings, code):
    found = advice("postgres", parts, f"{OPERATOR} {settings}")
    assert (found.code, "of the `Cluster` resource" in found.words) == (code, True)


def test_advice_gives_both_values_the_nodes_and_the_cost():
    rows = [
        results.setting("synchronous_commit", "on"),
        results.setting("synchronous_commit", "off", nodes=["n2"]),
    ]
    assert Store(Result.from_dict({"settings": rows}), "postgres").advice("crash").as_fix == (
        "Use `synchronous_commit = on` (now `off` on n2) on each node. Cost: each write waits for the disk."
    )


@pytest.mark.parametrize("finding", ["crash", "power-failure"])
@pytest.mark.parametrize("appendonly", ["yes", "no"])
def test_the_note_of_a_setting_is_shown_only_if_that_setting_must_change(finding, appendonly):
    store = Store(result(CRASH, f"appendonly={appendonly} appendfsync=everysec"), "redis")
    assert ("CONFIG SET" in store.advice(finding).words) == (appendonly == "no")


def test_what_was_not_read_is_something_to_check():
    assert advice("postgres", CRASH).as_fix.startswith("Check that you use `synchronous_commit = on` on")
    of_application = Store(result(CUT, "w=majority client.w=1"), "mongodb", by_workload=False)
    assert of_application.advice("failover").as_fix.startswith("Check that you use `w: majority` in your")
    other = Store(result(CRASH, "synchronous_commit=off"), "postgres", "another")
    assert not other.advice("crash").is_certain


def test_a_workload_can_repeat_the_run_with_the_advised_option():
    workload = {"rate": "5/s", "client": {"wait_timeout": "2s"}}
    changed = advice("redis", CUT, "client.wait=0").applied_to(workload)
    assert changed == {"rate": "5/s", "client": {"wait_timeout": "2s", "wait": 1}}


def test_only_advice_that_the_benchmark_follows_is_an_instruction():
    followed = [
        safeguard
        for kind, safeguard in SAFEGUARDS
        for case in CASES
        if (kind, safeguard.settings[0].name) == (case.servers.kind, case.setting)
        and case.finding in safeguard.against
    ]
    followed += [
        safeguard
        for kind, safeguard in SAFEGUARDS
        if "power-failure" in safeguard.against and kind in SERVERS
        if SERVERS[kind].weak and SERVERS[kind].safe == safeguard.code_of(safeguard.settings[0])
    ]
    for kind, safeguard in SAFEGUARDS:
        changes = [Change(each.name, ("weak",), each.value, each.name) for each in safeguard.settings]
        assert safeguard in followed or Advice.to_apply(safeguard, changes).as_fix.startswith("Check "), kind
        assert not changes[1:] or Advice.to_apply(safeguard, changes[1:]).as_fix.startswith("Check "), kind
    assert Advice("From a plug-in.", "locks=on").as_fix.startswith("Check ")


def test_each_advised_setting_is_read():
    for kind, safeguard in SAFEGUARDS:
        assert all(each.option or each.name in managers.settings(kind) for each in safeguard.settings), kind


NO_UPSTREAMS = (
    '[error] 7#7: *9 no live upstreams while connecting to upstream, client: ::1, server: , request: "GET /"'
)


def outage(fault_name, line=""):
    """Users got errors and slow answers, and recovered within the limit."""
    run = record("haproxy-kill")
    fault = replace(run.result.faults[0], name=fault_name)
    at = {"at": fault.injected_at, "last_at": fault.injected_at + 1, "fault": fault.id}
    row = {
        "service": "lb",
        "node": "lb",
        "text": line,
        "pattern": line,
        "level": "error",
        "new": True,
        "count": 9,
        **at,
    }
    users = replace(run.result.users, p99_wait=3.0, timed_out=0)
    changed = replace(run.result, impact="down", faults=(fault,), users=users, measurements={"logs": [row]})
    limits = [each for each in changed.expectations if "recover" not in each.name]
    missed = Judgement("impact", Verdict.VIOLATED, "Users got errors")
    return replace(run, result=replace(changed, expectations=(missed, *limits)))


def test_an_outage_within_its_limit_is_neither_a_slow_recovery_nor_a_reason_for_a_timeout():
    run = outage("rolling-restart")
    run = replace(run, experiment=replace(run.experiment, faults=()))
    (found,) = findings_of(run)
    assert (found.title, found.fix) == ("Outage", "Let the callers of web retry on another node.")


@pytest.mark.parametrize(("fault", "is_blamed"), [("rolling-restart", True), ("kill", False)])
def test_nginx_is_told_of_fail_timeout_if_it_skipped_a_node_that_was_up(fault, is_blamed):
    (found,) = findings_of(outage(fault, NO_UPSTREAMS))
    assert ("`fail_timeout=2s`" in found.fix) == is_blamed


@pytest.mark.parametrize("has_hung", [True, False])
def test_a_balancer_needs_a_timeout_only_for_a_node_that_hung(has_hung):
    found = libraries.advise_on_library("single-point", "http", [], programs=["nginx"], has_hung=has_hung)
    assert ("proxy_read_timeout" in found.words) == has_hung


# What advice may mention only for this kind, and in this setup
OWN_WORDS = {
    ("http", "Consul"): r"Consul|\?consistent",
    ("postgres", "Patroni"): "(?i)patroni|synchronous_mode|loop_wait|use_pg_rewind",
    ("postgres", "CloudNativePG"): "`Cluster` resource|cnpg",
    ("redis", "Sentinel"): "Sentinel|down-after",
    ("redis", "Redis Cluster"): "cluster-node-timeout",
    ("mysql", "Galera"): r"Galera|wsrep|evs\.",
    ("mysql", "Group Replication"): "group_replication",
    ("mysql", "plain MySQL"): "rpl_semi_sync_(source|replica)",
    ("mysql", "plain MariaDB"): "rpl_semi_sync_(master|slave)",
}


@pytest.mark.parametrize("kind", [name for name, _ in kinds.built_in()])
def test_advice_cites_no_option_of_another_system(kind):
    family = "mysql" if kind == "mariadb" else kind
    setups = [setup for owner, setup in OWN_WORDS if owner == family]
    for setup in setups if family == "mysql" else ["", *setups]:
        rows = [results.setting("setup", setup)] if setup else []
        found = Result.from_dict({"settings": rows})
        advised = [Store(found, kind).advice(finding) for finding in get_args(kinds.Finding)]
        said = " ".join(each.as_fix for each in (*advised, _advise_on_missing_takeover(found, kind)))
        cited = {owner for owner, words in OWN_WORDS.items() if re.search(words, said)}
        assert cited == ({(family, setup)} if setup else set())


def test_the_general_fix_of_a_rule_names_no_product():
    products = "|".join(kind.label for name, kind in kinds.built_in() if kind.settings)
    assert not [name for name, rule in rules.REGISTRY if re.search(products, rule.fix)]


def test_a_store_is_consul_if_its_requests_are_those_of_consul():
    http = kinds.facts_of("http")
    assert (http._setup_of(CONSUL["requests"]), http._setup_of({"read": "GET /v1/kv/{key}"})) == (
        "Consul",
        "",
    )
