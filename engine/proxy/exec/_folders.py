"""Temporary folders that end with the command."""

import fcntl
import os
import shutil
import tempfile
from contextlib import suppress
from pathlib import Path


def create(prefix: str, sign: str) -> Path:
    """Creates a temporary folder that this process and its forks keep locked, and removes those that SIGKILL left behind,
    known by the file `sign`.
    """
    folder = Path(tempfile.mkdtemp(prefix=prefix))
    fcntl.flock(os.open(folder, os.O_RDONLY), fcntl.LOCK_EX)
    folder.chmod(0o755)  # the command may change its user
    for other in folder.parent.glob(f"{prefix}*/{sign}"):
        with suppress(OSError):
            _remove_unused(other.parent)
    return folder


def _remove_unused(folder: Path) -> None:
    descriptor = os.open(folder, os.O_RDONLY | os.O_NOFOLLOW)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        if os.fstat(descriptor).st_uid == os.geteuid():
            remove(folder)
    finally:
        os.close(descriptor)


def remove(*folders: Path | None) -> None:
    for folder in filter(None, folders):
        shutil.rmtree(folder, ignore_errors=True)
