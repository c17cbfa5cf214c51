"""Real PostgreSQL and MariaDB with two primaries: the final read, the removal of the data, and the leader watch."""

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from engine.clients import Failed
from engine.lab.cluster import Cluster
from engine.lab.rights import give_to_nobody
from engine.stores.mysql.mariadb.lab import Mariadb, _ask
from engine.stores.mysql.mariadb.probe import Mariadb as MariadbProbe
from engine.stores.postgres.lab import run
from engine.stores.postgres.probe import Postgres as PostgresProbe
from engine.stores.sql import connections as sql_connections
from engine.target import Target
from tests.engine.probes.test_probes import look
from tests.support.databases import postgres
from tests.support.databases.logins import service
from tests.support.databases.systems import running
from tests.support.harness.deadline import until
from tests.support.runs.sessions import call, leaders, prepared

pytestmark = pytest.mark.systems
TABLES = "SELECT count(*) FROM pg_tables WHERE tablename LIKE 'chaosboard%'"


@pytest.fixture(autouse=True)
def patient(monkeypatch: pytest.MonkeyPatch) -> None:
    """A run tries again after a stall. These tests make each operation once, and no node of theirs hangs."""
    monkeypatch.setattr(sql_connections, "FIND_TIMEOUT", 20.0)


@pytest.fixture
def pair() -> Iterator[postgres.Pair]:
    with postgres.running_pair() as pair:
        yield pair


def promote(pair: postgres.Pair) -> None:
    """Leaves n1 running. The checkpoint after the promotion is slow, as under load."""
    pair.order("n1", "CREATE TABLE filler AS SELECT generate_series(1, 100000)")
    end = pair.ask("n1", "SELECT pg_current_wal_lsn()::text")
    until(lambda: pair.ask("n2", f"SELECT pg_last_wal_replay_lsn() >= '{end}'"))
    pair.order("n2", "SELECT pg_promote()")


async def test_the_newer_timeline_is_read_and_both_primaries_lose_the_tables(pair: postgres.Pair) -> None:
    what = pair.target.to_dict()
    dataset = await prepared(what)
    await call(dataset, "add", 1)
    assert await leaders(what) == ["n1"]
    promote(pair)
    table = pair.ask("n2", "SELECT min(tablename::text) FROM pg_tables WHERE tablename LIKE 'chaosboard%'")
    pair.order("n2", f"INSERT INTO {table} (k) VALUES ('2')")
    assert await call(dataset, "read", last=True) == [1, 2]
    assert await leaders(what) == ["n1", "n2"]
    await dataset.remove()
    assert [pair.ask(name, TABLES) for name in ("n1", "n2")] == [0, 0]


async def test_a_deposed_primary_is_not_read_while_its_successor_is_down(pair: postgres.Pair) -> None:
    dataset = await prepared(pair.target.to_dict())
    promote(pair)
    await call(dataset, "add", 1)
    postgres.end(pair.cluster.node("n2").pid)
    until(lambda: pair.ask("n2", "SELECT 1") is None)
    with pytest.raises(Failed, match="n1 is a deposed primary: it is on timeline 1, n2 on 2"):
        await call(dataset, "read", last=True)
    with pytest.raises(Failed, match="deposed"):
        await dataset.remove()

    successor = pair.cluster.node("n2")  # it follows the older timeline again, as after a rewind
    shutil.rmtree(successor.data)
    successor.data.mkdir(mode=0o700)
    source = f"host=127.0.0.1 port={pair.addresses['n1']} user=postgres"
    run(
        successor.place,
        "pg_basebackup",
        "-D",
        str(give_to_nobody(successor.data)),
        "-d",
        source,
        "-R",
        "-c",
        "fast",
        "--no-sync",
    )
    pair.cluster.restore()
    await dataset.prepare()
    assert await call(dataset, "read", last=True) == []


async def test_two_primaries_on_one_timeline_are_not_read(pair: postgres.Pair) -> None:
    dataset = await prepared(pair.target.to_dict())
    standby = pair.cluster.node("n2")
    postgres.end(standby.pid)
    until(lambda: pair.ask("n1", "SELECT count(*) FROM pg_stat_replication") == 0)
    (standby.data / "standby.signal").unlink()
    pair.cluster.launch([standby])
    until(lambda: pair.leads("n2"))
    with pytest.raises(Failed, match="n1 and n2 both say that they are the primary"):
        await call(dataset, "read", last=True)


async def test_one_server_is_one_primary_unless_it_is_read_only(pair: postgres.Pair) -> None:
    port = pair.addresses["n1"]
    pair.order("n1", "CREATE ROLE plain LOGIN", "GRANT CREATE ON SCHEMA public TO plain")
    twice = service("postgres", port, port, user="plain", database="postgres")
    assert await call(await prepared(twice), "read", last=True) == []
    pair.order("n1", "ALTER ROLE plain SET default_transaction_read_only = on")
    assert await leaders(service("postgres", port, user="plain", database="postgres")) == ["n1"]
    pair.order("n1", "ALTER SYSTEM SET default_transaction_read_only = on", "SELECT pg_reload_conf()")
    until(lambda: pair.ask("n1", "SHOW default_transaction_read_only") == "on")
    assert await leaders(pair.target.to_dict()) == []
    errors = [(await look(PostgresProbe(), node.address)).error for node in pair.target.nodes]
    assert errors == ["it is read-only", "it is a standby"]


@pytest.fixture
def mariadb(tmp_path: Path) -> Iterator[Cluster]:
    yield from running(Mariadb(nodes=3), tmp_path)


async def test_a_mariadb_failover_that_leaves_the_old_primary_writable(mariadb: Cluster) -> None:
    old, new, third = mariadb.nodes
    what = service("mariadb", third.port, old.port, new.port, user="root", database="lab")
    _ask(third, "SET GLOBAL read_only = 0")
    assert await leaders(what) == ["n2"], "a writable replica does not lead"
    replica = MariadbProbe().session(Target.from_dict(what).nodes[0])
    assert (await replica.view()).leader == f"127.0.0.1:{old.port}"
    await replica.close()
    dataset = await prepared(what)
    await call(dataset, "add", 1)
    table = dataset.tables.name
    until(lambda: all("k: 1" in _ask(node, f"SELECT k FROM lab.{table}") for node in (new, third)))

    _ask(third, "STOP SLAVE; SET GLOBAL read_only = 1")
    _ask(new, f"STOP SLAVE; SET GLOBAL read_only = 0; INSERT INTO lab.{table} (k) VALUES ('2')")
    until(lambda: "Value: 0" in _ask(old, "SHOW STATUS LIKE 'Slaves_connected'"))
    assert await leaders(what) == ["n2", "n3"]
    with pytest.raises(Failed, match="n2 and n3 both say that they are the primary"):
        await call(dataset, "read", last=True)

    _ask(third, f"CHANGE MASTER TO MASTER_PORT={new.port}, MASTER_USE_GTID=slave_pos; START SLAVE")
    until(lambda: "k: 2" in _ask(third, f"SELECT k FROM lab.{table}"))
    assert await call(dataset, "read", last=True) == [1, 2]
    await dataset.remove()
    until(lambda: not any(table in _ask(node, "SHOW TABLES FROM lab") for node in mariadb.nodes))

    for node in (old, new):
        _ask(node, "SET GLOBAL read_only = 1")
    assert await leaders(what) == []
