"""A real Patroni cluster on loopback: three members, etcd and HAProxy, each a process. Its API has TLS and a login."""

import json
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import httpx
import psutil
import psycopg

from engine.host.network import ports
from engine.lab import rights, self_signed
from engine.lab.health import is_healthy
from engine.lab.programs import HAPROXY
from engine.stores.etcd.lab import ETCD
from engine.stores.postgres.lab import POSTGRES
from engine.stores.postgres.patroni.lab import PATRONI, STREAMING
from engine.target import Target
from tests.support.harness.deadline import DEADLINE, until

PASSWORD = "secret"
API_LOGIN = ("operator", "api-secret")
TTL = 20  # seconds for which a silent leader keeps its lock: the least that Patroni allows
BALANCER = """\
defaults
  mode tcp
  timeout connect 2s
  timeout client 5m
  timeout server 5m
  timeout check 1m
listen primary
  bind 127.0.0.1:{port}
  option httpchk GET /primary
  default-server check-ssl verify none inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
"""


def connect(port: int) -> "psycopg.Connection[Any]":
    return psycopg.connect(
        host="127.0.0.1", port=port, user="postgres", password=PASSWORD, autocommit=True, connect_timeout=2
    )


def ask(port: int, query: str) -> Any:
    """The first value of the first row; None where the server does not answer."""
    with suppress(psycopg.Error), connect(port) as connection:
        return (connection.execute(query).fetchone() or [None])[0]
    return None


@dataclass
class Member:
    name: str
    port: int
    api: int
    data: Path

    @property
    def log(self) -> Path:
        return self.data.with_suffix(".log")

    def postmaster(self) -> int:
        """The pid in its pid file; 0 without one, and in single-user mode."""
        with suppress(OSError, ValueError, IndexError):
            return max(0, int((self.data / "postmaster.pid").read_text().split()[0]))
        return 0

    def was_started_by_patroni(self, pid: int) -> bool:
        return f"postmaster pid={pid}\n" in self.log.read_text()


