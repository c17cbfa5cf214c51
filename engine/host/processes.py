"""Processes of this host: their identity, state and listening ports, and whether faults may target them."""

import contextlib
import os
import re
import signal
import socket
import sys
import threading
import time
from collections.abc import Iterator, Mapping
from functools import lru_cache
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

import psutil

from engine.errors import Refused, Unreachable
from engine.host.network import ports
from engine.host.process_tracking import host_snapshot
from engine.records.causes import Cause, Reason
from engine.secrets import HEADER_WORDS, Masker
from engine.state import PART

SIGNALS = {s.name.removeprefix("SIG"): s for s in signal.Signals if s.name not in {"SIGSTOP", "SIGCONT"}}
HOST_LIFELINES = {"sshd", "systemd", "init", "dockerd", "containerd", "dbus-daemon", "systemd-logind"}
DEFAULT_PORTS = {  # of the servers that chaosboard itself uses, by the scheme of their URL
    "redis": 6379,
    "rediss": 6379,
    "postgres": 5432,
    "postgresql": 5432,
    "mysql": 3306,
    "mariadb": 3306,
}
Identity = dict[str, int]
TICKS_PER_SECOND = os.sysconf("SC_CLK_TCK") if sys.platform == "linux" else 1000
KILL_TIMEOUT = 5.0  # seconds for a killed process to be gone
SIGNAL_TIMEOUT = 1.0  # seconds for a process to end by another signal, which it may ignore
EXEC_TIMEOUT = 1.0  # seconds for a new process to have a command line
LISTENERS_TTL = 0.2  # seconds for which the listening processes stay known
NAME_LIFETIME = 5.0  # seconds for which the addresses of a name stay known
_SECRET_ARGUMENT = re.compile(rf"([\w-]*(?:{HEADER_WORDS.pattern})[\w-]*[= ])(?!-)\S+", re.IGNORECASE)
_LISTS_CHILDREN = Path("/proc/thread-self/children").exists()
_lock = threading.Lock()
_known: tuple[float, dict[int, set[int]]] = (-1.0, {})  # when they were looked up, and their pids by port


def identity(pid: int) -> Identity:
    """Returns `pid` with its start time in clock ticks, a pair that is never reused. Raises Unreachable."""
    try:
        if sys.platform == "linux":
            with open(f"/proc/{pid}/stat", "rb", buffering=0) as stat:
                fields = stat.read().rpartition(b")")[2].split()
            return {"pid": pid, "started": int(fields[19])}
        return {"pid": pid, "started": int(psutil.Process(pid).create_time() * 1000)}
    except (FileNotFoundError, ProcessLookupError, psutil.NoSuchProcess):
        raise Unreachable(f"There is no process with pid {pid}.", "Enter its current pid.") from None


def ticks() -> int:
    """Returns the current time in the clock ticks in which `identity` gives start times."""
    if sys.platform == "linux":
        return int(time.clock_gettime(time.CLOCK_BOOTTIME) * TICKS_PER_SECOND)
    return int(time.time() * TICKS_PER_SECOND)


def status(process: Identity) -> str:
    """Returns psutil's status of the process, or "gone" if it has ended, is a zombie or its pid was reused."""
    try:
        if identity(process["pid"]) != process:
            return "gone"
        word = psutil.Process(process["pid"]).status()
    except (Unreachable, psutil.NoSuchProcess):
        return "gone"
    return "gone" if word in (psutil.STATUS_ZOMBIE, psutil.STATUS_DEAD) else str(word)


def has_ended(process: Identity) -> bool:
    """Whether all threads have ended. Until then even a zombie keeps its ports and locks."""
    with contextlib.suppress(Unreachable, psutil.Error):
        if identity(process["pid"]) == process and psutil.Process(process["pid"]).num_threads() > 1:
            return False
    return status(process) == "gone"


