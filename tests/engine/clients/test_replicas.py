"""Real replicas that agree, lag or lack writes; a dropped table; and which nodes the clients turn to."""

import asyncio

import pytest

from engine.clients import Behind, Unsupported
from engine.records.calls import Call
from engine.run.child_processes import load_data_check, load_generator
from engine.stores.redis import leader_claims as redis_claims
from engine.stores.sql import connections as sql_connections
from tests.engine.stores.redis.test_client import as_user, follow
from tests.engine.stores.redis.test_client import trio as trio
from tests.engine.stores.redis.test_clusters import PASSWORD, say
from tests.support.databases import postgres, sentinel
from tests.support.databases.galera import running_galera
from tests.support.databases.logins import service
from tests.support.databases.members import behind_balancer, whole_cluster
from tests.support.databases.mysql import APP, sql
from tests.support.harness.deadline import DEADLINE, until, until_async
from tests.support.runs.replicas import finished, loaded
from tests.support.runs.run_processes import child
from tests.support.runs.sessions import prepared

pytestmark = pytest.mark.systems
SHAPES = ("queue", "bank", "list-append")  # each is read from a replica in a way of its own


@pytest.fixture(autouse=True)
def patient(monkeypatch):
    monkeypatch.setattr(sql_connections, "FIND_TIMEOUT", 20.0)
    monkeypatch.setattr(redis_claims, "FIND_TIMEOUT", 20.0)


@pytest.fixture(scope="module")
def pair():
    with postgres.running_pair() as pair:
        pair.order("n1", "CREATE ROLE plain LOGIN", "GRANT CREATE ON SCHEMA public TO plain")
        until(lambda: pair.ask("n2", "SELECT count(*) FROM pg_roles WHERE rolname = 'plain'"))
        yield pair


def plain(pair):
    return service("postgres", *pair.addresses.values(), user="plain", database="postgres")


@pytest.mark.parametrize("name", SHAPES)
async def test_a_standby_is_compared_also_behind_an_entry_address(pair, name, tmp_path):
    what = plain(pair) | {"entry": f"localhost:{pair.addresses['n1']}"}
    load = await finished(tmp_path, what, name, clients=1)
    assert load.agrees("n1", "n2")
    assert load.state["removed"]


async def test_a_standby_that_lags_is_awaited(pair, tmp_path):
    async with loaded(tmp_path, plain(pair)) as load:
        pair.order("n2", "SELECT pg_wal_replay_pause()")
        await load.more()
        load.stop()
        await until_async(lambda: load.dataset.replicas._goals._goals or load.task.done())
        with pytest.raises(Behind, match="left to replay"):
            await load.dataset.replica("n2")
        pair.order("n2", "SELECT pg_wal_replay_resume()")
    assert load.agrees("n1", "n2")
    assert load.state["serving"] == ["n1"]


@pytest.mark.parametrize("name", ["set", "list-append"])
async def test_a_dropped_table_is_gone_and_counts_as_removed(pair, name, tmp_path, monkeypatch):
    monkeypatch.setattr(load_data_check, "LAST_READ_TIMEOUT", 0.3)
    monkeypatch.setattr(load_data_check, "MIN_GONE", 0.3)
    monkeypatch.setattr(load_data_check, "MIN_LAST_CALL_TIMEOUT", DEADLINE)
    monkeypatch.setattr(load_generator, "REMOVE_TIMEOUT", DEADLINE)
    async with loaded(tmp_path, plain(pair), name, clients=1) as load:
        await asyncio.to_thread(pair.order, "n1", f"DROP TABLE {load.dataset.tables.name}")
    assert (load.state["gone"], load.state["removed"]) == ("table", True)


async def assert_one_stays_and_one_moves(dataset, promote):
    async with dataset.session(0) as stays, dataset.session(1) as moves, asyncio.timeout(DEADLINE):
        for session in (stays, moves):
            await session.call(Call("write", 1, "k"))
        promote()
        while moves.asked == "n1":
            await moves.call(Call("write", 2, "k"))
            await asyncio.sleep(0.05)
        await stays.call(Call("write", 3, "k"))
        assert (stays.asked, moves.asked) == ("n1", "n2")
    await dataset.remove()


async def test_every_second_client_moves_to_a_promoted_standby():
    with postgres.running_pair() as pair:
        dataset = await prepared(pair.target.to_dict(), "register")
        until(lambda: pair.ask("n2", f"SELECT to_regclass('{dataset.tables.name}')"))
        await assert_one_stays_and_one_moves(dataset, lambda: pair.order("n2", "SELECT pg_promote()"))