class Cluster:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.etcd, self.etcd_peers, self.balancer, *rest = ports.choose(9)
        self.members = [Member(f"pg{i + 1}", rest[i], rest[i + 3], folder / f"pg{i + 1}") for i in range(3)]
        self.certificate = folder / "api.pem"
        self.processes: dict[str, subprocess.Popen[bytes]] = {}

    def start(self) -> None:
        clients, peers = (f"http://127.0.0.1:{port}" for port in (self.etcd, self.etcd_peers))
        urls = [f"--{name}-client-urls={clients}" for name in ("listen", "advertise")]
        urls += [f"--{name}-peer-urls={peers}" for name in ("listen", "initial-advertise")]
        self._spawn("etcd", ETCD.get(), *urls, "--enable-v2", f"--initial-cluster=default={peers}")
        servers = [f"  server {m.name} 127.0.0.1:{m.port} check port {m.api}\n" for m in self.members]
        (self.folder / "haproxy.cfg").write_text(BALANCER.format(port=self.balancer) + "".join(servers))
        self._spawn("haproxy", HAPROXY.get(), "-f", "haproxy.cfg")
        until(lambda: not ports.free(self.etcd))
        self_signed.write(self.certificate, self.folder / "api.key", "Patroni", ["127.0.0.1"])
        (self.folder / "api.key").chmod(0o644)
        for member in self.members:
            member.data.with_suffix(".yml").write_text(json.dumps(self._settings(member), indent=1))
            self.start_patroni(member)
        until(self.is_whole)

    def start_patroni(self, member: Member) -> None:
        self._spawn(member.name, PATRONI.get(), f"{member.name}.yml")

    def _spawn(self, name: str, *argv: str) -> None:
        environ = {"PATH": os.defpath, "HOME": str(self.folder), "LC_ALL": "C.UTF-8"}
        with open(self.folder / f"{name}.log", "ab") as log:
            self.processes[name] = subprocess.Popen(
                rights.without_root(argv), cwd=self.folder, env=environ, stdout=log, stderr=log
            )

    def _settings(self, member: Member) -> dict[str, Any]:
        api, address = f"127.0.0.1:{member.api}", f"127.0.0.1:{member.port}"
        timing = {"ttl": TTL, "loop_wait": 2, "retry_timeout": 5}
        server = {"use_pg_rewind": True, "parameters": {"wal_keep_size": "256MB", "shared_buffers": "16MB"}}
        return {
            "scope": "orders",
            "name": member.name,
            "restapi": {
                "listen": api,
                "connect_address": api,
                "certfile": str(self.certificate),
                "keyfile": str(self.folder / "api.key"),
                "cafile": str(self.certificate),
                "authentication": dict(zip(("username", "password"), API_LOGIN, strict=True)),
            },
            # Over etcd's API v3, a resumed Patroni 3.0 overwrites the lock of its successor.
            "etcd": {"host": f"127.0.0.1:{self.etcd}"},
            "watchdog": {"mode": "off"},
            "bootstrap": {"dcs": {**timing, "postgresql": server}, "initdb": ["data-checksums", "no-sync"]},
            "postgresql": {
                "listen": address,
                "connect_address": address,
                "data_dir": str(member.data),
                "bin_dir": str(Path(POSTGRES.get()).parent),
                "pgpass": f"{member.data}.pgpass",
                "basebackup": {"checkpoint": "fast"},
                "parameters": {"unix_socket_directories": str(self.folder)},
                "pg_hba": [f"host {what} all 127.0.0.1/32 md5" for what in ("all", "replication")],
                "authentication": {
                    "superuser": {"username": "postgres", "password": PASSWORD},
                    "replication": {"username": "replicator", "password": PASSWORD},
                },
            },
        }

    def stop(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait()
        for process in psutil.process_iter(["cwd"]):
            if process.info["cwd"] and Path(process.info["cwd"]).is_relative_to(self.folder):
                with suppress(psutil.NoSuchProcess):
                    # an immediate shutdown, which frees the shared memory of a server
                    process.send_signal(signal.SIGQUIT)
                    process.resume()

    def document(self, driver: str = "port") -> dict[str, Any]:
        """The service; `driver` is the way in which the process driver finds each member."""
        nodes = []
        for m in self.members:
            ways = {"port": m.port, "pid_file": str(m.data / "postmaster.pid"), "pid": m.postmaster()}
            nodes.append(
                {
                    "name": m.name,
                    "address": f"127.0.0.1:{m.port}",
                    "driver": {"process": {driver: ways[driver]}},
                }
            )
        login = {"user": "postgres", "password": PASSWORD, "ca": str(self.certificate)}
        connection, entry = {**login, "manager_login": ":".join(API_LOGIN)}, f"127.0.0.1:{self.balancer}"
        return {
            "name": "orders",
            "kind": "postgres",
            "connection": connection,
            "nodes": nodes,
            "entry": entry,
        }

    def target(self, driver: str = "port") -> Target:
        return Target.from_dict(self.document(driver))

    def leader(self) -> Member | None:
        """The member that holds Patroni's lock and runs as the primary."""
        for member in self.members:
            if is_healthy(f"https://127.0.0.1:{member.api}/primary", timeout=5):
                return member
        return None

    def is_whole(self) -> bool:
        """Whether one member leads, HAProxy sends clients to it, and both others stream from it."""
        leader = self.leader()
        return (
            leader is not None
            and ask(leader.port, STREAMING) == 2
            and ask(self.balancer, "SELECT inet_server_port()") == leader.port
        )

    def with_role(self, role: str) -> list[Member]:
        """Those that run and answer the check for it, such as `sync` or `replica`."""
        return [m for m in self.members if is_healthy(f"https://127.0.0.1:{m.api}/{role}", timeout=5)]

    def configure(self, **settings: object) -> None:
        """Changes settings of the cluster, as `patronictl edit-config` and `patronictl pause` do."""
        url = f"https://127.0.0.1:{self.members[0].api}/config"
        httpx.patch(url, json=settings, auth=API_LOGIN, verify=False, timeout=DEADLINE, trust_env=False)
        copies = [member.data / "patroni.dynamic.json" for member in self.members]
        until(lambda: all(settings.items() <= json.loads(copy.read_text()).items() for copy in copies))


@contextmanager
def running_cluster() -> Iterator[Cluster]:
    folder = Path(tempfile.mkdtemp(prefix="chaosboard-patroni-", dir="/tmp"))
    folder.chmod(0o755)
    cluster = Cluster(rights.give_to_nobody(folder))
    try:
        cluster.start()
        yield cluster
    finally:
        cluster.stop()
        shutil.rmtree(folder, ignore_errors=True)
