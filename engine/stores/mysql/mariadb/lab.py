import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from engine.formats.json_object import Json
from engine.lab.links import Door
from engine.lab.places import Place
from engine.lab.programs import Program, run
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers, System
from engine.parameters import param
from engine.stores.mysql.lab_options import directory_options

MARIADB = Program("MariaDB", ("mariadbd",), "mariadb-server")
MARIADB_INSTALL = Program("mariadb-install-db", ("mariadb-install-db",), "mariadb-server")
MARIADB_CLIENT = Program("MariaDB client", ("mariadb",), "mariadb-client")
DATABASE = "lab"
FLAGS = (
    "--skip-name-resolve", "--innodb-buffer-pool-size=16M", "--innodb-log-file-size=8M", "--key-buffer-size=1M",
    "--performance-schema=OFF", "--max-connections=100", "--log-bin=binlog", "--log-slave-updates",
    "--gtid-strict-mode", "--binlog-format=ROW", "--slave-net-timeout=4",
)  # fmt: skip
GRANTS = """\
SET sql_log_bin = 0;
CREATE OR REPLACE USER root@'%' IDENTIFIED BY '';
GRANT ALL ON *.* TO root@'%' WITH GRANT OPTION;
SET sql_log_bin = 1;
"""
PRIMARY = f"CREATE DATABASE {DATABASE};\n"
REPLICA = """\
CHANGE MASTER TO MASTER_HOST='{host}', MASTER_PORT={port}, MASTER_USER='root', MASTER_USE_GTID=slave_pos, \
MASTER_CONNECT_RETRY=1;
START SLAVE;
SET GLOBAL read_only = 1;
"""


@dataclass(frozen=True)
class Mariadb(System):
    """A MariaDB server, or a primary and replicas that follow it by GTID; the database is called lab."""

    kinds: ClassVar[Mapping[str, str]] = {"": "mariadb"}
    needs: ClassVar[tuple[Program, ...]] = (MARIADB, MARIADB_INSTALL, MARIADB_CLIENT)
    linked: ClassVar[str] = "the primary and its replicas, and clients and each of them"
    _program: ClassVar[Program] = MARIADB
    _flags: ClassVar[tuple[str, ...]] = FLAGS
    _scripts: ClassVar[tuple[str, str]] = (GRANTS + PRIMARY, GRANTS + REPLICA)  # for the first start

    nodes: int = param(1, help="how many nodes, including the primary", least=1, most=5)

    def lay_out(self, site: Site) -> list[Server]:
        template = self._template(site)
        numbers = [port for (port,) in site.ports(3306)]
        doors = [site.door(f"{place.host}:{port}") for place, port in zip(site.places, numbers, strict=True)]
        host, _, port = doors[0].listen.rpartition(":")
        primary, replica = self._scripts
        scripts = [primary] + [replica.format(host=host, port=port)] * (self.nodes - 1)
        return [
            self._server(site, number, place, door, once, template)
            for number, (place, door, once) in enumerate(zip(site.places, doors, scripts, strict=True))
        ]

    def connection(self, site: Site, group: str) -> Json:
        return {"user": "root", "database": DATABASE}

    def _template(self, site: Site) -> Path:
        """Creates an empty server's data directory for the nodes to copy, since creating one takes seconds."""
        folder = site.fresh("template")
        run(
            MARIADB_INSTALL.get(), *directory_options(folder), "--auth-root-authentication-method=normal",
            "--skip-test-db", "--innodb-log-file-size=8M",
        )  # fmt: skip
        return folder

    def _server(self, site: Site, number: int, place: Place, door: Door, once: str, template: Path) -> Server:
        name = self.names[number]
        own = site.door(door.upstream)
        data, init = site.clear(f"{name}.data"), _init_file(site.directory, name)
        shutil.copytree(template, data)
        init.write_text(once)
        argv = (
            self._program.get(), *directory_options(data), *self._flags, f"--bind-address={place.host}",
            f"--port={door.upstream.rpartition(':')[2]}",
            f"--socket={data}/sock", f"--server-id={number + 1}", f"--init-file={init}",
            f"--log-error={site.directory / name}.log",
        )  # fmt: skip
        return Server(name, own.listen, site.directory, place, argv, behind=own.upstream, doors=(door,))

    def form(self, cluster: ClusterServers) -> None:
        """Empties the init files after the first start, as their statements must not run at the next one."""
        cluster.launch(cluster.servers)
        cluster.wait()
        for node in cluster.nodes:
            _init_file(node.directory, node.name).write_text("")

    def ready(self, cluster: ClusterServers) -> bool:
        return all(map(_has_database, cluster.nodes)) and (
            sum(map(_is_replicating, cluster.nodes)) == len(cluster.nodes) - 1
        )


def _init_file(folder: Path, name: str) -> Path:
    return folder / f"{name}.sql"


def _ask(node: Server, query: str) -> str:
    """Runs a query with the command-line client, and returns its output, or "" if it fails."""
    argv = (
        MARIADB_CLIENT.get(),
        "--no-defaults",
        "-h",
        node.host,
        "-P",
        str(node.port),
        "-u",
        "root",
        "--connect-timeout=1",
        "-E",
        "-e",
        query,
    )
    done = subprocess.run(argv, capture_output=True, text=True)
    return done.stdout if done.returncode == 0 else ""


def _has_database(node: Server) -> bool:
    return f"Database ({DATABASE})" in _ask(node, f"SHOW DATABASES LIKE '{DATABASE}'")


def _is_replicating(node: Server) -> bool:
    status = _ask(node, "SHOW SLAVE STATUS")
    return "Slave_IO_Running: Yes" in status and "Slave_SQL_Running: Yes" in status
