"""The lab's PostgreSQL primary and standby on loopback, and questions to them."""

import contextlib
import itertools
import os
import shutil
import signal
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import psycopg

from engine.host import processes
from engine.lab.cluster import Cluster
from engine.stores.postgres.lab import Postgres, ask, connect
from engine.target import Target
from tests.support.harness.deadline import until


@dataclass(frozen=True)
class Pair:
    cluster: Cluster

    @property
    def folder(self) -> Path:
        return self.cluster.directory

    @property
    def addresses(self) -> dict[str, int]:
        return {node.name: node.port for node in self.cluster.nodes}

    @property
    def target(self) -> Target:
        nodes = [
            {"name": name, "address": f"127.0.0.1:{port}", "driver": {"process": {"port": port}}}
            for name, port in self.addresses.items()
        ]
        return Target.from_dict({"name": "pair", "kind": "postgres", "nodes": nodes})

    def data(self, name: str) -> Path:
        return self.cluster.node(name).data

    def ask(self, name: str, query: str) -> Any:
        """The first value of the first row; None where the server does not answer."""
        return ask(self.cluster.node(name), query)

    def ask_leader(self, query: str) -> None:
        """Runs a query on the leader, as soon as there is one with a follower."""
        self.order(self.roles()[0], query)

    def order(self, name: str, *queries: str) -> None:
        with connect("127.0.0.1", self.addresses[name]) as connection:
            for query in queries:
                connection.execute(query)

    def leads(self, name: str) -> bool:
        return self.ask(name, "SELECT pg_is_in_recovery()") is False

    def streams(self, name: str) -> bool:
        return bool(self.ask(name, "SELECT count(*) FROM pg_stat_wal_receiver WHERE status = 'streaming'"))

    def roles(self) -> tuple[str, str]:
        """(leader, follower); waits until both are known, and asserts that there is only one leader."""

        def one_leads() -> bool:
            leading = [name for name in self.addresses if self.leads(name)]
            assert len(leading) < 2, "two primaries"
            return len(leading) == 1

        until(one_leads)
        leader = next(name for name in self.addresses if self.leads(name))
        (other,) = set(self.addresses) - {leader}
        until(lambda: self.streams(other))
        return leader, other


@contextmanager
def running_pair() -> Iterator[Pair]:
    with _running(Postgres()) as cluster:
        yield Pair(cluster)


@contextmanager
def empty_database() -> Iterator[str]:
    """The DATABASE_URL of a database for a board, on a server of its own."""
    with _running(Postgres(nodes=1)) as cluster:
        port = cluster.nodes[0].port
        with connect("127.0.0.1", port) as connection:
            connection.execute("CREATE DATABASE board ENCODING 'UTF8' TEMPLATE template0")
        yield f"postgres://postgres@127.0.0.1:{port}/board"


def beside(url: str, name: str) -> str:
    """The address of an empty database on the same server."""
    with psycopg.connect(url, autocommit=True) as connection:
        connection.execute(f"CREATE DATABASE {name} ENCODING 'UTF8' TEMPLATE template0")
    return f"{url.rpartition('/')[0]}/{name}"


@contextmanager
def _running(system: Postgres) -> Iterator[Cluster]:
    folder = Path(tempfile.mkdtemp(prefix="chaosboard-postgres-", dir="/tmp"))
    folder.chmod(0o755)  # where we are root, it runs as nobody
    cluster = Cluster(system, folder)
    try:
        cluster.start(300)
        yield cluster
    finally:
        cluster.stop()
        shutil.rmtree(folder)


def end(pid: int) -> None:
    for process in processes.current_family([processes.identity(pid)]):
        processes.send(process, processes.SIGNALS["KILL"])


@contextmanager
def writing(pair: Pair) -> Iterator[Path]:
    """A process that writes numbers to the leader; the file lists those that were acknowledged."""
    pair.ask_leader("CREATE TABLE IF NOT EXISTS numbers (number bigint PRIMARY KEY)")
    acknowledged = pair.folder / "acknowledged"
    acknowledged.touch()
    pid = os.fork()
    if pid == 0:
        try:
            _write(pair, acknowledged)
        finally:
            os._exit(1)
    try:
        until(lambda: acknowledged.read_text().count("\n") > 10)
        yield acknowledged
    finally:
        os.kill(pid, signal.SIGKILL)
        os.waitpid(pid, 0)


def _write(pair: Pair, acknowledged: Path) -> None:
    with open(acknowledged, "a", buffering=1) as file:
        for port in itertools.cycle(pair.addresses.values()):
            with contextlib.suppress(psycopg.Error), connect("127.0.0.1", port) as connection:
                while True:
                    number = time.time_ns()
                    connection.execute("INSERT INTO numbers VALUES (%s)", (number,))
                    file.write(f"{number}\n")
                    time.sleep(0.005)  # without a pause, the writer and its servers fill a core
            time.sleep(0.05)  # each refused write has cost a server process


def lost(pair: Pair, acknowledged: Path) -> set[int]:
    """The acknowledged numbers that the leader, or who follows it, does not have."""
    leader, other = pair.roles()
    whole = {int(line) for line in acknowledged.read_text().split()}
    end = pair.ask(leader, "SELECT pg_current_wal_lsn()::text")
    until(lambda: pair.ask(other, f"SELECT pg_last_wal_replay_lsn() >= '{end}'"))
    missing = set()
    for name in (leader, other):
        with connect("127.0.0.1", pair.addresses[name]) as connection:
            missing |= whole - {row[0] for row in connection.execute("SELECT number FROM numbers")}
    return missing
