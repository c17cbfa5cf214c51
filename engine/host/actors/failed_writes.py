"""Fails the writes of processes that would make a file grow, with ENOSPC: ptrace(2) on x86-64.

The kernel lets the processes go on as soon as the tracer ends, however it ends.
"""

import ctypes
import errno
import os
import re
import shutil
import signal
import stat
import struct
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Any

from engine.errors import EngineError
from engine.host.process_tracking.ptrace import libc_with_ptrace, thread_ids

_POKE_USER, _SYSCALL, _SEIZE, _INTERRUPT, _LISTEN, _SYSCALL_INFO = 6, 24, 0x4206, 0x4207, 0x4208, 0x420E
_OPTIONS = 0x1 | 0x2 | 0x4 | 0x8 | 0x10  # mark the stops at system calls; follow forks, threads and exec
_RESULT, _NUMBER = 10 * 8, 15 * 8  # rax and orig_rax
_ENTRY, _X86_64, _EVENT_STOP = 1, 0xC000003E, 128
# The kind of stop, the architecture, the call's number and its arguments.
_INFO = struct.Struct("=B3xI16xQ6Q")
_ALL_THREADS, _AT_CWD = 0x40000000, -100
_STOPPING = (signal.SIGSTOP, signal.SIGTSTP, signal.SIGTTIN, signal.SIGTTOU)
# By system call, the arguments with the descriptor, the size and the offset. None: the call has no such argument.
_WRITES = {
    1: (0, 2, None),  # write
    18: (0, 2, 3),  # pwrite64
    20: (0, None, None),  # writev
    40: (0, 3, None),  # sendfile
    285: (0, 3, 2),  # fallocate
    296: (0, None, 3),  # pwritev
    326: (2, 4, None),  # copy_file_range
    328: (0, None, 3),  # pwritev2
}
# Calls that can destroy a file: the arguments with the folder, the path, and the flags that must have O_TRUNC
_REPLACES = {
    2: (None, 0, 1),  # open
    76: (None, 0, None),  # truncate
    77: (0, None, None),  # ftruncate
    82: (None, 1, None),  # rename
    85: (None, 0, None),  # creat
    257: (0, 1, 2),  # openat
    264: (2, 3, None),  # renameat
    316: (2, 3, None),  # renameat2
}
_SPARED = re.compile(r"^/(proc|sys|dev|run|memfd:)|/logs?/|\.(log|pyc|pid)(\.\d+)?$")
MAX_KEPT = 256 * 2**20  # bytes of all copies
MAX_NAMED = 20  # folders
MAX_STOPPING = 1.0  # seconds to wait until all threads have left their system calls
MAX_REWRITE = 2.0  # seconds in which a rewrite that began before the fault may finish


