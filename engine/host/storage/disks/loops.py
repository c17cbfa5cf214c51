"""Creates, mounts, freezes and shuts down ext4 file systems in image files."""

import errno
import fcntl
import os
import shutil
import struct
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from engine import state
from engine.errors import EngineError
from engine.host.storage import mounts
from engine.host.storage._programs import run_program

CONTROL = Path("/dev/loop-control")
PROGRAMS = ("mkfs.ext4", "mount", "umount", "sync")
SEARCH_PATH = f"{os.environ.get('PATH', os.defpath)}:/usr/sbin:/sbin"
RELEASE_TIMEOUT = 1.0  # seconds for the kernel to free the loop device of an unmounted image
_SHUTDOWN, _NO_LOG_FLUSH = 0x8004587D, 2  # EXT4_IOC_SHUTDOWN, and the flag that discards all unsynced data
_FREEZE, _THAW = 0xC0045877, 0xC0045878  # FIFREEZE and FITHAW
_FEATURES_AT, _NEEDS_RECOVERY = 0x460, 0x4  # s_feature_incompat in the superblock, and INCOMPAT_RECOVER


def run(program: str, *arguments: str | Path) -> None:
    path = shutil.which(program, path=SEARCH_PATH) or program
    run_program(path, *map(str, arguments), what=f"{program} failed")


def create(image: Path, size: int) -> None:
    """Creates a sparse ext4 image of `size` bytes, which takes only the space that its files need."""
    image.unlink(missing_ok=True)
    with image.open("xb") as file:
        file.truncate(size)
    run("mkfs.ext4", "-q", "-F", "-m0", "-E", "lazy_itable_init=1,lazy_journal_init=1,nodiscard", image)


def mount(image: Path, place: Path) -> None:
    """Mounts the image through a loop device, which the kernel frees after the last unmount."""
    run("mount", "-t", "ext4", "-o", "loop,noinit_itable", image, place)


def backing_files() -> dict[str, Path]:
    """Returns the file behind each loop device that is in use."""
    files = {}
    for entry in Path("/sys/block").glob("loop*"):
        with suppress(OSError):  # the device is free
            file = (entry / "loop/backing_file").read_text().removesuffix("\n")
            files[f"/dev/{entry.name}"] = Path(file.removesuffix(" (deleted)"))
    return files


def devices(folder: Path) -> list[str]:
    """Returns the loop devices of the images in a folder."""
    return [device for device, file in backing_files().items() if file.parent == folder]


def places(folder: Path, pid: int | None = None) -> list[Path]:
    """Returns where a process sees the images of a folder mounted, in the order of the mounts."""
    own = devices(folder)
    return [Path(each.target) for each in mounts.table(pid or os.getpid()) if each.device in own]


def unmount(place: Path) -> None:
    """Unmounts `place` lazily, because a reader of a log file must not block a rollback."""
    run("umount", "--lazy", place)


def is_released(folder: Path) -> bool:
    end = time.monotonic() + RELEASE_TIMEOUT
    while devices(folder):
        if time.monotonic() > end:
            return False
        time.sleep(0.01)  # the kernel frees the device in the background
    return True


def shut_down(place: Path, image: Path) -> None:
    """Stops the file system at `place` without writing anything. Raises EngineError unless it is that of `image`."""
    with _open_verified_mount(place, image) as descriptor:
        fcntl.ioctl(descriptor, _SHUTDOWN, struct.pack("I", _NO_LOG_FLUSH))


def freeze(place: Path, image: Path) -> None:
    """Blocks all writes to the file system at `place`. Raises EngineError unless it is that of `image`."""
    with _open_verified_mount(place, image) as descriptor:
        fcntl.ioctl(descriptor, _FREEZE, 0)


def thaw(place: Path, image: Path) -> None:
    """Unfreezes the file system at `place` if it is that of `image`. It touches no file there."""
    with _open_directory(place) as descriptor:
        try:
            if _is_on(descriptor, image):
                fcntl.ioctl(descriptor, _THAW, 0)
        except OSError as error:
            if error.errno != errno.EINVAL:  # which means that it is not frozen
                raise


def is_frozen(image: Path) -> bool:
    """Returns whether a mounted image is frozen. Only then does its superblock say that the journal needs no replay."""
    with image.open("rb") as file:
        file.seek(_FEATURES_AT)
        return not file.read(1)[0] & _NEEDS_RECOVERY


@contextmanager
def _open_verified_mount(place: Path, image: Path) -> Iterator[int]:
    """Opens `place`, and raises EngineError unless it is on `image` and the rollback doesn't need it. A freeze or
    shutdown would stop any file system, even the host's.
    """
    with _open_directory(place) as descriptor:
        if not _is_on(descriptor, image):
            raise EngineError(f"No fault injected: {place} is not on the image {image}.")
        for needed in (Path("/"), state.root()):
            if needed.exists() and needed.stat().st_dev == os.fstat(descriptor).st_dev:
                raise EngineError(
                    f"No fault injected: the rollback needs {needed}, which is on the same disk."
                )
        yield descriptor


@contextmanager
def _open_directory(place: Path) -> Iterator[int]:
    descriptor = os.open(place, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def _is_on(descriptor: int, image: Path) -> bool:
    device = os.fstat(descriptor).st_dev
    try:
        file = Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/loop/backing_file").read_text()
        return os.path.samestat(os.stat(file.removesuffix("\n")), image.lstat())
    except OSError:  # it is not a loop device
        return False
