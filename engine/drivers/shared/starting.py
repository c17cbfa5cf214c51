"""Notes of processes that have been started, but can't be found by their port, title or pid file yet.

A note is a file, so that the run, its prober and the warden all see it, and none of them starts a second process.
"""

import hashlib
import json
import os
from contextlib import suppress
from pathlib import Path

import psutil

from engine import state
from engine.errors import Unreachable
from engine.host.processes import Identity, identity, status


def write_note(key: object, process: Identity) -> None:
    with suppress(OSError):  # on a full disk, the rollback looks for its command line
        state.write_quickly(_file(key), json.dumps(process))


def read_note(key: object) -> Identity | None:
    with suppress(OSError, ValueError):
        process: Identity | None = state.read(_file(key))
        return process
    return None


def noted_if_running(key: object) -> Identity | None:
    process = read_note(key)
    return process if process and status(process) != "gone" else None


def find_background_child(script: Identity) -> int:
    """Returns the pid of the oldest process that an ended script has left in its session, or 0."""
    found = []
    for pid in psutil.pids():
        with suppress(OSError, Unreachable):
            if os.getsid(pid) == script["pid"] and status(process := identity(pid)) != "gone":
                found.append((process["started"], pid))
    return min(found)[1] if found else 0


def forget(key: object) -> None:
    with suppress(OSError):
        _file(key).unlink()


def _file(key: object) -> Path:
    return state.root() / "started" / f"{hashlib.sha256(repr(key).encode()).hexdigest()[:16]}.starting"
