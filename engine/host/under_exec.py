"""Recognizes processes that `exec` has started.

The process that people start is the wrapper. Its child is the relay, whose child is the command.
"""

import os
from pathlib import Path

from engine.host import processes
from engine.host.process_tracking import host_snapshot

WRAPPER, RELAY = "chaosboard-exec", "chaosboard-link"  # names of the processes, of 15 characters at most


def relay_of(pid: int) -> int:
    """Returns the pid of the relay of `exec` among the process, its ancestors and its descendants, or 0."""
    relatives = (pid, *processes.ancestors(pid), *processes.descendants(pid))
    return next((relative for relative in relatives if _name(relative) == RELAY), 0)


def is_own(pid: int) -> bool:
    """Returns whether the process is a wrapper or a relay of `exec`, and so no part of the application."""
    return _name(pid) in (WRAPPER, RELAY)


def wrapper_of(pid: int) -> int:
    """Returns the wrapper of `exec` that started `pid`, or else `pid`. A supervisor knows and restarts only the wrapper."""
    if _name(parent := parent_of(pid)) == RELAY:
        parent = parent_of(parent)
    return parent if _name(parent) == WRAPPER else pid


def prefix(pid: int) -> list[str]:
    """Returns the words to put before a command to restart the process under `exec`, or [] if it isn't under it."""
    relay = next((elder for elder in processes.ancestors(pid) if _name(elder) == RELAY), 0)
    try:
        words = os.fsdecode(Path(f"/proc/{relay}/cmdline").read_bytes()).split("\0")
        end = words.index("exec") + 1
        while words[end].startswith("--trust"):
            end += 1 if "=" in words[end] else 2
        words = words[:end]
    except (OSError, ValueError, IndexError):
        return []
    folder = processes.link(f"/proc/{relay}/cwd")
    if "-m" in words and Path(folder, "engine").is_dir() and folder != processes.link(f"/proc/{pid}/cwd"):
        return []  # Python would not find the engine from there
    return [*words, "--"]


def parent_of(pid: int) -> int:
    """Returns the parent's pid, or 0 if the process has ended."""
    try:
        return int(Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[1])
    except (OSError, IndexError):
        return 0


@host_snapshot.once
def _name(pid: int) -> str:
    try:
        return Path(f"/proc/{pid}/comm").read_text(errors="replace").rstrip("\n")
    except OSError:
        return ""