def is_frozen(pid: int) -> bool:
    """Whether the control group of the process is frozen, as by `docker pause` or `systemctl freeze`."""
    with contextlib.suppress(OSError):
        for line in Path(f"/proc/{pid}/cgroup").read_text().splitlines():
            _, controllers, group = line.split(":", 2)
            if controllers == "freezer":
                return "FROZEN" in Path(f"/sys/fs/cgroup/freezer{group}/freezer.state").read_text()
            if not controllers:
                return "frozen 1" in Path(f"/sys/fs/cgroup{group}/cgroup.events").read_text()
    return False


def is_dying(process: Identity) -> bool:
    """Whether a process still exists although SIGKILL is pending for it (proc_pid_status(5))."""
    if status(process) == "gone" or sys.platform != "linux":
        return False
    try:
        lines = Path(f"/proc/{process['pid']}/status").read_text().splitlines()
    except OSError:
        return False
    pending = (int(line.split()[1], 16) for line in lines if line.startswith(("SigPnd:", "ShdPnd:")))
    return any(mask >> (signal.SIGKILL - 1) & 1 for mask in pending)


def wait_for_exec(process: psutil.Process) -> bool:
    """Waits for the command line, which a process lacks in the middle of exec, like its environment.

    Returns False for a thread of the kernel, which never gets one. Raises psutil.Error.
    """
    deadline = time.monotonic() + EXEC_TIMEOUT
    while not process.cmdline() and process.status() != psutil.STATUS_ZOMBIE:
        if time.monotonic() > deadline:
            return False
        time.sleep(0.01)  # /proc has no event for the end of exec
    return True


def describe(pid: int) -> str:
    """Returns a label such as `pid 4711, etcd --name n1`, cut to 80 characters and without passwords."""
    try:
        line = " ".join(psutil.Process(pid).cmdline()) or psutil.Process(pid).name()
    except psutil.Error:
        return f"pid {pid}"
    line = _SECRET_ARGUMENT.sub(r"\1…", Masker()(line))
    program, _, rest = line.partition(" ")
    text = f"pid {pid}, {os.path.basename(program)} {rest}".strip()
    return text if len(text) <= 80 else f"{text[:79]}…"


def short(pid: int) -> str:
    """Returns a label such as `pid 4711 (etcd)`."""
    try:
        return f"pid {pid} ({whole_name(psutil.Process(pid))})"
    except psutil.Error:
        return f"pid {pid}"


def link(path: str) -> str:
    """The target of a symbolic link in /proc; "" where it cannot be read."""
    try:
        return os.readlink(path)
    except OSError:
        return ""


def tree(pid: int) -> list[Identity]:
    """The process, followed by its descendants."""
    family = [identity(pid)]
    for child in descendants(pid):
        with contextlib.suppress(Unreachable):
            family.append(identity(child))
    return family


def current_family(family: list[Identity]) -> list[Identity]:
    """The living processes of a captured family, with all descendants that they have now."""
    living: dict[int, Identity] = {}
    for process in family:
        if status(process) != "gone":
            with contextlib.suppress(Unreachable):
                living.update({member["pid"]: member for member in tree(process["pid"])})
    return [process for process in living.values() if status(process) != "gone"]


def descendants(pid: int) -> list[int]:
    """The pids of all processes below `pid`. Raises Unreachable."""
    if _LISTS_CHILDREN:
        descendants, pending = [], [pid]
        while pending:
            below = children(pending.pop())
            descendants += below
            pending += below
        return descendants
    try:
        return [child.pid for child in psutil.Process(pid).children(recursive=True)]
    except psutil.NoSuchProcess:
        raise Unreachable(f"There is no process with pid {pid}.") from None


def children(pid: int) -> list[int]:
    """The pids right below `pid`; none where it has ended."""
    pids: list[int] = []
    with contextlib.suppress(OSError, psutil.NoSuchProcess):
        if not _LISTS_CHILDREN:
            return [child.pid for child in psutil.Process(pid).children()]
        for thread in os.listdir(f"/proc/{pid}/task"):
            with (
                contextlib.suppress(FileNotFoundError),  # the thread has ended
                open(f"/proc/{pid}/task/{thread}/children", "rb", buffering=0) as table,
            ):
                pids += map(int, table.read().split())
    return pids


