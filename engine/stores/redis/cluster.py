"""Finds the members of a Redis Cluster that hold a slot, in their answers to CLUSTER NODES."""

from collections.abc import Mapping
from typing import NamedTuple

from engine.clients import Failed
from engine.errors import Refused
from engine.stores.redis.protocol import CLUSTER_SLOTS, slot_of
from engine.target import join_address, normalize_address
from engine.target.connection import Connection

MAX_TRIES = 100_000  # keys, of which one is in any given slot almost for certain


class ClusterMember(NamedTuple):
    """One line of the answer to CLUSTER NODES."""

    id: str
    host: str  # empty while the node that answers does not know it
    port: int
    flags: list[str]
    primary: str  # the ID of a replica's primary
    epoch: int
    slots: list[range]

    @property
    def is_me(self) -> bool:
        return "myself" in self.flags

    def has(self, slot: int) -> bool:
        return any(slot in owned for owned in self.slots)


def cluster_members(answer: bytes) -> list[ClusterMember]:
    """Parses CLUSTER NODES. Slots are written like `0-5460` or `7`. Those in brackets are moving, and are left out."""
    members = []
    for line in filter(None, answer.decode().splitlines()):
        node_id, address, flags, primary, _ping, _pong, epoch, _link, *slots = line.split()
        host, _, port = address.partition("@")[0].rpartition(":")
        bounds = [text.split("-") for text in slots if not text.startswith("[")]
        ranges = [range(int(ends[0]), int(ends[-1]) + 1) for ends in bounds]
        members.append(ClusterMember(node_id, host, int(port), flags.split(","), primary, int(epoch), ranges))
    return members


def named_slot(connection: Connection) -> int | None:
    """Returns the connection's option `slot`. Raises Refused."""
    slot = str(connection.options.get("slot", ""))
    if slot and not (slot.isdecimal() and int(slot) < CLUSTER_SLOTS):
        raise Refused(
            f"slot: {slot} is not a slot.", "Write the number that CLUSTER KEYSLOT gives for a key."
        )
    return int(slot) if slot else None


class Owner(NamedTuple):
    """The primary of a slot, as one node sees it."""

    address: str | None  # None if the slot has no primary, or the cluster agrees that it has failed
    is_me: bool = False
    is_my_primary: bool = False


def find_slot_owner(slot: int, members: list[ClusterMember]) -> Owner:
    my_primaries = [member.primary for member in members if member.is_me]
    for member in members:
        if member.has(slot) and "fail" not in member.flags:
            return Owner(
                normalize_address(join_address(member.host, member.port)),
                member.is_me,
                member.id in my_primaries,
            )
    return Owner(None)


class Shard(NamedTuple):
    """As one node sees it. Members are named by their IDs."""

    me: str
    primary: str  # "" if no member has the slot
    epoch: int  # of the primary's claim; a failover raises it
    addresses: dict[str, str]  # of the primary and its replicas


def find_shard(slot: int, cluster: list[ClusterMember], host: str) -> Shard | None:
    """Returns the slot's shard as the answering node at `host` sees it, or None outside a cluster."""
    me = next((member.id for member in cluster if member.is_me), None)
    if me is None:
        return None
    owner, epoch = next(((member.id, member.epoch) for member in cluster if member.has(slot)), ("", -1))
    addresses = {
        member.id: join_address(member.host or host, member.port)
        for member in cluster
        if owner in (member.id, member.primary)
    }
    return Shard(me, owner, epoch, addresses)


def shard_members(views: Mapping[str, Shard]) -> list[str]:
    """Returns the newest primary and its replicas, by name or else by address. Raises Failed."""
    newest = max(views.values(), key=lambda view: view.epoch)
    if not newest.primary:
        raise Failed("no member of the cluster has the slot of the workload's keys")
    names = {view.me: name for name, view in reversed(list(views.items()))}
    addresses = {newest.primary: ""}
    for view in views.values():
        if view.primary == newest.primary:
            addresses |= view.addresses
    return [names.get(member, address) for member, address in addresses.items()]


def prefixes_on_other_shards(prefix: str, cluster: list[ClusterMember]) -> dict[str, str]:
    """Returns a key prefix that hashes to each shard except that of `prefix`, by the shard's slots."""
    found = {}
    for member in sorted(filter(lambda each: each.slots, cluster), key=lambda each: each.slots[0].start):
        if not member.has(slot_of(prefix)):
            keys = (f"{prefix}/shard-{number}" for number in range(MAX_TRIES))
            if key := next((key for key in keys if member.has(slot_of(key))), ""):
                found[f"slots {member.slots[0][0]}–{member.slots[0][-1]}"] = key
    return found


def require_agreement(views: Mapping[str, Shard]) -> None:
    """Raises Failed while a deposed member still claims the slot."""
    (first, seen), *others = views.items()
    for name, other in others:
        if other.primary != seen.primary:
            raise Failed(f"{first} and {name} name different primaries for the slot of the workload's keys")