class Tracer:
    """Makes the writes of the traced processes fail with ENOSPC. Logs are spared, since they are the evidence. The folder
    `copies` gets each file before it is first emptied or replaced.

    A file that was emptied just before the fault has nothing left to copy, so its new content may still be written.
    """

    def __init__(self, folders: Sequence[str], copies: Path, on_copy: Callable[[], None]) -> None:
        self._on_copy = on_copy
        self.failed = 0
        self.folders: dict[str, None] = {}  # in which writes have failed
        self.kept: dict[str, str] = {}  # the copies, by the path at which this host sees their originals
        self._only, self._copies, self._room = [Path(folder) for folder in folders], copies, MAX_KEPT
        self._rewritten: set[str] = set()  # the files that were being written from their start at the attach
        self._rewrites_end = 0.0
        self._libc = libc_with_ptrace()
        self._info = ctypes.create_string_buffer(128)

    def attach(self, pids: Sequence[int]) -> None:
        """Begins to trace all threads of the processes, and stops them until `run`. Raises EngineError."""
        seen: set[int] = set()
        for pid in pids:
            while new := set(thread_ids(pid)) - seen:
                seen |= new
                for thread in new:
                    if not self._libc.ptrace(_SEIZE, thread, None, _OPTIONS):
                        self._libc.ptrace(_INTERRUPT, thread, None, None)
                    elif tracer_of(thread) not in (None, os.getpid()):
                        why = os.strerror(ctypes.get_errno())
                        raise EngineError(
                            f"Can't trace pid {pid}: {why}.", "Detach its debugger, or use root."
                        )
        _wait_until_stopped(seen)
        self._rewritten = {path for pid in pids for path in self._find_rewrites(pid)}
        self._rewrites_end = time.monotonic() + MAX_REWRITE

    def spares_rewrites(self) -> bool:
        """Returns whether files that were being rewritten when tracing began may still grow."""
        return bool(self._rewritten) and time.monotonic() < self._rewrites_end

    def _find_rewrites(self, pid: int) -> Iterator[str]:
        """Yields the files that the process has open for writing, at their end and without O_APPEND."""
        with suppress(OSError):  # the process has ended
            for descriptor in map(int, os.listdir(f"/proc/{pid}/fd")):
                with suppress(OSError):
                    if found := self._data_file(pid, f"/proc/{pid}/fd/{descriptor}"):
                        position, flags = _position_and_flags(pid, descriptor)
                        if flags & os.O_ACCMODE and not flags & os.O_APPEND and position == found[1]:
                            yield found[0]

    def run(self) -> None:
        """Handles each stop of a traced thread until all processes have ended. A stop stays unread, so that its signal
        survives if the tracer dies.
        """
        with suppress(ChildProcessError):
            while stop := os.waitid(os.P_ALL, 0, os.WEXITED | os.WSTOPPED | os.WNOWAIT | _ALL_THREADS):
                if stop.si_code == os.CLD_TRAPPED:
                    self._resume(stop.si_pid, stop.si_status & 0xFF, stop.si_status >> 8)
                else:
                    os.waitpid(stop.si_pid, os.WNOHANG | _ALL_THREADS)

    def _resume(self, thread: int, number: int, event: int) -> None:
        """Lets a stopped thread go on, after inspecting its system call if it stopped at one."""
        is_call = number == signal.SIGTRAP | 0x80
        if is_call:
            with suppress(OSError, ValueError):  # the file is gone, or the call has wrong arguments
                self._inspect_system_call(thread)
        order = _LISTEN if event == _EVENT_STOP and number in _STOPPING else _SYSCALL
        self._libc.ptrace(order, thread, None, 0 if is_call or event else number)

    def _inspect_system_call(self, thread: int) -> None:
        if self._libc.ptrace(_SYSCALL_INFO, thread, len(self._info), self._info) < _INFO.size:
            return
        kind, architecture, number, *arguments = _INFO.unpack_from(self._info)
        if (kind, architecture) != (_ENTRY, _X86_64):
            return
        places: Sequence[int | None] = _WRITES.get(number) or _REPLACES.get(number) or ()
        given: list[Any] = [None if i is None else arguments[i] for i in places]
        if number in _WRITES and self._would_grow_file(thread, *given):
            self._fail_call(thread)
        elif number in _REPLACES:
            folder, path, flags = given
            is_destructive = flags is None or flags & os.O_TRUNC
            if is_destructive and not self._keep_copy(thread, _resolve_path_argument(thread, folder, path)):
                self._fail_call(thread)

    def _fail_call(self, thread: int) -> None:
        self._libc.ptrace(_POKE_USER, thread, _RESULT, -errno.ENOSPC)
        self._libc.ptrace(_POKE_USER, thread, _NUMBER, -1)  # the kernel skips the call
        self.failed += 1

    def _would_grow_file(self, thread: int, descriptor: int, size: int | None, offset: int | None) -> bool:
        if (
            not (found := self._data_file(thread, f"/proc/{thread}/fd/{descriptor & 0xFFFFFFFF}"))
            or size == 0
        ):
            return False
        if found[0] in self._rewritten and self.spares_rewrites():
            return False
        position, flags = _position_and_flags(thread, descriptor & 0xFFFFFFFF)
        start = position if offset is None or offset >> 63 else offset
        if not flags & os.O_APPEND and start + (size or 1) <= found[1]:
            return False
        self._note_folder(found[0])
        return True

    def _note_folder(self, path: str) -> None:
        if len(self.folders) < MAX_NAMED:
            self.folders[os.path.dirname(path)] = None

    def _data_file(self, thread: int, link: str) -> tuple[str, int] | None:
        """Returns the path and size of a descriptor's file, or None if the fault spares it, as it does logs."""
        if not stat.S_ISREG((status := os.stat(link)).st_mode) or _SPARED.search(path := os.readlink(link)):
            return None
        for output in (1, 2):
            with suppress(OSError):
                if os.path.samestat(status, os.stat(f"/proc/{thread}/fd/{output}")):
                    return None
        is_meant = not self._only or any(map(Path(path).is_relative_to, self._only))
        return (path, status.st_size) if is_meant else None

    def _keep_copy(self, thread: int, place: str) -> bool:
        """Copies a file that is about to be emptied or replaced. Returns False if the copy doesn't fit or fails."""
        descriptor = os.open(place, os.O_PATH)
        try:
            link = f"/proc/self/fd/{descriptor}"
            path, size = self._data_file(thread, link) or ("", 0)
            self._rewritten.discard(path)
            is_here = os.path.samefile("/", root := f"/proc/{thread}/root")
            original = path if is_here else root + path
            if not size or original in self.kept:
                return True
            if size <= self._room and (copy := self._copy_file(link, Path(path).name)):
                self.kept, self._room = self.kept | {original: str(copy)}, self._room - size
                self._on_copy()  # while the process still waits to change the original
                return True
            self._note_folder(path)
            return False
        finally:
            os.close(descriptor)

    def _copy_file(self, link: str, name: str) -> Path | None:
        """Returns the copy, or None if it can't be written."""
        with suppress(OSError):
            self._copies.mkdir(parents=True, exist_ok=True)
            copy = self._copies / f"{len(list(self._copies.iterdir())) + 1}-{name}"[:200]
            return shutil.copyfile(link, copy)
        return None


