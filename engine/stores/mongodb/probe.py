from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import ClassVar

from engine.formats.json_object import Json
from engine.kinds import NO_FAILOVER, Failover
from engine.parameters import param
from engine.probes import (
    GOOD,
    MARK,
    Leads,
    Probe,
    Reading,
    Session,
    View,
    nodes_param,
    normalize_address,
    unanswered,
)
from engine.records.samples import Status
from engine.stores.mongodb.kind import WATCHDOG, election
from engine.stores.mongodb.protocol import Mongodb as Client
from engine.stores.mongodb.protocol import ServerError, database_of
from engine.target import Node
from engine.target.connection import Connection
from engine.target.followers import Follower, FollowerKind
from engine.wire import WireError

WRITE = {"update": MARK, "updates": [{"q": {"_id": MARK}, "u": {"$inc": {"checks": 1}}, "upsert": True}]}


@dataclass(frozen=True)
class Mongodb(Probe):
    """Ask a MongoDB server for its role. With `primary` and `write`, only a primary, a standalone or a mongos passes.

    A mongos responds even while its shards are down: only `write` reaches one.
    """

    check: str = param(
        "primary",
        choices=("primary", "hello", "write"),
        help="primary: server must be writable; hello: any server that responds; write: updates one document.",
    )
    nodes: str = nodes_param()
    leads: ClassVar[bool] = True
    needs_quorum: ClassVar[bool] = True
    libraries: ClassVar[tuple[str, ...]] = ("bson",)

    def reach(self) -> Probe:
        return replace(self, check="hello")

    def line(self, connection: Connection) -> str:
        return f"update {MARK}" if self.check == "write" else "hello"

    def session(self, node: Node) -> Session:
        return _Session(
            self.check, Client(node.host, node.port, node.connection), normalize_address(node.own_address)
        )


@dataclass(frozen=True)
class _Session(Session, Leads):
    check: str
    client: Client
    address: str

    async def look(self) -> Reading:
        try:
            hello = await self.client.hello()
            if self.check != "hello" and not hello.writable:
                return Reading(
                    False, hello.why_not_writable, Status.BAD if hello.role == "unready" else Status.STANDBY
                )
            if self.check == "write":
                await self.client.ask(WRITE, database_of(self.client.settings))
        except ServerError as error:
            return Reading(False, str(error))
        except WireError as error:
            return unanswered(error)
        return GOOD

    async def view(self) -> View:
        """Returns this member and the primary by their names in the replica set. Routers have no leader.

        The winner of an election names itself as the primary at once, but takes writes only after it has caught up.
        """
        hello = await self.client.hello()
        me = normalize_address(hello.me) or self.address
        if hello.role in ("primary", "standalone"):
            return View(me, me, hello.term)
        return View(me, None if hello.primary in ("", hello.me) else normalize_address(hello.primary))

    async def _follower(self) -> Follower:
        """Returns what kind of follower the member is. Seeing that it has no vote needs clusterMonitor."""
        hello, votes = await self.client.hello(), True
        if hello.role == "arbiter":
            return Follower(FollowerKind.ARBITER)
        if not (hello.passive or hello.hidden):
            return Follower()
        with suppress(ServerError):
            members = (await self.client.replica_set_config())["members"]
            votes = any(member["votes"] for member in members if member["host"] == hello.me)
        if hello.delay:
            return Follower(FollowerKind.DELAYED, votes, hello.delay)
        if not votes:
            return Follower(FollowerKind.NON_VOTING, votes)
        return Follower(FollowerKind.HIDDEN if hello.hidden else FollowerKind.PRIORITY_ZERO)

    async def version(self) -> str:
        try:
            return f"MongoDB {(await self.client.ask({'buildInfo': 1}))['version']}"
        except ServerError:  # an arbiter has no user who may ask
            return ""

    async def cluster(self) -> str:
        """Returns an id of the cluster, without a login: its members, or a lone server's address."""
        with replace(self.client, logs_in=False) as client:
            hello = await client.hello()
        if len(hello.members) > 1:
            return " ".join([hello.replica_set, *hello.members])
        return "" if hello.role in ("mongos", "unready") else self.address

    async def failover(self) -> Failover | None:
        if (await self.client.hello()).role == "standalone":
            return NO_FAILOVER
        config = await self.client.replica_set_config()
        return election(config["settings"]["electionTimeoutMillis"])

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        role = (await self.client.hello()).role
        if role == "standalone":
            yield {"w": 1, "writeConcernMajorityJournalDefault": True}  # it has no other defaults
            return
        yield {"arbiterOnly": role == "arbiter"}
        with suppress(ServerError):  # each command needs its own privilege
            yield await self.client.ask({"getParameter": 1, WATCHDOG: 1})
        with suppress(ServerError):
            defaults = await self.client.ask({"getDefaultRWConcern": 1})
            yield {
                "w": defaults.get("defaultWriteConcern", {}).get("w", 1),
                "readConcern": defaults.get("defaultReadConcern", {}).get("level"),
            }
        config = await self.client.replica_set_config()
        yield config | {f"settings.{name}": value for name, value in config["settings"].items()}

    async def close(self) -> None:
        self.client.close()
