from collections.abc import AsyncGenerator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import ClassVar

from engine import managers
from engine.formats.json_object import Json
from engine.formats.text import shorten
from engine.kinds import NO_FAILOVER, SETUP, Failover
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
from engine.stores.redis.cluster import Owner, cluster_members, find_slot_owner, named_slot
from engine.stores.redis.kind import CLUSTER, cluster_failover
from engine.stores.redis.protocol import CLUSTER_SLOTS, ServerError, encode, redis_client, slot_of
from engine.stores.redis.protocol import Redis as Client
from engine.stores.redis.role import info, list_from_sentinel, role
from engine.target import Node
from engine.target.connection import Connection
from engine.target.entry import ENTRY
from engine.target.followers import Follower, FollowerKind
from engine.wire import WANTS_PASSWORD, WRONG_PASSWORD, Diagnosis, Lost, WireError

ROLE = encode("ROLE")
NODE_TIMEOUT = "cluster-node-timeout"
STANDBY_ERRORS = ("READONLY", "NOREPLICAS")  # of a replica, and of a primary that lost its replicas
NO_WRITES = (*STANDBY_ERRORS, "LOADING", "MISCONF", "CLUSTERDOWN")
LINK_STATES = {  # why a replica is behind, by the state of its link
    "": "",
    "connected": "",
    "handshake": "it is waiting for the primary to send its data",
    "sync": "it is receiving a full copy from the primary",
}
EMPTY_WRITE = encode(
    "PERSIST", f"{MARK}:none"
)  # a write command that changes nothing, since there is no such key
REQUESTS = {
    "ping": encode("PING"),
    "write": encode("SET", f"{MARK}:probe", "1", "EX", 60),
    "role": ROLE,
}


@dataclass(frozen=True)
class Redis(Probe):
    """Check a Redis or Valkey server. With `write`, only the primary passes.

    In a Redis Cluster, the leader is the primary of the workload's slot, or else of the connection's option `slot`.
    """

    check: str = param(
        "write",
        choices=("write", "ping", "role"),
        help=f"write: sets the key {MARK}:probe; ping: any server that responds; role: server must be the primary.",
    )
    nodes: str = nodes_param()
    leads: ClassVar[bool] = True

    def reach(self) -> Probe:
        return replace(self, check="ping")

    def line(self, connection: Connection) -> str:
        return f"SET {MARK}:probe" if self.check == "write" else self.check.upper()

    def session(self, node: Node) -> Session:
        me = normalize_address(node.own_address)
        return _Session(
            REQUESTS[self.check],
            self.check == "role",
            redis_client(node),
            me,
            node,
            is_entry=node.name == ENTRY,
            slot=named_slot(node.connection),
        )


