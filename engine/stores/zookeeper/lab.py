import socket
from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar

from engine.lab.links import Door
from engine.lab.places import Place
from engine.lab.programs import JAVA, Program
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers, System

ZOOKEEPER = Program("ZooKeeper", (), "zookeeper", elsewhere=("/usr/share/java/zookeeper.jar",))
CONF = """\
tickTime=500
initLimit=10
syncLimit=4
dataDir={folder}
clientPort={port}
clientPortAddress={host}
admin.serverAddress={host}
admin.serverPort={admin}
4lw.commands.whitelist=srvr,ruok,mntr
{members}
"""
ADMIN_OFFSET = 8080 - 2181  # from the port of clients to that of the admin server
FLAGS = (
    "-Xmx128m",
    "-XX:+UseSerialGC",
    "-XX:TieredStopAtLevel=1",
    "-Dzookeeper.jmx.log4j.disable=true",
    "-Djava.net.preferIPv4Stack=true",
)
# for log and admin server
EXTRA_JARS = ("/usr/share/java/slf4j-simple.jar", "/usr/share/java/servlet-api.jar")
# A follower often connects before its new leader listens. Refused, it would try again, but a link proxy has accepted
# it already, and a reset costs a whole election.
LEADER_RETRY = 2.0  # seconds
MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"


@dataclass(frozen=True)
class Zookeeper(System):
    """A ZooKeeper ensemble, which replicates a tree of small values with the Zab protocol."""

    kinds: ClassVar[Mapping[str, str]] = {"": "zookeeper"}
    needs: ClassVar[tuple[Program, ...]] = (JAVA, ZOOKEEPER)
    linked: ClassVar[str] = (
        "servers, and clients and each server (the ports for the others are open on all addresses of this machine then)"
    )

    def lay_out(self, site: Site) -> list[Server]:
        numbers = site.ports(2181, 2888, 3888, offset=ADMIN_OFFSET)
        doors = [
            (site.door(f"{host}:{peer}", LEADER_RETRY), site.door(f"{host}:{election}"))
            for host, (_, peer, election) in zip(site.hosts, numbers, strict=True)
        ]
        return [
            self._server(site, i + 1, place, row[0], doors)
            for i, (place, row) in enumerate(zip(site.places, numbers, strict=True))
        ]

    def _server(
        self, site: Site, number: int, place: Place, port: int, doors: list[tuple[Door, Door]]
    ) -> Server:
        name = self.names[number - 1]
        own = site.door(f"{place.host}:{port}")
        members = "\n".join(_member_line(i + 1, i + 1 == number, *pair) for i, pair in enumerate(doors))
        folder, file = site.fresh(f"{name}.data"), site.directory / f"{name}.cfg"
        (folder / "myid").write_text(f"{number}\n")
        file.write_text(
            CONF.format(
                folder=folder,
                port=port,
                host=place.host,
                admin=port + ADMIN_OFFSET,
                members=members if self.nodes > 1 else "",
            )
        )
        argv = (JAVA.get(), *FLAGS, "-cp", ":".join((ZOOKEEPER.get(), *EXTRA_JARS)), MAIN, str(file))
        return Server(
            name, own.listen, site.directory, place, argv, behind=own.upstream, doors=doors[number - 1]
        )

    def ready(self, cluster: ClusterServers) -> bool:
        modes = sorted(_read_mode(node) for node in cluster.nodes)
        return modes == ["follower"] * (self.nodes - 1) + ["leader" if self.nodes > 1 else "standalone"]


def _member_line(number: int, itself: bool, peer: Door, election: Door) -> str:
    """Returns the configuration line for one member of the ensemble.

    Behind links, a server has the address 0.0.0.0 in its own configuration. It tells the others the address on which
    it listens, and they would connect to that directly, but they ignore 0.0.0.0 (QuorumCnxManager).
    """
    host, _, port = peer.listen.rpartition(":")
    port_for_votes = election.listen.rpartition(":")[2]
    if itself and peer.listen != peer.upstream:
        host, port, port_for_votes = "0.0.0.0", *(d.upstream.rpartition(":")[2] for d in (peer, election))
    return f"server.{number}={host}:{port}:{port_for_votes}"


def _read_mode(node: Server) -> str:
    """Returns `leader`, `follower` or `standalone`, or "" if the server does not serve."""
    try:
        with socket.create_connection((node.host, node.port), timeout=1.0) as connection:
            connection.sendall(b"srvr")
            text = connection.makefile("rb").read().decode(errors="replace")
    except OSError:
        return ""
    return text.partition("Mode: ")[2].split("\n")[0].strip()
