"""A copy of a data directory on an image of its own, mounted over the directory.

The folder of `backups.Aside` has these entries:

    about       the node, and the inode of the original directory
    new         an image that is being filled
    image       the node's current files, in `data`. Without it, the directory itself has them
    disk        where the image is mounted
    off         a marker: the image's file system was shut down
    other       a process that wrote to the image and does not belong to the node
    failed-…    an image on which the node did not start
    kept        the files on their way back, and after the exchange the original

Each step is atomic or can be repeated, so another process can continue after a kill or a reboot.
"""

import json
import os
import re
import shutil
import sys
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from engine.errors import EngineError, Refused
from engine.host.restarting import kernel_attributes
from engine.host.storage import directories, memory_disks
from engine.host.storage._programs import copy_directory
from engine.host.storage.backups import Aside
from engine.host.storage.directory_users import User, users
from engine.host.storage.disks import loops, originals
from engine.records.causes import Cause, Reason

GROWTH = 8 * 2**30  # bytes that a node may add to its image, which is sparse
RESERVE = 256 * 2**20  # bytes that must be free for each image, beside its two copies
_CAP_LINUX_IMMUTABLE, _CAP_SYS_ADMIN = 9, 21
_FOLDER = re.compile(r"\.(.+)\.chaosboard-([\w-]+)")


def why_not_here() -> str:
    if sys.platform != "linux":
        return "This fault needs Linux."
    if not (
        kernel_attributes.has_capability(_CAP_SYS_ADMIN)
        and kernel_attributes.has_capability(_CAP_LINUX_IMMUTABLE)
    ):
        return Reason(
            "This fault mounts a disk image, which needs root. Run chaosboard as root.", Cause.NEEDS_ROOT
        )
    if not os.access(loops.CONTROL, os.W_OK):
        return (
            f"This fault needs loop devices, and {loops.CONTROL} is missing. Run `modprobe loop` on the host."
        )
    for program in loops.PROGRAMS:
        if not shutil.which(program, path=loops.SEARCH_PATH):
            return f"This fault needs the program {program}. Install e2fsprogs and mount."
    return ""


def refuse_unfit(paths: Sequence[Path], largest: float) -> None:
    """Raises Refused unless all these directories can be moved onto images, and back."""
    needed = Counter[int]()  # bytes, by file system
    for path in paths:
        device = path.stat().st_dev if path.is_dir() else 0
        needed[device] += 2 * directories.check(path, largest) + RESERVE
        if (free := shutil.disk_usage(path).free) < needed[device]:
            sizes = map(directories.format_bytes, (needed[device], free))
            raise Refused(
                "The copies of {} need {}, but only {} are free.".format(path, *sizes), "Free up disk space."
            )
        try:
            if originals.is_protected(path):
                raise Refused(
                    f"{path} is immutable.", "Roll back earlier faults with `chaosboard heal --all`."
                )
        except OSError as error:
            raise _unsupported_file_system_error(path, error) from None


def _unsupported_file_system_error(directory: Path, error: OSError) -> Refused:
    return Refused(
        f"The file system of {directory} can't protect the original files: {error.strerror}.",
        "Keep the data on ext4, XFS or Btrfs.",
    )


