"""Asks Redis nodes which one is the primary: the servers themselves, their Sentinels, or the members of a cluster."""

import asyncio
import itertools
import re
from collections import Counter
from collections.abc import Awaitable, Mapping
from typing import NamedTuple, TypeVar

from engine.clients import Failed
from engine.clients.shared.leadership import Answers, Claim, Silence, claimants
from engine.stores.redis.cluster import Shard, cluster_members, find_shard
from engine.stores.redis.protocol import Redis, ServerError
from engine.stores.redis.role import Info, info, role
from engine.wire import WireError

FIND_TIMEOUT = 0.5  # seconds for a node to tell whether it is the primary
SENTINEL_IDLE = re.compile(rb" name=sentinel-\w+-cmd .*?idle=(\d+)")
MAX_SENTINEL_IDLE = 2  # seconds; a Sentinel pings each server at least once a second
T = TypeVar("T")


class Poll(NamedTuple):
    answers: Answers
    infos: dict[str, Info]  # empty for a node that did not answer INFO
    shards: dict[str, Shard]  # as each node of a Redis Cluster sees the slot; empty without a cluster


async def poll(nodes: Mapping[str, Redis], slot: int) -> Poll:
    """Asks all nodes at once whether they are the primary. Raises Failed if it is canceled."""
    answers: dict[str, Claim | Silence] = {}
    infos: dict[str, Info] = {}
    shards: dict[str, Shard] = {}
    try:
        replies = await asyncio.gather(*(_ask_role(node, slot) for node in nodes.values()))
        for name, (answer, its_info, shard) in zip(nodes, replies, strict=True):
            answers[name], infos[name] = answer, its_info
            if shard:
                shards[name] = shard
        claims = {} if shards else claimants(answers)
        for old, new in itertools.permutations(claims, 2):
            was_promoted = infos[new].get("master_replid2", "") == infos[old].get("master_replid")
            if was_promoted and (claims[new].followed or await _has_the_sentinels(nodes[new], nodes[old])):
                answers[new] = claims[new]._replace(term=1)
    except asyncio.CancelledError:
        raise Failed("no primary found in time") from None
    return Poll(answers, infos, shards)


async def _ask_role(node: Redis, slot: int) -> tuple[Claim | Silence, Info, Shard | None]:
    """Returns the node's claim to be the primary, its INFO fields, and its view of the slot's shard."""
    try:
        async with asyncio.timeout(FIND_TIMEOUT):
            its, fields, members = await asyncio.gather(
                role(node),
                _reply_or_default(info(node), {}),
                _reply_or_default(node.call("CLUSTER", "NODES"), b""),
            )
    except (WireError, ServerError, TimeoutError) as error:
        return Silence(str(error) or "no answer in time"), {}, None
    if its.name == "sentinel":
        return Silence("the nodes are Sentinels: set `sentinel` in the connection"), {}, None
    store = fields.get("run_id", node.primary)
    claim = Claim(its.name == "master", f"the role is {its.name}", followed=bool(its.replicas), store=store)
    return claim, fields, find_shard(slot, cluster_members(members), node.host)


async def _has_the_sentinels(new: Redis, old: Redis) -> bool:
    """Returns whether over twice as many Sentinels reach `new` as `old`. Otherwise they undo the promotion."""
    try:
        async with asyncio.timeout(FIND_TIMEOUT):
            return await _count_active_sentinels(new) > 2 * await _count_active_sentinels(old)
    except (WireError, ServerError, TimeoutError):
        return False


async def _count_active_sentinels(node: Redis) -> int:
    idle_times = SENTINEL_IDLE.findall(await node.call("CLIENT", "LIST", "TYPE", "normal"))
    return sum(int(idle) <= MAX_SENTINEL_IDLE for idle in idle_times)


async def _reply_or_default(reply: Awaitable[T], otherwise: T) -> T:
    try:
        return await reply
    except ServerError:
        return otherwise


def named_by_sentinels(answers: Answers) -> str:
    """Returns one of a majority of Sentinels that name the same primary. Raises Failed without one."""
    stores = {
        name: claim.store for name, claim in answers.items() if isinstance(claim, Claim) and claim.leads
    }
    votes = Counter(stores.values())
    for name, store in stores.items():
        if 2 * votes[store] > len(answers):
            return name
    most = max(votes.values(), default=0)
    raise Failed(f"only {most} of {len(answers)} Sentinels name the same primary")