def _wait_until_stopped(threads: Iterable[int]) -> None:
    """Waits for the interrupted threads, since one may be in a call that empties a file. Their stops stay unread."""
    end = time.monotonic() + MAX_STOPPING
    options = os.WEXITED | os.WSTOPPED | os.WNOWAIT | os.WNOHANG | _ALL_THREADS
    for thread in threads:
        with suppress(ChildProcessError):  # it has ended
            while not os.waitid(os.P_PID, thread, options) and time.monotonic() < end:
                time.sleep(0.001)


def _position_and_flags(thread: int, descriptor: int) -> tuple[int, int]:
    position, flags = Path(f"/proc/{thread}/fdinfo/{descriptor}").read_text().split()[1:4:2]
    return int(position), int(flags, 8)


def _resolve_path_argument(thread: int, folder: int | None, address: int | None) -> str:
    """Returns a path by which this process reaches the file that a system call names."""
    folder = _AT_CWD if folder is None else ctypes.c_int(folder).value
    base = f"/proc/{thread}/cwd" if folder == _AT_CWD else f"/proc/{thread}/fd/{folder}"
    if address is None:
        return base
    with open(f"/proc/{thread}/mem", "rb", buffering=0) as memory:
        name = os.fsdecode(os.pread(memory.fileno(), 4096, address & (2**63 - 1)).partition(b"\0")[0])
    return f"/proc/{thread}/root{name}" if name.startswith("/") else f"{base}/{name}"


def tracer_of(pid: int) -> int | None:
    """Returns the pid that traces the process: 0 for none, and None if the process has ended."""
    with suppress(OSError):
        status = Path(f"/proc/{pid}/status").read_text()
        if "\nState:\tZ" not in status:
            return int(status.partition("TracerPid:")[2].split()[0])
    return None


def why_not_here() -> str:
    if os.uname().machine != "x86_64":
        return "This fault works only on x86-64. Use full-disk."
    with suppress(OSError, ValueError):
        scope = int(Path("/proc/sys/kernel/yama/ptrace_scope").read_text())
        if scope >= 3 or (scope and os.geteuid()):
            return f"This fault needs ptrace, and kernel.yama.ptrace_scope is {scope}. Run chaosboard as root, or use full-disk."
    return ""