def listeners(port: int, *, anew: bool = False) -> set[int]:
    """The pids that listen on a TCP port of this host (those that may be seen).

    To look them up reads the files of every process, so fifty nodes share one look: its pids are good for
    LISTENERS_TTL seconds, as long as the process lives. With `anew` they are looked up again.
    """
    global _known
    if sys.platform == "linux" and port not in ports.sockets("self", ports.TCP).values():
        return set()  # as while a node starts: no process needs to be read
    if host_snapshot.is_taken():
        return set(holders().get(port, ()))
    with _lock:
        kept = not anew and time.monotonic() - _known[0] < LISTENERS_TTL
        if kept and (pids := _living_pids(_known[1].get(port, set()))):
            return pids
        _known = time.monotonic(), listeners_by_port()
        return set(_known[1].get(port, set()))


@host_snapshot.once
def holders() -> dict[int, set[int]]:
    """Returns the pids that listen on each TCP port, read only once during a snapshot of the host."""
    return listeners_by_port()


def _living_pids(pids: set[int]) -> set[int]:
    living = set()
    for pid in pids:
        with contextlib.suppress(psutil.Error):
            if psutil.Process(pid).status() != psutil.STATUS_ZOMBIE:
                living.add(pid)
    return living


def listeners_by_port() -> dict[int, set[int]]:
    """The pids that listen on each TCP port of this host (those that may be seen).

    On Linux without psutil, which decodes every connection that there is: five times as fast on a busy host.
    """
    pids: dict[int, set[int]] = {}
    if sys.platform == "linux":
        serving = ports.sockets("self", ports.TCP)
        for pid in psutil.pids():
            for port in ports.held_by([pid], serving):
                pids.setdefault(port, set()).add(pid)
        return pids
    with contextlib.suppress(psutil.AccessDenied):
        for connection in psutil.net_connections("tcp"):
            if connection.status == psutil.CONN_LISTEN and connection.laddr and connection.pid:
                pids.setdefault(connection.laddr.port, set()).add(connection.pid)
    return pids


def holder(port: int) -> int | None:
    """Returns the pid that listens on `port`, or None. Of a parent and its children, it is the parent."""
    pids = listeners(port)
    for pid in sorted(pids):
        if not any(ancestor in pids for ancestor in ancestors(pid)):
            return pid
    return None


def main_process(pid: int) -> int:
    """Returns the master that forked the worker `pid`, or else `pid`. Both have the same command line."""
    own = {os.getpid(), *ancestors(os.getpid())}
    with contextlib.suppress(psutil.Error):
        process = psutil.Process(pid)
        while (parent := process.parent()) and parent.pid not in own | {1}:
            if (parent.exe(), parent.cmdline()) != (process.exe(), process.cmdline()):
                break
            process = parent
        return process.pid
    return pid


def ancestors(pid: int) -> list[int]:
    """Returns the pids above `pid`, its parent first. On Linux it avoids psutil, which is too slow to ask about every new
    process.
    """
    above: list[int] = []
    with contextlib.suppress(FileNotFoundError, ProcessLookupError, PermissionError, psutil.NoSuchProcess):
        if sys.platform != "linux":
            return [parent.pid for parent in psutil.Process(pid).parents()]
        parent = _parent(pid)
        while parent:
            pid, parent = parent, _parent(parent)
            above.append(pid)
    return above


@host_snapshot.once
def _parent(pid: int) -> int:
    with open(f"/proc/{pid}/stat", "rb", buffering=0) as stat:
        return int(stat.read(4096).rpartition(b")")[2].split()[1])


def find_by_command_line(text: str) -> list[int]:
    """The pids whose command line contains `text`, but neither this process nor its ancestors."""
    own = {os.getpid(), *ancestors(os.getpid())}
    pids = []
    for process, line in _command_lines():
        if text in line and process.pid not in own:
            with contextlib.suppress(psutil.NoSuchProcess):
                if process.status() != psutil.STATUS_ZOMBIE:
                    pids.append(process.pid)
    return pids


@host_snapshot.once
def _command_lines() -> list[tuple[psutil.Process, str]]:
    return [(process, " ".join(argv)) for process, argv in each_with("cmdline")]


