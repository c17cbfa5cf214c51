"""How long a service may take to replace its killed leader."""

import asyncio

from engine import kinds, managers
from engine.inspection import checks
from engine.inspection.checks import probe_for
from engine.inspection.ports.protocols import run_in_thread
from engine.kinds import Failover as Failover
from engine.target import Node, Target
from engine.wire import reach

TIMEOUT = 0.5  # seconds for the nodes to tell their settings
PATIENCE = 5.0  # the same for a run
TURNS = 10  # in which that time is spent, so that an import or a stall of this process costs only one


def failover_of(service: Target, *, live: bool = True) -> Failover:
    """Returns the longest failover time by the nodes' settings, or else by the kind's defaults. Never raises.

    Without `live`, no node is asked.
    """
    default = managers.stock_failover(service.kind)
    if not (live and default.seconds and service.nodes):
        return default
    return max(run_in_thread(_read_all(service, TIMEOUT)), default=default)


def known_failover(service: Target, *, is_cut_off: bool = False) -> Failover | None:
    """Returns the longest failover time for a verdict, or None if neither the nodes nor the kind tell it. It waits longer
    than `failover_of`.
    """
    default = managers.stock_failover(service.kind)
    return max(
        run_in_thread(_read_all(service, PATIENCE, is_cut_off=is_cut_off)),
        default=default if default.seconds else None,
    )


def is_leaderless(service: Target) -> bool:
    """Whether the nodes work without a single leader, as in Galera."""
    if not (kinds.facts_of(service.kind).may_lack_leader and len(service.nodes) > 1):
        return False
    views = [answer.view for answer in checks.ask_nodes(service)]
    return any(views) and checks.leader_of(service, views) is None


async def _read_all(service: Target, timeout: float, *, is_cut_off: bool = False) -> list[Failover]:
    tasks = [asyncio.create_task(_read_failover(node, is_cut_off=is_cut_off)) for node in service.nodes]
    for _ in range(TURNS):
        await asyncio.wait(tasks, timeout=timeout / TURNS)
    for task in tasks:
        task.cancel()
    results = await asyncio.gather(*tasks, return_exceptions=True)
    return [result for result in results if isinstance(result, Failover)]


async def _read_failover(node: Node, *, is_cut_off: bool) -> Failover | None:
    session = probe_for(node.kind).session(node)
    try:
        await reach.resolve(node.host, node.port)
        return await (session.failover_when_cut_off() if is_cut_off else session.failover())
    finally:
        await session.close()
