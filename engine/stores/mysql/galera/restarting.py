"""Starts the processes of a Galera cluster again, also when none of them is left.

Each rollback decides for its own node, from the files and processes of all members. So they need no lock, and the
warden decides as the run would.

- While a peer may be serving, the node joins it.
- If all members crashed together, they restore their primary component themselves once all are started.
- Otherwise the member with the latest transaction bootstraps, and the others wait until it serves.
"""

import socket
import time
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

import psutil

from engine import kinds
from engine.drivers.local.node_pids import pids_of
from engine.errors import EngineError, Refused
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.host import processes
from engine.host.network import listening, networks
from engine.host.restarting import wrapping
from engine.host.restarting.respawn import Launch
from engine.stores.mysql.galera import files as galera_files
from engine.target import Node, split_address
from engine.target.capabilities import Captured, ReadBack

NEW_CLUSTER = "--wsrep-new-cluster"
TURN_TIMEOUT = 20.0  # seconds for which one attempt waits for the other members
POLL_INTERVAL = 0.2  # seconds
CONNECT_TIMEOUT = 1.0  # seconds


def is_member(launch: Launch) -> bool:
    """Returns whether a server with Galera's provider runs in the directory. A backup has only the files."""
    if not galera_files.read_state(launch["cwd"]).cluster:
        return False
    return any(wrapping.has_mapped_file(pid, "libgalera") for pid in _server_pids_in(launch["cwd"]))


def has_peers(launch: Launch) -> bool:
    return len(galera_files.read_view(launch["cwd"])) > 1


def capture(node: Node, peers: Sequence[Node], launch: Launch) -> Json:
    """Records the node's peers and, if this host sees the whole cluster, each member's data directory."""
    members, view = {node.name: launch["cwd"]}, galera_files.read_view(launch["cwd"])
    for peer in peers:
        with suppress(EngineError):
            data = processes.link(f"/proc/{pids_of(peer)[0]}/cwd")
            if data not in members.values() and galera_files.read_view(data) == view:
                members[peer.name] = data
    return {
        "name": node.name,
        "port": split_address(node.own_address)[1],
        "peers": [peer.own_address for peer in peers],
        "members": members if len(members) == len(view) else {},
    }


def command(captured: Captured, argv: list[str]) -> list[str]:
    """Returns the command that joins the cluster or, for the most advanced member, bootstraps it. Raises Refused."""
    cluster, data = captured["galera"], captured["how"]["cwd"]
    if _server_pids_in(data):
        raise Refused("a server is still working in its data directory.")
    if galera_files.read_state(data).seqno < 0 and not any(map(_may_serve, cluster["peers"])):
        galera_files.recover_position(captured["how"])
    end = time.monotonic() + TURN_TIMEOUT
    while not _may_join(cluster):
        if not (why := _why_not_first(cluster)):
            galera_files.set_state_field(data, "safe_to_bootstrap", 1)
            cluster["bootstrapped"] = True
            return [*argv, NEW_CLUSTER]
        if time.monotonic() > end:
            raise Refused(why)
        time.sleep(POLL_INTERVAL)
    return argv


def _may_join(cluster: Json) -> bool:
    views = [galera_files.read_view(data) for data in cluster["members"].values()]
    crashed_together = all(len(view) > 1 and view == views[0] for view in views)
    return not views or crashed_together or any(map(_may_serve, cluster["peers"]))


def _why_not_first(cluster: Json) -> str:
    """Returns why this node must not bootstrap, or "". It reads the states first, as a start changes them."""
    states = {name: galera_files.read_state(data) for name, data in cluster["members"].items()}
    if running := [name for name, data in cluster["members"].items() if _server_pids_in(data)]:
        return f"it waits for {join(running)} to start or stop."
    if unknown := [name for name, state in states.items() if state.seqno < 0]:
        return f"the last transaction of {join(unknown)} is unknown. Bootstrap the node with the newest data by hand."
    first = max(sorted(states), key=lambda name: (states[name].seqno, states[name].left_last))
    return "" if first == cluster["name"] else f"{first} has the latest transaction, and must start first."


def _may_serve(address: str) -> bool:
    """Returns False only if the port refuses connections. A server opens it once it has joined."""
    try:
        socket.create_connection(split_address(address), CONNECT_TIMEOUT).close()
    except OSError as error:
        return not isinstance(error, ConnectionRefusedError)
    return True


def _server_pids_in(data: str) -> list[int]:
    programs = (*kinds.facts_of("mariadb").programs, *kinds.facts_of("mysql").programs)
    inside = (pid for pid in psutil.pids() if processes.link(f"/proc/{pid}/cwd") == data)
    return [pid for pid in inside if listening.of_process(pid).program in programs]


def read_back(captured: Captured, process: ReadBack) -> ReadBack:
    cluster = captured["galera"]
    if not process.gone or process.untouched:
        return replace(process, returning=process.returning or "left_down" in captured)
    pids = _server_pids_in(captured["how"]["cwd"])
    if not pids or cluster["port"] not in networks.listening_ports(pids, pids[0]):
        return ReadBack(False, f"{process.text}, but has not joined its cluster yet", returning=True)
    if cluster.get("bootstrapped"):
        return replace(
            process, text=f"{process.text}, and has restarted the cluster as its most advanced node"
        )
    return process
