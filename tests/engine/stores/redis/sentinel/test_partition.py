"""A partition cuts a node off from its Sentinels too, or says that it has not."""

import subprocess
import sys
from dataclasses import replace

import pytest
import redis
import yaml

from engine import managers, undo
from engine.errors import Refused
from engine.faults.partition import Partition
from engine.host import actor
from engine.host.network import networks, nft
from engine.target import Target
from tests.support.databases.sentinel import watched
from tests.support.faults.injections import injected, prepared
from tests.support.faults.injections import state as state
from tests.support.harness.deadline import until
from tests.support.network.networks import need_networks, network
from tests.support.runs.wardens import end_warden

pytestmark = pytest.mark.systems
CUT = {"between": "peers", "coordinator": "cut"}


@pytest.fixture
def cluster(tmp_path):
    need_networks()
    with watched(tmp_path) as cluster:
        yield cluster


def test_unlisted_sentinels_fail_over_and_the_warden_rolls_back_after_a_kill(cluster, tmp_path, monkeypatch):
    monkeypatch.setenv("CHAOSBOARD_STATE", str(folder := tmp_path / "state"))
    experiment = {
        "name": "cut",
        "target": "it",
        "targets": [cluster.document()],
        "steady_state": [{"probe": "redis"}],
        "workload": {"set": {"clients": 1, "rate": "20/s"}},
        "baseline": "1s",
        "faults": [{"for": "5m", "partition": {"topology": "leader-alone"}}],
    }
    (file := tmp_path / "cut.yaml").write_text(yaml.safe_dump(experiment))
    run = subprocess.Popen([sys.executable, "-m", "engine", "run", file])
    try:
        with redis.Redis(port=cluster.servers[0]) as former:
            until(lambda: run.poll() is not None or cluster.views()[0]["port"] != cluster.servers[0])
            assert run.poll() is None
            assert former.set("still", "writable")
            records = undo.records(folder)
            assert undo.effect(next(record for record in records if record.node_name == "n1")).enough
            run.kill()
            until(
                lambda: (
                    not any(
                        actor.describe_processes(record.id) or record.id in nft.marks() for record in records
                    )
                )
            )
        node = Target.from_dict(cluster.document()).nodes[0]
        until(lambda: sum(elector.silent_for <= 2 for elector in managers.electors(node)) == 3)
    finally:
        run.kill()
        run.wait()
        undo.heal_all(folder)
        end_warden(folder)
    events = next(folder.glob("runs/*/events.jsonl")).read_text()
    assert "also from any Sentinels" in events
    assert """{"seconds": 7.0, "setting": "Sentinel's down-after-milliseconds (2000)"}""" in events


def test_peers_and_sentinels_that_get_past_the_rules_are_named(cluster, state):
    target = Target.from_dict(cluster.document())
    cut = injected(state, target, "n1", "partition", **CUT)
    try:
        nft.order(f"flush chain inet {nft.table_of(cut.record.id)} listed")

        def measured_anew():
            return undo.effect(replace(cut.record, captured={**cut.record.captured}))

        until(lambda: measured_anew().text == "n2 and n3, and the Sentinels at 127.0.0.1 still reached n1")
        assert not measured_anew().enough
    finally:
        cut.roll_back()
    with redis.Redis(port=cluster.servers[0]) as primary:
        primary.execute_command("ACL", "SETUSER", "default", "-client|list")
    with pytest.raises(Refused, match="Can't find the Sentinels of n1"):
        prepared(state, target, "n1", "partition", **CUT)
    assert "Sentinel" not in Partition(topology="leader-alone", coordinator="keep").announced(target)


@pytest.mark.parametrize("with_clients", [False, True])
def test_a_sentinel_elsewhere_is_blocked_by_its_address_unless_clients_share_it(
    with_clients, state, tmp_path
):
    need_networks()
    with network(2) as net:
        home, other = net.spaces
        server = net.start(home, "redis-server", "--protected-mode", "no", "--save", "", cwd=tmp_path)
        (conf := tmp_path / "sentinel.conf").write_text(f"sentinel monitor it {home.address} 6379 1\n")
        net.start(net.hub if with_clients else other, "redis-server", str(conf), "--sentinel")
        nodes = [
            {"name": "n1", "address": f"{home.address}:6379", "driver": {"process": {"pid": server.pid}}},
            {"name": "n2", "address": "10.77.0.9:6379"},
        ]
        target = Target.from_dict({"name": "it", "kind": "redis", "nodes": nodes})

        def as_client():
            until(lambda: managers.electors(target.nodes[0]))
            if with_clients:
                with pytest.raises(Refused, match=f"off from the Sentinels at {net.hub.address}"):
                    prepared(state, target, "n1", "partition", **CUT)
                return
            cut = injected(state, target, "n1", "partition", **CUT)
            assert cut.record.text == f"cut off from the Sentinels at {other.address}"
            until(lambda: any(elector.silent_for > 3 for elector in managers.electors(target.nodes[0])))
            assert undo.effect(cut.record).hits
            cut.roll_back()

        networks.inside(net.hub.path, as_client)
