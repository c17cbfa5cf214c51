"""A Redis Cluster, and a service that is given by its Sentinels: both with a password, probed, used and broken."""

import asyncio
import contextlib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import redis

from engine import inspection, undo
from engine.clients.usage import Volatile
from engine.errors import EngineError, Refused
from engine.faults.transfer_leader import TransferLeader
from engine.host.network import ports
from engine.probes import Reading
from engine.records.samples import Status
from engine.run.child_processes.shard_writers import ShardWriters
from engine.run.preparation import first_leader
from engine.stores.redis.blocking import RedisServers
from engine.stores.redis.probe import Redis
from engine.stores.redis.protocol import slot_of
from engine.target import Target
from tests.engine.workloads.test_workloads import assert_whole, recorded
from tests.support.databases.failovers import failover
from tests.support.databases.logins import ask, service, started
from tests.support.databases.members import whole_cluster
from tests.support.harness.deadline import until
from tests.support.runs.leftovers import assert_removed_by_next_run, usage
from tests.support.runs.replicas import finished
from tests.support.runs.sessions import leaders, prepared

pytestmark = pytest.mark.systems
PASSWORD = "pw-of-all"


@pytest.fixture(autouse=True)
def state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    return tmp_path


def server(folder: Path, port: int, *options: str) -> Any:
    (folder / f"{port}").mkdir()
    argv = ["redis-server", "--port", str(port), "--dir", str(folder / f"{port}"), "--save", "", "--requirepass", PASSWORD,
            "--masterauth", PASSWORD, "--bind", "127.0.0.1", *options]  # fmt: skip
    return started(argv, port)


def say(port: int, *words: str | int) -> Any:
    with redis.Redis(port=port, password=PASSWORD, decode_responses=True) as client:
        return client.execute_command(*words)


@pytest.fixture(scope="module")
def cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[list[int]]:
    """The ports of three primaries and a replica of the first."""
    numbers = ports.choose(4, offset=10_000)  # the port of the cluster bus
    folder = tmp_path_factory.mktemp("cluster")
    with contextlib.ExitStack() as stack:
        for port in numbers:
            stack.enter_context(
                server(folder, port, "--cluster-enabled", "yes", "--cluster-node-timeout", "10000")
            )
        first, second, third, replica = numbers
        for port, slots in ((first, (0, 5460)), (second, (5461, 10922)), (third, (10923, 16383))):
            say(port, "CLUSTER", "ADDSLOTSRANGE", *slots)
            say(port, "CLUSTER", "MEET", "127.0.0.1", first)
        say(replica, "CLUSTER", "MEET", "127.0.0.1", first)
        id = say(first, "CLUSTER", "MYID")
        until(lambda: id in str(say(replica, "CLUSTER", "NODES")))
        say(replica, "CLUSTER", "REPLICATE", id)
        until(lambda: all("ok" in str(say(port, "CLUSTER", "INFO"))[:20] for port in numbers))
        until(lambda: say(replica, "ROLE")[3] == "connected")
        yield numbers


async def test_each_node_of_a_cluster_is_written_to(cluster: list[int]) -> None:
    sessions = [
        Redis().session(node)
        for node in Target.from_dict(service("redis", *cluster, password=PASSWORD)).nodes
    ]
    *primaries, replica = [await session.look() for session in sessions]
    for session in sessions:
        await session.close()
    assert primaries == [Reading(True)] * 3
    assert replica == Reading(False, "it is a replica", Status.STANDBY)


@pytest.mark.parametrize("workload", ["kv", "set", "list-append"])
async def test_a_workload_follows_the_keys_of_a_cluster(
    workload: str, cluster: list[int], tmp_path: Path
) -> None:
    history = await recorded(tmp_path, workload, service("redis", *cluster, password=PASSWORD))
    assert_whole(workload, history)
    assert len({op.node for op in history.ops}) == 1


