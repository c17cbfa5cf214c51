"""A HotSpot JVM's threads, by `jcmd Thread.print`.

chaosboard sends that command to the JVM's attach socket itself. So neither side needs a JDK, and no program of the
node is run. The JVM opens the socket at a SIGQUIT, which would end a process that does not catch it.
"""

import os
import re
import signal
import subprocess
import sys
from contextlib import ExitStack, suppress
from pathlib import Path

from engine.collectors.stacks import attach
from engine.collectors.stacks.threads import MAX_DUMP, TIMEOUT, Thread, status
from engine.errors import Refused, Unreachable
from engine.host.process_tracking import descriptors
from engine.host.storage import mounts

_PLATFORM = re.compile(r'".*" #(\d+) .*\bnid=(\w+)')
_VIRTUAL = re.compile(r'#(\d+) ".*" virtual')
_FRAME = re.compile(r"^\s+(?:at )?([^\s(]+\(.*\))$", re.MULTILINE)


def threads(pid: int) -> list[Thread]:
    found = []
    for block in _dump_threads(pid).split("\n\n"):
        frames = tuple(f"\tat {frame}" for frame in _FRAME.findall(block))
        if match := _PLATFORM.match(block):
            found.append(Thread(match[1], frames, int(match[2], 0)))
        elif match := _VIRTUAL.match(block):
            found.append(Thread(match[1], frames))
    return found


def _dump_threads(pid: int) -> str:
    with ExitStack() as opened:
        # before the checks, so that the signal reaches no successor with this pid
        process = descriptors.of_process(pid)
        opened.callback(os.close, process)
        _check_attachable(pid)
        try:
            folder = mounts.open_directory(pid, "/tmp")  # HotSpot's socket is always there
        except Unreachable:
            raise _error_for_status(attach.NO_FOLDER) from None
        opened.callback(os.close, folder)
        fields = status(f"/proc/{pid}")
        numbers = [pid, fields["NSpid"][-1], fields["Uid"][1], fields["Gid"][1], folder]
        numbers += [process if _handles_quit(pid) else -1, TIMEOUT, MAX_DUMP]
        done = subprocess.run(
            [sys.executable, "-I", "-S", attach.__file__, *map(str, numbers)],
            stdin=subprocess.DEVNULL,
            capture_output=True,
            pass_fds=(folder, process),
            env={key: os.environ[key] for key in os.environ.keys() & {"LD_LIBRARY_PATH"}},
            start_new_session=True,  # it cleans up even if chaosboard's process group is killed
            timeout=2 * TIMEOUT,
        )
    if done.returncode:
        raise _error_for_status(done.returncode)
    return done.stdout.decode(errors="replace")


def _error_for_status(exit_status: int) -> Exception:
    if exit_status == attach.NO_SIGNAL:
        return Unreachable("the JVM does not handle SIGQUIT.", "Let it finish starting, and remove -Xrs.")
    if exit_status == attach.NO_FOLDER:
        return Refused("the JVM can't write to /tmp, which jcmd needs.", "Mount a writable /tmp.")
    if exit_status == attach.NO_RIGHTS:
        return PermissionError()
    return Refused("the JVM did not answer.", "Check that `jcmd PID Thread.print` works.")


def _check_attachable(pid: int) -> None:
    libraries = Path(f"/proc/{pid}/maps").read_bytes()
    if b"/libjvm.so" not in libraries or b"/libj9" in libraries:
        raise Refused("its runtime is not a HotSpot JVM.", "Run it on OpenJDK.")
    options = b"".join(Path(f"/proc/{pid}/{name}").read_bytes() for name in ("cmdline", "environ"))
    if b"-XX:+DisableAttachMechanism" in options:
        raise Refused("the JVM refuses jcmd.", "Remove -XX:+DisableAttachMechanism.")


def _handles_quit(pid: int) -> bool:
    """Returns whether HotSpot's own signal thread handles SIGQUIT. It doesn't early on, or with -Xrs."""
    is_caught = int(status(f"/proc/{pid}")["SigCgt"][0], 16) >> (signal.SIGQUIT - 1) & 1
    for task in Path(f"/proc/{pid}/task").iterdir():
        with suppress(OSError):  # the thread has ended
            if (task / "comm").read_bytes() == b"Signal Dispatch\n":
                return bool(is_caught)
    return False
