import json
import os
import subprocess
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

from engine.formats.json_object import Json
from engine.lab.health import is_healthy
from engine.lab.places import Place
from engine.lab.programs import HAPROXY, Program
from engine.lab.rights import give_to_nobody, without_root
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers, System
from engine.parameters import param
from engine.stores.etcd.lab import ETCD
from engine.stores.postgres.lab import POSTGRES, ask
from engine.target import TargetOptions

PATRONI = Program("Patroni", ("patroni",), "patroni")
STORE, BALANCER = "etcd", "haproxy"
TIMING = {"ttl": 20, "loop_wait": 2, "retry_timeout": 5}  # seconds; Patroni allows no shorter ttl
PARAMETERS = {"shared_buffers": "16MB", "wal_keep_size": "256MB", "unix_socket_directories": ""}
HAPROXY_CONF = """\
global
  maxconn 500
  nbthread 1
defaults
  mode tcp
  timeout connect 2s
  timeout client 30m
  timeout server 30m
  timeout check 5s
listen primary
  bind {address}
  option httpchk GET /primary
  default-server inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
"""
# pg_basebackup streams too, while it copies the data for a member that does not run yet.
STREAMING = """SELECT count(*) FROM pg_stat_replication
    WHERE state = 'streaming' AND application_name <> 'pg_basebackup'"""
SYNCHRONOUS = "SELECT count(*) FROM pg_stat_replication WHERE sync_state = 'sync'"


@dataclass(frozen=True)
class Patroni(System):
    """PostgreSQL with automatic failover by Patroni and etcd. HAProxy is its entry address."""

    kinds: ClassVar[Mapping[str, str]] = {"": "postgres", STORE: "etcd"}
    needs: ClassVar[tuple[Program, ...]] = (PATRONI, POSTGRES, ETCD, HAPROXY)
    linked: ClassVar[str] = "members, HAProxy and each member, and the members and etcd"
    depends: ClassVar[Mapping[str, tuple[str, ...]]] = {"": (STORE,)}

    nodes: int = param(3, help="how many members", least=2, most=5)
    synchronous: bool = param(False, help="with synchronous_mode, so that a failover loses no commit")

    @property
    def seats(self) -> int:
        return self.nodes + 2

    def lay_out(self, site: Site) -> list[Server]:
        *places, store, front = site.places
        *ports, (client, peer), (entry, _) = site.ports(5432, 8008)
        etcd = _etcd_server(site, store, *((client, peer) if store.host.startswith("127.") else (2379, 2380)))
        apis = [f"{place.host}:{api}" for place, (_, api) in zip(places, ports, strict=True)]
        members = [
            self._member(site, name, place, port, api, etcd.address)
            for name, place, (port, _), api in zip(self.names, places, ports, apis, strict=True)
        ]
        balancer = _haproxy_server(site, front, entry, members, apis)
        (site.directory / "addresses.json").write_text(json.dumps({"entry": balancer.address, "apis": apis}))
        return [*members, etcd, balancer]

    def _member(self, site: Site, name: str, place: Place, port: int, api: str, etcd: str) -> Server:
        home, address = give_to_nobody(site.fresh(f"{name}.home")).resolve(), f"{place.host}:{port}"
        own, door = site.door(address), site.door(address)
        server = {"use_pg_rewind": True, "parameters": PARAMETERS}
        shared: dict[str, object] = {**TIMING, "synchronous_mode": self.synchronous, "postgresql": server}
        settings = {
            "scope": "lab",
            "name": name,
            "restapi": {"listen": api, "connect_address": api},
            # Over etcd's API v3, a resumed Patroni 3.0 overwrites the lock of its successor.
            "etcd" if _etcd_has_v2() else "etcd3": {"host": etcd},
            "watchdog": {"mode": "off"},
            "bootstrap": {
                "dcs": shared,
                "initdb": ["data-checksums", "no-sync", "no-locale", {"encoding": "UTF8"}],
            },
            "postgresql": {
                "listen": address,
                "connect_address": door.listen,
                "data_dir": str(home / "data"),
                "bin_dir": str(Path(POSTGRES.get()).parent),
                "pgpass": str(home / "pgpass"),
                "basebackup": [{"checkpoint": "fast"}, "no-sync"],
                "pg_hba": [f"host {what} all samenet trust" for what in ("all", "replication")],
                "authentication": {role: {"username": "postgres"} for role in ("superuser", "replication")},
            },
        }
        (file := home / "patroni.yml").write_text(json.dumps(settings, indent=1))
        os.chmod(file, 0o644)
        return Server(
            name,
            own.listen,
            site.directory,
            place,
            without_root(["env", "-C", str(home), PATRONI.get(), str(file)]),
            environ={"HOME": str(home)},
            own_pid_file=home / "data" / "postmaster.pid",
            behind=own.upstream,
            doors=(door,),
        )

    def connection(self, site: Site, group: str) -> Json:
        return {} if group else {"manager": [f"http://{api}" for api in _addresses(site)["apis"]]}

    def described(self, site: Site, name: str, group: str) -> TargetOptions:
        return {} if group else {"entry": _addresses(site)["entry"]}

    def form(self, cluster: ClusterServers) -> None:
        (etcd,) = cluster.group(STORE)
        cluster.launch([etcd, *cluster.group(BALANCER)])
        cluster.wait(lambda: is_healthy(f"http://{etcd.address}/health"))
        cluster.launch(cluster.nodes)
        cluster.wait()

    def ready(self, cluster: ClusterServers) -> bool:
        (entry,) = cluster.group(BALANCER)
        return ask(entry, STREAMING) == self.nodes - 1 and (
            not self.synchronous or bool(ask(entry, SYNCHRONOUS))
        )


def _addresses(site: Site) -> Json:
    addresses: Json = json.loads((site.directory / "addresses.json").read_text())
    return addresses


def _etcd_has_v2() -> bool:
    """Returns whether etcd still has its API v2, which 3.6 has removed."""
    usage = subprocess.run([ETCD.get(), "--help"], capture_output=True, text=True)
    return "--enable-v2" in usage.stdout + usage.stderr


def _etcd_server(site: Site, place: Place, client: int, peer: int) -> Server:
    own, peers = site.door(f"{place.host}:{client}"), f"http://{place.host}:{peer}"
    flags = {
        "data-dir": site.clear(f"{STORE}.data"),
        "listen-client-urls": f"http://{own.upstream}",
        "advertise-client-urls": f"http://{own.listen}",
        "listen-peer-urls": peers,
        "initial-advertise-peer-urls": peers,
        "initial-cluster": f"default={peers}",
        **({"enable-v2": "true"} if _etcd_has_v2() else {}),
    }
    argv = (ETCD.get(), *(f"--{flag}={value}" for flag, value in flags.items()))
    return Server(STORE, own.listen, site.directory, place, argv, group=STORE, behind=own.upstream)


def _haproxy_server(
    site: Site, place: Place, port: int, members: Sequence[Server], apis: Sequence[str]
) -> Server:
    address, file = f"{place.host}:{port}", site.directory / f"{BALANCER}.conf"
    servers = [
        f"  server {member.name} {member.address} check addr {api.replace(':', ' port ')}\n"
        for member, api in zip(members, apis, strict=True)
    ]
    file.write_text(HAPROXY_CONF.format(address=address) + "".join(servers))
    return Server(
        BALANCER, address, site.directory, place, (HAPROXY.get(), "-db", "-f", str(file)), group=BALANCER
    )
