"""A source and a replica, and a script that promotes the replica. Clients try both addresses as a user without privileges."""

import asyncio
import subprocess
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import asyncmy

from bench.failover import System, servers
from engine.lab import rights
from engine.stores.mysql.lab import MYSQL
from tests.support.harness.deadline import until

PORTS = {"source": 3306, "replica": 3307}
PASSWORD = "app-pass"
SETTINGS = """\
[mysqld]
datadir={folder}/{name}
port={port}
server-id={port}
bind-address=127.0.0.1
socket={folder}/{name}.sock
mysqlx=0
gtid-mode=ON
enforce-gtid-consistency=ON
"""
SOURCE = f"""CREATE DATABASE shop; CREATE TABLE shop.stopwatch (number bigint PRIMARY KEY);
CREATE USER app IDENTIFIED BY '{PASSWORD}'; GRANT ALL ON shop.* TO app"""
REPLICA = """CHANGE REPLICATION SOURCE TO SOURCE_HOST='127.0.0.1', SOURCE_USER='root', SOURCE_AUTO_POSITION=1;
START REPLICA; SET GLOBAL super_read_only = ON"""
PROMOTE = "STOP REPLICA; RESET REPLICA ALL; SET GLOBAL read_only = OFF"
MISSED_CHECKS = 3  # one each second, after which the replica is promoted


def _done(port: int, statements: str, timeout: float = 60.0, user: str = "root", password: str = "") -> bool:
    async def execute() -> None:
        login = {"user": user, "password": password, "autocommit": True}
        async with await asyncmy.connect(host="127.0.0.1", port=port, **login) as connection:
            for statement in statements.split(";"):
                await connection.query(statement)

    with suppress(asyncmy.errors.Error, OSError):
        asyncio.run(asyncio.wait_for(execute(), timeout))
        return True
    return False


def _write(number: int) -> None:
    insert = f"INSERT INTO shop.stopwatch VALUES ({number:d})"
    if not any(_done(port, insert, 1.0, "app", PASSWORD) for port in PORTS.values()):
        raise ConnectionError("No server took the write.")


def _fail_over(ended: threading.Event) -> None:
    missed = 0
    while not ended.wait(1.0):
        missed = 0 if _done(PORTS["source"], "SELECT 1") else missed + 1
        if missed == MISSED_CHECKS:
            _done(PORTS["replica"], PROMOTE)
            return


@contextmanager
def started(folder: Path) -> Iterator[System]:
    with servers(folder) as spawn:
        for name, port in PORTS.items():
            (folder / f"{name}.cnf").write_text(SETTINGS.format(folder=folder, name=name, port=port))
            command = MYSQL.get(), f"--defaults-file={folder / name}.cnf"
            initialize = rights.without_root([*command, "--initialize-insecure"])
            subprocess.run(initialize, cwd=folder, capture_output=True, check=True)
            spawn(name, *command)
        until(lambda: all(_done(port, "SELECT 1") for port in PORTS.values()))
        assert _done(PORTS["source"], SOURCE)
        assert _done(PORTS["replica"], REPLICA)
        until(lambda: _done(PORTS["replica"], "SELECT * FROM shop.stopwatch", user="app", password=PASSWORD))
        ended = threading.Event()
        threading.Thread(target=_fail_over, args=(ended,), daemon=True).start()
        try:
            login = {"User": "app", "Password": PASSWORD, "Database": "shop"}
            yield System([f"127.0.0.1:{port}" for port in PORTS.values()], _write, login=login)
        finally:
            ended.set()