async def test_every_second_client_moves_to_a_redis_that_has_taken_over(trio):
    dataset = await prepared(as_user(trio), "register")

    def promote():
        say(trio[1], "REPLICAOF", "NO", "ONE")
        follow(trio[2], trio[1])

    await assert_one_stays_and_one_moves(dataset, promote)


async def test_no_client_moves_to_a_detached_redis_replica(trio):
    dataset = await prepared(as_user(trio))
    say(trio[1], "REPLICAOF", "NO", "ONE")
    assert (await dataset._find_successors())["n1"] == "n1"


@pytest.mark.parametrize(
    ("name", "params", "removal"), [("set", {}, "SPOP"), ("queue", {"dequeues": 0}, "LPOP")]
)
async def test_a_redis_replica_lacks_writes_and_an_independent_server_is_left_out(
    trio, name, params, removal, tmp_path
):
    say(trio[2], "REPLICAOF", "NO", "ONE")
    say(trio[1], "CONFIG", "SET", "replica-read-only", "no")
    async with loaded(
        tmp_path, as_user(trio), name, client={"wait": 1, "wait_timeout": "30s"}, **params
    ) as load:
        assert len(say(trio[1], removal, load.dataset.key(), 3)) == 3
    assert load.replicas == {"n1": ("same", 0), "n2": ("differs", 3)}


async def test_a_missing_privilege_is_named(trio):
    dataset = await prepared(as_user(trio, "-@dangerous"))
    with pytest.raises(Unsupported, match=r"Grant \+info"):
        await dataset.replica("n2")


def test_an_abort_ends_the_wait_for_a_replica(trio, tmp_path):
    spec = {"workload": {"set": {}}, "target": as_user(trio), "directory": str(tmp_path), "run": "r"}
    with child("engine.run.child_processes.load_generator", spec) as process:
        say(trio[1], "CONFIG", "SET", "masterauth", f"not-{PASSWORD}")
        say(trio[1], "CLIENT", "KILL", "TYPE", "master")
        process.say("stop")
        process.say('{"hurry": true}')
        assert process.process.wait(25) == 0
    assert say(trio[0], "DBSIZE") == 0


async def test_the_servers_behind_sentinels_are_read(tmp_path):
    with sentinel.watched(tmp_path, down_after=60_000) as cluster:
        what = service("redis", *cluster.sentinels, sentinel=sentinel.NAME)
        load = await finished(
            tmp_path, what, "register", read_from="replicas", placement="rotate", reads="90%"
        )
    servers = [f"127.0.0.1:{port}" for port in cluster.servers]
    assert load.agrees(*servers)
    assert (load.answering("write"), load.answering("read")) == ({servers[0]}, set(servers))


async def test_each_member_of_etcd_is_compared(etcd_cluster, tmp_path):
    for name in SHAPES:
        assert (await finished(tmp_path, etcd_cluster.document(), name)).agrees("n1", "n2", "n3")


@pytest.fixture(scope="module")
def galera():
    with running_galera(2) as members:
        yield members


def group(members):
    return service("mariadb", *(member.port for member in members), **APP)


@pytest.mark.parametrize("params", [{}, {"clients": 1}, {"placement": "rotate"}, {"placement": "pinned"}])
async def test_all_members_of_galera_get_writes(galera, params, tmp_path):
    load = await finished(tmp_path, group(galera), **params)
    assert load.answering("add") == set(load.state["serving"]) == {"n1", "n2"}
    assert load.agrees("n1", "n2")


async def test_a_member_of_galera_lacks_writes(galera, tmp_path):
    async with loaded(tmp_path, group(galera), clients=1) as load:
        table = f"lab.{load.dataset.tables.name}"
        sql(galera[1], f"SET wsrep_on = OFF; DELETE FROM {table} WHERE k IN ('1', '2')")
    assert load.replicas == {"n1": ("same", 0), "n2": ("differs", 2)}


async def test_the_final_read_of_galera_waits_for_the_writes_of_other_members(galera):
    dataset = await prepared(group(galera))
    async with dataset.session(1) as writer, dataset.session(0, last=True) as reader:
        for element in range(50):
            await writer.call(Call("add", element))
            assert element in (await reader.call(Call("read"))).value
        assert writer.asked != reader.asked


def test_one_address_finds_all_members_of_galera(galera):
    found = whole_cluster(f"mysql://app:app-pw@127.0.0.1:{galera[1].port}/lab", "primary", "primary")
    assert found.main.election.startswith("Galera has no leader")


def test_a_balancer_is_the_entry_of_galera(galera):
    """These members share a host and list no ports, so only the one behind the balancer can be found."""
    behind_balancer("mysql://app:app-pw@{}/lab", [f"127.0.0.1:{galera[0].port}"])
