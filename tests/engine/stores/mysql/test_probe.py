"""What the probe and the leader watch make of servers that the tests can't start: MariaDB 12, Galera, a group."""

import asyncio
import re
from pathlib import Path
from typing import Any

import pytest

from engine import kinds
from engine.drivers.shared import bare_databases
from engine.probes import Leads, View
from engine.records.samples import LineTail
from engine.run.watchers import leader_watch
from engine.stores.mysql.mariadb.probe import Mariadb
from engine.stores.mysql.protocol import Mysql, Reply, ServerError
from engine.stores.mysql.role import Member
from engine.stores.mysql.roles import MariadbRoles
from engine.target import Node, Target
from engine.target.capabilities import ReadBack
from engine.target.connection import from_url

MARIADB = {"version": "12.1.2-MariaDB-log", "server_id": "1"}
GALERA = {**MARIADB, "wsrep_on": "ON", "wsrep_provider": "/usr/lib/libgalera_smm.so"}
MYSQL = {"version": "8.4.6", "server_id": "1"}
GROUP = {**MYSQL, "group_replication_group_name": "g", "group_replication_single_primary_mode": "ON"}
ME = "127.0.0.1:3306"


class Scripted(Mysql):
    """Answers statements that have a word of `rows`, and denies all others."""

    def __init__(self, variables: dict[str, str], read_only: object = 0, **rows: list[Any]) -> None:
        self.rows = {"VARIABLES": list(variables.items()), "@@read_only": [(read_only,)], "SELECT 0": [(0,)]}
        self.rows |= {"GLOBAL STATUS": rows.pop("status", []), **rows}

    async def execute(self, query: str, *values: Any) -> Reply:
        for word, rows in self.rows.items():
            if word in query:
                return Reply(rows, ("state", "own") if word == "server_uuid" else ("value",), 0, 0)
        raise ServerError("Access denied", 1227)

    def close(self) -> None:
        pass


async def seen(server: Scripted, monkeypatch: pytest.MonkeyPatch) -> tuple[str, str | None]:
    """The error of a check, and the leader."""

    async def connect(options: Any) -> Mysql:
        return server

    monkeypatch.setattr(Mysql, "connect", connect)
    session = Mariadb().session(Node("one", ME))
    return (await session.look()).error, (await session.view()).leader


@pytest.mark.parametrize("read_only", [0, "OFF", 1, "ON", "NO_LOCK", "NO_LOCK_NO_ADMIN"])
async def test_read_only_as_a_number_or_a_word(read_only: object, monkeypatch: pytest.MonkeyPatch) -> None:
    expected = ("", ME) if read_only in (0, "OFF") else ("it is read-only", None)
    assert await seen(Scripted(MARIADB, read_only), monkeypatch) == expected


