import asyncio
from base64 import b64encode
from collections.abc import AsyncGenerator, Sequence
from dataclasses import dataclass, replace
from typing import ClassVar

import orjson

from engine.formats.json_object import Json
from engine.kinds import Failover
from engine.parameters import param
from engine.probes import GOOD, MARK, Leads, Probe, Reading, Session, View, nodes_param, unanswered
from engine.records.samples import Status
from engine.stores.etcd.kind import election
from engine.stores.etcd.protocol import NOT_ETCD, OF_LEARNER, STATUS, describe_error, etcd_client
from engine.stores.etcd.protocol import Etcd as Client
from engine.target import Node
from engine.target.connection import Connection
from engine.target.followers import Follower, FollowerKind
from engine.wire import Lost, WireError
from engine.wire.http import encode

KEY = b64encode(f"{MARK}/probe".encode()).decode()
_DEFAULTS = {"election-timeout": 1000, "heartbeat-interval": 100}
REQUESTS: dict[str, tuple[str, str, Json | None]] = {
    "read": ("POST", "/v3/kv/range", {"key": KEY}),
    "write": ("POST", "/v3/kv/put", {"key": KEY, "value": b64encode(b"1").decode()}),
    "health": ("GET", "/health", None),
    "status": ("POST", STATUS, {}),
}


@dataclass(frozen=True)
class Etcd(Probe):
    """Check an etcd member. A linearizable read needs a leader and a majority."""

    check: str = param(
        "read",
        choices=("read", "write", "health", "status"),
        help=f"read: linearizable read; write: writes the key {MARK}/probe; health: health endpoint; "
        "status: any response.",
    )
    connections: int = param(64, help="Open connections per node.", least=1, most=1024)
    nodes: str = nodes_param()
    leads: ClassVar[bool] = True
    needs_quorum: ClassVar[bool] = True

    def reach(self) -> Probe:
        return replace(self, check="status")

    def line(self, connection: Connection) -> str:
        method, path, _ = REQUESTS[self.check]
        return f"{method} {path}"

    def session(self, node: Node) -> Session:
        pool = etcd_client(node, self.connections)
        return _Session(node, pool, _request(self.check, node), _request("status", node))


def _request(name: str, node: Node) -> bytes:
    method, path, body = REQUESTS[name]
    return encode(method, node.address, path, b"" if body is None else orjson.dumps(body))


@dataclass(frozen=True)
class _Session(Session, Leads):
    node: Node
    pool: Client
    request: bytes
    status: bytes

    async def look(self) -> Reading:
        try:
            answer = await self.pool.exchange(self.request)
        except WireError as error:
            return unanswered(error)
        if answer.status != 200 and OF_LEARNER.encode() in answer.body:
            return Reading(False, "it is a learner", Status.STANDBY)
        if answer.status != 200:
            return Reading(False, describe_error(answer.status, answer.body))
        return GOOD if answer.body.startswith(b"{") else Reading(False, NOT_ETCD)

    async def view(self) -> View:
        answer = await self.pool.exchange(self.status)
        if answer.status != 200:
            raise Lost(describe_error(answer.status, answer.body))
        try:
            data = orjson.loads(answer.body)
            leader = str(data.get("leader", "0"))
            term = int(data["raftTerm"]) if "raftTerm" in data else None
            return View(str(data["header"]["member_id"]), None if leader == "0" else leader, term)
        except (orjson.JSONDecodeError, KeyError, TypeError, ValueError, AttributeError):
            raise Lost(NOT_ETCD) from None

    async def _follower(self) -> Follower:
        return Follower(FollowerKind.LEARNER, votes=False) if await self.pool.is_learner() else Follower()

    async def version(self) -> str:
        answer = await self.pool.exchange(self.status)
        try:
            return f"etcd {orjson.loads(answer.body)['version']}"
        except (orjson.JSONDecodeError, KeyError, TypeError):
            return ""

    async def failover(self) -> Failover | None:
        """Returns the expected failover time from the start settings, since the API does not report it."""
        from engine.drivers.server_settings import start_settings  # not above: a prober needs no drivers

        return election(await asyncio.to_thread(start_settings.read_number, self.node, "election.timeout"))

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        from engine.drivers.server_settings import start_settings  # not above: a prober needs no drivers

        for name, default in _DEFAULTS.items():
            pattern = name.replace("-", ".")  # a variable has an underscore
            yield {name: await asyncio.to_thread(start_settings.read_number, self.node, pattern, default)}
        version = await self.version()
        is_default = not version.startswith("etcd 3.4.") if version else None
        yield {
            "pre-vote": await asyncio.to_thread(start_settings.read_switch, self.node, "pre.vote", is_default)
        }

    async def close(self) -> None:
        await self.pool.close()
