"""Actors: processes that carry out one fault as long as its lease is valid.

Some faults are not a state but an activity: loading a processor, killing again and again, answering in place of a
name server. `start` starts `python -m engine.undo.actor`, which reads the undo record and calls the fault's
`act`. Every process of an actor carries the record's id in its environment as `CHAOSBOARD_MARK`, also
those that it starts, so that the rollback finds and ends them all. The actor ends by itself when the
record has expired or its run has stopped renewing the lease. Where memory runs out, the kernel ends it first.

Python needs many seconds to start on a busy host, so `stand_by` can load an actor ahead of its fault.
"""

import contextlib
import ctypes
import os
import select
import signal
import subprocess
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import IO

import psutil

from engine import ROOT, state
from engine.errors import EngineError
from engine.state import MARK, OWNER, PART

START_TIMEOUT = 30.0  # seconds for an actor to begin, also on a busy host
LOADED = b"stands by\n"
READY = b"acts\n"
KILL_TIMEOUT = 5.0  # seconds for killed processes to be gone
LOG = "actor.log"  # in the state directory
_PR_SET_PDEATHSIG = 1

_standing_by: "dict[str, subprocess.Popen[bytes]]" = {}  # by their marks


def start(mark: str) -> None:
    """Starts the actor of the undo record `mark`; returns when it has begun. Raises EngineError where it does not."""
    child = _wake(mark) or _launch(mark)
    assert child.stdout
    with child.stdout as output:
        message = _read_message(output, 65536)
    if not message.startswith(READY):
        unexplained = f"The fault did not begin. See {LOG} in chaosboard's state directory."
        raise EngineError(message.decode(errors="replace").strip() or unexplained)


def stand_by(mark: str, kind: str) -> None:
    """Loads the actor for a future undo record of this kind of fault. It waits for `start`, or ends with this process."""
    _standing_by[mark] = _launch(mark, kind)


def is_loading(mark: str) -> bool:
    """Returns whether the actor that `stand_by` started is still loading its code."""
    child = _standing_by.get(mark)
    return bool(child and child.stdout and not select.select([child.stdout], [], [], 0)[0])


def dismiss(mark: str) -> None:
    """Kills the preloaded actor `mark` if it still waits for `start`."""
    if child := _standing_by.pop(mark, None):
        with child:
            child.kill()


def _wake(mark: str) -> "subprocess.Popen[bytes] | None":
    """Tells the preloaded actor to begin and returns it, or None if there is none or it has ended."""
    child = _standing_by.get(mark)
    if child and child.stdin and child.stdout and _read_message(child.stdout, len(LOADED)) == LOADED:
        with contextlib.suppress(BrokenPipeError), child.stdin as orders:
            os.write(orders.fileno(), b"\n")
            return _standing_by.pop(mark, None)
    dismiss(mark)
    return None


def _launch(mark: str, *kind: str) -> "subprocess.Popen[bytes]":
    folder = state.root()
    environ = {**os.environ, OWNER: str(folder), PART: "actor", MARK: mark, "CHAOSBOARD_STATE": str(folder)}
    with open(folder / LOG, "ab") as errors:
        return subprocess.Popen(
            [sys.executable, "-m", "engine.undo.actor", mark, *kind],
            stdin=subprocess.PIPE if kind else subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=errors,
            env=environ,
            start_new_session=True,
            cwd=ROOT,
        )


def _read_message(output: IO[bytes], most: int) -> bytes:
    """Returns the actor's next message, or nothing if it has ended or is silent for START_TIMEOUT."""
    ready, _, _ = select.select([output], [], [], START_TIMEOUT)
    return os.read(output.fileno(), most) if ready else b""


def end(mark: str) -> None:
    """Kills every process of the actor `mark`; returns when they are gone. Idempotent."""
    until = time.monotonic() + KILL_TIMEOUT
    while (pids := _find_pids(mark)) and time.monotonic() < until:
        for pid in pids:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        time.sleep(0.005)


def describe_processes(mark: str) -> list[str]:
    """Returns a label such as `pid 12` for each process of the actor `mark` that still runs."""
    return [f"pid {pid}" for pid in _find_pids(mark)]


def find_processes(mark: str) -> list[psutil.Process]:
    found = []
    for pid in _find_pids(mark):
        with contextlib.suppress(psutil.NoSuchProcess):
            found.append(psutil.Process(pid))
    return found


def _find_pids(mark: str) -> list[int]:
    wanted = f"{MARK}={mark}".encode()
    pids = []
    for pid in psutil.pids():
        if pid == os.getpid():
            continue
        try:
            if wanted in _environ(pid) and psutil.Process(pid).status() != psutil.STATUS_ZOMBIE:
                pids.append(pid)
        except (OSError, psutil.Error):
            continue
    return pids


def _environ(pid: int) -> list[bytes]:
    if sys.platform == "linux":
        return Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
    return [f"{key}={value}".encode() for key, value in psutil.Process(pid).environ().items()]


def spawn(argv: Sequence[str]) -> "subprocess.Popen[bytes]":
    """Starts a child process that the kernel kills when the actor ends, however it ends."""
    libc = ctypes.CDLL(None, use_errno=True)
    parent = os.getpid()

    def die_with_me() -> None:
        if sys.platform == "linux":
            libc.prctl(_PR_SET_PDEATHSIG, signal.SIGKILL, 0, 0, 0)
        if os.getppid() != parent:  # The actor ended before that call, so no signal will come.
            os._exit(1)

    return subprocess.Popen(
        argv,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.DEVNULL,
        stderr=subprocess.DEVNULL,
        preexec_fn=die_with_me,
    )


def prefer_for_oom_kill(pid: int | None = None) -> None:
    """Makes the kernel end a process, by default this one, and its children before any other where memory runs out."""
    with contextlib.suppress(OSError):
        Path(f"/proc/{pid or 'self'}/oom_score_adj").write_text("1000")


def acting() -> None:
    """Tells the process that started this actor that the fault has begun. `Fault.act` calls it once."""
    with contextlib.suppress(OSError):
        os.write(1, READY)
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