@pytest.fixture
def in_first_shard(monkeypatch: pytest.MonkeyPatch) -> None:
    """Gives the run's keys a slot of the primary that has the replica."""
    token = next(
        str(n) for n in range(100) if all(slot_of(f"chaosboard/{run}-{n}") <= 5460 for run in ("r1", "t"))
    )
    monkeypatch.setattr("secrets.token_hex", lambda size: token)


@pytest.mark.usefixtures("in_first_shard")
@pytest.mark.parametrize("workload", ["register", "list-append"])
async def test_only_the_shard_of_the_keys_is_read(workload: str, cluster: list[int], tmp_path: Path) -> None:
    load = await finished(
        tmp_path, service("redis", *cluster, password=PASSWORD), workload, read_from="replicas"
    )
    assert load.agrees("n1", "n4")
    assert load.state["serving"] == ["n1", "n4"]


@pytest.mark.usefixtures("in_first_shard")
async def test_the_other_shards_get_writes_that_are_removed(cluster: list[int], tmp_path: Path) -> None:
    dataset = await prepared(service("redis", *cluster, password=PASSWORD))
    writers = ShardWriters(await dataset.other_shards(), tmp_path, 60)
    while not all(len(each) > 1 for each in writers._acknowledged.values()):
        await asyncio.sleep(0.05)
    await writers.stop()
    say(
        cluster[2],
        "SREM",
        dataset.shards["slots 10923–16383"].key(),
        min(writers._acknowledged["slots 10923–16383"]),
    )
    assert await writers.read_back(asyncio.Event()) == [
        {"name": "slots 5461–10922", "leader": "n2", "lost": 0},
        {"name": "slots 10923–16383", "leader": "n3", "lost": 1},
    ]
    await dataset.remove()
    assert not [key for port in cluster[:3] for key in say(port, "KEYS", "*/shard-*")]


@pytest.mark.usefixtures("in_first_shard")
async def test_redis_py_finds_the_shard_from_another_node_and_waits_for_its_replica(
    cluster: list[int], tmp_path: Path
) -> None:
    document = service("redis", *cluster, password=PASSWORD, url_hosts=[f"127.0.0.1:{cluster[1]}"])
    load = await finished(tmp_path, document, "set", connect="application", client={"wait": 1})
    assert load.state["application_clients"]["words"].startswith("redis-py and its defaults, given the")
    assert load.state["application_clients"]["url_lost"] == 0
    assert load.agrees("n1", "n4")


@pytest.mark.usefixtures("in_first_shard")
async def test_nodes_that_are_not_registered_are_used_all_the_same(
    cluster: list[int], tmp_path: Path
) -> None:
    history = await recorded(tmp_path, "kv", service("redis", cluster[1], password=PASSWORD))
    assert_whole("kv", history)
    assert any(op.node != "n1" for op in history.ops)


@pytest.fixture
def watched(tmp_path: Path) -> Iterator[tuple[int, int]]:
    """The ports of a replica, and of the Sentinel that watches it and its primary."""
    primary, replica, sentinel = ports.choose(3)
    conf = tmp_path / "sentinel.conf"
    conf.write_text(f"""
port {sentinel}
bind 127.0.0.1
sentinel monitor shop 127.0.0.1 {primary} 1
sentinel auth-pass shop {PASSWORD}
sentinel down-after-milliseconds shop 10000
""")
    with (
        server(tmp_path, primary, "--repl-diskless-sync-delay", "0"),
        server(tmp_path, replica, "--replicaof", "127.0.0.1", str(primary)),
        started(["redis-server", str(conf), "--sentinel"], sentinel),
    ):
        watcher = redis.Redis(port=sentinel, decode_responses=True)
        until(lambda: say(replica, "ROLE")[3] == "connected")
        until(lambda: watcher.execute_command("SENTINEL", "REPLICAS", "shop"))
        yield replica, sentinel
        watcher.close()


