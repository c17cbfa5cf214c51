"""Bind mounts of one file over another, in any mount namespace of this host.

`python -m engine.host.storage.mounts bind PID SOURCE TARGET` and `unbind PID MARK` work in the namespace of PID: they are
processes of their own, because only a process with one thread may enter it.
"""

import ctypes
import os
import re
import struct
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple, NoReturn

from engine import ROOT
from engine.errors import EngineError, Refused, Unreachable
from engine.host import namespaces
from engine.host.restarting import kernel_attributes

_CAP_SYS_ADMIN = 21
_OPEN_TREE, _MOVE_MOUNT = 428, 429  # system calls since Linux 5.2, of one number on all machines
_CLONE, _CLOEXEC, _FROM_EMPTY_PATH = 1, os.O_CLOEXEC, 4
_AT_FDCWD, _DETACH, _NOFOLLOW = -100, 2, 8
_OPEN_AT, _IN_ROOT = 437, 0x10  # openat2, since Linux 5.6, and its RESOLVE_IN_ROOT
_MAX_LINKS = 40  # symbolic links followed before giving up
_MAX_UNMOUNTS = 16  # mounts of one mark in one namespace


class Mount(NamedTuple):
    """A line of mountinfo. `source` is the mounted path within its file system, and `device` is that file system's
    device.
    """

    source: str
    target: str
    device: str = ""

    def has(self, mark: str) -> bool:
        """Returns whether `mark` is a whole word of the mount's source. A container's id may contain a short mark."""
        return mark in re.split(r"[^0-9a-zA-Z-]", self.source)


def why_not_mount() -> str:
    """Why this process may not mount; "" where it may."""
    if not sys.platform.startswith("linux"):
        return "This fault needs Linux."
    if kernel_attributes.has_capability(_CAP_SYS_ADMIN):
        return ""
    return "This fault mounts a file, which needs root (CAP_SYS_ADMIN)."


def table(pid: int) -> list[Mount]:
    """The mounts that `pid` sees, in the order in which they were made; none where it is gone."""
    try:
        lines = Path(f"/proc/{pid}/mountinfo").read_text().splitlines()
    except OSError:
        return []
    return [_parse_mount(line) for line in lines]


def _parse_mount(line: str) -> Mount:
    before, _, after = line.partition(" - ")
    fields = before.split(" ")
    return Mount(_unescape(fields[3]), _unescape(fields[4]), _unescape(after.split(" ")[1]))


def _unescape(text: str) -> str:
    return re.sub(r"\\([0-7]{3})", lambda match: chr(int(match[1], 8)), text)


def has_marked_mount(pid: int, mark: str) -> bool:
    return any(mount.has(mark) for mount in table(pid))


def holders(mark: str) -> list[int]:
    """One pid of each mount namespace that has a mount with `mark`, this process first."""
    seen: dict[str, int] = {}
    for pid in [os.getpid(), *(int(name) for name in os.listdir("/proc") if name.isdecimal())]:
        try:
            seen.setdefault(os.readlink(f"/proc/{pid}/ns/mnt"), pid)
        except OSError:
            continue
    return [pid for pid in seen.values() if has_marked_mount(pid, mark)]


def resolve_in_root(root: str, path: str) -> str:
    """Resolves the symbolic links in `path` as a process with the root directory `root` would."""
    rest, done, links = path.split("/")[::-1], "", 0
    while rest:
        part = rest.pop()
        if part in ("", "."):
            continue
        if part == "..":
            done = os.path.dirname(done).rstrip("/")
        elif os.path.islink(f"{root}{done}/{part}") and (links := links + 1) <= _MAX_LINKS:
            goal = os.readlink(f"{root}{done}/{part}")
            done = "" if goal.startswith("/") else done
            rest += goal.split("/")[::-1]
        else:
            done = f"{done}/{part}"
    return done or "/"


