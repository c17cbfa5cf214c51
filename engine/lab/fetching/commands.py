"""Runs package managers so that a fetch can be interrupted."""

import os
import signal
import subprocess
import tempfile
import threading
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import IO

from engine import state
from engine.lab import CannotRun
from engine.runtime import venv

POLL_INTERVAL = 0.05  # seconds


class Interrupted(Exception):
    """The fetch was asked to stop."""


class Failed(CannotRun):
    """A command failed. The message has its first error, `output` all that it printed."""

    def __init__(self, program: str, output: str) -> None:
        lines = [line.strip() for line in output.splitlines() if line.strip()] or ["no message"]
        errors = [line.removeprefix("E: ") for line in lines if line.startswith("E: ")] or lines[-1:]
        super().__init__(f"{Path(program).name} says `{errors[0][:200]}`")
        self.output = output


@dataclass(frozen=True)
class Commands:
    """Runs package managers. They inherit `lock`, so if this process is killed, the next fetch waits until they have
    ended.
    """

    say: Callable[[str], None]
    stop: threading.Event
    lock: IO[str]

    def run(
        self, *argv: str, cwd: Path = Path("/"), finish: bool = False, variables: Mapping[str, str] = {}
    ) -> str:
        """Runs a command and returns its output. With `finish`, it is never killed once started. Raises CannotRun or
        Interrupted.
        """
        if self.stop.is_set():
            raise Interrupted
        deadline = time.monotonic() + venv.time_limit()
        hidden = (
            *state.SECRETS,
            state.OWNER,
            state.PART,
        )  # a board that stops kills marked processes, even dpkg
        inherited = {name: value for name, value in os.environ.items() if name not in hidden}
        with tempfile.TemporaryFile("w+", errors="replace") as log:
            process = subprocess.Popen(
                argv,
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=log,
                cwd=cwd,
                env={**inherited, "LC_ALL": "C", **variables},
                umask=0o022,
                pass_fds=() if finish else (self.lock.fileno(),),
                start_new_session=True,
            )
            while process.poll() is None:
                if (self.stop.is_set() or time.monotonic() > deadline) and not finish:
                    os.killpg(process.pid, signal.SIGKILL)
                    process.wait()
                    if self.stop.is_set():
                        raise Interrupted
                    raise CannotRun(f"{Path(argv[0]).name} was stopped, because {venv.too_late()}")
                with suppress(subprocess.TimeoutExpired):
                    process.wait(POLL_INTERVAL)
            log.seek(0)
            output = log.read()
        if process.returncode:
            raise Failed(argv[0], output)
        return output
