"""Every workload on every system that can keep it: whole, it is what its checkers say that it must be."""

import asyncio
import tempfile
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from random import Random
from typing import Any

import httpx
import nats
import psutil
import pytest
from kazoo.client import KazooClient

from engine import inspection
from engine.checkers import REGISTRY as CHECKERS
from engine.clients import Failed
from engine.clients.shared import client_choice
from engine.clients.usage import Volatile
from engine.errors import BadInput
from engine.history import History, read
from engine.lab.cluster import Cluster
from engine.parameters import build, parameters
from engine.records.calls import BUSY, COUNTER, FENCED, NOT_HOLDER, Call, DataSpec
from engine.records.samples import Outcome
from engine.records.verdict import Verdict
from engine.run.child_processes.load_generator import read as read_spec
from engine.stores.ceph_mon.client import CephMon as CephMonClient
from engine.stores.ceph_mon.lab import CephMon
from engine.stores.mysql.mariadb.lab import Mariadb
from engine.stores.nats.lab import Nats
from engine.stores.zookeeper.lab import Zookeeper
from engine.target import Target
from engine.workloads import REGISTRY as WORKLOADS
from tests.support.databases import postgres
from tests.support.databases.mysql import sql
from tests.support.databases.systems import running
from tests.support.harness.deadline import DEADLINE, until, until_async
from tests.support.runs.copies import persisted
from tests.support.runs.leftovers import (
    assert_only_marked_data_expires,
    assert_removed_by_next_run,
    containers,
    run,
    usage,
)
from tests.support.runs.run_processes import target
from tests.support.runs.sessions import prepared

FAST: dict[str, Any] = {"rate": "400/s", "clients": 4, "timeout": "20s"}
SOME = {  # of each system what its client does in a way of its own; memory has them all
    "etcd": ("register", "cas-register", "queue", "bank", "list-append", "lock"),
    "valkey": ("register", "set", "queue", "bank", "list-append", "lock"),
    "postgres": ("cas-register", "kv", "queue", "bank", "list-append", "lock"),
    "nats": ("register", "set"),
    "zookeeper": ("cas-register", "set", "lock"),
    "ceph-mon": ("register",),
    "mariadb": ("cas-register", "counter", "bank", "rw-register"),
}
KEEPERS: dict[str, Any] = {"nats": Nats, "zookeeper": Zookeeper}


async def recorded(
    directory: Path, name: str, what: dict[str, Any], operations: int = 80, **params: Any
) -> History:
    """The history of so many operations, or a few more. A lock has also changed hands by then."""
    if name == "lock":
        params = {"work": "10ms", "lease": "1m", **params}
    spec = {"workload": {name: {**FAST, **params}}, "target": what, "directory": str(directory), "run": "r1"}
    load = read_spec(spec)
    operate, holders = load.operate, set[int]()

    async def note_holder(session: Any, process: int, call: Call, *times: Any) -> Any:
        done = await operate(session, process, call, *times)
        if call.f == "acquire" and done.outcome is Outcome.OK:
            holders.add(call.value["client"])
        return done

    def has_enough() -> bool:
        """After a stall, the calls that were due meanwhile may all find the lock busy."""
        return load.history._count >= 2 * operations and (name != "lock" or len(holders) > 1)

    load.operate = note_holder
    pulled: asyncio.Future[Any] = asyncio.get_running_loop().create_future()
    running = asyncio.ensure_future(load.run(pulled))
    try:
        await until_async(lambda: has_enough() or running.done())
        pulled.set_result("stop")
        await running
    finally:
        running.cancel()
    return read(directory / "history.arrows")


def judged(name: str, history: History) -> dict[str, Verdict]:
    workload, verdicts = WORKLOADS.get(name), {}
    for checker in build(workload, {}).checkers:
        cls = CHECKERS.get(checker)
        takes = {p.name for p in parameters(cls)}
        verdicts[checker] = (
            build(cls, {"spec": workload.keeps} if "spec" in takes else {}).check(history).verdict
        )
    return verdicts


