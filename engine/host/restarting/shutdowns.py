"""Shutdowns of processes, noted on disk while they last.

A process that was asked to end may refuse its clients and go on for ever. If whoever asked it is killed meanwhile, the
rollback must not take it for a process that works.
"""

import signal
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psutil

from engine import kinds, state
from engine.errors import EngineError
from engine.host.processes import Identity


def signal_for(process: Identity, kind: str = "") -> signal.Signals:
    """Returns the signal that shuts the process down gracefully. `kind` is the kind of its service."""
    with suppress(psutil.Error):
        return kinds.find_by_program(psutil.Process(process["pid"]).name(), kind).shutdown_signal
    return signal.SIGTERM


@contextmanager
def record_shutdown(process: Identity) -> Iterator[None]:
    """Notes on disk that the block shuts the process down. Raises EngineError if a rollback took over, so that only one
    of the two starts the node.
    """
    note, is_noted = _marker_file(process), False
    with suppress(OSError):  # rollbacks shut processes down, too, and need no disk
        note.parent.mkdir(parents=True, exist_ok=True)
        note.touch()
        is_noted = True
    yield
    try:
        note.unlink()
    except OSError:
        if is_noted:
            raise EngineError("The fault was rolled back during the shutdown.") from None


@contextmanager
def take_over_shutdown(process: Identity) -> Iterator[bool]:
    """Yields whether a shutdown of the process has begun and not ended. If so, the block must finish it."""
    taken = _marker_file(process).with_suffix(".taken")
    with suppress(OSError):
        _marker_file(process).rename(taken)
    yield taken.exists() or _marker_file(process).exists()
    with suppress(OSError):
        taken.unlink()


def _marker_file(process: Identity) -> Path:
    return state.root() / "started" / f"{process['pid']}-{process['started']}.shutdown"
