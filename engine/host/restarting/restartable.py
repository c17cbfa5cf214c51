"""Why a process could not be started again as it was: known before it is ended, not after.

What a parent hands to a child when it forks, such as open sockets, cannot be handed over by chaosboard.
"""

import contextlib
import os
import stat
import subprocess
import sys
from pathlib import Path

import psutil

from engine import kinds
from engine.host.network import ports
from engine.host.processes import ancestors, link, short
from engine.host.restarting.kernel_attributes import has_capability, memberships

DELETED = " (deleted)"
_FIRST_FREE_PORT = Path("/proc/sys/net/ipv4/ip_unprivileged_port_start")
_BIND_ANY_PORT = 10  # the number of CAP_NET_BIND_SERVICE


def why_not(pid: int) -> str:
    """Returns why the process could not be started again, as a phrase that begins with a verb, or "". Raises
    psutil.Error.
    """
    process = psutil.Process(pid)
    argv = process.cmdline()
    return (
        _why_other_root(pid)
        or _why_files_deleted(pid)
        or _why_needs_launcher(argv)
        or _why_user_changed(process)
        or _why_user_locked_out(process)
        or _why_sockets_inherited(process)
        or _why_input_is_piped(pid)
        or _why_fork_not_replaced(process, argv)
    )


def _why_other_root(pid: int) -> str:
    """Returns a reason if the process was started in a container or a chroot, or else ""."""
    if _has_other(pid, "ns/pid") or (_has_other(pid, "root/.") and not _is_chrooted_by_itself(pid)):
        return "runs in a container or a chroot"
    return ""


def _has_other(pid: int, what: str) -> bool:
    """Returns whether the entry `what` in /proc differs between `pid` and this process. False if it can't be read."""
    try:
        return not os.path.samestat(os.stat(f"/proc/{pid}/{what}"), os.stat(f"/proc/self/{what}"))
    except OSError:
        return False


def _is_chrooted_by_itself(pid: int) -> bool:
    """Returns whether the process called chroot itself, as HAProxy does: its program is outside its root."""
    program, root = Path(link(f"/proc/{pid}/exe")), link(f"/proc/{pid}/root")
    try:
        same = os.path.samestat(program.stat(), os.stat(f"/proc/{pid}/exe"))
    except OSError:
        return False
    return same and root != "/" and not program.is_relative_to(root)


def _why_needs_launcher(argv: list[str]) -> str:
    is_launched = any(word in argv for _, kind in kinds.every() for word in kind.launched)
    return "gets its settings from its launcher" if is_launched else ""


def _why_files_deleted(pid: int) -> str:
    program, folder = link(f"/proc/{pid}/exe"), link(f"/proc/{pid}/cwd")
    if program.endswith(DELETED) and not Path(program.removesuffix(DELETED)).exists():
        return f"runs a program that was deleted, {program.removesuffix(DELETED)}"
    if folder.endswith(DELETED):
        return f"works in a directory that was deleted, {folder.removesuffix(DELETED)}"
    return ""


def _why_user_changed(process: psutil.Process) -> str:
    user = process.uids()
    if user.real != user.effective and not _is_setuid(process.pid):
        return "changed its user after it was started"
    if os.geteuid() != 0 and was_root(process.pid):
        return "was started as root, and chaosboard does not run as root"
    return ""


def was_root(pid: int) -> bool:
    """Returns whether the process began as root and dropped that right, as shown by a privileged port or its own chroot."""
    if sys.platform != "linux" or psutil.Process(pid).uids().effective == 0:
        return False
    if _has_other(pid, "root/."):
        return _is_chrooted_by_itself(pid)
    if has_capability(_BIND_ANY_PORT, pid):
        return False
    first_free = int(_FIRST_FREE_PORT.read_text()) if _FIRST_FREE_PORT.exists() else 1024
    return any(port < first_free for port in ports.held_by([pid], ports.sockets(pid, ports.TCP)))


def _why_user_locked_out(process: psutil.Process) -> str:
    """Returns a reason if the process's user may not reach its program or directory, so another user started it."""
    if was_root(process.pid) or user_may_start(process.pid, link(f"/proc/{process.pid}/exe")):
        return ""
    return "runs as a user who may not start it"


def user_may_start(pid: int, program: str) -> bool:
    """Returns whether the process's user may run `program` in its working directory. Without root it is True."""
    process = psutil.Process(pid)
    user, group = process.uids().real, process.gids().real
    if os.geteuid() != 0 or user == 0:
        return True
    reached = ["test", "-x", program, "-a", "-x", process.cwd()]
    checked = subprocess.run(reached, user=user, group=group, extra_groups=memberships(pid), check=False)
    return checked.returncode != 1


def _is_setuid(pid: int) -> bool:
    try:
        return bool(os.stat(f"/proc/{pid}/exe").st_mode & stat.S_ISUID)
    except OSError:
        return False


def _why_sockets_inherited(process: psutil.Process) -> str:
    """Returns a reason if the process got its sockets by socket activation (sd_listen_fds(3)), or else ""."""
    if process.environ().get("LISTEN_PID") == str(process.pid):
        return "inherited its sockets from its parent"
    return ""


def _why_input_is_piped(pid: int) -> str:
    """Returns a reason if the process reads another program's output, as in `producer | consumer`. A supervisor's pipe
    doesn't count.
    """
    pipe = link(f"/proc/{pid}/fd/0")
    if not pipe.startswith("pipe:"):
        return ""
    family, session = {pid, *ancestors(pid)}, os.getsid(pid)
    for other in psutil.pids():
        if other not in family and pipe in (link(f"/proc/{other}/fd/1"), link(f"/proc/{other}/fd/2")):
            with contextlib.suppress(ProcessLookupError):
                if os.getsid(other) == session:
                    return f"reads what {short(other)} writes to it"
    return ""


def _why_fork_not_replaced(process: psutil.Process, argv: list[str]) -> str:
    """Returns a reason if the process is a fork that its parent won't replace. Its command line would start a second
    parent.
    """
    parent = process.parent()
    if parent is None or parent.pid == 1 or parent.cmdline() != argv or is_worker(process.pid):
        return ""
    return f"was forked by {short(parent.pid)}, which is not known to replace it"


def is_worker(pid: int) -> bool:
    """Returns whether the process is one of a pool that its parent keeps full.

    It shares its listening sockets with its parent then, or its command line with its parent and a sibling.
    """
    try:
        process = psutil.Process(pid)
        parent = process.parent()
        if parent is None or parent.pid == 1 or parent.exe() != process.exe():
            return False
        serving = ports.endpoints(pid, ports.TCP)
        if set(ports.held_by([pid], serving)) & set(ports.held_by([parent.pid], serving)):
            return True
        line = process.cmdline()
        return parent.cmdline() == line and any(
            child.pid != pid and child.cmdline() == line for child in parent.children()
        )
    except psutil.Error:
        return False