def assert_whole(name: str, history: History) -> None:
    ops = [op for op in history.ops if op.error != BUSY]
    ended = Counter(op.outcome for op in ops)
    assert ended[Outcome.OK] > len(ops) // 2, [op for op in ops if op.outcome is not Outcome.OK][:5]
    assert not ended[Outcome.INFO]
    verdicts = judged(name, history)
    assert verdicts[WORKLOADS.get(name).checkers[0]] is Verdict.HELD
    assert Verdict.VIOLATED not in verdicts.values()
    assert WORKLOADS.get(name)().counts(history)["lost"] in (None, 0)


@pytest.mark.parametrize("name", WORKLOADS.names())
async def test_on_memory(name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("CHAOSBOARD_STATE", str(tmp_path))
    assert_whole(name, await recorded(tmp_path, name, target("memory", "127.0.0.1:1")))


@pytest.mark.systems
@pytest.mark.parametrize("name", SOME["etcd"])
async def test_on_etcd(name: str, tmp_path: Path, etcd_cluster: Any) -> None:
    assert_whole(name, await recorded(tmp_path, name, etcd_cluster.document()))


@pytest.mark.systems
@pytest.mark.parametrize("name", SOME["valkey"])
async def test_on_valkey(name: str, tmp_path: Path, valkey_sentinel: Any) -> None:
    client = {"wait": 1} if name == "register" else {}
    assert_whole(name, await recorded(tmp_path, name, valkey_sentinel.document(), client=client))


async def _lease_ends(service: dict[str, Any]) -> None:
    """A client whose lease has ended can neither release the next holder's lock nor pass the fence."""
    dataset = await prepared(service, "lock")
    async with dataset.session(0) as late, dataset.session(0) as other:
        first = (await persisted(lambda: late.call(Call("acquire", {"client": 0, "lease": 0.5})))).value
        second = (await persisted(lambda: other.call(Call("acquire", {"client": 1, "lease": 60})))).value
        await other.call(Call("update", second | {"to": 2, "fenced": True}, COUNTER))
        with pytest.raises(Failed, match=FENCED):
            await late.call(Call("update", first | {"to": 1, "fenced": True}, COUNTER))
        with pytest.raises(Failed, match=NOT_HOLDER):
            await late.call(Call("release", first))
        assert (await other.call(Call("read", None, COUNTER))).value == 2
        await late.call(Call("update", first | {"to": 1, "fenced": False}, COUNTER))
        assert (await other.call(Call("read", None, COUNTER))).value == 1
        await other.call(Call("release", second))
    await dataset.remove()


@pytest.mark.systems
async def test_etcd_fences_a_holder_whose_lease_has_ended(etcd_cluster: Any) -> None:
    await _lease_ends(etcd_cluster.document())


@pytest.mark.systems
async def test_valkey_fences_a_holder_whose_lease_has_ended(valkey_sentinel: Any) -> None:
    await _lease_ends(valkey_sentinel.document())


@pytest.mark.systems
async def test_what_replicas_answer_comes_from_every_node(tmp_path: Path, etcd_cluster: Any) -> None:
    what = etcd_cluster.document()
    history = await recorded(tmp_path, "register", what, read_from="replicas", placement="rotate")
    assert {op.node for op in history.ops} == {node["name"] for node in what["nodes"]}
    assert all(op.version for op in history.ops if op.f == "write" and op.outcome is Outcome.OK)


@pytest.mark.systems
def test_the_next_run_removes_keys_of_etcd_with_their_lease(tmp_path: Path, etcd_cluster: Any) -> None:
    def leases() -> list[str]:
        url = f"http://{etcd_cluster.nodes[0].address}/v3/lease/leases"
        return [lease["ID"] for lease in httpx.post(url, json={}, trust_env=False).json().get("leases", ())]

    assert_removed_by_next_run(tmp_path, etcd_cluster.document(), leases)


@pytest.mark.systems
async def test_a_pinned_client_never_leaves_its_node(tmp_path: Path, etcd_cluster: Any) -> None:
    history = await recorded(
        tmp_path, "register", etcd_cluster.document(), placement="pinned", clients=3, keys=1
    )
    seen = {(op.process, op.node) for op in history.ops if op.process < 3}
    assert len(seen) == 3 == len({node for _, node in seen})


@pytest.mark.parametrize("name", WORKLOADS.names())
def test_every_call_is_one_of_its_spec(name: str) -> None:
    from engine.history.specs import REGISTRY as SPECS

    workload = build(WORKLOADS.get(name), {})
    calls = workload.calls(Random(1))
    names = {next(calls).f for _ in range(500)} | {call.f for call in workload.final_calls()}
    assert names <= set(SPECS.get(name).names)


@pytest.mark.parametrize("name", WORKLOADS.names())
def test_its_checkers_are_known(name: str) -> None:
    assert WORKLOADS.get(name).checkers[0] in CHECKERS


def test_written_values_are_unique() -> None:
    calls = build(WORKLOADS.get("cas-register"), {"keys": 2}).calls(Random(1))
    written = [
        call.value[1] if call.f == "cas" else call.value for call in (next(calls) for _ in range(2000))
    ]
    values = [value for value in written if value is not None]
    assert len(values) == len(set(values))


def test_zipf_uses_the_first_key_most() -> None:
    calls = build(WORKLOADS.get("register"), {"keys": 10, "spread": "zipf"}).calls(Random(1))
    uses = Counter(next(calls).key for _ in range(5000)).most_common()
    assert uses[0][0] == "k0"
    assert uses[0][1] > 3 * uses[-1][1]


def test_what_cannot_be_is_said_in_words() -> None:
    workload = build(WORKLOADS.get("register"), {"read_from": "replicas"})
    with pytest.raises(BadInput, match="simulated nodes have no replicas"):
        client_choice.client_for("register", workload, "memory")
    odd = build(WORKLOADS.get("register"), {"client": {"wiat": 1}})
    with pytest.raises(
        BadInput, match=r"workload\.register\.client\.wiat: unknown parameter; there are: wait"
    ):
        client_choice.client_for("register", odd, "redis")


@pytest.fixture(scope="module")
def pair() -> Iterator[postgres.Pair]:
    with postgres.running_pair() as running:
        yield running


def tables(pair: postgres.Pair) -> Any:
    return pair.ask(pair.roles()[0], "SELECT count(*) FROM pg_tables WHERE tablename LIKE 'chaosboard%'")


@pytest.mark.systems
@pytest.mark.parametrize("name", SOME["postgres"])
async def test_on_postgres(name: str, tmp_path: Path, pair: postgres.Pair) -> None:
    what = pair.target.to_dict()
    assert_whole(name, await recorded(tmp_path, name, what, client={"lock": True} if name == "bank" else {}))
    assert tables(pair) == 0


async def _session_ends(service: dict[str, Any]) -> None:
    """A client that has lost its session neither confirms its own lock nor releases that of the next holder."""
    dataset, request = await persisted(lambda: prepared(service, "lock")), Call("acquire", {"client": 0})
    async with dataset.session(0) as first, dataset.session(0) as second:
        assert (await persisted(lambda: first.call(request))).value == {"session": True}
        await first.close()
        await persisted(lambda: second.call(request))
        await persisted(lambda: first.call(Call("read", None, "k")))  # opens a new session
        with pytest.raises(Failed, match=NOT_HOLDER):
            await first.call(Call("release"))
        await second.call(Call("release"))
    await persisted(dataset.remove)


@pytest.mark.systems
async def test_a_lock_of_postgres_ends_with_its_session(pair: postgres.Pair) -> None:
    await _session_ends(pair.target.to_dict())


@pytest.mark.systems
def test_postgres_is_used_with_its_own_defaults_and_the_settings_of_the_url(
    tmp_path: Path, pair: postgres.Pair
) -> None:
    leader, follower = pair.roles()
    pair.order(leader, "CREATE SCHEMA app", "CREATE UNLOGGED TABLE carts (id int)")
    until(lambda: pair.ask(follower, "SELECT to_regclass('carts')::text"))
    what = {**pair.target.to_dict(), "connection": {"options": {"options": "-c search_path=app"}}}
    found = usage(what)
    assert (found.options["isolation"], found.volatile) == ("read-committed", Volatile.UNREPLICATED)
    query = "SELECT array_agg(tablename::text) FROM pg_tables WHERE schemaname = 'app'"
    assert_removed_by_next_run(tmp_path, what, lambda: pair.ask(leader, query) or (), client=found.options)


@pytest.mark.systems
def test_postgres_drops_only_old_tables_with_the_mark(pair: postgres.Pair) -> None:
    leader = pair.roles()[0]

    def imitate(table: str) -> None:
        comment = pair.ask(leader, f"SELECT obj_description('{table}'::regclass, 'pg_class')")
        pair.order(
            leader,
            "CREATE TABLE chaosboard_20260115_results (id int)",
            f"CREATE TABLE {table}copy (LIKE {table})",
            f"COMMENT ON TABLE {table}copy IS '{comment}'",
        )

    def tables() -> Any:
        query = "SELECT array_agg(tablename::text) FROM pg_tables WHERE tablename LIKE 'chaosboard%'"
        return pair.ask(leader, query) or ()

    before = set(tables())
    assert_only_marked_data_expires(pair.target.to_dict(), tables, imitate)
    pair.order(leader, *(f"DROP TABLE {table}" for table in set(tables()) - before))


@pytest.fixture(scope="module")
def keeper(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    """One of the systems in which an object is kept under its key."""
    yield from running(KEEPERS[request.param](), tmp_path_factory.mktemp(request.param))


@pytest.mark.systems
@pytest.mark.parametrize(
    ("keeper", "name"), [(keeper, name) for keeper in KEEPERS for name in SOME[keeper]], indirect=["keeper"]
)
async def test_on_what_keeps_objects_under_their_keys(name: str, tmp_path: Path, keeper: Cluster) -> None:
    many = {} if name in ("set", "lock") else {"keys": 50}
    assert_whole(name, await recorded(tmp_path, name, keeper.document(), **many))
    if name == "lock":
        await _session_ends(keeper.document())


@pytest.mark.systems
@pytest.mark.parametrize("keeper", KEEPERS, indirect=True)
def test_a_keeper_is_used_as_its_application_does(tmp_path: Path, keeper: Cluster) -> None:
    (_uses_nats if keeper.document()["kind"] == "nats" else _uses_zookeeper)(tmp_path, keeper)


def _uses_nats(folder: Path, cluster: Cluster) -> None:
    async def ask(act: Any) -> Any:
        async with await nats.connect(f"nats://{cluster.nodes[0].address}") as connection:
            return await act(connection.jetstream(timeout=DEADLINE))

    def streams() -> list[tuple[str, str, int]]:
        configs = [each.config for each in asyncio.run(ask(lambda context: context.streams_info()))]
        return [(config.name, config.storage, config.num_replicas) for config in configs]

    what = cluster.document()
    assert (usage(what).options["replicas_of"], usage(what).volatile) == (3, Volatile.NONE)
    asyncio.run(ask(lambda context: context.add_stream(name="ORDERS", storage="memory", num_replicas=1)))
    found = usage(what, "ORDERS")
    assert (found.words, found.volatile) == (
        "1 replica and memory storage, as the stream ORDERS has",
        Volatile.ANY_NODE,
    )
    with pytest.raises(BadInput, match="It has ORDERS"):
        usage(what, "orders")
    run(folder, what, removes=False, client=found.options)
    assert [stream[1:] for stream in streams()] == [("memory", 1)] * 2
    assert containers(what) == ("stream", ["ORDERS"])
    run(folder, what, client=found.options)
    assert streams() == [("ORDERS", "memory", 1)]


def _uses_zookeeper(folder: Path, cluster: Cluster) -> None:
    client = KazooClient(cluster.nodes[0].address)
    client.start(DEADLINE)
    try:
        client.ensure_path("/chaosboard/other")
        assert_removed_by_next_run(folder, cluster.document(), lambda: client.get_children("/chaosboard"))
    finally:
        client.stop()
        client.close()


@pytest.fixture(scope="module")
def ceph_mon() -> Iterator[Cluster]:
    with tempfile.TemporaryDirectory(prefix="lab-", dir="/tmp") as folder:  # short: sockets are made in it
        yield from running(CephMon(), Path(folder))


@pytest.mark.systems
@pytest.mark.parametrize("name", SOME["ceph-mon"])
async def test_on_ceph_monitors(name: str, tmp_path: Path, ceph_mon: Cluster) -> None:
    assert_whole(name, await recorded(tmp_path, name, ceph_mon.document(), operations=60))


@pytest.mark.systems
async def test_a_replica_of_ceph_is_read_at_that_monitor(ceph_mon):
    dataset = await persisted(lambda: prepared(ceph_mon.document(), "register"))
    for node in dataset.target.nodes * 2:
        async with await dataset.replica(node.name) as session:
            await persisted(lambda: session.call(Call("read", None, "k")))
            sockets = psutil.Process(session.connection.pid).net_connections()
            assert {each.raddr.port for each in sockets if each.raddr} == {node.port}


@pytest.mark.systems
def test_the_next_run_removes_config_keys_of_ceph(tmp_path: Path, ceph_mon: Cluster) -> None:
    async def keys() -> list[str]:
        everything = CephMonClient().open(Target.from_dict(ceph_mon.document()), DataSpec("kv", "chaosboard"))
        async with everything.session(0) as session:
            return await persisted(session.keys)

    assert_removed_by_next_run(tmp_path, ceph_mon.document(), lambda: asyncio.run(keys()), "register", keys=2)


@pytest.fixture(scope="module")
def mariadb(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Cluster]:
    yield from running(Mariadb(), tmp_path_factory.mktemp("mariadb"))


@pytest.mark.systems
@pytest.mark.parametrize("name", SOME["mariadb"])
async def test_on_mariadb(name: str, tmp_path: Path, mariadb: Cluster) -> None:
    client = {"database": "lab", **({"lock": True} if name == "bank" else {})}
    what = mariadb.document()
    assert await asyncio.to_thread(lambda: inspection.check(Target.from_dict(what)).nodes[0].reachable)
    assert_whole(name, await recorded(tmp_path, name, what, client=client))


@pytest.mark.systems
def test_mariadb_is_used_with_its_own_isolation_level(tmp_path: Path, mariadb: Cluster) -> None:
    what, node = mariadb.document(), mariadb.nodes[0]
    assert usage(what).volatile is Volatile.NONE
    sql(node, "CREATE USER narrow IDENTIFIED BY 'pw'; GRANT ALL ON lab.* TO narrow")
    narrow = {**what, "connection": {"user": "narrow", "password": "pw", "database": "lab"}}
    assert "Its user lacks `SELECT` on `*.*`" in usage(narrow).why_volatile
    sql(
        node,
        "SET GLOBAL TRANSACTION ISOLATION LEVEL READ COMMITTED; CREATE TABLE lab.carts (id int) ENGINE=MEMORY",
    )
    found = usage(what)
    assert (found.options, found.volatile) == ({"isolation": "read-committed"}, Volatile.ANY_NODE)
    assert_removed_by_next_run(
        tmp_path, what, lambda: [row[0] for row in sql(node, "SHOW TABLES IN lab")], client=found.options
    )
