"""Commands of Redis and Valkey themselves, and of their failover manager."""

import math
import re
import time
from collections import Counter
from dataclasses import dataclass
from typing import ClassVar

from engine import managers
from engine.drivers import Driver
from engine.drivers.shared.stores import LacksRight, why_needed_by_chaosboard
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import join
from engine.stores.redis.blocking import RedisServers
from engine.stores.redis.read_only import RedisStore
from engine.target import Node, join_address, split_address
from engine.target.capabilities import Captured, ReadBack, Server

FAILOVER_TIMEOUT = 10.0  # seconds for another server to lead
POLL_INTERVAL = 0.05  # seconds
MAX_HOPS = 5  # from replica to replica, up to the primary
_INVALID_PORT = re.compile(r"Invalid \w+ port|not an integer")


@dataclass(frozen=True)
class Redis(RedisStore, Driver):
    """Failover, replication and write pauses of Redis and Valkey. Included with services of type redis."""

    chosen: ClassVar[bool] = False
    kinds: ClassVar[tuple[str, ...]] = ("redis",)

    def why_not_inject(self, node: Node) -> str:
        return why_needed_by_chaosboard(node, node.own_address)

    def identify(self, node: Node) -> Server:
        """Returns which server answers. A cluster's name may lead to any node, so its primaries count as one."""
        servers = RedisServers(node.connection)
        address = servers.address_of(node)
        info = servers.ask(address, "INFO")
        if info.get("cluster_enabled"):
            slots = servers.ask(address, "CLUSTER", "SLOTS")
            primaries = ", ".join(sorted({join_address(*primary[:2]) for _, _, primary, *_ in slots}))
            return Server(primaries, primaries, math.inf, takes_writes=True)
        uptime = info.get("uptime_in_seconds", math.inf)
        return Server(address, str(info.get("run_id")), uptime, info.get("role") == "master")

    # Lead

    def capture_lead(self, node: Node, to: str, back: bool) -> Captured:
        """Records the primary and its replicas. Raises Refused if the node can't hand over the lead."""
        servers = RedisServers(node.connection)
        me = servers.address_of(node)
        role = servers.role(me)
        if role.name != "master":
            raise Refused(f"{node.name} is not the leader: {role.primary} is.", "Choose the leader.")
        replicas = list(role.replicas)
        if not replicas:
            raise Refused(f"{node.name} has no replica to become the primary.")
        if to and to not in replicas:
            raise Refused(f"{node.name} has no replica {to}.", f"Choose from: {join(replicas)}.")
        managed = _capture_manager(node, to, back)
        if back and servers.is_in_cluster(me):
            raise Refused(
                "A Redis Cluster may reject a second failover right after the first.", "Leave out `back`."
            )
        if not managed and servers.version(me) < (6, 2):
            raise Refused(f"{node.name} is too old for a leader change, which needs Redis 6.2.")
        return {"me": me, "to": to, "replicas": replicas, **servers.captured, **managed}

    def hand_over(self, captured: Captured) -> str:
        """Makes a replica the primary, and returns its address."""
        if switchover := managers.switchover(captured):
            return switchover.hand_over()
        return _fail_over(RedisServers.of(captured), captured["me"], captured["to"])

    def successor(self, captured: Captured) -> str:
        """Returns the address of the new primary, or "" if the captured server still leads."""
        if switchover := managers.switchover(captured):
            return switchover.successor()
        servers, me = RedisServers.of(captured), captured["me"]
        leader = _find_primary(servers, me)
        return "" if servers.run_id(leader) == servers.run_id(me) else leader

    def settle(self, captured: Captured) -> None:
        """Does nothing, because Redis transfers the lead in one step that can't be left half done."""

    def hand_back(self, captured: Captured) -> None:
        servers = RedisServers.of(captured)
        leads = _find_primary(servers, captured["me"])
        if leads != captured["me"]:
            _fail_over(servers, leads, _replica_address_at(servers, leads, captured["me"]))

    def led(self, captured: Captured) -> ReadBack:
        """Checks that there is a primary on which the manager, or most of the servers, agree."""
        if switchover := managers.switchover(captured):
            return switchover.led()
        servers = RedisServers.of(captured)
        addresses = [captured["me"], *captured["replicas"]]
        places = [place for address in addresses if (place := _primary_or_none(servers, address))]
        if not places:
            raise Unreachable(f"None of {join(addresses)} answers.", "Start them and try again.")
        votes = Counter(map(servers.run_id, places))
        leader, votes_for_it = votes.most_common(1)[0]
        place = next(place for place in places if servers.run_id(place) == leader)
        said = f"{votes_for_it} of {len(addresses)} servers report {place} as the primary"
        return ReadBack(2 * votes_for_it > len(addresses), said)

    # Follow

    def capture_following(self, node: Node) -> Captured:
        """Records which primary the node replicates from. Raises Refused if it is no replica."""
        servers = RedisServers(node.connection)
        me = servers.address_of(node)
        role = servers.role(me)
        if role.name != "slave":
            raise Refused(f"{node.name} is not a replica, so it can't be detached.", "Select the followers.")
        _require_rights_to_attach(servers, node, me)
        return {"me": me, "primary": role.primary, **servers.captured, **_capture_manager(node)}

    def detach(self, captured: Captured) -> str:
        RedisServers.of(captured).ask(captured["me"], "REPLICAOF", "NO", "ONE")
        return next((each.when_detached for each in managers.every() if each.switchover(captured)), "")

    def attach(self, captured: Captured) -> None:
        """Lets the node follow the present primary, unless it leads itself or follows a server already."""
        servers, me = RedisServers.of(captured), captured["me"]
        if not servers.is_primary(me):
            return
        primary = _current_primary(servers, captured)
        if servers.run_id(primary) != servers.run_id(me):
            servers.ask(me, "REPLICAOF", *split_address(primary))

    def follows(self, captured: Captured) -> ReadBack:
        """Checks that the server replicates again, or has become the primary itself."""
        servers, me = RedisServers.of(captured), captured["me"]
        role = servers.role(me)
        if role.name == "slave":
            if role.link == "connected":
                return ReadBack(True, f"{me} follows {role.primary}")
            return ReadBack(False, f"{me} does not follow {role.primary} yet: {role.link}", replaced=True)
        if servers.run_id(_current_primary(servers, captured)) == servers.run_id(me):
            return ReadBack(True, f"{me} is now the primary")
        return ReadBack(False, f"{me} does not replicate")


