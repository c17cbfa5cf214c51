"""Starting processes that carry the mark of a state directory, finding them by it, and stopping them.

The mark is `CHAOSBOARD_OWNER` in the environment: the absolute state directory. Processes that outlive their
starter are found by it. Parts of chaosboard itself also have `CHAOSBOARD_PART`.
"""

import os
import signal
import subprocess
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from pathlib import Path
from typing import IO

import psutil

from engine.state import OWNER, PART, SECRETS

STOP_ROUNDS = 5  # of `stop_all`: a supervisor that is not among the processes would start new ones for ever


def launch(
    argv: Sequence[str], *, state: Path, log: Path | None, cwd: Path, extra: Mapping[str, str] | None = None
) -> subprocess.Popen[bytes]:
    """Starts a marked process in a session of its own, so that Ctrl-C at the terminal does not reach it.

    Its output goes to `log`, or, without one, to that of this process. Only parts of chaosboard get its secrets.
    """
    extra = extra or {}
    withheld = {PART} if PART in extra else {PART, *SECRETS}
    environ = {k: v for k, v in os.environ.items() if k not in withheld}
    environ |= {OWNER: str(state), **extra}
    with _open_log(log) as output:
        process = subprocess.Popen(
            argv,
            cwd=cwd,
            env=environ,
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT if output else None,
            start_new_session=True,
        )
    # Reaped as soon as it ends: a zombie would still answer to its pid.
    threading.Thread(target=process.wait, name=f"reap {process.pid}", daemon=True).start()
    return process


def _open_log(log: Path | None) -> AbstractContextManager[IO[bytes] | None]:
    if log is None:
        return nullcontext()
    log.parent.mkdir(parents=True, exist_ok=True)
    return log.open("ab")


def find_processes(state: Path) -> list[psutil.Process]:
    """The living processes that carry the mark of this state directory, but not this one."""
    processes = []
    for process in psutil.process_iter():
        with suppress(psutil.Error):
            if process.pid != os.getpid() and process.environ().get(OWNER) == str(state):
                processes.append(process)
    return [process for process in processes if is_alive(process)]


def is_alive(process: psutil.Process) -> bool:
    with suppress(psutil.Error):
        return process.is_running() and process.status() != psutil.STATUS_ZOMBIE
    return False


def stop(processes: Iterable[psutil.Process], grace: float = 2.0) -> list[psutil.Process]:
    """Sends SIGTERM, waits up to `grace` seconds, then kills; returns the processes that are still there."""
    processes = [p for p in processes if is_alive(p)]
    for process in processes:
        _send(process, signal.SIGTERM)
        _send(process, signal.SIGCONT)  # a paused process answers nothing until it is continued
    _gone, left = psutil.wait_procs(processes, timeout=grace)
    for process in left:
        _send(process, signal.SIGKILL)
    _gone, left = psutil.wait_procs(left, timeout=5)
    return [p for p in left if is_alive(p)]


def stop_all(find: Callable[[], Iterable[psutil.Process]], grace: float) -> None:
    """Stops the processes that `find` returns, and those that they start while they end, as RabbitMQ starts epmd."""
    seen: set[psutil.Process] = set()
    for _ in range(STOP_ROUNDS):
        if not (new := set(find()) - seen):
            return
        stop(new, grace)
        seen |= new


def _send(process: psutil.Process, number: signal.Signals) -> None:
    with suppress(psutil.Error):
        process.send_signal(number)
