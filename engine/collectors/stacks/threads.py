"""A thread as its runtime shows it, and what the kernel knows about its wait."""

import os
import platform
import sys
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from engine.host.network import listening
from engine.host.processes import link

TIMEOUT = 10  # seconds for the stacks of one process
MAX_DUMP = 8 * 2**20  # bytes
_LISTEN = "0A"


class _Calls(NamedTuple):
    """Numbers of system calls."""

    on_descriptor: tuple[int, ...] = ()  # read, write, connect, accept, send, recv and their variants
    poll: tuple[int, ...] = ()
    select: tuple[int, ...] = ()
    sleep: tuple[int, ...] = ()


_CALLS = {
    "x86_64": _Calls((0, 1, 19, 20, *range(42, 48), 288), (7, 271), (23, 270), (35, 230)),
    "aarch64": _Calls((*range(63, 67), 202, 203, 206, 207, 211, 212, 242), (73,), (72,), (101, 115)),
}.get(platform.machine(), _Calls())


class Thread(NamedTuple):
    id: str  # unique in its process
    frames: tuple[str, ...]  # innermost first, as `engine.formats.stack_traces` reads them
    task: int = 0  # the kernel's id, if the runtime tells it
    is_awaited: bool = False  # it is a task or a promise in an event loop


class Wait(NamedTuple):
    peer: str = ""  # of a connection that the process opened
    is_idle: bool = False  # the thread sleeps, or waits for a client
    wakeups: int | None = None
    is_awaited: bool = False


def status(path: str) -> dict[str, list[str]]:
    """Returns the fields in the /proc file `status` of a process or thread."""
    lines = Path(path, "status").read_text("utf-8", "replace").splitlines()
    return {name: value.split() for name, _, value in (line.partition(":") for line in lines)}


def waits(pid: int) -> dict[int, Wait]:
    """Returns what each thread waits for, by its id on this host and in its container. It stops no thread."""
    sockets, outer, inner = _waits_by_socket(pid), {}, {}
    for task in os.listdir(f"/proc/{pid}/task"):
        with suppress(OSError, ValueError, LookupError):  # the thread runs or has ended
            fields = status(f"/proc/{pid}/task/{task}")
            wait = _read_wait(pid, task, sockets)._replace(wakeups=int(fields["voluntary_ctxt_switches"][0]))
            outer[int(task)] = inner[int(fields["NSpid"][-1])] = wait
    return outer | inner


def _read_wait(pid: int, task: str, sockets: dict[str, Wait]) -> Wait:
    words = Path(f"/proc/{pid}/task/{task}/syscall").read_text("ascii").split()
    number, first, second = (int(word, 0) for word in words[:3])
    if number in _CALLS.poll and second == 1:  # a socket with a timeout is polled
        with open(f"/proc/{pid}/mem", "rb", buffering=0) as memory:
            first = int.from_bytes(os.pread(memory.fileno(), 4, first), sys.byteorder)
    elif number not in _CALLS.on_descriptor:
        return Wait(is_idle=number in _CALLS.sleep or (number in _CALLS.select and not first))
    return sockets.get(link(f"/proc/{pid}/fd/{first}"), Wait())


def _waits_by_socket(pid: int) -> dict[str, Wait]:
    """Returns what a wait on each TCP socket of the process means: idleness, or a call to a peer."""
    files = {link(f"/proc/{pid}/fd/{name}") for name in os.listdir(f"/proc/{pid}/fd")}
    served, held = set(), {}
    for table in ("tcp", "tcp6"):
        with suppress(OSError), open(f"/proc/{pid}/net/{table}", encoding="ascii") as lines:
            for fields in map(str.split, lines):
                port, name = fields[1].rpartition(":")[2], f"socket:[{fields[9]}]"
                if fields[3] == _LISTEN:
                    served.add(port)
                if name in files:
                    held[name] = port, listening.address_of(f"{table} {fields[2]}")
    return {name: Wait(is_idle=True) if port in served else Wait(peer) for name, (port, peer) in held.items()}
