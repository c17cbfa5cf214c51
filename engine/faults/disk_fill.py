import contextlib
import errno
import os
import stat
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

import psutil

from engine.errors import EngineError, Refused
from engine.faults import Fault, Part, Wording
from engine.faults.shared.container import is_container
from engine.formats import units
from engine.formats.text import join
from engine.host import actor, processes, reserves
from engine.host.processes import short
from engine.host.storage import mounts
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Contained, Effect, Either, Needs, ReadBack
from engine.target.capabilities import Host as IsHere

CHUNK = 256 * 2**20  # bytes allocated at once; in between, the end of the fault is checked
BLOCK = 4096
ENOUGH = 0.9  # of the planned size
ALMOST_FULL = 2**20  # bytes; others may have filled the rest of the disk
POLL_INTERVAL = 0.05  # seconds


@dataclass(frozen=True, kw_only=True)
class DiskFill(Fault):
    """Fill the disk with one large file. For a container, choose a directory inside it."""

    title = "Fill the disk"
    wording = Wording(of_nodes="short of disk space")

    directory: str = param(help="Directory whose disk is filled, on the node's host or in its container.")
    size: float | None = param(None, unit="size", help="Size of the file.", least=1)
    leave: float | None = param(
        None,
        unit="size",
        help="Free space to leave. Default: the safe minimum.",
    )

    breaks: ClassVar[Part] = "Disks and files"
    setup: ClassVar[float] = 30.0
    needs: ClassVar[Needs] = Either((IsHere, Contained))
    measures: ClassVar[str] = "bytes taken and free space left"
    continuous: ClassVar[bool] = True

    def __post_init__(self) -> None:
        if self.size is not None and self.leave is not None:
            raise ValueError("Set either `size` or `leave`, not both.")

    def line(self, nodes: Sequence[str]) -> str:
        where = f"{self.directory} of {join(nodes)}"
        if self.size is not None:
            return f"take {units.show(self.size, 'size')} of the disk in {where}"
        return f"fill the disk in {where}" + (
            f" up to the last {units.show(self.leave, 'size')}" if self.leave else ""
        )

    def capture(self, driver: Any, node: Node) -> Captured:
        if is_container(driver):
            main = driver.family(driver.capture(node))[0]
            return {"container": main, "size": self._size_in_container(main["pid"], node.name)}
        where = reserves.directory(self.directory)
        size = self._size_on_host(where)
        reserves.refuse_disk(where, size)
        return {"directory": str(where), "size": size}

    def _size_on_host(self, where: Path) -> int:
        if self.size is not None:
            return int(self.size)
        free, left = reserves.disk_free(where), self.leave
        size = int(free - (reserves.disk_reserve(where) if left is None else left))
        if size <= 0:
            raise Refused(
                f"Only {reserves.about(free)} are free in {where}, so there is nothing left to fill."
            )
        return size

    def _size_in_container(self, pid: int, name: str) -> int:
        directory = mounts.open_directory(pid, self.directory)
        try:
            free, kept = reserves.container_room(pid, directory)
        finally:
            os.close(directory)
        size = int(self.size or free - max(kept, self.leave or 0))
        if not 0 < size <= free - kept:
            raise Refused(
                f"{self.directory} of {name} has {reserves.about(free)} free, and {reserves.about(kept)} must remain "
                "for its host and other containers.",
                "Use a smaller size, or choose a directory on a volume of its own.",
            )
        return size

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        if "container" in captured:
            actor.start(mark)
            return
        where = Path(captured["directory"])
        size = self._size_on_host(where)  # there may be less free space than before
        if self.size is not None:
            reserves.refuse_disk(where, size)
        file = os.open(_fill_file_path(captured, mark), os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        try:
            _allocate(file, size, lambda: time.time() < until and os.fstat(file).st_nlink > 0)
        except OSError as error:
            raise EngineError(f"{where} could not be filled: {error.strerror}.") from None
        finally:
            os.close(file)

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        """Fills the container's disk with an unnamed file, which vanishes however this process ends."""
        if processes.status(captured["container"]) == "gone":
            raise EngineError(f"{node.name} ended before the fault was injected.")
        directory = mounts.open_directory(captured["container"]["pid"], self.directory)
        file = _create_unnamed_file(directory)
        _allocate(file, captured["size"], alive)
        actor.acting()
        while alive():
            time.sleep(POLL_INTERVAL)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        if (file := _find_fill_file(captured, mark)) is None:
            return Effect(False, "took no disk space")
        taken, free, size = file.stat().st_blocks * 512, reserves.disk_free(file), captured["size"]
        full = self.size is None and free <= (self.leave or reserves.disk_reserve(file)) + ALMOST_FULL
        text = f"took {reserves.part_of(min(taken, size), size)} and left {reserves.about(free)} free"
        return Effect(True, text, full or taken >= size * ENOUGH)

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        if "container" in captured:
            actor.end(mark)
            return
        with contextlib.suppress(FileNotFoundError):
            os.truncate(
                _fill_file_path(captured, mark), 0
            )  # frees the space even where a process has the file open
            _fill_file_path(captured, mark).unlink()

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if "container" in captured:
            left = actor.describe_processes(mark)
            return ReadBack(not left, f"{join(left)} still fills the disk" if left else "the file is gone")
        file = _fill_file_path(captured, mark)
        if file.exists():
            return ReadBack(False, f"{file} is still there")
        if held := _pids_holding_file(file.name):
            return ReadBack(False, f"{file} is removed, but {short(held[0])} holds it open")
        free = reserves.about(reserves.disk_free(file.parent)) if file.parent.is_dir() else "all"
        return ReadBack(True, f"the file is gone, {free} are free")


def _create_unnamed_file(directory: int) -> int:
    """Creates an unnamed file in the open directory, even without O_TMPFILE, and returns its descriptor."""
    place = f"/proc/self/fd/{directory}"
    try:
        return os.open(place, os.O_TMPFILE | os.O_WRONLY, 0o600)
    except OSError:
        name = f"{place}/chaosboard-{os.getpid()}.fill"
        try:
            file = os.open(name, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
            os.unlink(name)
        except OSError as error:
            raise Refused(
                f"Can't create a file there: {error.strerror}.", "Choose another directory."
            ) from None
        return file


def _allocate(file: int, size: int, wanted: Callable[[], bool]) -> None:
    """Allocates `size` bytes in chunks, until the disk is full or the fault is rolled back."""
    at, chunk = 0, CHUNK
    while at < size and chunk >= BLOCK and wanted():
        piece = min(chunk, size - at)
        try:
            os.posix_fallocate(file, at, piece)
            at += piece
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise
            chunk //= 2


def _fill_file_path(captured: Captured, mark: str) -> Path:
    return Path(captured["directory"], f"chaosboard-{mark}.fill")


def _find_fill_file(captured: Captured, mark: str) -> Path | None:
    """Returns the file that fills the disk, or None. In a container, it is the actor's unnamed file."""
    if "container" not in captured:
        return _fill_file_path(captured, mark) if _fill_file_path(captured, mark).exists() else None
    opened = (
        file for process in actor.find_processes(mark) for file in Path(f"/proc/{process.pid}/fd").iterdir()
    )
    return next((file for file in opened if _is_filler(file)), None)


def _is_filler(opened: Path) -> bool:
    """Returns whether this /proc/PID/fd link is an unnamed, writable file and no standard stream."""
    with contextlib.suppress(OSError):
        writable = opened.lstat().st_mode & stat.S_IWUSR  # the link has the mode in which it was opened
        return int(opened.name) > 2 and bool(writable) and opened.stat().st_nlink == 0
    return False


def _pids_holding_file(name: str) -> list[int]:
    """The pids that have a file of that name open, even if it was removed."""
    holders = []
    for pid in psutil.pids():
        with contextlib.suppress(OSError):
            if any(name in _read_link(f"/proc/{pid}/fd/{fd}") for fd in os.listdir(f"/proc/{pid}/fd")):
                holders.append(pid)
    return holders


def _read_link(link: str) -> str:
    try:
        return os.readlink(link)
    except OSError:
        return ""
