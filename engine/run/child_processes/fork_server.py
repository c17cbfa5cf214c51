"""Starts the prober and the generators as forks of one server, so that the runs of an assessment import them once.

python -m engine.run.child_processes.fork_server     (the server; see `engine.host.forking`)
"""

import atexit
import os
import sys
import threading
from importlib import import_module
from pathlib import Path
from typing import IO

from engine import ROOT
from engine import state as files
from engine.host.forking import client, server

NAME = "instruments"
IDLE_TIMEOUT = 300.0  # seconds after its last fork at which the server frees its memory
PROGRAMS = (
    "engine.run.child_processes.prober",
    "engine.run.child_processes.journey_generator",
    "engine.run.child_processes.load_generator",
)
LOADED_LATER = ("uvloop", "engine.probes.http", "engine.run.injection.call_sweep.sweep")  # by these programs


class Instrument(client.Forked):
    """A fork with pipes, like those of a `subprocess.Popen`."""

    def __init__(self, pid: int, stdin: int, stdout: int) -> None:
        super().__init__(pid)
        self.stdin: IO[bytes] = os.fdopen(stdin, "wb")
        self.stdout: IO[bytes] = os.fdopen(stdout, "rb")


class _Server:
    """The one of this process. It starts again when it has ended, or when its forks would get an old environment."""

    def __init__(self) -> None:
        self._client, self._lock = client.Client(), threading.Lock()
        self._environ: dict[str, str] = {}
        self._can_start = sys.platform == "linux"
        atexit.register(self._client.stop)

    def fork(self, module: str, part: str, state: Path, descriptors: dict[int, int]) -> int | None:
        environ = {**os.environ, files.OWNER: str(state), files.PART: NAME}
        with self._lock:
            if self._can_start and not (self._client.is_running and environ == self._environ):
                self._client.stop()
                self._environ = environ
                with open(os.devnull, "wb") as log:  # without the server, a program tells its error itself
                    self._can_start = self._client.start(__name__, ROOT, environ, log)
            return self._client.fork([sys.executable, "-m", module], part, descriptors)


_server = _Server()


def fork(
    module: str, part: str, state: Path, errors: IO[bytes], pass_fds: tuple[int, ...]
) -> Instrument | None:
    """Starts the module as a fork of the server. Returns None if it must be started in the usual way."""
    (its_input, stdin), (stdout, its_output) = os.pipe(), os.pipe()
    descriptors = {0: its_input, 1: its_output, 2: errors.fileno(), **{fd: fd for fd in pass_fds}}
    pid = None
    try:
        pid = _server.fork(module, part, state, descriptors)
    finally:
        for end in (its_input, its_output) if pid else (its_input, its_output, stdin, stdout):
            os.close(end)
    return Instrument(pid, stdin, stdout) if pid else None


def _preload_programs() -> None:
    for module in (*PROGRAMS, *LOADED_LATER):
        import_module(module)
    for module in PROGRAMS:
        del sys.modules[module]  # each runs again as `__main__`


if __name__ == "__main__":
    server.main(NAME, _preload_programs, IDLE_TIMEOUT)
