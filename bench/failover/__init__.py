"""The outage that *Leader fails* reports, against a stopwatch: `python -m bench.failover [KIND …]`.

Each file here starts one kind of system as its users do, without the lab. A board then adds the system by discovery in
Chromium and runs the template, while a client of the system's own library writes ten times a second. The longest
outage of the report must be within 0.5 s of the longest time without an acknowledged write. It takes root: all of
this happens in a network namespace of its own.

A file has one function, `started(folder)`: a context manager that gives a `System`.
"""

import os
import signal
import subprocess
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field
from pathlib import Path

import psutil

from engine.lab import rights

Spawn = Callable[..., None]


@dataclass(frozen=True)
class System:
    """A running system. Discovery must propose one service with exactly these `nodes` and this `entry`.

    `write` stores a number as a client does, and raises unless that is acknowledged within about a second. Several
    threads call it at once. `login` has what a user types when the board asks, by the label of the field.
    """

    nodes: Sequence[str]
    write: Callable[[int], object]
    entry: str = ""
    login: Mapping[str, str] = field(default_factory=dict)


@contextmanager
def servers(folder: Path) -> Iterator[Spawn]:
    """Gives `spawn(name, *argv, **variables)`, which starts a program without root in `folder`, and logs to NAME.log.

    At the end, all that works in that folder is killed: a rollback may have started a server again.
    """

    def spawn(name: str, *argv: str, **variables: str) -> None:
        environ = {"PATH": os.defpath, "HOME": str(folder), "LC_ALL": "C.UTF-8", **variables}
        with open(folder / f"{name}.log", "ab") as log:
            # As a start script does, the shell leaves the server without a parent.
            command = ["sh", "-c", '"$@" &', "sh", *rights.without_root(argv)]
            streams = {"stdin": subprocess.DEVNULL, "stdout": log, "stderr": log}
            subprocess.run(command, cwd=folder, env=environ, start_new_session=True, check=True, **streams)

    try:
        yield spawn
    finally:
        for process in psutil.process_iter(["cwd"]):
            if process.info["cwd"] and Path(process.info["cwd"]).is_relative_to(folder):
                with suppress(psutil.NoSuchProcess):
                    process.send_signal(signal.SIGKILL)
