"""Directories of this host: their size, which processes write to them, and which faults must never touch."""

import contextlib
import os
import shutil
import sys
from pathlib import Path

from engine import state
from engine.errors import Refused
from engine.formats.text import join
from engine.host.storage import _contents, memory_disks
from engine.host.storage.directory_users import Use, users

MIN_FREE = 64 * 2**20  # bytes that a filesystem keeps free beside a copy
# Nothing below HOST_TREES is damaged, and none of HOST_DIRECTORIES itself
HOST_TREES = ("/etc", "/usr", "/bin", "/sbin", "/lib", "/lib64", "/boot", "/dev", "/proc", "/sys", "/run")
HOST_DIRECTORIES = ("/var/lib", "/var/log", "/var/cache", "/var/spool", "/var/tmp", "/var/mail")


def check(directory: Path, largest: float) -> int:
    """Raises Refused if a fault must not or can't damage `directory`, and otherwise returns its size in bytes."""
    if not directory.is_absolute():
        raise Refused(f"{directory} is not an absolute path.", "Start the path with /.")
    if not directory.is_dir():
        raise Refused(f"There is no directory {directory} on this host.", "Check the path.")
    refuse_other_than_data(directory)
    if memory_disks.mount_points_within(directory):
        raise Refused(
            f"{directory} is a mount point or contains one, so it cannot be renamed.",
            "Name the directory within it that holds the data.",
        )
    if not os.access(directory.parent, os.W_OK | os.X_OK) or _has_foreign_files(directory):
        raise Refused(
            f"{directory} belongs to another user, so chaosboard can't change it.",
            "Run chaosboard as that user, or as root.",
        )
    size = size_of(directory)
    if size > largest:
        raise Refused(
            f"{directory} holds {format_bytes(size)}, more than {format_bytes(largest)}.", "Raise `largest`."
        )
    if (free := shutil.disk_usage(directory).free) < size + MIN_FREE:
        raise Refused(
            f"A backup of {directory} needs {format_bytes(size)}, but only {format_bytes(free)} are free."
        )
    return size


def refuse_other_than_data(directory: Path) -> None:
    """Raises Refused for a directory of the host, a home or a project. Every fault on files asks this."""
    if why := _why_protected(directory):
        raise Refused(
            f"{directory} {why}, so chaosboard never changes it.",
            "Choose a directory that contains only the node's data.",
        )
    if sign := next(_contents.find_signs_of_work(directory), ""):
        raise Refused(
            f"{sign}, so {directory} is not a data directory.",
            "Give the node a folder of its own for its data.",
        )


def _why_protected(directory: Path) -> str:
    if len(directory.parts) < 3 or str(directory) in HOST_DIRECTORIES:
        return "is a system directory"
    if str(directory).startswith(tuple(f"{top}/" for top in HOST_TREES)):
        return "belongs to the host"
    if directory.parent == Path("/home") or Path.home().is_relative_to(directory):
        return "is a home directory"
    for own in (state.root(), Path(sys.prefix), Path(__file__)):
        if own.resolve().is_relative_to(directory):
            return "contains chaosboard itself or its state"
    return ""


def _has_foreign_files(directory: Path) -> bool:
    """Returns whether the directory has files of another user, whose owner this process couldn't keep in a copy."""
    if (user := os.geteuid()) == 0:
        return False
    return any(entry[1] != user for entry in _stat_all(directory))


def _stat_all(directory: Path) -> list[tuple[int, int, int]]:
    """Returns the length, the owner and the bytes on disk of each path in the directory."""
    sizes = []
    for folder, folders, files in os.walk(directory):
        for path in (folder, *(os.path.join(folder, name) for name in (*folders, *files))):
            with contextlib.suppress(FileNotFoundError):  # the node still runs and may remove files
                status = os.lstat(path)
                sizes.append((status.st_size, status.st_uid, status.st_blocks * 512))
    return sizes


def size_of(directory: Path) -> int:
    """Returns the bytes that the directory takes on disk."""
    return sum(blocks for _, _, blocks in _stat_all(directory))


def length_of(directory: Path, block: int) -> int:
    """Bytes that a copy without holes takes, each file rounded up to blocks."""
    return sum(-(-length // block) * block for length, _, _ in _stat_all(directory))


def format_bytes(size: float) -> str:
    for unit, factor in (("GiB", 2**30), ("MiB", 2**20), ("KiB", 2**10)):
        if size >= factor:
            return f"{size / factor:.1f} {unit}"
    return f"{size:.0f} B"


def writers(directory: Path) -> list[int]:
    """The processes that have a file in `directory` open for writing (those that may be seen)."""
    return [user.pid for user in users(directory) if user.use is Use.WRITES]


def in_words(paths: list[str]) -> str:
    """Returns a text with the first paths, and how many more there are."""
    return join(paths, most=3)
