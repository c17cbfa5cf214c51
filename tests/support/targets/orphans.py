"""Processes that nothing supervises: their parent is gone."""

import os
import signal
import subprocess
from collections.abc import Sequence
from contextlib import suppress

from engine.host import processes
from tests.support.harness.deadline import until


def start_orphan(command: Sequence[str]) -> int:
    """The pid of a process whose parent has ended, as after a service script."""
    script = '"$@" > /dev/null 2>&1 < /dev/null & echo $!'
    return int(
        subprocess.run(["sh", "-c", script, "sh", *command], check=True, stdout=subprocess.PIPE).stdout
    )


def end_listeners(port: int) -> None:
    """Kills all that listens on the port of a test, also a worker that its master has just replaced."""

    def none_left() -> bool:
        pids = processes.listeners(port, anew=True)
        for pid in pids:
            with suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        return not pids

    until(none_left)
