"""Which files are the logs of a process, and which other processes write to them."""

import glob
import os
import re
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import islice
from pathlib import Path

import psutil

from engine import credentials
from engine.host import processes
from engine.host.managers import pm2, pm2_daemon

MAX_DESCRIPTORS = 256  # that are examined of one process; it opens its logs early
MAX_MATCHES = 1000  # of one glob
_LOG = re.compile(
    r"[/._-](?:logs?|(?:std)?(?:out|err)|output|errors?)(?:[._-]\d{4}-?\d\d-?\d\d[\d_-]*)?(?:\.(?:txt|jsonl?))?$"
    r"|/logs?/[^/]+$|^/var/log/",
    re.IGNORECASE,
)
_DATA = re.compile(  # databases and brokers call their data a log too
    r"/(?:\d{6}|\d{9,})\.log$|/log\.[\da-f]+$|/(?:pg_)?wal/[^/]+$|[.-]bin\.(?:\d+|index)$"
    r"|[/._-](?:aof|wal|appendonly|(?:bin|commit|op|redo|trans|txn)-?log)(?:[._-][^/]*)?$|\.(?:db|rdb|dat|sqlite3?)$",
    re.IGNORECASE,
)
_ROTATED = re.compile(r"\.(?:\d{1,3}|gz|bz2|xz|zst|zip)$|\.log-\d{8}$")


def descriptors(pid: int) -> dict[str, str]:
    """Maps each /proc/PID/fd link of the process to the file that it has open."""
    try:
        with os.scandir(f"/proc/{pid}/fd") as entries:
            return {entry.path: processes.link(entry.path) for entry in islice(entries, MAX_DESCRIPTORS)}
    except OSError:
        return {}


def _has_flag(link: str, flags: int) -> bool:
    with suppress(OSError, IndexError):
        return bool(int(Path(link.replace("/fd/", "/fdinfo/")).read_text().split()[3], 8) & flags)
    return False


def find_open_logs(pids: Sequence[int]) -> Iterator[tuple[str, str]]:
    """Yields (path, /proc link) of each open log. A child's stdout counts only if named like a log."""
    for pid in pids:
        for link, path in descriptors(pid).items():
            number = int(os.path.basename(link))
            if not path.startswith("/") or (number != 2 and _DATA.search(path)):
                continue
            is_log = number == 2 or (number == 1 and pid == pids[0]) or _LOG.search(path)
            if is_log and _has_flag(link, os.O_WRONLY | os.O_RDWR if number in (1, 2) else os.O_APPEND):
                yield path, link


def find_pm2_logs(pid: int, port: int | None) -> list[tuple[str, str]]:
    """Returns (path, /proc link) of each file that pm2 writes the app's output to. Raises EngineError."""
    if (manager := pm2.find(pid, port)) is None:
        return []
    apps = [app for app in pm2_daemon.apps(manager.socket) if app.id in manager.ids]
    paths = {os.path.realpath(path) for app in apps for path in app.logs}
    writers = [manager.daemon["pid"], *(app.pid for app in apps)]
    return [(path, link) for one in writers for link, path in descriptors(one).items() if path in paths]


def expand_log_pattern(pattern: str) -> list[str]:
    """Returns the files that match a `logs` entry, newest first, never one with chaosboard's secrets."""
    pattern, found = os.path.expanduser(pattern), {}
    for path in [pattern] if os.path.exists(pattern) else islice(glob.iglob(pattern), MAX_MATCHES):
        with suppress(OSError):
            status = os.stat(path)
            # The service's user must not lead chaosboard to another user's file by a symbolic link.
            links = {part.lstat().st_uid for part in (Path(path), *Path(path).parents) if part.is_symlink()}
            is_allowed = links <= {0, os.geteuid(), status.st_uid} and not credentials.may_hold_own_secret(
                Path(path)
            )
            if is_allowed and (path == pattern or not (_ROTATED.search(path) or _DATA.search(path))):
                found[os.path.realpath(path)] = status.st_mtime
    return sorted(found, key=found.__getitem__, reverse=True)


def map_open_files() -> dict[str, list[tuple[int, str]]]:
    """Maps each open file to (pid, /proc link) of its holders that have a socket, as services do."""
    holders: dict[str, list[tuple[int, str]]] = {}
    for pid in psutil.pids():
        held = descriptors(pid)
        if any(path.startswith("socket:") and not link.endswith("/0") for link, path in held.items()):
            for link, path in held.items():
                if path.startswith("/"):
                    holders.setdefault(path, []).append((pid, link))
    return holders


def find_unrelated_writers(holders: Sequence[tuple[int, str]], family: Sequence[int]) -> dict[int, str]:
    """Maps pid to name for the file's writers that are not the node, its supervisor or a copy of it."""
    related = {*family, *processes.ancestors(family[0])} - {os.getpid()}
    writers = {
        pid for pid, link in holders if pid not in related and _has_flag(link, os.O_WRONLY | os.O_RDWR)
    }
    # A server may have started a child since `family` was listed, as PostgreSQL does for each connection.
    others = {pid: _program_signature(pid) for pid in writers if family[0] not in processes.ancestors(pid)}
    programs = {_program_signature(pid) for pid in family} if others else set()
    return {
        pid: processes.short(pid) for pid, program in others.items() if program and program not in programs
    }


def _program_signature(pid: int) -> tuple[str, ...]:
    """Returns the process's working directory and command line, or () if it has ended.

    A child of a native server shows its current work in its title, as in `postgres: anna shop idle`. That part does
    not count, so that a restarted server recognizes the children that its predecessor left behind.
    """
    with suppress(psutil.Error):
        process = psutil.Process(pid)
        words, title = process.cmdline(), f"{os.path.basename(process.exe())}: "
        return (process.cwd(), title) if " ".join(words).startswith(title) else (process.cwd(), *words)
    return ()