def each_with(attribute: str) -> Iterator[tuple[psutil.Process, Any]]:
    """Yields each process with its value of a psutil attribute, such as `name`, unless that is empty or can't be read.

    Use it in place of psutil's `Process.info`, which all threads share and overwrite.
    """
    for process in psutil.process_iter():
        try:
            value = getattr(process, attribute)()
        except psutil.Error:
            continue
        if value:
            yield process, value


def is_local(host: str) -> bool:
    if host in {"localhost", "0.0.0.0", "::", "::1"} or host.startswith("127."):
        return True
    return any(a.address == host for group in psutil.net_if_addrs().values() for a in group)


def is_this_host(host: str) -> bool:
    """Returns whether `host` is a local address, or a name with only local addresses. It may wait for a name server."""
    return is_local(host) or _resolves_here(host, int(time.monotonic() / NAME_LIFETIME))


@lru_cache(256)
def _resolves_here(name: str, period: int) -> bool:
    try:
        return all(
            is_local(str(info[4][0])) for info in socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)
        )
    except (OSError, UnicodeError):
        return False


def why_not_inject(pid: int) -> str:
    """Why faults must never target `pid`; "" where they may."""
    try:
        return why_protected(pid)
    except psutil.NoSuchProcess:
        return f"There is no process with pid {pid}. Enter its current pid."
    except psutil.AccessDenied:
        return str(of_other_user(describe(pid)))


def of_other_user(subject: str) -> Unreachable:
    """Returns the error for a process or unit that this user may not control."""
    message = Reason(f"{subject} belongs to another user.", Cause.OTHER_USER)
    return Unreachable(message, "Run chaosboard as that user, or as root.")


def why_protected(pid: int, holders: Mapping[int, set[int]] | None = None) -> str:
    """Why the host or chaosboard needs `pid`; "" where they do not. Raises psutil.Error.

    `holders` is what `listeners_by_port` returned, where it has been asked already.
    """
    if pid <= 1:
        return f"Can't target pid {pid}: the host depends on it."
    if pid == os.getpid() or pid in ancestors(os.getpid()):
        return f"Can't target {describe(pid)}: chaosboard depends on it."
    process = psutil.Process(pid)
    if not wait_for_exec(process):
        return f"Can't target pid {pid}: it belongs to the kernel."
    if process.name() in HOST_LIFELINES:
        return f"Can't target {describe(pid)}: it keeps this host reachable."
    if PART in process.environ():
        return f"Can't target {describe(pid)}: it is part of chaosboard."
    for name, host, port in own_services():
        if is_local(host) and pid in (listeners(port) if holders is None else holders.get(port, ())):
            return f"Can't target {describe(pid)}: chaosboard depends on it ({name})."
    return ""


def own_services() -> list[tuple[str, str, int]]:
    """(variable, host, port) of the servers in chaosboard's environment, without which it cannot work."""
    services = []
    for name in ("REDIS_URL", "DATABASE_URL"):
        try:
            parts = urlsplit(os.environ.get(name, ""))
            port = parts.port or DEFAULT_PORTS.get(parts.scheme.partition("+")[0])
        except ValueError:
            continue
        if parts.hostname and port and not parts.hostname.startswith("%2f"):
            services.append((name, parts.hostname, port))
    return services


def send(process: Identity, signal_number: signal.Signals) -> None:
    """Signals exactly this process, if it still exists."""
    if status(process) == "gone":
        return
    try:
        os.kill(process["pid"], signal_number)
    except ProcessLookupError:
        return
    except PermissionError:
        raise Refused(
            f"{describe(process['pid'])} belongs to another user, so chaosboard can't change it.",
            "Run chaosboard as that user.",
        ) from None


def whole_name(process: psutil.Process) -> str:
    """Returns the process's name, completed from its command line if the kernel has cut it at 15 bytes."""
    name = process.name()
    if len(os.fsencode(name)) != 15:
        return name
    words = (os.path.basename(word) for part in process.cmdline() for word in part.split())
    return next((word for word in words if word.startswith(name)), name)