def open_directory(pid: int, path: str) -> int:
    """Opens the directory that `pid` sees at `path`, and returns its descriptor. No link leads out of its root.

    Raises Refused or Unreachable.
    """
    if not path.startswith("/"):
        raise Refused(f"{path} is not an absolute path.", "Enter an absolute path, such as /var/lib/data.")
    libc = ctypes.CDLL(None, use_errno=True)
    try:
        root = os.open(f"/proc/{pid}/root", os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    except OSError as error:
        raise Unreachable(f"The files of pid {pid} can't be accessed: {error.strerror}.") from None
    try:
        how = struct.pack("QQQ", os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC, 0, _IN_ROOT)
        descriptor = int(libc.syscall(_OPEN_AT, root, path.encode(), how, len(how)))
    finally:
        os.close(root)
    if descriptor < 0:
        why = os.strerror(ctypes.get_errno())
        raise Unreachable(f"The directory {path} can't be opened in the container: {why}.")
    return descriptor


def bind(pid: int, source: Path, target: str) -> None:
    """Mounts `source` over `target`, a path as `pid` sees it. Raises EngineError."""
    _run_helper_process("bind", str(pid), str(source), target)


def unbind(pid: int, mark: str) -> None:
    """Unmounts whatever has `mark` in its source, in the namespace of `pid`. Idempotent."""
    _run_helper_process("unbind", str(pid), mark)


def _run_helper_process(*words: str) -> None:
    done = subprocess.run(
        [sys.executable, "-m", "engine.host.storage.mounts", *words],
        capture_output=True,
        text=True,
        timeout=30.0,
        cwd=ROOT,
    )
    if done.returncode:
        raise EngineError(
            done.stderr.strip().splitlines()[-1] if done.stderr.strip() else "The mount failed."
        )


def _bind(pid: int, source: str, target: str) -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    tree = libc.syscall(_OPEN_TREE, _AT_FDCWD, source.encode(), _CLONE | _CLOEXEC)
    if tree < 0:
        _raise_errno(f"{source} cannot be mounted")
    _enter_namespace(pid)
    if libc.syscall(_MOVE_MOUNT, tree, b"", _AT_FDCWD, target.encode(), _FROM_EMPTY_PATH) < 0:
        _raise_errno(f"{source} cannot be mounted over {target}")


def _unbind(pid: int, mark: str) -> None:
    libc = ctypes.CDLL(None, use_errno=True)
    mounts = table(pid)
    _enter_namespace(pid)
    for _ in range(_MAX_UNMOUNTS):
        ours = [i for i, mount in enumerate(mounts) if mount.has(mark)]
        if not ours:
            return
        mount = mounts.pop(ours[-1])
        if any(other.target == mount.target for other in mounts[ours[-1] :]):
            raise EngineError(
                f"Something else was mounted over {mount.target}, so chaosboard can't remove its own mount.",
                "Unmount that first.",
            )
        if libc.umount2(mount.target.encode(), _DETACH | _NOFOLLOW) < 0:
            _raise_errno(f"{mount.target} cannot be unmounted")


def _enter_namespace(pid: int) -> None:
    """Moves this process into the mount namespace and the root directory of `pid`."""
    root = os.open(f"/proc/{pid}/root", os.O_PATH | os.O_DIRECTORY | os.O_CLOEXEC)
    if os.readlink(f"/proc/{pid}/ns/mnt") != os.readlink("/proc/self/ns/mnt"):
        space = os.open(f"/proc/{pid}/ns/mnt", os.O_RDONLY | os.O_CLOEXEC)
        try:
            namespaces.setns(space, namespaces.MOUNTS)
        except OSError as error:
            raise EngineError(
                f"The mount namespace of pid {pid} cannot be entered: {error.strerror}."
            ) from None
    os.fchdir(root)
    os.chroot(".")


def _raise_errno(what: str) -> NoReturn:
    raise EngineError(f"{what}: {os.strerror(ctypes.get_errno())}.")


def main(words: list[str]) -> int:
    try:
        if words[0] == "bind":
            _bind(int(words[1]), words[2], words[3])
        else:
            _unbind(int(words[1]), words[2])
    except (EngineError, OSError) as error:
        print(error, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
