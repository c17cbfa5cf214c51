"""Restarting a node in a changed environment for the time of a fault, and as it was afterwards.

`carries` tells of a pid whether it runs in the environment of the fault. It asks the process itself, so that the
rollback finds what was started even if the starting process has died.
"""

import contextlib
import os
import shutil
import signal
import time
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any

import psutil

from engine.errors import EngineError, Refused, Unreachable
from engine.formats.text import join
from engine.host import managers, processes
from engine.host.network import networks
from engine.host.processes import Identity, describe, identity, status
from engine.target import Node
from engine.target.capabilities import Captured

START_POLL_INTERVAL = 0.05  # seconds between two checks of a starting node
STOP_POLL_INTERVAL = 0.01  # seconds between two checks of ending processes
KILL_TIMEOUT = 5.0  # seconds for killed processes to be gone
MAX_GRACE = 2.0  # seconds that a rollback gives processes to end: it must be over 5 s after the lease
RETRY_INTERVAL = 1.0  # seconds between two starts: PostgreSQL refuses one until its old process is reaped
ENDED = "it does not run"
Carries = Callable[[int], bool]


def namespace(pid: int, kind: str) -> str:
    """The namespace of a kind that `pid` is in, as `mnt:[4026531841]`; "" where it cannot be seen."""
    try:
        return os.readlink(f"/proc/{pid}/ns/{kind}")
    except OSError:
        return ""


def is_in_container(pid: int) -> bool:
    """Whether `pid` sees other files or processes than this process, as in a container."""
    return any(namespace(pid, kind) != namespace(os.getpid(), kind) for kind in ("mnt", "pid"))


def refuse_elsewhere(pid: int) -> None:
    """Raises Refused if a container or a manager such as Patroni starts the process, so chaosboard can't."""
    if manager := managers.find(pid):
        raise Refused(
            f"{manager.name} starts {processes.short(pid)}, so chaosboard can't change its environment.",
            "Choose a fault that needs no restart.",
        )
    if is_in_container(pid):
        raise Refused(
            f"{describe(pid)} runs in a container, so chaosboard can't restart it from the host.",
            "Choose a node that runs on the host itself.",
        )


def refuse_missing(programs: Sequence[str], purpose: str) -> None:
    """Raises Refused where one of the programs is missing on this host."""
    if missing := [name for name in programs if not shutil.which(name)]:
        raise Refused(
            f"{missing[0]} is missing, and chaosboard needs it to {purpose}.",
            "Install the packages util-linux and mount.",
        )


def ports(node: Node, family: Sequence[Identity]) -> list[int]:
    """The TCP ports on which the node must serve again: that of its address, or else all on which it listens.

    The others may change with each start.
    """
    open_ports = {port for ports_of_one in ports_by_pid(family).values() for port in ports_of_one}
    own = node.own_endpoint[1]
    return [own] if own in open_ports else sorted(open_ports)


def ports_by_pid(family: Sequence[Identity]) -> dict[int, set[int]]:
    """The TCP ports of each listening process of a family, by pid."""
    pids = {member["pid"] for member in family}
    ports_of: dict[int, set[int]] = {}
    for port, listeners in processes.listeners_by_port().items():
        for pid in listeners & pids:
            ports_of.setdefault(pid, set()).add(port)
    return ports_of


def limit_to_new_processes(captured: Captured, carries: Carries) -> Carries:
    """Wraps the test `carries`, so that it skips processes from before the capture. Reading all takes seconds on a busy
    host.
    """
    since = captured.get("place", {}).get("since", 0)

    def is_new_and_carries(pid: int) -> bool:
        with contextlib.suppress(Unreachable):
            return identity(pid)["started"] >= since and carries(pid)
        return False

    return is_new_and_carries


def find_affected_pids(carries: Carries) -> list[int]:
    """Returns all living pids that run in the fault's environment, as `carries` tells, the oldest first."""
    pids = [pid for pid in psutil.pids() if pid != os.getpid() and carries(pid)]
    return sorted((pid for pid in pids if _is_alive(pid)), key=lambda pid: (_start_ticks(pid), pid))


def restart(
    driver: Any,
    node: Node,
    captured: Captured,
    carries: Carries,
    *,
    environ: Mapping[str, str | None],
    before: Sequence[str],
    grace: float,
    within: float,
) -> None:
    """Stops the node and starts it in the changed environment; returns when it serves on `captured["ports"]`.

    Raises EngineError where it does not within `within` seconds.
    """
    driver.stop(captured, grace)
    driver.start_in(node, captured, environ, before)
    started = time.monotonic()
    end = started + within
    while trouble := _why_not_serving(driver, node, captured, carries):
        if time.monotonic() > end:
            raise EngineError(
                f"{node.name} was started again for this fault, but {trouble} after {within:g} s.",
                "chaosboard restored the node without the fault.",
            )
        if trouble == ENDED and time.monotonic() > started + RETRY_INTERVAL:
            driver.start_in(node, captured, environ, before)
            started = time.monotonic()
        time.sleep(START_POLL_INTERVAL)


def _why_not_serving(driver: Any, node: Node, captured: Captured, carries: Carries) -> str:
    runs = driver.running(node, captured).gone
    pids = set(find_affected_pids(limit_to_new_processes(captured, carries)))
    if not runs:
        return "it has not started" if pids else ENDED
    if not pids:
        return "it runs as before, untouched,"
    wanted = captured["ports"]
    serving = networks.listening_ports(pids, min(pids))
    closed = [str(port) for port in wanted if port not in serving]
    return f"it does not listen on port {join(closed)}" if closed else ""


def end(driver: Any, node: Node, captured: Captured, carries: Carries, grace: float) -> None:
    """Ends all processes in the environment of the fault, and starts the node as it was if it is down. Idempotent.

    They get SIGTERM, and SIGKILL after `grace` or MAX_GRACE, whichever is shorter.
    """
    grace, carries = min(grace, MAX_GRACE), limit_to_new_processes(captured, carries)
    if find_affected_pids(carries):
        with contextlib.suppress(EngineError):
            now = driver.capture(node)
            if carries(driver.family(now)[0]["pid"]):
                driver.stop(now, grace)
    _end_all(carries, signal.SIGTERM, grace)
    _end_all(carries, signal.SIGKILL, KILL_TIMEOUT)
    driver.start(node, captured)


def _end_all(carries: Carries, which: signal.Signals, patience: float) -> None:
    """Sends the signal `which` to each process in the fault's environment, until all are gone or `patience` seconds have
    passed.
    """
    until = time.monotonic() + patience
    signaled: set[int] = set()
    while (pids := find_affected_pids(carries)) and time.monotonic() < until:
        for pid in set(pids) - signaled:
            with contextlib.suppress(Unreachable):
                processes.send(identity(pid), which)
        signaled |= set(pids)
        time.sleep(STOP_POLL_INTERVAL)


def _is_alive(pid: int) -> bool:
    try:
        return status(identity(pid)) != "gone"
    except Unreachable:
        return False


def _start_ticks(pid: int) -> int:
    try:
        return identity(pid)["started"]
    except Unreachable:
        return 0


def has_mapped_file(pid: int, text: str) -> bool:
    """Whether a file with `text` in its path is mapped into `pid`."""
    try:
        return text.encode() in Path(f"/proc/{pid}/maps").read_bytes()
    except OSError:
        return False
