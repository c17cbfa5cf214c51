import os
import resource
import shutil
import subprocess
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import ClassVar

import httpx
import yaml

from engine.formats.json_object import Json
from engine.lab import CannotRun
from engine.lab.links import Door
from engine.lab.places import Place
from engine.lab.programs import JAVA, Program
from engine.lab.rights import give_to_nobody, without_root
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers, System
from engine.parameters import param

OPENSEARCH = Program(
    "OpenSearch",
    ("opensearch",),
    "",
    "opensearch",
    elsewhere=("/usr/share/opensearch/bin/opensearch",),
)
MAIN = "org.opensearch.bootstrap.OpenSearch"
MODULE = "transport-netty4"  # the only one that a node needs
MIN_OPEN_FILES = 65535  # without which a node refuses to form a cluster on other addresses than loopback
FLAGS = (
    "-XX:+UseParallelGC",  # a node refuses the serial collector on such addresses, too
    "-XX:ParallelGCThreads=1",
    "-XX:TieredStopAtLevel=1",
    "-XX:MetaspaceSize=128m",
    "-XX:+UnlockDiagnosticVMOptions",
    "-XX:-BytecodeVerificationRemote",
    "-XX:-UsePerfData",
    "-Xshare:auto",
    "-Djava.net.preferIPv4Stack=true",
    "-Dlog4j2.disable.jmx=true",
    "-Dopensearch.distribution.type=tar",
)
SETTINGS = {
    "cluster.name": "lab",
    "node.processors": 1,
    "node.store.allow_mmap": False,  # which would need a higher vm.max_map_count
    # The default watermarks are shares of the disk, and would block writes with many gigabytes left.
    "cluster.routing.allocation.disk.watermark.low": "200mb",
    "cluster.routing.allocation.disk.watermark.high": "100mb",
    "cluster.routing.allocation.disk.watermark.flood_stage": "50mb",
    "indices.breaker.total.use_real_memory": False,  # garbage would trip it in a small heap
}
LOGGING = """\
appender.console.type = Console
appender.console.name = console
appender.console.layout.type = PatternLayout
appender.console.layout.pattern = [%d{ISO8601}][%p][%c{1}] %m%n
rootLogger.level = info
rootLogger.appenderRef.console.ref = console
"""


@dataclass(frozen=True)
class Opensearch(System):
    """An OpenSearch cluster without plug-ins: each node holds shards, and can be elected as the manager."""

    kinds: ClassVar[Mapping[str, str]] = {"": "opensearch"}
    needs: ClassVar[tuple[Program, ...]] = (OPENSEARCH,)
    linked: ClassVar[str] = "nodes, and clients and each node"

    heap: int = param(256 << 20, unit="size", help="Java heap of each node.", least=128 << 20, most=16 << 30)

    def lay_out(self, site: Site) -> list[Server]:
        if self.nodes > 1 and not all(host.startswith("127.") for host in site.hosts):
            _require_open_files()
        installed = Path(OPENSEARCH.get()).resolve().parents[1]
        java = java_of(installed)
        _require_readable(installed, java)
        rows = list(zip(self.names, site.places, site.ports(9200, 9300), strict=True))
        doors = {name: site.door(f"{place.host}:{transport}") for name, place, (_, transport) in rows}
        servers = []
        for name, place, (http, _) in rows:
            own, home = site.door(f"{place.host}:{http}"), give_to_nobody(site.fresh(f"{name}.data"))
            _create_home(home, installed, _settings(name, place, http, doors))
            argv = without_root(["env", "-C", str(home), java, *self._flags(home, installed), MAIN])
            servers.append(
                Server(
                    name, own.listen, site.directory, place, argv, behind=own.upstream, doors=(doors[name],)
                )
            )
        return servers

    def _flags(self, home: Path, installed: Path) -> list[str]:
        """Returns the JVM's flags. The start script is skipped, as it runs four more JVMs and a needless agent."""
        megabytes = self.heap >> 20
        return [
            f"-Xms{megabytes}m",
            f"-Xmx{megabytes}m",
            *FLAGS,
            *(f"-Xbootclasspath/a:{jar}" for jar in installed.glob("agent/opensearch-agent-bootstrap-*.jar")),
            f"-Djava.io.tmpdir={home / 'tmp'}",
            f"-Dopensearch.path.home={home}",
            f"-Dopensearch.path.conf={home / 'config'}",
            "-cp",
            str(installed / "lib" / "*"),
        ]

    def ready(self, cluster: ClusterServers) -> bool:
        return all(_count_visible_nodes(node) == self.nodes for node in cluster.nodes)


def _settings(name: str, place: Place, http: int, doors: Mapping[str, Door]) -> Json:
    """Returns one node's settings. It listens behind its link proxy, and publishes the proxy's address."""
    host, _, port = doors[name].listen.rpartition(":")
    peers = {
        "discovery.seed_hosts": [door.listen for door in doors.values()],
        "cluster.initial_cluster_manager_nodes": list(doors),
    }
    return {
        **SETTINGS,
        "node.name": name,
        "network.host": place.host,
        "http.port": http,
        "transport.port": int(doors[name].upstream.rpartition(":")[2]),
        "transport.publish_host": host,
        "transport.publish_port": int(port),
        **(peers if len(doors) > 1 else {"discovery.type": "single-node"}),
    }


def _create_home(home: Path, installed: Path, settings: Json) -> None:
    """Sets up a minimal OpenSearch installation in `home`, owned by the owner of that folder."""
    for name in ("bin", "config", "data", "lib", "logs", "plugins", "tmp"):
        (home / name).mkdir()
    shutil.copytree(installed / "modules" / MODULE, home / "modules" / MODULE)
    (home / "config" / "opensearch.yml").write_text(yaml.safe_dump(settings))
    (home / "config" / "log4j2.properties").write_text(LOGGING)
    owner = home.stat()
    for path in home.rglob("*"):
        os.chown(path, owner.st_uid, owner.st_gid)


def java_of(installed: Path) -> str:
    """Returns the Java that came with OpenSearch, or else the system's, which may be too old."""
    beside = (installed / "jdk" / "bin" / "java", installed.parent.parent / "lib" / "jvm" / "bin" / "java")
    return next((str(path) for path in beside if path.exists()), "") or JAVA.get()


def _require_readable(installed: Path, java: str) -> None:
    if subprocess.run(without_root(["test", "-x", java, "-a", "-r", str(installed / "lib")])).returncode:
        raise CannotRun(
            f"OpenSearch must not run as root, and other users can't read {installed}. "
            "Install it in another folder, or start the lab as another user."
        )


def _require_open_files() -> None:
    most = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    if most != resource.RLIM_INFINITY and most < MIN_OPEN_FILES:
        raise CannotRun(
            f"in network namespaces OpenSearch needs {MIN_OPEN_FILES:,} open files, and the limit is {most:,}. "
            "Raise ulimit -Hn, or use --links."
        )


def _count_visible_nodes(node: Server) -> int:
    """Returns how many nodes the server sees, or 0 without a manager or while a primary shard is missing."""
    try:
        # verify=False: a plain address needs no certificates, and loading them takes 30 ms of the processor
        answer = httpx.get(
            f"http://{node.address}/_cluster/health?timeout=0s", timeout=5, trust_env=False, verify=False
        )
    except httpx.HTTPError:
        return 0
    health = answer.json() if answer.status_code == 200 else {}
    return int(health["number_of_nodes"]) if health.get("status") in ("green", "yellow") else 0
