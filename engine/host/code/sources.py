"""Reads the source files that the frames of a process name.

Anyone who gets text into a log can name any file there. So only source code in the application's folders is read, and only
if the process may read it too.
"""

import os
import stat
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import psutil

from engine import credentials
from engine.errors import EngineError
from engine.formats.stack_traces import ANYWHERE, is_inside
from engine.host.code import folders
from engine.host.storage import mounts

MAX_SIZE = 2**21  # bytes
START_ERROR = 2.0  # seconds by which the kernel's start time of a process may be early
_JVM = (".java", ".kt", ".scala", ".groovy", ".clj")
_SUFFIXES = (*_JVM, *folders.SOURCE)
_JVM_FOLDERS = ("", "src", "src/main/java", "src/main/kotlin", "src/main/scala", "src/main/groovy")


class Sources:
    """Reads the source files of a process, also after its end unless it is in a container. Raises psutil.Error and
    OSError.
    """

    def __init__(self, pid: int, family: Sequence[int] = ()) -> None:
        process, root = psutil.Process(pid), f"/proc/{pid}/root"
        is_apart = os.readlink(f"/proc/{pid}/ns/mnt") != os.readlink("/proc/self/ns/mnt")
        self._root = root if is_apart or not os.path.samefile(root, "/") else ""
        self._process, self._directory = process, process.cwd()
        self._user, self._group = process.uids().effective, process.gids().effective
        self._started = process.create_time()
        self.folders, installed = folders.find_code_folders(family or [pid])
        self._readable = [path for path in (*self.folders, *installed) if path != ANYWHERE]

    def lines(self, file: str) -> list[str]:
        """Returns the lines of a source file, or [] if it may not be read or has changed since the process loaded it."""
        if self._root and not self._process.is_running():
            return []
        for folder in _JVM_FOLDERS if file.endswith(_JVM) else ("",):
            with suppress(OSError, ValueError, EngineError):
                path = mounts.resolve_in_root(self._root, os.path.join(self._directory, folder, file))
                is_own_source = path.endswith(_SUFFIXES) and is_inside(path, self._readable)
                if is_own_source and not credentials.may_hold_own_secret(Path(path)):
                    return self._read(path).decode("utf-8-sig", "replace").split("\n")
        return []

    def _read(self, path: str) -> bytes:
        """Reads a source file with the rights of the process. It follows no link: `path` has none, unless the process has
        just made one.
        """
        descriptor = os.open(self._root or "/", os.O_PATH)
        try:
            for part in Path(path).parts[1:]:
                self._check_permission(os.fstat(descriptor), stat.S_IXOTH)
                outer, descriptor = descriptor, os.open(part, os.O_PATH | os.O_NOFOLLOW, dir_fd=descriptor)
                os.close(outer)
            self._check_permission(status := os.fstat(descriptor), stat.S_IROTH)
            # PHP loads a file for each request.
            is_changed = status.st_mtime > self._started + START_ERROR and not path.endswith(".php")
            if not stat.S_ISREG(status.st_mode) or status.st_size > MAX_SIZE or is_changed:
                raise ValueError(path)
            with open(f"/proc/self/fd/{descriptor}", "rb") as file:
                return file.read(MAX_SIZE)
        finally:
            os.close(descriptor)

    def _check_permission(self, status: os.stat_result, right: int) -> None:
        if status.st_uid == self._user:
            rights = (status.st_mode & stat.S_IRWXU) >> 6
        elif status.st_gid == self._group:
            rights = (status.st_mode & stat.S_IRWXG) >> 3
        else:
            rights = status.st_mode & stat.S_IRWXO
        if self._user and not rights & right:
            raise PermissionError


def of_processes(pids: list[int]) -> Sources | None:
    """Returns the sources of the last process that can be examined, since a worker has fewer rights than its master."""
    for pid in reversed(pids):
        with suppress(psutil.Error, OSError):
            return Sources(pid, pids)
    return None