async def test_a_service_is_found_through_its_sentinels(watched: tuple[int, int], state: Path) -> None:
    replica, sentinel = watched
    connection = {"sentinel": "shop", "password": PASSWORD}
    assert await ask(sentinel, "redis", **connection) == ""
    assert "watches no service called other" in await ask(
        sentinel, "redis", sentinel="other", password=PASSWORD
    )
    what = service("redis", sentinel, **connection)
    assert_whole("register", await recorded(state, "register", what))
    assert say(replica, "ROLE")[0] == "slave"
    record = undo.prepare(
        state, "r", "f0", "transfer-leader", TransferLeader(), Target.from_dict(what).nodes[0], 60
    )
    assert PASSWORD not in str(record)
    assert undo.inject(state, record).text == f"leader: 127.0.0.1:{replica}"
    until(lambda: (healed := undo.heal(state, record.id)) is None or healed.state == "clean")
    assert_whole("register", await recorded(state, "register", what))


def test_a_server_that_knows_no_login_does_not_get_the_password_shown(tmp_path: Path) -> None:
    (port,) = ports.choose(1)
    unknown = ("--rename-command", "AUTH", "", "--rename-command", "HELLO", "")
    with server(tmp_path, port, *unknown):
        target = Target.from_dict(service("redis", port, password=PASSWORD))
        (node,) = inspection.check(target).nodes
        with pytest.raises(EngineError, match="unknown command") as refusal:
            RedisServers(target.connection).ask(node.address, "PING")
    assert "unknown command" in node.answer
    assert PASSWORD not in f"{node.answer} {refusal.value}"


def test_the_failover_of_a_cluster_follows_its_node_timeout(cluster: list[int]) -> None:
    assert failover(service("redis", *cluster, password=PASSWORD)) == (20, "cluster-node-timeout (10000)")


def test_one_address_finds_all_shards(cluster: list[int]) -> None:
    whole_cluster(f"redis://:{PASSWORD}@127.0.0.1:{cluster[3]}", "primary", "primary", "primary", "replica")


def test_only_the_primary_of_the_named_slot_is_the_leader(cluster, monkeypatch):
    monkeypatch.setattr(first_leader, "ELECTION_TIMEOUT", 0)
    what = service("redis", *cluster, password=PASSWORD, timeout="30s")
    with pytest.raises(Refused, match=r"are each a leader\. In a Redis Cluster, add a workload"):
        first_leader.wait_for_leader(Target.from_dict(what), lambda: None)
    what["connection"]["options"] = {"slot": 6000}
    second = what["nodes"][1]["name"]
    assert asyncio.run(leaders(what)) == [second]
    assert first_leader.wait_for_leader(Target.from_dict(what), lambda: None) == second


@pytest.mark.sweep
def test_a_primary_of_a_cluster_hands_its_slots_over(cluster, state):
    """It changes the roles, so it is the last test on this cluster."""
    target = Target.from_dict(service("redis", *cluster, password=PASSWORD, options={"slot": 0}))
    first, *_, replica = target.nodes
    until(
        lambda: (
            say(first.port, "ROLE")[2]
            and all("slave" in str(say(port, "CLUSTER", "NODES")) for port in cluster)
        )
    )
    record = undo.prepare(state, "r", "f0", "transfer-leader", TransferLeader(), first, 60, lease=60)
    record = undo.inject(state, record)
    until(lambda: inspection.leader(target) == replica.name)
    undo.heal(state, record.id)
    assert undo.is_clean(state, record)


def test_without_append_only_files_each_node_of_a_cluster_is_volatile(
    cluster: list[int], state: Path
) -> None:
    what = service("redis", *cluster, password=PASSWORD)
    assert usage(what).volatile is Volatile.ANY_NODE
    assert_removed_by_next_run(
        state, what, lambda: [key for port in cluster for key in say(port, "KEYS", "*")], "rw-register"
    )


def test_the_replicas_behind_a_sentinel_need_an_append_only_file_too(watched: tuple[int, int]) -> None:
    replica, sentinel = watched
    what = service("redis", sentinel, sentinel="shop", password=PASSWORD)
    say(say(replica, "ROLE")[2], "CONFIG", "SET", "appendonly", "yes")
    assert usage(what).volatile is Volatile.LEADER
    say(replica, "CONFIG", "SET", "appendonly", "yes")
    until(lambda: usage(what).volatile is Volatile.NONE)
