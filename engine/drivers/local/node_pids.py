"""The processes of a node on this host, whichever driver controls it."""

import json
from collections.abc import Iterable
from contextlib import suppress

from engine.drivers.local.node_managers import coordinators, managers_of
from engine.drivers.shared.base import control
from engine.errors import EngineError, Unreachable
from engine.host.process_tracking import host_snapshot
from engine.target import Node
from engine.target.capabilities import Family, Pids


def key_of(node: Node) -> str:
    """Returns a key that identifies the node, also across restarts."""
    return f"{node.name} {json.dumps(node.control_params, sort_keys=True)}"


@host_snapshot.once
def pids_of(node: Node) -> list[int]:
    """Returns the node's pids on this host, the main one first. Raises Refused or Unreachable."""
    own = control(node)
    pids: list[int] = []
    if isinstance(own, Pids):
        pids = own.pids(node)
    elif isinstance(own, Family):
        pids = [process["pid"] for process in own.family(own.capture(node))]
    if not pids:
        raise Unreachable(f"No process of {node.name} was found on this host.", "Start it and try again.")
    return pids


def known_pids(node: Node) -> list[int]:
    """Returns the processes of the node, or nothing if it does not run on this host."""
    with suppress(EngineError):
        return pids_of(node)
    return []


def callers_of(node: Node, addresses: Iterable[str]) -> list[int]:
    """Returns the pids that make the node's calls to these addresses, such as Patroni's for etcd."""
    pids, ports = pids_of(node), {address.rpartition(":")[2] for address in addresses}
    apart = [pid for pid in managers_of(pids) if pid not in pids]
    if apart and any(address.rpartition(":")[2] in ports for address in coordinators(pids)):
        return apart
    return [*pids, *apart]
