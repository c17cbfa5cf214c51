"""Small disks in memory, mounted over directories: their device is called `chaosboard-<mark>`."""

import os
import subprocess
import time
from pathlib import Path

from engine.errors import EngineError
from engine.host.storage import mounts

UNMOUNT_TIMEOUT = 2.0  # seconds for other processes to close their files in a mount


def device_name(mark: str) -> str:
    return f"chaosboard-{mark}"


def mount_points_of(mark: str) -> list[Path]:
    return [Path(m.target) for m in mounts.table(os.getpid()) if m.device == device_name(mark)]


def mount_points_within(directory: Path) -> list[Path]:
    """The mount points at or below `directory`."""
    places = [Path(mount.target) for mount in mounts.table(os.getpid())]
    return [place for place in places if place.is_relative_to(directory)]


def mount_memory(place: Path, mark: str, size: int) -> None:
    """Mounts a filesystem in memory of `size` bytes."""
    _run_command("mount", "-t", "tmpfs", "-o", f"size={size}", device_name(mark), str(place))


def resize(place: Path, size: int) -> None:
    _run_command("mount", "-o", f"remount,size={size}", str(place))


def bind(place: Path, over: Path) -> None:
    _run_command("mount", "--bind", str(place), str(over))


def unmount(mark: str) -> None:
    """Unmounts all disks of the fault `mark`. Raises EngineError where one stays in use."""
    end = time.monotonic() + UNMOUNT_TIMEOUT
    while places := mount_points_of(mark):
        try:
            _run_command("umount", str(places[-1]))
        except EngineError:
            if time.monotonic() > end and places[-1] in mount_points_of(mark):
                raise
            time.sleep(0.05)


def used_bytes(place: Path) -> int:
    seen = os.statvfs(place)
    return (seen.f_blocks - seen.f_bfree) * seen.f_frsize


def _run_command(*argv: str) -> None:
    try:
        done = subprocess.run(argv, capture_output=True, text=True, stdin=subprocess.DEVNULL)
    except OSError as error:
        raise EngineError(f"{argv[0]} cannot be run: {error.strerror}.") from None
    if done.returncode:
        raise EngineError(f"{' '.join(argv)}: {(done.stderr.strip().splitlines() or ['it failed'])[-1]}")