@pytest.mark.parametrize(
    ("server", "expected"),
    [
        (Scripted(GALERA, status=[("wsrep_ready", "ON")]), ("", None)),
        (Scripted(GALERA, status=[("wsrep_ready", "OFF")]), ("it is not ready for writes", None)),
        (Scripted({**GROUP, "group_replication_single_primary_mode": "OFF"}), ("", None)),
        (Scripted(GROUP), ("", ME)),
        (Scripted(GROUP, 1), ("it is read-only", None)),
        (
            Scripted(GROUP, member_state=[("ONLINE",), ("UNREACHABLE",), ("UNREACHABLE",)]),
            ("it has no majority in its group", None),
        ),
        (Scripted({**MYSQL, "innodb_read_only": "ON"}), ("it is read-only", None)),
    ],
)
async def test_members_of_clusters(server: Scripted, expected: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    assert await seen(server, monkeypatch) == expected


@pytest.mark.parametrize(("persisted", "argv"), [("ON", ["mysqld", "--super-read-only"]), ("OFF", None)])
async def test_a_source_that_is_persisted_as_writable_stays_down(persisted: str, argv: Any) -> None:
    member = await Member.of(Scripted(MYSQL, persisted_variables=[(persisted,)]))
    before = {"read_only": [], "option": await member.read_only_option()}
    assert MariadbRoles.of({"before": before}).arguments(["mysqld"], "n2") == argv


@pytest.mark.parametrize(
    ("on_boot", "bootstrap", "starts"), [("ON", "OFF", True), ("OFF", "OFF", False), ("ON", "ON", False)]
)
def test_a_former_primary_that_rejoins_its_group_is_started_and_must_be_online(
    on_boot: str, bootstrap: str, starts: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    settings = {"group_replication_start_on_boot": on_boot, "group_replication_bootstrap_group": bootstrap}
    servers = {1: Scripted(GROUP | settings), 2: Scripted(GROUP, 1)}

    async def connect(options: Any) -> Mysql:
        return servers[options["port"]]

    def is_back(*members: tuple[str, int]) -> bool | None:
        servers[1] = Scripted(GROUP, 1, server_uuid=list(members))
        return bare_databases.add_leader_details(captured, ReadBack(True, "it runs")).gone

    monkeypatch.setattr(Mysql, "connect", connect)
    old, new = Target("db", (Node("a", "127.0.0.1:1"), Node("b", "127.0.0.1:2")), "mysql").nodes
    captured = bare_databases.capture(old, [new], "")  # an unknown program may be the server
    servers[2] = Scripted(GROUP)
    assert bare_databases.may_start(captured) == starts
    if starts:
        assert not is_back(("ONLINE", 0), ("RECOVERING", 1))
        assert not is_back(("ONLINE", 1))
        assert is_back(("ONLINE", 0), ("ONLINE", 1))


async def test_start_on_boot_does_not_count_if_it_ends_with_the_process() -> None:
    server = Scripted({**GROUP, "group_replication_start_on_boot": "ON"}, variables_info=[(1,)])
    assert not await (await Member.of(server)).rejoins_group()


def test_an_undo_record_of_an_earlier_release_starts_the_source_read_only() -> None:
    roles = MariadbRoles.of({"kind": "mariadb", "followers": {ME: "n2"}})
    assert roles.arguments(["mariadbd"], ME) == ["mariadbd", "--read-only"]


@pytest.mark.parametrize(
    ("version", "kind"), [(b"9.6.0", "mysql"), (b"5.5.5-10.11.19-MariaDB-log", "mariadb")]
)
def test_the_greeting_tells_the_kinds_apart(version: bytes, kind: str) -> None:
    greeting = b"J\0\0\0\n" + version + b"\0\x08\0\0\0"
    assert [n for n, facts in kinds.built_in() if facts.greeting and re.match(facts.greeting, greeting)] == [
        kind
    ]


def test_a_url_with_ssl_mode() -> None:
    assert from_url("mysql://db/shop?ssl-mode=REQUIRED") == (
        "mysql",
        "db:3306",
        {"database": "shop", "tls": True, "verify": False},
    )


async def test_the_watch_counts_a_replica_for_the_only_source_and_sums_its_lag_over_files(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    views: dict[str, View] = {}

    class Told(Leads):
        def __init__(self, node: Node) -> None:
            self.name = node.name

        async def view(self) -> View:
            return views[self.name]

    monkeypatch.setattr(Mariadb, "session", lambda self, node: Told(node))
    monkeypatch.setattr(leader_watch, "LAG_INTERVAL_NS", 0)
    monkeypatch.setattr(leader_watch, "TIMEOUT", 60.0)
    target = Target("db", (Node("a", "127.0.0.1:1"), Node("b", "127.0.0.1:2")))
    watch = leader_watch.LeaderWatch(Mariadb(), target, tmp_path / "leaders.jsonl")
    leaders, lags = LineTail(tmp_path / "leaders.jsonl"), LineTail(tmp_path / "lags.jsonl")
    views["b"] = View("b", None, position=700, log="one", follows=True)
    for source in (View("a", "a", None, 900, "one"), View("a", "a", None, 50, "two"), View("a", None)):
        views["a"] = source
        watch.tick(0)
        await asyncio.gather(*watch._tasks)
    watch.close()
    assert [line["sees"] for line in leaders.read() if line["node"] == "b"] == ["a", None]
    assert [line["lag"] for line in lags.read()] == [200, 250, 250]
