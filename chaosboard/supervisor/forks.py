"""The supervisor's side of the fork server. A part that can't be forked is started as a program of its own."""

import os
import subprocess
import sys
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import IO

from chaosboard.supervisor import fork_server
from engine.host.forking import client
from engine.host.forking.client import Forked
from engine.host.process_tracking import descriptors
from engine.state import OWNER, PART

POLL_INTERVAL = 0.1  # seconds


class ForkServer:
    """Starts the parts of the board as forks."""

    def __init__(self, stopping: threading.Event | None = None) -> None:
        self._stopping = stopping or threading.Event()  # Ctrl-C at the terminal does not reach the forks
        self._client = client.Client()

    def start(self, state: Path, home: Path, extra: Mapping[str, str]) -> bool:
        """Starts the fork server, waits until it has imported everything, and returns whether it works."""
        log = state / "logs" / f"{fork_server.NAME}.log"
        log.parent.mkdir(exist_ok=True)
        if sys.platform != "linux":
            log.write_text("The fork server needs Linux.\n", encoding="utf-8")
            return False
        environ = {**os.environ, **extra, OWNER: str(state), PART: fork_server.NAME}
        with log.open("wb") as output:
            return self._client.start(fork_server.__name__, home, environ, output)

    def fork(self, argv: Sequence[str], part: str, stdout: IO[bytes], stderr: IO[bytes]) -> Forked | None:
        """Runs `python -m MODULE …` in a fork. Returns None if the server is silent, and never asks it again."""
        pid = self._client.fork(argv, part, {1: stdout.fileno(), 2: stderr.fileno()})
        return Forked(pid) if pid else None

    def run(self, argv: Sequence[str], part: str) -> subprocess.CompletedProcess[str] | None:
        """Runs a module in a fork, waits for its end, and returns its output, or None without a fork server."""
        if not self._client.is_running:
            return None
        with (
            open(descriptors.of_memory("stdout"), "r+b") as stdout,
            open(descriptors.of_memory("stderr"), "r+b") as stderr,
        ):
            if forked := self.fork(argv, part, stdout, stderr):
                return subprocess.CompletedProcess(
                    argv, self._wait(forked), _read_output(stdout), _read_output(stderr)
                )
        return None

    def _wait(self, forked: Forked) -> int:
        while not self._stopping.is_set():
            with suppress(subprocess.TimeoutExpired):
                return forked.wait(POLL_INTERVAL)
        forked.terminate()
        return forked.wait()

    def stop(self) -> None:
        self._client.stop()


def _read_output(output: IO[bytes]) -> str:
    output.seek(0)
    return output.read().decode(errors="replace")
