"""Members of a real Patroni cluster: Patroni alone starts them, and alone changes the leader."""

import os
import signal
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any
from unittest import mock

import pytest

from engine.assessment.advice.next_steps import list_next_steps
from engine.drivers.local.node_pids import callers_of
from engine.errors import Refused
from engine.faults.power_failure import PowerFailure
from engine.faults.transfer_leader import TransferLeader
from engine.host import actor
from engine.host.network import ports
from engine.host.restarting import respawn
from engine.inspection.discovery import described
from engine.inspection.sources.processes import PORTS, Processes
from engine.judge.result import Result
from engine.target import Target
from engine.undo import store
from tests.support.databases import patroni_runs
from tests.support.databases.failovers import failover, settings
from tests.support.databases.patroni import PATRONI, Cluster, ask, running_cluster
from tests.support.faults.injections import Injection, injected, prepared
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until
from tests.support.harness.patience import bear_stalls
from tests.support.harness.root import needs_root
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems


@pytest.fixture(scope="module")
def running() -> Iterator[Cluster]:
    if not PATRONI.find():
        assert os.environ.get("CI") != "true", PATRONI.remedy
        pytest.skip(f"there is no Patroni; {PATRONI.remedy}")
    with running_cluster() as cluster:
        yield cluster


@pytest.fixture
def cluster(running: Cluster) -> Cluster:
    until(running.is_whole)
    return running


