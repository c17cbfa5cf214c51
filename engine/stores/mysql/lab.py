import asyncio
import os
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass, replace
from pathlib import Path
from typing import ClassVar

from engine.lab.programs import FETCHED, Program, run
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers
from engine.parameters import param
from engine.runtime import extras
from engine.stores.mysql import protocol as wire
from engine.stores.mysql.lab_options import directory_options
from engine.stores.mysql.mariadb.lab import DATABASE, PRIMARY, Mariadb
from engine.stores.mysql.role import Member
from engine.wire import Lost

SMALL = (
    "--innodb-buffer-pool-size=16M", "--innodb-redo-log-capacity=16M", "--innodb-log-buffer-size=1M",
    "--innodb-log-writer-threads=OFF", "--performance-schema=OFF", "--mysqlx=OFF",
)  # fmt: skip
FLAGS = (
    *SMALL, "--skip-name-resolve", "--max-connections=100", "--gtid-mode=ON", "--enforce-gtid-consistency=ON",
    "--relay-log=relay", "--replica-net-timeout=4",
    "--plugin-load-add=semisync_source.so;semisync_replica.so",
)  # fmt: skip
GRANTS = "CREATE USER root@'%';\nGRANT ALL ON *.* TO root@'%' WITH GRANT OPTION;\n"
REPLICA = """\
CHANGE REPLICATION SOURCE TO SOURCE_HOST='{host}', SOURCE_PORT={port}, SOURCE_USER='root', SOURCE_AUTO_POSITION=1, \
SOURCE_CONNECT_RETRY=1, SOURCE_RETRY_COUNT=86400;
START REPLICA;
SET PERSIST super_read_only = ON;
"""
TIMEOUT = 2.0  # seconds for a server to answer


class _Mysqld(Program):
    def find(self) -> str | None:
        """Returns the path of MySQL's mysqld, and skips MariaDB's link of the same name."""
        paths = map(Program.find, (self, replace(self, commands=())))
        return next((path for path in paths if path and "mariadb" not in os.path.realpath(path)), None)


MYSQL = _Mysqld(
    "MySQL", ("mysqld",), "", "mysql-server", (f"{FETCHED}/packages/conda-mysql-server/bin/mysqld",)
)


@dataclass(frozen=True)
class Mysql(Mariadb):
    """A MySQL source and read-only replicas that follow it by GTID; the database is called lab."""

    kinds: ClassVar[Mapping[str, str]] = {"": "mysql"}
    needs: ClassVar[tuple[Program, ...]] = (MYSQL,)
    linked: ClassVar[str] = "the source and its replicas, and clients and each of them"
    _program: ClassVar[Program] = MYSQL
    _flags: ClassVar[tuple[str, ...]] = FLAGS
    _scripts: ClassVar[tuple[str, str]] = (PRIMARY, REPLICA)

    nodes: int = param(2, help="how many nodes, including the source", least=1, most=5)

    def _template(self, site: Site) -> Path:
        extras.require("mysql")
        folder, grants = site.fresh("template"), site.directory / "template.sql"
        grants.write_text(GRANTS)
        once = "--initialize-insecure", f"--init-file={grants}", "--innodb-flush-method=nosync"
        run(MYSQL.get(), *directory_options(folder), f"--tmpdir={site.directory}", *SMALL, *once)
        (folder / "auto.cnf").unlink()  # each copy makes a UUID of its own
        return folder

    def ready(self, cluster: ClusterServers) -> bool:
        follows = [asyncio.run(_follows(node)) for node in cluster.nodes]
        return None not in follows and follows.count(False) == 1


async def _follows(node: Server) -> bool | None:
    """Returns whether the server replicates, or None if it does not answer or lacks the database."""
    try:
        async with asyncio.timeout(TIMEOUT):
            options = {"host": node.host, "port": node.port, "user": "root", "db": DATABASE}
            with closing(await wire.Mysql.connect(options)) as server:
                channels = await (await Member.of(server)).channels() or ()
    except (wire.ServerError, Lost, TimeoutError):
        return None
    return any(channel.receiver == "Yes" and channel.applies for channel in channels)
