"""The original command lines and environments of processes, also of those that changed their process title.

nginx, Redis, gunicorn and others write a title for `ps` over their arguments and environment, which /proc does not
show any more then.
"""

import os
import pwd
import re
import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

import psutil

from engine import stores
from engine.errors import Refused
from engine.host.process_tracking import command_check
from engine.host.processes import describe, link

# What a program tells itself when it runs itself anew, such as its sockets and workers; started so, it would wait for them.
_OWN_NOTES = re.compile(
    r"HAPROXY_(MWORKER\w*|PROCESSES|CLI|MASTER_CLI|CFGFILES|STARTUP_VERSION)=|GUNICORN_(FD|PID)=|NGINX=(\d+;)+\Z"
)
REMEDY = "Set restart_command to the command that starts it, or use the systemd or docker driver."


class HiddenCommandLine(Refused):
    """The command line of a process does not start it. Its supervisor may still know how to."""

    def __init__(self, pid: int) -> None:
        super().__init__(
            f"{describe(pid)} hides how it was started, so chaosboard would not be able to restart it.",
            REMEDY,
        )


class Given(NamedTuple):
    """The arguments and the environment that a process was started with."""

    argv: list[str]
    environ: dict[str, str]


def read_original_command(
    pid: int,
    restart_command: list[str] | None = None,
    login: tuple[str, str] = ("", ""),
    told: Sequence[str] = (),
) -> Given:
    """Returns the arguments and environment that start the process `pid` again. `restart_command` replaces the arguments.

    `login` is the user and the password of the service, for a server that is asked for its arguments.
    `told` is its answer, if another host has asked it.

    Raises Refused where a title hides the arguments and they cannot be found otherwise, and psutil.Error.
    """
    process = psutil.Process(pid)
    environ = {
        name: text for name, text in process.environ().items() if not _OWN_NOTES.match(f"{name}={text}")
    }
    intact = Given(restart_command or process.cmdline(), environ)
    title = _title(pid)  # after them: a program that has just started may overwrite them now
    if not title:
        return intact
    kept = environ if environ and not _has_lost_environment(pid) else _login_environment(process)
    return Given(restart_command or _recover_arguments(pid, title, login, told), kept)


def _title(pid: int) -> str:
    """Returns the process title that has replaced the arguments, or "" if they are intact.

    A title of one word shows by what it has overwritten, or because an interpreter would have a script.
    """
    try:
        line = Path(f"/proc/{pid}/cmdline").read_bytes()
    except OSError:
        return ""
    title = os.fsdecode(line.rstrip(b"\0"))
    if "\0" in title:
        return ""
    is_padded = line.endswith(b"\0\0")
    is_phrase = " " in title and not os.path.exists(os.path.join(f"/proc/{pid}/cwd", title))
    lacks_script = command_check.is_interpreter(link(f"/proc/{pid}/exe"))
    return title if is_padded or is_phrase or lacks_script or _has_lost_environment(pid) else ""


def _has_lost_environment(pid: int) -> bool:
    """Returns whether a process title has overwritten the environment, which follows the arguments in memory."""
    try:
        variables = Path(f"/proc/{pid}/environ").read_bytes()
    except OSError:
        return False
    return bool(variables) and (b"\0\0" in variables or not re.match(rb"[^\0\s=]+=", variables))


def _recover_arguments(pid: int, title: str, login: tuple[str, str], told: Sequence[str]) -> list[str]:
    """Returns the arguments that a process title has replaced. Raises Refused if they can't be found."""
    if match := re.match(r"nginx: master process (.+)", title):
        return shlex.split(match[1])
    for store in stores.load_parts("command_line"):
        if arguments := store.recover_arguments(pid, title, login, told):
            return list(arguments)
    raise HiddenCommandLine(pid)


def _login_environment(process: psutil.Process) -> dict[str, str]:
    """A login environment for the user of a process, in place of its own, which is lost."""
    user = process.uids().effective
    try:
        entry = pwd.getpwuid(user)
        name, home = entry.pw_name, entry.pw_dir
    except KeyError:
        name, home = str(user), "/"
    return {
        "PATH": os.defpath + ":/usr/local/sbin:/usr/sbin:/sbin",
        "HOME": home,
        "USER": name,
        "LANG": "C.UTF-8",
    }
