"""When chaosboard writes the pid of a restarted process into its pid file.

A launcher's file, as of `app & echo $! > app.pid`, must be kept up to date. But a program that writes its own file may
refuse to start if the file names a living process. The two differ in how long after the start the file was written.
"""

import os
import time
from contextlib import suppress
from pathlib import Path

import psutil

from engine import state
from engine.drivers.shared import starting
from engine.host import processes
from engine.host.processes import Identity
from engine.host.restarting import respawn

LAUNCHER_DELAY = 0.03  # seconds within which a launcher writes the file
MIN_PATIENCE, MAX_PATIENCE = 1.0, 30.0  # seconds that a program gets to write it
SLOWDOWN = 8  # times as long as its last start, which a program may take on a busy host


def patience(file: Path, process: Identity) -> float:
    """Returns the seconds that a restarted program gets to write its pid file, or 0 if a launcher does."""
    if file.is_relative_to(state.root() / "labs"):  # chaosboard is the launcher
        return 0.0
    try:
        delay = file.stat().st_mtime - _started_at(process)
        program = psutil.Process(process["pid"])
        is_told = any(file.name in word for word in (*program.cmdline(), *program.environ().values()))
    except (OSError, psutil.Error):
        return MIN_PATIENCE
    if delay < LAUNCHER_DELAY and not is_told:
        return 0.0
    if delay > MAX_PATIENCE and not is_told:  # written by hand
        return MIN_PATIENCE
    return min(MIN_PATIENCE + SLOWDOWN * max(delay, 0), MAX_PATIENCE)


def settle(file: Path, seconds: float) -> bool:
    """Writes the pid file if the new process has not done so within `seconds`. Returns False until then."""
    process = starting.noted_if_running(file)
    if process and not _names_running_process(file):
        if time.time() - _started_at(process) < seconds:
            return False
        try:
            respawn.write_pid(file, process["pid"])
            os.utime(file, (_started_at(process),) * 2)  # so that `patience` sees a launcher's file next time
        except OSError:
            return True  # the note goes on naming the process
    starting.forget(file)
    return True


def remove_stale(file: Path) -> None:
    """Deletes a file that holds only a dead pid, since some programs won't start while it exists."""
    with suppress(OSError, ValueError):
        if len(file.read_text().split()) == 1 and not _names_running_process(file):
            file.unlink()


def _names_running_process(file: Path) -> bool:
    try:
        return psutil.Process(int(file.read_text().split()[0])).status() != psutil.STATUS_ZOMBIE
    except (OSError, ValueError, IndexError, psutil.NoSuchProcess):
        return False


def _started_at(process: Identity) -> float:
    """Returns the process's start time in epoch seconds."""
    return time.time() - (processes.ticks() - process["started"]) / processes.TICKS_PER_SECOND
