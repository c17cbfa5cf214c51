"""The versions that took part in a run: of the target's nodes, chaosboard, Python and the kernel."""

import asyncio
import platform

from engine import VERSION
from engine.inspection import probe_for
from engine.judge.result import Versions
from engine.probes import Probe
from engine.target import Node, Target
from engine.wire import WireError

TIMEOUT = 2.0  # seconds for a node to answer


def versions(target: Target) -> Versions:
    return Versions(
        chaosboard=VERSION,
        python=platform.python_version(),
        kernel=f"{platform.system()} {platform.release()}",
        machine=platform.machine(),
        target=asyncio.run(_node_versions(target)),
    )


async def _node_versions(target: Target) -> dict[str, str]:
    probe = probe_for(target.checked_as)
    answers = await asyncio.gather(*(_node_version(probe, node) for node in target.nodes))
    return {node.name: version for node, version in zip(target.nodes, answers, strict=True) if version}


async def _node_version(probe: Probe, node: Node) -> str:
    session = probe.session(node)
    try:
        return await asyncio.wait_for(session.version(), TIMEOUT)
    except (TimeoutError, WireError, OSError):
        return ""
    finally:
        await session.close()


def describe_versions(known: Versions) -> str:
    own = f"chaosboard {known.chaosboard}, Python {known.python}, {known.kernel}"
    of_nodes = ", ".join(sorted(set(known.target.values())))
    return f"{of_nodes}; {own}" if of_nodes else own
