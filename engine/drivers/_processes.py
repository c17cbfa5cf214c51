"""What the drivers of this host's processes share."""

import time
from collections.abc import Callable, Set

import psutil

from engine._causes import Cause
from engine.host import ports, processes
from engine.target import Node, split_address


def wait_until(done: Callable[[], object], seconds: float, interval: float = 0.01) -> bool:
    """Whether `done` came true in time; it is asked every `interval` seconds.

    A question that reads all processes is asked less often, so that it leaves the processor to the node.
    """
    end, used = time.monotonic() + seconds, time.thread_time()
    while not done():
        if time.monotonic() > end:
            return False
        time.sleep(max(interval, 3 * (time.thread_time() - used)))
        used = time.thread_time()
    return True


def not_running(detail: str = "") -> str:
    """The answer of `why_not_running` for a node without a process."""
    return f"{Cause.NOT_RUNNING}: {detail}" if detail else Cause.NOT_RUNNING.value


def why_not_working(process: processes.Identity) -> str:
    """`not running` or `paused`; "" for a process that runs."""
    word = processes.status(process)
    if word == "gone":
        return not_running()
    return "paused" if word == psutil.STATUS_STOPPED or processes.is_frozen(process["pid"]) else ""


def why_not_node(node: Node, kind: str, name: str, pids: Set[int]) -> str:
    """Why the process or unit (`kind`) called `name`, with these `pids`, is not the node; "" where it may be.

    Its address must be on this host, and no other process may hold its port. A unit that listens nowhere has none.
    """
    if node.absent or node.portless:
        return ""
    host, port = split_address(node.own_address)
    if not processes.is_this_host(host):
        return f"{node.name} is at {host}, which is not this host; its {kind} cannot be controlled from here."
    # If these processes hold the port, no other process needs to be read.
    if port in ports.held_by(pids, ports.sockets("self", ports.TCP)):
        return ""
    holders = processes.listeners(port)
    if holders and not holders & pids:  # it may have begun to listen since the last look
        holders = processes.listeners(port, anew=True)
    if holders and not holders & pids:
        return f"Port {port} is used by {processes.describe(min(holders))}, not by {name}."
    return ""
