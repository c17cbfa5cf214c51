"""Finds the program behind an init or a shell script, which start a server but don't manage it."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import PurePath
from typing import NamedTuple

import psutil

from engine import kinds

WRAPPERS = (
    *("docker-init", "tini", "dumb-init", "podman-init", "catatonit"),
    *("sh", "bash", "dash", "ash", "su", "runuser", "sudo"),
)


class Running(NamedTuple):
    """A process. A script has its own `name`, and its shell as the first word of its `command`."""

    parent: int
    name: str
    command: str


def read_local(pids: Iterable[int]) -> dict[int, Running]:
    """Returns those of this host's processes that still run."""
    found = {}
    for pid in pids:
        with suppress(psutil.Error):
            process = psutil.Process(pid)
            found[pid] = Running(process.ppid(), process.name(), " ".join(process.cmdline()))
    return found


def find_server(processes: Mapping[int, Running], main: int, kind: str) -> int:
    """Returns the pid of the database server that `main` has started through wrappers alone, or else `main`."""
    waiting = [main]
    for pid in waiting:
        process = processes[pid]
        if kinds.find_by_program(process.name, kind).roles:
            return pid
        if process.name in WRAPPERS or PurePath(process.command.partition(" ")[0]).name in WRAPPERS:
            waiting += [child for child, each in processes.items() if each.parent == pid != child]
    return main
