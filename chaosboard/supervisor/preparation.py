"""Checks and preparations before anything is started."""

import json
import os
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable
from pathlib import Path
from typing import IO

import psutil

from chaosboard import ports, processes
from chaosboard.supervisor import links
from chaosboard.supervisor.forks import ForkServer
from chaosboard.supervisor.part import last_line
from engine import proxy
from engine import state as files
from engine.errors import EngineError
from engine.formats.json_object import Json
from engine.formats.text import count, display_word
from engine.lab import fetching, programs
from engine.runtime.installation import ENGINE, INSTALLED

MIN_PYTHON, MAX_PYTHON = (3, 11), (3, 13)
LOCK_TIMEOUT = 0.2  # seconds; the link proxy holds the lock for a moment to see whether a board runs
HOST, PORT = ("--host=", "--port=") if INSTALLED else ("HOST=", "PORT=")  # as this user sets them


class CannotStart(Exception):
    """The text says why, and what to do."""


def check_python() -> None:
    if not MIN_PYTHON <= sys.version_info[:2] <= MAX_PYTHON:
        here = ".".join(map(str, sys.version_info[:3]))
        raise CannotStart(f"chaosboard needs Python 3.11 to 3.13, not {here}. Set PYTHON= to one of them.")


def make_state(state: Path) -> None:
    try:
        files.keep_private(state)
        state.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryFile(dir=state):
            pass
    except OSError as error:
        raise CannotStart(
            f"Can't write to {state} ({error.strerror}). Change its owner, "
            "or set CHAOSBOARD_STATE= to another directory."
        ) from None
    try:
        proxy.path(state)
    except EngineError as error:
        raise CannotStart(str(error)) from None


def take_lock(state: Path, url: str, *, shared: bool = False) -> IO[str]:
    """Holds the state directory for this process until the file is closed; with `shared`, for a part among others."""
    path, end = state / files.BOARD_LOCK, time.monotonic() + LOCK_TIMEOUT
    who = json.dumps({"pid": os.getpid(), "url": url})
    while isinstance(holder := files.lock(path, who, shared=shared), str):
        if time.monotonic() > end:
            break
        time.sleep(0.01)
    if isinstance(holder, str):
        other = _parse(holder)
        raise CannotStart(
            f"chaosboard is already running in {state}: "
            f"{other.get('url', 'starting')} (pid {other.get('pid', 'unknown')}). "
            f"Stop that process, or set another CHAOSBOARD_STATE= and {PORT}."
        )
    return holder


def _parse(holder: str) -> Json:
    """The `pid` and `url` of the supervisor that holds the lock; {} if it has not written them yet."""
    try:
        return dict(json.loads(holder))
    except ValueError:
        return {}


def check_port(host: str, port: int) -> None:
    if not 0 < port < 65536:
        raise CannotStart(f"Invalid {PORT}{port}. Use 1 to 65535.")
    try:
        socket.getaddrinfo(host, port)
    except OSError:
        raise CannotStart(
            f"{HOST}{host} is not an address of this machine. Use a local address, such as 127.0.0.1."
        ) from None
    if not ports.free(port, host):
        by = ports.holder(port)
        held = f"is in use by {by}" if by else "is in use or not allowed"
        raise CannotStart(f"Port {port} on {host} {held}. Stop that process, or set another {PORT}.")


def fetch_programs(say: Callable[[str], None], stop: threading.Event) -> None:
    """Fetches Redis where the board needs its own and finds none."""
    wanted = [] if os.environ.get("REDIS_URL") or programs.VALKEY.find() else [programs.VALKEY]
    errors = fetching.fetch(wanted, programs.folder(), say, stop)
    if stop.is_set() and errors:
        raise CannotStart("The download was interrupted.")
    if error := errors.get(programs.VALKEY):
        raise CannotStart(f"{error} To use a Redis that runs elsewhere, set REDIS_URL.")


def allowed_hosts(host: str) -> str:
    """The host names for ALLOWED_HOSTS: those of the addresses that the board listens on."""
    names = {"localhost", "127.0.0.1", "[::1]"}
    if host in ("0.0.0.0", "::"):
        families = (socket.AF_INET, socket.AF_INET6)
        interfaces = [a for group in psutil.net_if_addrs().values() for a in group if a.family in families]
        addresses = {a.address.partition("%")[0] for a in interfaces} | {
            socket.gethostname(),
            socket.getfqdn(),
        }
    else:
        addresses = {host}
    return ",".join(sorted(names | {f"[{a}]" if ":" in a else a for a in addresses}))


def clear_leftovers(state: Path, home: Path) -> list[str]:
    """Rolls back faults and stops processes that a killed supervisor left. Returns the messages about it."""
    healed, problem = heal(state, home)
    lines = [f"{count(healed, 'fault')} from an earlier start rolled back."] if healed else []
    lines += [problem] if problem else []
    left = links.others(processes.find_processes(state), state)
    if left:
        names = sorted({processes.part(p) or p.name() for p in left if processes.is_alive(p)})
        stuck = processes.stop(left)
        lines.append(
            f"Stopped {len(left)} process{'' if len(left) == 1 else 'es'} from an earlier start: {', '.join(names)}."
        )
        lines += [f"Can't stop {ports.describe(p.pid)}. Stop it manually." for p in stuck]
    return lines


def heal(state: Path, home: Path) -> tuple[int, str]:
    """The number of faults that were rolled back, and a message about those that were not."""
    if not any((state / "undo").glob("*.json")):
        return 0, ""
    command = [sys.executable, "-m", "engine", "heal", "--all", "--json", "--state", str(state)]
    try:
        done = subprocess.run(command, cwd=home, capture_output=True, text=True, timeout=60)
    except subprocess.TimeoutExpired:
        return 0, f"Rollback took longer than 60 s. Run `{ENGINE} heal --all`."
    try:
        faults = json.loads(done.stdout)
    except ValueError:
        return 0, f"Rollback failed: {last_line(done.stderr)}"
    return count_healed(faults)


def count_healed(faults: list[dict[str, str]]) -> tuple[int, str]:
    bad = [
        f"{fault['fault']} ({display_word(fault['state'])}): {fault['text']}"
        for fault in faults
        if fault["state"] != "clean"
    ]
    return len(faults) - len(bad), f"Not rolled back: {'; '.join(bad)}" if bad else ""


def prepare_database(
    home: Path, environ: dict[str, str], forks: ForkServer | None = None, say: Callable[[str], None] = print
) -> str | None:
    """Migrates the tables, and says the warnings of the checks. Returns the administrator's password if this created one."""
    command = [sys.executable, "-m", "chaosboard.supervisor.database"]
    done = (forks and forks.run(command, "database")) or subprocess.run(
        command, cwd=home, env={**os.environ, **environ}, capture_output=True, text=True
    )
    if done.returncode:
        what = "Can't prepare the database: " if "Traceback" in done.stderr else ""
        raise CannotStart(what + last_line(done.stderr))
    answer = json.loads(done.stdout.strip().splitlines()[-1])
    for warning in answer["warnings"]:
        say(warning)
    password = answer["password"]
    return str(password) if password else None