@dataclass(frozen=True)
class DataDisk(Aside):
    @classmethod
    def of_node(cls, node: str) -> list["DataDisk"]:
        """Returns the mounted disks that `prepare` has made for a node."""
        disks = []
        for image in loops.backing_files().values():
            if named := _FOLDER.fullmatch(image.parent.name):
                disk = cls(image.parent.with_name(named[1]), named[2])
                with suppress(OSError, ValueError):  # it is being prepared or removed
                    if json.loads(disk._about.read_text())["node"] == node and disk.is_on:
                        disks.append(disk)
        return list(dict.fromkeys(disks))

    @property
    def image(self) -> Path:
        return self.folder / "image"

    @property
    def _about(self) -> Path:
        return self.folder / "about"

    @property
    def _off(self) -> Path:
        return self.folder / "off"

    @property
    def _data(self) -> Path:
        return self.disk / "data"

    @property
    def _started(self) -> Path:
        return self.disk / "started"

    @property
    def is_on(self) -> bool:
        return self.directory in loops.places(self.folder) and not self._off.exists()

    @property
    def is_moved_back(self) -> bool:
        return self.kept.exists() and self.kept.stat().st_ino == json.loads(self._about.read_text())["inode"]

    @property
    def has_data(self) -> bool:
        """Whether the node's current files are on the image."""
        return self.image.exists() and not self.is_moved_back

    def is_seen_by(self, pid: int) -> bool:
        return bool(loops.places(self.folder, pid))

    def leftover(self) -> str:
        """Describes what is still mounted or attached of the disk image, or returns ""."""
        if places := loops.places(self.folder):
            return f"a disk image is still mounted on {places[-1]}"
        for folder in (self.folder, self._leaving):
            if devices := loops.devices(folder):
                return f"a process still uses {devices[0]}, the former disk image of {self.directory}"
        return ""

    # Onto the image

    def prepare(self, node: str) -> None:
        """Creates the fault's folder and tests the file system's features before the node is stopped. Raises Refused."""
        self.begin()
        self.disk.mkdir()
        self.copy.mkdir()
        self._about.write_text(json.dumps({"node": node, "inode": self.directory.stat().st_ino}))
        originals.sync(self._about)
        try:
            originals.exchange(self.copy, self.disk)
            originals.protect(self.copy)
            originals.unprotect(self.copy)
        except OSError as error:
            raise _unsupported_file_system_error(self.directory, error) from None

    def protect_original(self) -> None:
        originals.protect(self.directory)

    def move_in(self) -> None:
        """Copies the directory durably onto a new image, and mounts that over it. The original must be protected first."""
        new = self.folder / "new"
        self._unmount()
        loops.create(new, 2 * directories.size_of(self.directory) + GROWTH)
        loops.mount(new, self.disk)
        copy_directory(self.directory, self._data)
        self.sync()
        self._off.unlink(missing_ok=True)
        new.rename(self.image)
        originals.sync(self.folder)
        memory_disks.bind(self._data, self.directory)

    def sync(self) -> None:
        loops.run("sync", "--file-system", self.disk)

    def note_other_writer(self, process: str) -> None:
        if not self.other_writer:
            (self.folder / "other").write_text(process, errors="replace")

    @property
    def other_writer(self) -> str:
        with suppress(FileNotFoundError):
            return (self.folder / "other").read_text()
        return ""

    def note_start(self) -> None:
        self._started.touch()

    def was_written(self) -> bool:
        """Whether the node has changed a file since `note_start`."""
        since = self._started.stat().st_mtime_ns if self._started.exists() else 0
        for folder, _, names in os.walk(self._data):
            for path in (folder, *(os.path.join(folder, name) for name in names)):
                with suppress(FileNotFoundError):
                    if os.lstat(path).st_mtime_ns >= since:
                        return True
        return False

    # The stall

    def freeze(self) -> None:
        loops.freeze(self.disk, self.image)

    def thaw(self) -> None:
        if self.disk in loops.places(self.folder):
            loops.thaw(self.disk, self.image)

    @property
    def is_frozen(self) -> bool:
        return bool(loops.devices(self.folder)) and not self._off.exists() and loops.is_frozen(self.image)

    # The power failure

    def power_off(self) -> None:
        self._off.touch()
        loops.shut_down(self.disk, self.image)
        self.thaw()  # A process that waits for a stalled disk can't end.

    def power_on(self) -> None:
        self._mount()
        memory_disks.bind(self._data, self.directory)

    def failed(self, fault: str) -> Path:
        """Returns where the image is kept if the node didn't start on it after this fault."""
        return self.folder / f"failed-{fault}"

    def saved(self, fault: str) -> Path:
        """Returns where the node's files are saved if it didn't start on them after this fault."""
        return self.directory.with_name(f"{self.directory.name}.after-power-failure-{fault[:8]}")

    def give_up(self, fault: str) -> None:
        """Saves the files on which the node didn't start beside the directory, and returns to those from before the run."""
        copy_directory(self._data, self.saved(fault))
        self._unmount()
        self.image.rename(self.failed(fault))

    def take_back(self, fault: str) -> None:
        """Returns to the image that `give_up` put aside. An empty marker remains, to tell that the older files didn't
        help.
        """
        self._unmount()
        self.failed(fault).rename(self.image)
        self.failed(fault).touch()
        shutil.rmtree(self.saved(fault))
        self.power_on()

    # Back into the directory

    def detach(self) -> None:
        """Unmounts the image from the directory, so a node that starts now finds the protected original."""
        while self.directory in loops.places(self.folder):
            loops.unmount(self.directory)

    def refuse_to_leave(self, found: Sequence[User]) -> None:
        """Raises EngineError if the image has users, since all that they write from now on would be lost."""
        if found:
            raise EngineError(
                f"{found[0].does(f'the copy of {self.directory}', 'still')}.",
                f"{found[0].remedy}, and the rollback will continue.",
            )

    def move_back(self) -> None:
        """Replaces the original directory with the files on the image, and unmounts the image."""
        if self.has_data:
            self._mount()
            self.refuse_to_leave(users(self._data, place=self.directory))
            self.take_over(self._data)
            originals.sync(self.folder)
            originals.set_immutable(self.directory, on=False)
            originals.exchange(self.kept, self.directory)
            originals.sync(self.directory.parent)
        self._unmount()

    @property
    def is_pending(self) -> bool:
        """Whether `move_back` or `release` have work to do, for which the node must be stopped."""
        if not self._about.exists():
            return False
        return (
            self.image.exists() or bool(loops.places(self.folder)) or originals.is_protected(self.directory)
        )

    def release(self) -> None:
        """Makes the original files writable again and deletes the image, so only ordinary files remain."""
        originals.unprotect(self.kept if self.is_moved_back else self.directory)
        self.image.unlink(missing_ok=True)

    def remove(self) -> None:
        if self.copy.exists():  # `prepare` may have been killed
            with suppress(OSError):
                originals.unprotect(self.copy)
        super().remove()

    def _mount(self) -> None:
        """Mounts the image at `disk`, and replays its journal after a power failure."""
        if self.disk in loops.places(self.folder) and not self._off.exists():
            return self.detach()
        self._unmount()
        if not loops.is_released(self.folder) and self._off.exists():
            # A process or a mount namespace keeps the stopped file system alive, and `mount` would reuse it.
            loops.run("cp", "--sparse=always", self.image, self.folder / "new")
            originals.sync(self.folder / "new")
            (self.folder / "new").rename(self.image)
        loops.mount(self.image, self.disk)
        self._off.unlink(missing_ok=True)

    def _unmount(self) -> None:
        self.thaw()  # The kernel would keep a frozen file system, out of reach.
        for place in reversed(loops.places(self.folder)):
            if place in loops.places(self.folder):  # an unmount propagates to the copies of a shared mount
                loops.unmount(place)