def test_discovery_proposes_one_service_behind_haproxy(
    cluster: Cluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    ports = [cluster.balancer, cluster.etcd, *(port for m in cluster.members for port in (m.port, m.api))]
    monkeypatch.setenv(PORTS, ",".join(map(str, ports)))

    def found() -> dict[str, Target]:
        """A busy machine lets a port answer too late."""
        return {one.service.name: one.service for one in described(Processes().endpoints(), "test")}

    services = until(
        lambda: (now := found()).keys() == {"orders", "etcd", "haproxy"} and now["orders"].entry and now
    )
    orders = services["orders"]
    assert {node.name: node.port for node in orders.nodes} == {m.name: m.port for m in cluster.members}
    assert (orders.kind, orders.entry) == ("postgres", f"127.0.0.1:{cluster.balancer}")
    assert set(orders.connection.manager) == {f"https://127.0.0.1:{m.api}" for m in cluster.members}


def test_the_time_for_a_failover_is_read_from_the_api(cluster: Cluster) -> None:
    assert failover(cluster.document()) == (309, "Patroni's primary_start_timeout (300) and loop_wait (2)")
    assert settings(cluster.document())["primary_start_timeout"] == ["300"]


@pytest.mark.parametrize(
    "synchronous",
    [False, pytest.param(True, marks=pytest.mark.sweep)],
    ids=["asynchronous", "synchronous_mode"],
)
def test_a_failover_loses_commits_unless_they_are_synchronous(
    cluster: Cluster, synchronous: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    bear_stalls(monkeypatch.setattr)
    fault = {"for": "150s", "until": "new leader", "kill": {"nodes": "leader", "keep_down": True}}
    try:
        if synchronous:
            cluster.configure(synchronous_mode=True)
            until(lambda: cluster.with_role("sync"))
        outcome = patroni_runs.run(cluster, fault, lagging=True)
    finally:
        end_warden(tmp_path)
        cluster.configure(synchronous_mode=False)
    result = Result.from_dict(outcome.result)
    print(f"{result.headline}; the observer misses {outcome.lost} of {outcome.acknowledged}")
    assert not outcome.problems, outcome.output
    assert "started by Patroni" in outcome.output
    assert (result.verdict, bool(outcome.lost)) == (("held", False) if synchronous else ("violated", True)), (
        outcome.output
    )
    assert result.recovery.entry == f"127.0.0.1:{cluster.balancer}"
    assert (
        any("synchronous_mode" in tip.code for tip in list_next_steps(result, "postgres", ())) != synchronous
    )


def accepted_transfer(state: Path, target: Target, leader: str, **params: object) -> Injection:
    """Patroni lists a replica as running only after its next loop."""

    def accepted() -> Injection | None:
        with suppress(Refused):
            return prepared(state, target, leader, "transfer-leader", **params)
        return None

    return until(accepted)


def test_patroni_switches_over_and_back(cluster: Cluster, state: Path) -> None:
    until(lambda: not cluster.with_role("sync"))
    old = until(cluster.leader)
    new = next(member for member in cluster.members if member != old)
    document = cluster.document()
    for node in document["nodes"]:  # not Patroni's names
        node["name"] = f"node-{node['name']}"
    target, name = Target.from_dict(document), f"node-{old.name}"
    transfer = accepted_transfer(state, target, name, to=f"node-{new.name}", back=True)
    assert transfer.inject().effect().text == f"made {new.name} the leader"
    assert until(cluster.leader) == new
    assert transfer.roll_back().text == f"{old.name} is the leader"
    assert until(cluster.leader) == old


def test_a_switchover_that_does_nothing_has_no_effect(cluster: Cluster, state: Path) -> None:
    transfer = accepted_transfer(state, cluster.target(), until(cluster.leader).name)
    with mock.patch.object(TransferLeader, "inject", return_value=None):
        effect = transfer.inject().effect()
    assert (effect.holds, effect.text) == (False, "did not change the leader")
    transfer.roll_back()


@pytest.mark.parametrize(
    ("connection", "params", "why"),
    [
        ({"manager_login": ""}, {}, "wants a login"),
        ({"manager_login": "operator:wrong"}, {}, "refuses the login"),
        ({"ca": "", "manager": "https://127.0.0.1:{api}"}, {}, "certificate verify failed"),
        ({"manager": "http://:{etcd}"}, {}, "is not Patroni's API"),
        ({}, {"to": "pg9"}, "can't switch over to pg9"),
    ],
)
def test_a_switchover_that_would_fail_is_refused(
    cluster: Cluster, state: Path, connection: dict[str, str], params: dict[str, str], why: str
) -> None:
    leader, target = until(cluster.leader), cluster.target()
    changed = {name: text.format(api=leader.api, etcd=cluster.etcd) for name, text in connection.items()}
    target = replace(target, connection=target.connection.over(changed))

    def refusal() -> str:
        with pytest.raises(Refused) as refused:
            prepared(state, target, leader.name, "transfer-leader", **params)
        return str(refused.value)

    assert why in until(lambda: "no replica that" not in (text := refusal()) and text)


def test_the_calls_of_a_member_to_etcd_are_those_of_its_patroni(cluster: Cluster) -> None:
    member = until(cluster.leader)
    node, patroni = cluster.target().node(member.name), cluster.processes[member.name].pid
    until(lambda: callers_of(node, [f"127.0.0.1:{cluster.etcd}"]) == [patroni])
    assert callers_of(node, [node.address])[0] == member.postmaster()


@pytest.mark.parametrize("is_old", [False, True], ids=["new record", "record without a manager"])
def test_the_rollback_waits_for_a_patroni_that_is_late(cluster: Cluster, state: Path, is_old: bool) -> None:
    leader = until(cluster.leader)
    launch = respawn.capture(leader.postmaster())
    kill = prepared(state, cluster.target("pid_file"), leader.name, "kill")
    if is_old:
        captured = {key: value for key, value in kill.record.captured.items() if key != "manager"}
        kill.record = replace(kill.record, captured={**captured, "how": launch})
        store.write(state, kill.record)
    patroni = cluster.processes[leader.name]
    patroni.send_signal(signal.SIGSTOP)
    try:
        healed = kill.inject().try_roll_back()
        assert (healed.state, healed.returning) == ("stuck", True)
        assert f"Patroni has not started it, since Patroni (pid {patroni.pid}) is frozen" in healed.text
        assert ask(leader.port, "SELECT 1") is None
    finally:
        patroni.send_signal(signal.SIGCONT)
    kill.roll_back()
    assert leader.was_started_by_patroni(leader.postmaster())


def test_a_member_is_released_when_what_keeps_it_down_is_killed(cluster: Cluster, state: Path) -> None:
    member = next(m for m in cluster.members if m != cluster.leader())
    starts = member.log.read_text().count("postmaster pid=")
    kill = injected(state, cluster.target("pid"), member.name, "kill", keep_down=True)
    until(lambda: member.log.read_text().count("postmaster pid=") >= starts + 2)
    assert kill.effect().holds
    (keeper,) = actor.describe_processes(kill.record.id)
    os.kill(int(keeper.split()[1]), signal.SIGKILL)
    until(cluster.is_whole)


def test_a_detached_replica_that_patroni_attaches_again_ends_the_fault(cluster: Cluster, state: Path) -> None:
    member = next(m for m in cluster.members if m != cluster.leader())
    detach = prepared(state, cluster.target(), member.name, "detach-replica")
    patroni = cluster.processes[member.name]
    patroni.send_signal(signal.SIGSTOP)
    try:
        assert detach.inject().effect().holds
    finally:
        patroni.send_signal(signal.SIGCONT)
    until(lambda: detach.effect().ended)
    detach.roll_back()


def test_faults_that_would_bypass_patroni_are_refused(cluster: Cluster, state: Path) -> None:
    leader, target = until(cluster.leader), cluster.target()
    for kind, params in {
        "clock-skew": {"rate": 2},
        "truncate-files": {"directory": str(leader.data)},
    }.items():
        with pytest.raises(Refused, match="Patroni"):
            prepared(state, target, leader.name, kind, **params)


def test_a_member_that_patroni_would_not_start_is_not_killed(cluster: Cluster, state: Path) -> None:
    member = next(m for m in cluster.members if m != cluster.leader())
    cluster.configure(pause=True)
    try:
        with pytest.raises(Refused, match="Patroni is paused"):
            prepared(state, cluster.target(), member.name, "kill")
    finally:
        cluster.configure(pause=False)
    cluster.processes[member.name].kill()
    cluster.processes[member.name].wait()
    try:
        with pytest.raises(Refused, match="Start Patroni"):
            prepared(state, cluster.target(), member.name, "stop")
    finally:
        cluster.start_patroni(member)


@needs_root
def test_a_member_loses_power_with_its_patroni_and_returns_to_its_directory(
    cluster: Cluster, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """This test is the last one, since the member's Patroni is another process afterwards."""
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    bear_stalls(monkeypatch.setattr)
    member, inject, survivors = until(cluster.leader), PowerFailure.inject, []

    def inject_and_look(*arguments: Any) -> None:
        inject(*arguments)
        survivors.append(not ports.free(member.api))

    monkeypatch.setattr(PowerFailure, "inject", inject_and_look)
    try:
        outcome = patroni_runs.run(cluster, {"for": "1s", "power-failure": {"nodes": member.name}})
    finally:
        end_warden(tmp_path)
    assert not outcome.problems, outcome.output
    assert (survivors, outcome.failed_over, outcome.lost) == ([False], True, 0)
    assert not list(cluster.folder.glob(".*chaosboard*"))
    assert str(cluster.folder) not in Path("/proc/mounts").read_text()
