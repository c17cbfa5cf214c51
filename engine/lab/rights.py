"""Running servers that refuse root as the user nobody, where this process is root."""

import os
import shutil
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from engine import state
from engine.lab import CannotRun

NOBODY = 65534


def without_root(argv: Sequence[str]) -> tuple[str, ...]:
    """Returns a command that runs `argv` as the user nobody if this process is root, with the same pid."""
    if not _can_drop_root():
        return tuple(argv)
    setpriv = shutil.which("setpriv")
    if setpriv is None:
        raise CannotRun("there is no setpriv, and it must not run as root; install the package util-linux")
    return (setpriv, f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups", "--", *argv)


def give_to_nobody(path: Path) -> Path:
    """Makes the user nobody the owner of the empty directory `path` if this process is root, and returns its real path.

    Where that user cannot reach it, as in the state directory, it is moved, and a link takes its place. Raises CannotRun.
    """
    if not _can_drop_root():
        return path
    if any(not folder.stat().st_mode & 0o001 for folder in path.parents):
        path = state.reachable(path)
    for folder in path.parents:
        if not folder.stat().st_mode & 0o001:
            raise CannotRun(
                f"it must not run as root, and other users can't access {folder}. Choose another folder."
            )
    os.chown(path, NOBODY, NOBODY)
    return path


def _can_drop_root() -> bool:
    """Whether this process is root and can become another user: a user namespace may have root alone."""
    if os.geteuid() != 0:
        return False
    with suppress(OSError):
        return sum(int(line.split()[2]) for line in Path("/proc/self/uid_map").read_text().splitlines()) > 1
    return True
