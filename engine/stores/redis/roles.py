from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import Self

from engine.drivers.shared.roles import Roles
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.stores.redis.blocking import RedisServers
from engine.target import normalize_address, split_address
from engine.target.capabilities import Captured


@dataclass(frozen=True)
class RedisRoles(Roles):
    """The roles of Redis and Valkey servers that no Sentinel watches.

    `followers` fills `before`. It has the address by which the primary knows each follower, under `announced`,
    and the number of replicas that can't be asked, under `unseen`.
    """

    before: Json = field(default_factory=dict)

    @classmethod
    def of(cls, captured: Captured) -> Self:
        return replace(super().of(captured), before={"announced": captured.get("announced", {})})

    @property
    def captured(self) -> Captured:
        return {**super().captured, **self.before}

    def leads(self, address: str) -> bool:
        return RedisServers(self.connection).is_primary(address)

    def followers(self, me: str, peers: Sequence[str]) -> list[str]:
        """Returns the addresses of the primary's replicas, as the service has them. Returns [] in a cluster."""
        servers = RedisServers(self.connection)
        if servers.is_in_cluster(me):
            return []
        # A backup tool has no port. After a change of addresses, a dead connection may have the primary's own.
        listed = set(servers.role(me).replicas) - {normalize_address(me)}
        replicas = sorted(address for address in listed if not address.endswith(":0"))
        announced = {
            found: address for address in replicas if (found := self._find_replica_address(address, peers))
        }
        followers = list(announced)
        if len(followers) < len(replicas):  # as behind NAT
            followers += super().followers(me, [peer for peer in peers if peer not in announced])
        self.before.update(announced=announced, unseen=max(0, len(replicas) - len(followers)))
        return followers

    def _find_replica_address(self, replica: str, peers: Sequence[str]) -> str:
        """Returns the peer that is this replica, or else its own address if it answers there, or else ""."""
        if listed := next((peer for peer in peers if normalize_address(peer) == replica), ""):
            return listed
        if run_id := self._run_id(replica):
            return next((peer for peer in peers if self._run_id(peer) == run_id), replica)
        return ""

    def _run_id(self, address: str) -> str:
        with suppress(EngineError):
            return RedisServers(self.connection).run_id(address)
        return ""

    def _announced_endpoint(self, follower: str) -> tuple[str, int]:
        return split_address(self.before.get("announced", {}).get(follower, follower))

    def make_follow(self, address: str, leader: str) -> bool:
        RedisServers(self.connection).ask(address, "REPLICAOF", *self._announced_endpoint(leader))
        return True

    def arguments(self, argv: list[str], leader: str) -> list[str]:
        """Returns the start arguments with `--replicaof` set to the leader, or removed without a leader."""
        if "--replicaof" in argv:  # from before it was promoted
            at = argv.index("--replicaof")
            argv = argv[:at] + argv[at + (2 if " " in argv[at + 1] else 3) :]
        return [*argv, "--replicaof", *map(str, self._announced_endpoint(leader))] if leader else argv
