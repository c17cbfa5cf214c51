"""Faults on a node's data directory that never write to it: a damaged copy takes its place for a while.

During the fault, `.data.chaosboard-<mark>` is beside the directory `data`, on the same filesystem:

    copy       the copy that is made and damaged, until it takes the directory's place
    kept       what the directory gets back: the original, or data taken over from another filesystem
    manifest   the files of the original, with digests
    taken-…    data that is being taken over from another filesystem
    lived      a marker: the node ran on the content of its directory when that was replaced
    damaged    the content of the directory when the original was put back
    refused    the original, where the node runs on the damaged data and not on the original

If the node ends up on damaged files, the original moves to `data.original-<mark>`, which only a person deletes.

Each step is a single rename or can be repeated, so another process can continue after a kill at any
moment: where there is no `kept`, the directory itself was never touched.
"""

import hashlib
import json
import os
import shutil
import stat
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from engine.errors import EngineError
from engine.host.storage import memory_disks
from engine.host.storage._programs import copy_directory

REMOVE_TIMEOUT = 10.0  # seconds for a process that still copies to notice that its folder is gone
Manifest = dict[str, list[Any]]


@dataclass(frozen=True)
class Aside:
    """The folder beside `directory` that belongs to the fault `mark`."""

    directory: Path
    mark: str

    @property
    def folder(self) -> Path:
        return self.directory.with_name(f".{self.directory.name}.chaosboard-{self.mark}")

    @property
    def copy(self) -> Path:
        return self.folder / "copy"

    @property
    def kept(self) -> Path:
        return self.folder / "kept"

    @property
    def disk(self) -> Path:
        return self.folder / "disk"

    @property
    def lived(self) -> Path:
        return self.folder / "lived"

    @property
    def damaged(self) -> Path:
        return self.folder / "damaged"

    @property
    def refused(self) -> Path:
        return self.folder / "refused"

    @property
    def original(self) -> Path:
        return self.directory.with_name(f"{self.directory.name}.original-{self.mark[:8]}")

    @property
    def _leaving(self) -> Path:
        return self.folder.with_name(f"{self.folder.name}.gone")

    def left(self) -> bool:
        """Returns whether the fault's folder still exists."""
        return os.path.lexists(self.folder) or os.path.lexists(self._leaving)

    def begin(self) -> None:
        self.folder.mkdir(mode=0o700)

    def duplicate(self) -> None:
        """Copies the directory to `copy` with owners, modes and times, and writes its manifest. Blocks are shared where
        possible.
        """
        copy_directory(self.directory, self.copy)
        with open(self.folder / "manifest", "x") as file:  # fails where the fault was healed meanwhile
            json.dump(manifest(self.directory), file)

    def swap(self) -> None:
        """Puts the copy in the directory's place, and keeps the original."""
        os.rename(self.directory, self.kept)
        os.rename(self.copy, self.directory)

    def take_over(self, source: Path | None = None) -> None:
        """Backs up the directory's current content from another filesystem, so that the rollback can put it back.

        `source` is where that content is, if it is not mounted over the directory.
        """
        source = source or self.directory
        for earlier in (self.kept, *self.folder.glob("taken-*")):
            shutil.rmtree(earlier, ignore_errors=True)
        taken = self.folder / f"taken-{time.time_ns()}"  # the child of a killed process may still be copying
        copy_directory(source, taken)
        if changed_paths(manifest(source), manifest(taken, sync=True)):
            raise EngineError(
                f"{self.directory} changed while it was copied, so the backup is not reliable.",
                "Check that the node is stopped.",
            )
        os.rename(taken, self.kept)

    def restore(self) -> list[str]:
        """Puts back what was kept, if anything; returns the files that changed in the meantime."""
        if not self.kept.exists():
            return []
        before = _read_manifest(self.folder / "manifest")
        changed = changed_paths(before, manifest(self.kept)) if before is not None else []
        if os.path.lexists(self.directory):
            self._replace(self.damaged)
        os.rename(self.kept, self.directory)
        return changed

    def fall_back(self) -> None:
        """Puts the damaged data back in place of the original, on which the node did not start."""
        if not self.refused.exists():
            os.rename(self.directory, self.refused)
        if self.damaged.exists() and not os.path.lexists(self.directory):
            os.rename(self.damaged, self.directory)

    def insist(self) -> None:
        """Puts the original back, although the node did not start on it before."""
        if os.path.lexists(self.directory):
            self._replace(self.damaged)
        os.rename(self.refused, self.directory)

    def save_original(self, *places: Path) -> None:
        """Moves the first of these directories that exists to `original`, where `remove` spares it."""
        for place in places:
            if place.exists() and not self.original.exists():
                os.rename(place, self.original)

    def _replace(self, to: Path) -> None:
        """Moves the directory to `to`, and an earlier `to` out of the way."""
        if to.exists():
            os.rename(to, f"{to}-{time.time_ns()}")
        os.rename(self.directory, to)

    def remove(self) -> None:
        """Removes the folder of the fault. It is renamed first, which stops processes that still work in it."""
        end = time.monotonic() + REMOVE_TIMEOUT
        while self.left():
            if inside := [
                p for p in memory_disks.mount_points_of(self.mark) if p.is_relative_to(self.folder)
            ]:
                raise EngineError(f"{inside[0]} is still mounted.", f"Unmount it: umount {inside[0]}")
            if os.path.lexists(self._leaving):
                shutil.rmtree(self._leaving, ignore_errors=True)
            if not os.path.lexists(self._leaving) and os.path.lexists(self.folder):
                os.rename(self.folder, self._leaving)
            if self.left() and time.monotonic() > end:
                raise EngineError(f"{self._leaving} cannot be removed.", "Remove it by hand.")


def _read_manifest(file: Path) -> Manifest | None:
    try:
        return dict(json.loads(file.read_bytes()))
    except (OSError, ValueError):  # it was not written, or cut short by a power failure
        return None


def fill(source: Path, to: Path) -> None:
    """Copies a directory without sparse files, so that each byte takes room on the disk."""
    copy_directory(source, to, "--sparse=never")


def manifest(directory: Path, *, sync: bool = False) -> Manifest:
    """Returns the mode, owner, group, time of change (ns) and digest or link target of each path under `directory`."""
    entries: Manifest = {".": _manifest_entry(str(directory), sync)}
    for folder, folders, files in os.walk(directory):
        for name in (*folders, *files):
            path = os.path.join(folder, name)
            entries[os.path.relpath(path, directory)] = _manifest_entry(path, sync)
    return entries


def _manifest_entry(path: str, sync: bool) -> list[Any]:
    status = os.lstat(path)
    content = ""
    if stat.S_ISLNK(status.st_mode):
        content = os.readlink(path)
    elif stat.S_ISREG(status.st_mode):
        with open(path, "rb") as file:
            content = hashlib.file_digest(file, "blake2b").hexdigest()
            if sync:
                os.fsync(file.fileno())
    return [status.st_mode, status.st_uid, status.st_gid, status.st_mtime_ns, content]


def has_shrunk(before: Path, after: Path) -> bool:
    """Returns whether a file of the directory `before` is shorter in the directory `after`."""
    for folder, _, names in os.walk(before):
        for old in (Path(folder, name) for name in names):
            with suppress(FileNotFoundError):
                if (after / old.relative_to(before)).lstat().st_size < old.lstat().st_size:
                    return True
    return False


def changed_paths(before: Manifest, after: Manifest) -> list[str]:
    return sorted(path for path in {*before, *after} if before.get(path) != after.get(path))