def _capture_manager(node: Node, to: str = "", back: bool = False) -> Captured:
    """Returns what the node's failover manager needs for a switchover, or {} without a manager."""
    captures = (manager.capture(node, to=to, back=back) for manager in managers.of_kind("redis"))
    return next(filter(None, captures), {})


def _find_primary(servers: RedisServers, address: str) -> str:
    """Follows the chain of replication from `address` upward, and returns the primary's address."""
    for _ in range(MAX_HOPS):
        role = servers.role(address)
        if role.name == "master":
            return address
        address = role.primary
    raise EngineError(f"The servers replicate from each other in a loop, at {address}.")


def _primary_or_none(servers: RedisServers, address: str) -> str | None:
    try:
        return _find_primary(servers, address)
    except EngineError:
        return None


def _require_rights_to_attach(servers: RedisServers, node: Node, me: str) -> None:
    """Raises LacksRight if REPLICAOF is forbidden. It sends an invalid port, so nothing changes."""
    try:
        servers.run_id(me)
        servers.ask(me, "REPLICAOF", "localhost", "none")
    except Unreachable:
        raise
    except EngineError as error:
        if not _INVALID_PORT.search(error.message):
            remedy = "This fault needs the ACL permissions +replicaof and +info, which a managed service may withhold."
            raise LacksRight(f"Can't detach {node.name}: {error.message}", remedy) from None


def _current_primary(servers: RedisServers, captured: Captured) -> str:
    """Returns the primary that the manager names, or that the former one follows. Raises Unreachable."""
    switchover = managers.switchover(captured)
    return switchover.leader() if switchover else _find_primary(servers, captured["primary"])


def _replica_address_at(servers: RedisServers, primary: str, me: str) -> str:
    """Returns the address by which `primary` knows its replica at `me`."""
    own_id = servers.run_id(me)
    for replica in servers.role(primary).replicas:
        if servers.run_id(replica) == own_id:
            return replica
    raise Unreachable(
        f"{me} does not follow {primary} yet, so it can't become the primary.", "chaosboard will try again."
    )


def _fail_over(servers: RedisServers, primary: str, to: str) -> str:
    """Makes the primary hand over to a replica that has caught up, and returns that replica's address."""
    if servers.is_in_cluster(primary):  # there the replica gets the command
        for replica in [to] if to else servers.role(primary).replicas[:1]:
            servers.ask(replica, "CLUSTER", "FAILOVER")
    else:
        words = ("TO", *split_address(to)) if to else ()
        servers.ask(primary, "FAILOVER", *words, "TIMEOUT", int(FAILOVER_TIMEOUT * 500))
    end = time.monotonic() + FAILOVER_TIMEOUT
    while time.monotonic() < end:
        role = servers.role(primary)
        if role.name == "slave":
            return role.primary
        time.sleep(POLL_INTERVAL)
    raise EngineError(f"No replica of {primary} became the primary within {FAILOVER_TIMEOUT:.0f} s.")