@dataclass
class _Session(Session, Leads):
    request: bytes
    must_lead: bool
    client: Client
    me: str
    node: Node
    trial: bytes = EMPTY_WRITE
    is_entry: bool = False
    slot: int | None = None  # whose primary is the leader, in a Redis Cluster

    async def look(self) -> Reading:
        reading = await self._look()
        if self.is_entry and reading.why == Status.STANDBY:  # the address may lead to the new primary by now
            self.client.reconnect()
        return reading

    async def _look(self) -> Reading:
        try:
            if not self.must_lead:
                await self.client.exchange(self.request)
            elif (name := (await role(self.client)).name) != "master":
                if name == "sentinel" and (why := await self._diagnose_sentinel()):
                    return Reading(False, why)
                return Reading(False, f"the role is {name}", Status.STANDBY)
        except ServerError as error:
            if str(error).startswith("MOVED"):
                return await self._write_to_own_slot()
            if str(error).startswith(("ERR", "WRONGPASS")) and (why := await self._diagnose_sentinel()):
                return Reading(False, why)
            standby = str(error).startswith(STANDBY_ERRORS)
            return Reading(False, _explain_login_error(str(error)), Status.STANDBY if standby else Status.BAD)
        except WireError as error:
            return unanswered(error)
        return GOOD

    async def _diagnose_sentinel(self) -> Diagnosis | None:
        """Returns the error for a Sentinel whose connection lacks the service's name, or else None."""
        try:
            primaries = [] if self.client.sentinel else await list_from_sentinel(self.client, "MASTERS")
        except (ServerError, WireError):
            return None
        names = " or ".join(sorted(row["name"] for row in primaries))
        text = f"this node is a Sentinel: set `sentinel` in the connection to {shorten(names, 60)}"
        return Diagnosis(text, "sentinel") if names else None

    async def _write_to_own_slot(self) -> Reading:
        """Switches the probe to a key in one of this cluster node's own slots, and writes that key."""
        try:
            members = cluster_members(await self.client.call("CLUSTER", "NODES"))
            key = _key_in_slots(next(member.slots for member in members if member.is_me))
            if not key:
                return Reading(False, "it is a replica", Status.STANDBY)
            self.request = encode("SET", key, "1", "EX", 60)
            await self.client.exchange(self.request)
        except ServerError as error:
            return Reading(False, str(error))
        except WireError as error:
            return unanswered(error)
        return GOOD

    async def view(self) -> View:
        """Returns which server this node considers the primary, and how far its replication has come."""
        try:
            its = await role(self.client)
        except ServerError as error:
            raise Lost(str(error)) from None
        if its.name == "sentinel" and (why := await self._diagnose_sentinel()):
            raise Lost(why)
        behind = LINK_STATES.get(its.link, "it can't connect to the primary")
        if (owner := await self._owner_of_slot()) and not owner.is_me:
            position = its.position if owner.is_my_primary else None
            return View(self.me, owner.address, position=position, follows=bool(owner.address), behind=behind)
        if its.name == "master" and await self._takes_writes():
            return View(self.me, normalize_address(self.client.primary) or self.me, position=its.position)
        # After a failover, the primary may have an unknown address.
        source = normalize_address(its.primary) if its.link in ("connected", "sync") else None
        return View(self.me, source, position=its.position, follows=bool(source), behind=behind)

    async def _owner_of_slot(self) -> Owner | None:
        """Returns the primary of the connection's slot, or None without a slot or a Redis Cluster."""
        if self.slot is None:
            return None
        try:
            return find_slot_owner(self.slot, cluster_members(await self.client.call("CLUSTER", "NODES")))
        except ServerError as error:
            if str(error).startswith(("ERR", "NOPERM")):  # others pass, such as LOADING
                self.slot = None
            return None

    async def _takes_writes(self) -> bool:
        """Returns whether a write succeeds. A primary refuses while it loads data or lacks replicas."""
        try:
            await self.client.exchange(self.trial)
        except ServerError as error:
            if str(error).startswith("NOPERM") and self.trial == EMPTY_WRITE:
                self.trial = REQUESTS["ping"]
                return await self._takes_writes()
            return not str(error).startswith(NO_WRITES)
        return True

    async def _follower(self) -> Follower:
        """Returns what kind of follower the node is. In a Redis Cluster, only the primaries vote."""
        server = await info(self.client)
        if server.get("cluster_enabled") == "1":
            owner, is_primary = await self._owner_of_slot(), server["role"] == "master"
            is_other = is_primary or (owner and not owner.is_my_primary)
            return Follower(FollowerKind.OTHER_SHARD if is_other else FollowerKind.ORDINARY, is_primary)
        return Follower(FollowerKind.PRIORITY_ZERO) if server.get("slave_priority") == "0" else Follower()

    async def version(self) -> str:
        try:
            server = await info(self.client, "server")
        except ServerError:
            return ""
        if "valkey_version" in server:
            return f"Valkey {server['valkey_version']}"
        return f"Redis {server['redis_version']}" if "redis_version" in server else ""

    async def failover(self) -> Failover | None:
        try:
            found = await self._failover_settings()
        except ServerError:
            return None
        if not found:
            return None if found is None else NO_FAILOVER
        if manager := managers.manager_of(self.node, found[SETUP]):
            return manager.failover(found)
        return cluster_failover(int(found[NODE_TIMEOUT]) if NODE_TIMEOUT in found else None)

    async def _failover_settings(self) -> Json | None:
        """Returns the failover settings, {} without a manager, or None for a replica. Raises WireError or ServerError."""
        if not self.client.sentinel:
            server = await info(self.client)
            if server.get("cluster_enabled") == "1":
                with suppress(ServerError):  # hosted services disable CONFIG
                    _, timeout = await self.client.call("CONFIG", "GET", NODE_TIMEOUT)
                    return {SETUP: CLUSTER, NODE_TIMEOUT: timeout.decode()}
                return {SETUP: CLUSTER}
            if server.get("role") != "master":
                return None
        for manager in managers.of_kind("redis"):
            if found := await manager.read_settings(self.node):
                return found
        return {}

    async def read_settings(self, names: Sequence[str]) -> AsyncGenerator[Json, None]:
        of_managers = {name for manager in managers.of_kind("redis") for name in manager.settings}
        others = {NODE_TIMEOUT, *of_managers}
        of_server = [] if self.client.sentinel else [name for name in names if name not in others]
        with suppress(ServerError):  # hosted services disable CONFIG
            for name in of_server:  # before Redis 7, it takes one name at a time
                if pair := await self.client.call("CONFIG", "GET", name):
                    yield {name: pair[1].decode()}
        yield await self._failover_settings() or {}

    async def close(self) -> None:
        await self.client.close()


def _key_in_slots(owned: list[range]) -> str:
    keys = (f"{MARK}:probe:{number}" for number in range(20 * CLUSTER_SLOTS if owned else 0))
    return next((key for key in keys if any(slot_of(key) in slots for slots in owned)), "")


def _explain_login_error(error: str) -> str:
    if error.startswith("NOAUTH"):
        return WANTS_PASSWORD.quoting(error)
    if error.startswith("WRONGPASS") or "invalid username-password" in error:
        return WRONG_PASSWORD.quoting(error)
    return error
