"""The processes of this host that open TCP connections, but listen on no port: workers, and other clients."""

from collections.abc import Container, Iterable
from contextlib import suppress
from pathlib import Path

import psutil

from engine.host import processes
from engine.host.network import listening, ports
from engine.host.network.listening import Server

ESTABLISHED = dict.fromkeys(ports.TCP, "01")  # the state in /proc/net/tcp
FORKED = 0x40  # PF_FORKNOEXEC, among the flags in /proc/PID/stat


def callers() -> list[Server]:
    """Returns the processes that have TCP connections but no listening port, one for each pool of workers. Containers,
    chaosboard's parts and what the host needs are left out.
    """
    peers, holders = _peers("self"), processes.listeners_by_port()
    listeners = {pid for pids in holders.values() for pid in pids}
    found: dict[int, Server] = {}
    for pid in set(psutil.pids()) - listeners:
        with suppress(psutil.Error, OSError):  # it has ended, or belongs to another user
            if calls := ports.held_by([pid], peers):
                main = pool_manager_of(psutil.Process(pid))
                caller = found.setdefault(main.pid, listening.of_process(main.pid))
                caller.calls.update(calls)
    own_space = processes.link("/proc/self/ns/pid")
    return [
        caller
        for pid, caller in sorted(found.items())
        if processes.link(f"/proc/{pid}/ns/pid") == own_space
        and listeners.isdisjoint([pid, *processes.descendants(pid)])
        and not listening.is_protected(pid, holders)
    ]


def calls_of(pids: Iterable[int], namespace_of: int) -> list[str]:
    """The addresses that these processes are connected to, in the network namespace of `namespace_of`."""
    return ports.held_by(pids, _peers(namespace_of))


def opened_by(pid: int) -> list[str]:
    """Returns the addresses to which `pid` has opened connections, without those that it accepted."""
    return ports.held_by([pid], _peers(pid, but=ports.held_by([pid], ports.sockets(pid, ports.TCP))))


def recent_at(pid: int, port: int) -> list[str]:
    """Returns the peer addresses of the open and recently closed connections to `port` in the network of `pid`."""
    found = []
    for table, listens in ports.TCP.items():
        with suppress(OSError), open(f"/proc/{pid}/net/{table}") as lines:
            for fields in map(str.split, lines):
                if fields[1].endswith(f":{port:04X}") and fields[3] != listens:
                    found.append(listening.address_of(f"{table} {fields[2]}"))
    return found


def _peers(pid: int | str, but: Container[int] = ()) -> dict[str, str]:
    """Returns the peer address of each connection in the network of `pid`, by its link in /proc/PID/fd.

    Those at the local ports `but` are left out.
    """
    peers = {}
    for table, established in ESTABLISHED.items():
        with suppress(OSError), open(f"/proc/{pid}/net/{table}") as lines:
            for fields in map(str.split, lines):
                if fields[3] == established and int(fields[1].rpartition(":")[2], 16) not in but:
                    peers[f"socket:[{fields[9]}]"] = listening.address_of(f"{table} {fields[2]}")
    return peers


def pool_manager_of(process: psutil.Process) -> psutil.Process:
    """Returns the master of the worker pool that `process` belongs to, or else `process` itself."""
    while (parent := process.parent()) and _is_in_pool(process, parent):
        process = parent
    return process


def _is_in_pool(process: psutil.Process, parent: psutil.Process) -> bool:
    try:
        if parent.pid == 1 or parent.exe() != process.exe():
            return False
    except psutil.AccessDenied:
        return False
    flags = int(Path(f"/proc/{process.pid}/stat").read_bytes().rpartition(b")")[2].split()[6])
    words = process.cmdline()
    return bool(flags & FORKED) or words == parent.cmdline() or "--multiprocessing-fork" in words
