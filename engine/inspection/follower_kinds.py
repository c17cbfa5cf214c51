"""Asks the nodes of a cluster which kind of follower each one is."""

import asyncio
from collections.abc import Sequence
from contextlib import suppress

from engine.errors import EngineError
from engine.inspection import checks
from engine.probes import ODD_ANSWER, Leads, Session
from engine.target import Node, Target, blast_radius
from engine.target.followers import ANY_NAME, Follower, FollowerKind
from engine.wire import WireError, reach

__all__ = ["ask", "delayed_followers", "followers_of", "resolve_selectors"]

TIMEOUT = 5.0  # seconds for each node


def followers_of(service: Target, leader: str) -> dict[str, Follower]:
    """Returns the kind of follower that each node except the leader is, by name."""
    answers = asyncio.run(_ask_all(service))
    waits_for = answers.pop(leader, Follower()).waits_for
    return {name: _as_seen_by_leader(follower, waits_for) for name, follower in answers.items()}


def delayed_followers(service: Target) -> dict[str, Follower]:
    return {name: follower for name, follower in asyncio.run(_ask_all(service)).items() if follower.delay}


def resolve_selectors(words: Sequence[str], service: Target, leader: str) -> list[str]:
    """Replaces the words that depend on the kinds of follower with the names of nodes. Raises Refused."""
    followers = followers_of(service, leader)
    return [
        name
        for word in words
        for name in blast_radius.select_by_follower_kind(word, leader, followers) or [word]
    ]


async def _ask_all(service: Target) -> dict[str, Follower]:
    answers = await asyncio.gather(*map(ask, service.nodes))
    return {node.name: answer for node, answer in zip(service.nodes, answers, strict=True)}


async def ask(node: Node) -> Follower:
    """Asks a node which kind of follower it is. It never raises: without an answer the kind is unknown."""
    try:
        session = checks.probe_for(node.kind).session(node)
        try:
            async with asyncio.timeout(TIMEOUT):
                await reach.resolve(node.host, node.port)
                follower = await session._follower()
                if follower == Follower() and node.connection.options and await _lacks_copy(session):
                    return Follower(FollowerKind.OTHER_SHARD)
                return follower
        finally:
            await session.close()
    except (EngineError, WireError, OSError, *ODD_ANSWER):
        return Follower(FollowerKind.UNKNOWN)


async def _lacks_copy(session: Session) -> bool:
    """Returns whether the node has no copy of the data that the options of its connection name."""
    with suppress(WireError):
        return isinstance(session, Leads) and not (await session.view()).has_copy
    return False


def _as_seen_by_leader(follower: Follower, waits_for: frozenset[str]) -> Follower:
    if waits_for & {ANY_NAME, *follower.names}:
        return follower._replace(kind=FollowerKind.SYNCHRONOUS)
    if waits_for and not follower.names and follower.kind is FollowerKind.ORDINARY:
        return follower._replace(kind=FollowerKind.UNKNOWN)
    return follower
