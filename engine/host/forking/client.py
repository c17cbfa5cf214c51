"""The parent's side of a fork server."""

import ctypes
import json
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import IO

from engine.host.forking import label, server
from engine.state import PART

LOAD_TIMEOUT = 120.0  # seconds for the imports, also without bytecode on a busy machine
FORK_TIMEOUT = 20.0  # seconds; a server that is given up makes every later program start slowly
PR_SET_CHILD_SUBREAPER = 36


class Forked:
    """A child that a fork server made, with the methods of a `subprocess.Popen`."""

    def __init__(self, pid: int) -> None:
        self.pid = pid
        self.returncode: int | None = None
        self._reaper = threading.Thread(target=self._reap, name=f"reap {pid}", daemon=True)
        self._reaper.start()

    def _reap(self) -> None:
        try:
            self.returncode = os.waitstatus_to_exitcode(os.waitpid(self.pid, 0)[1])
        except ChildProcessError:  # psutil has waited for it
            self.returncode = 0

    def poll(self) -> int | None:
        return self.returncode

    def wait(self, timeout: float | None = None) -> int:
        self._reaper.join(timeout)
        if self.returncode is None:
            raise subprocess.TimeoutExpired(str(self.pid), timeout or 0)
        return self.returncode

    def send_signal(self, number: int) -> None:
        if self.returncode is None:
            with suppress(ProcessLookupError):
                os.kill(self.pid, number)

    def terminate(self) -> None:
        self.send_signal(signal.SIGTERM)

    def kill(self) -> None:
        self.send_signal(signal.SIGKILL)


class Client:
    """Starts a fork server and asks it for forks. Each is a child of this process in a session of its own, and depends on
    neither the server nor another fork.
    """

    def __init__(self) -> None:
        self._running: tuple[subprocess.Popen[bytes], socket.socket] | None = None

    @property
    def is_running(self) -> bool:
        return self._running is not None and self._running[0].poll() is None

    def start(self, module: str, home: Path, environ: Mapping[str, str], log: IO[bytes]) -> bool:
        """Starts `module` as the fork server, and returns whether it has finished its imports."""
        own, theirs = socket.socketpair(type=socket.SOCK_SEQPACKET)
        with theirs:
            process = subprocess.Popen(
                [sys.executable, "-m", module, label.ROOM],
                cwd=home,
                env={**environ, PART: environ[PART] + label.ROOM},
                stdin=theirs.fileno(),
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        self._running = process, own
        try:
            _receive(own, LOAD_TIMEOUT)
        except OSError:
            self.stop()
        return self._running is not None

    def fork(self, argv: Sequence[str], part: str, files: Mapping[int, int]) -> int | None:
        """Runs `python -m MODULE …` in a fork, with `files` as its descriptors of these numbers. Returns its pid.

        Returns None if the server does not answer. It is then not asked again.
        """
        if self._running is None:
            return None
        _process, connection = self._running
        pid = None
        with _adopt_orphans():
            try:
                request = json.dumps({"argv": argv, "part": part, "numbers": list(files)}).encode()
                socket.send_fds(connection, [request], list(files.values()))
                pid = int(_receive(connection, FORK_TIMEOUT))
                _receive(connection, FORK_TIMEOUT)
            except OSError:
                self.stop()
        return pid

    def stop(self) -> None:
        if self._running:
            process, connection = self._running
            self._running = None
            connection.close()
            if process.returncode is None:  # else its pid may belong to another process
                with suppress(ProcessLookupError):
                    os.killpg(process.pid, signal.SIGKILL)  # with a fork that has not been reported yet
            process.wait()


def _receive(connection: socket.socket, timeout: float) -> bytes:
    connection.settimeout(timeout)
    if message := connection.recv(server.MAX_MESSAGE):
        return message
    raise ConnectionResetError


@contextmanager
def _adopt_orphans() -> Iterator[None]:
    """Makes this process the parent of its orphaned descendants, but only in this block: restarted nodes are orphans too."""
    prctl = ctypes.CDLL(None).prctl
    prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(1))
    try:
        yield
    finally:
        prctl(PR_SET_CHILD_SUBREAPER, ctypes.c_ulong(0))
