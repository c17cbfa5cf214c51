import asyncio
from collections.abc import Mapping
from dataclasses import dataclass
from typing import ClassVar

from engine.formats.json_object import Json
from engine.lab.places import Place
from engine.lab.programs import Program
from engine.lab.server import Server
from engine.lab.site import Site
from engine.lab.systems import ClusterServers, System
from engine.parameters import param
from engine.stores.mongodb.protocol import Hello
from engine.stores.mongodb.protocol import Mongodb as Client
from engine.target.connection import Connection
from engine.wire import WireError

MONGOD = Program("MongoDB", ("mongod",), "", "mongodb")
REPLICA_SET = "lab"
FLAGS = (
    "--nounixsocket", "--wiredTigerCacheSizeGB=0.25", "--setParameter=diagnosticDataCollectionEnabled=false",
    "--wiredTigerEngineConfigString=log=(file_max=4MB)",  # instead of two journal files of 100 MB each
)  # fmt: skip
TIMEOUT = 10.0  # seconds for an answer


@dataclass(frozen=True)
class Mongodb(System):
    """A MongoDB replica set called lab."""

    kinds: ClassVar[Mapping[str, str]] = {"": "mongodb"}
    needs: ClassVar[tuple[Program, ...]] = (MONGOD,)
    linked: ClassVar[str] = "members, and clients and each member"

    nodes: int = param(3, help="Number of members, arbiters included.", least=1, most=7)
    arbiter: bool = param(
        False,
        help="Make the last member an arbiter, which votes but stores no data. The default write concern is then w: 1.",
    )
    election_timeout: float = param(10.0, unit="duration", help="electionTimeoutMillis.", least=0.5)

    def __post_init__(self) -> None:
        if self.arbiter and self.nodes < 2:
            raise ValueError("An arbiter stores no data, so it can't be the only node. Use at least 2 nodes.")

    def lay_out(self, site: Site) -> list[Server]:
        rows = zip(self.names, site.places, site.ports(27017), strict=True)
        return [_server(site, name, place, port) for name, place, (port,) in rows]

    def form(self, cluster: ClusterServers) -> None:
        """Starts the members and initiates the replica set. The first one calls an election at once."""
        first = cluster.nodes[0]
        members = [{"_id": i, "host": node.doors[0].listen} for i, node in enumerate(cluster.nodes)]
        members[-1]["arbiterOnly"] = self.arbiter
        settings = {"electionTimeoutMillis": round(self.election_timeout * 1000)}
        initiate = {"replSetInitiate": {"_id": REPLICA_SET, "members": members, "settings": settings}}
        cluster.launch(cluster.servers)
        cluster.wait(lambda: all(_ask(node, {"ping": 1}) for node in cluster.nodes))
        cluster.wait(lambda: bool(_hello(first).replica_set or _ask(first, initiate)))
        cluster.wait(lambda: bool(_hello(first).primary or _ask(first, {"replSetStepUp": 1})))
        cluster.wait()

    def ready(self, cluster: ClusterServers) -> bool:
        hellos = list(map(_hello, cluster.nodes))
        primaries = [hello.me for hello in hellos if hello.writable]
        return all(hello.role != "unready" and [hello.primary] == primaries for hello in hellos)


def _server(site: Site, name: str, place: Place, port: int) -> Server:
    own, peers = site.door(f"{place.host}:{port}"), site.door(f"{place.host}:{port}")
    argv = (
        MONGOD.get(), f"--replSet={REPLICA_SET}", f"--bind_ip={place.host}", f"--port={port}",
        f"--dbpath={site.fresh(f'{name}.data')}", f"--logpath={site.directory / name}.log", "--logappend",
        "--oplogSize=256", *FLAGS,
    )  # fmt: skip
    return Server(name, own.listen, site.directory, place, argv, behind=own.upstream, doors=(peers,))


def _ask(node: Server, command: Json) -> Json:
    """Sends a command to the node and returns the reply, or {} after an error."""

    async def once() -> Json:
        with Client(node.host, node.port, Connection(), logs_in=False) as client:
            return await asyncio.wait_for(client.ask(command), TIMEOUT)

    try:
        return asyncio.run(once())
    except (WireError, TimeoutError):
        return {}


def _hello(node: Server) -> Hello:
    return Hello.of(_ask(node, {"hello": 1}))
