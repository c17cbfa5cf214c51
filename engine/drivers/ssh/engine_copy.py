"""Finds a Python on the other host, copies the engine there, and starts it."""

import json
import platform
import re
import shlex
import sys
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any, TypedDict

from engine import credentials
from engine.drivers.shared.bundle import bundle, is_psutil_portable
from engine.drivers.ssh.place import Place
from engine.errors import Refused, Unreachable
from engine.records.causes import Cause, Reason
from engine.state import FAR, PART

MIN_PYTHON = [3, 11]  # the oldest Python that the engine runs on
OTHER_PYTHONS = [f"python3.{minor}" for minor in range(11, 20)]  # are tried if python3 is missing or too old
NOT_FOUND = 127  # the exit status of a shell for a missing program
SUDOERS = "/etc/sudoers.d/zz-chaosboard"  # the last rule that matches wins

DESCRIBE_HOST = """
import json, os, platform, sys
folder = os.path.expanduser(sys.argv[1])
try:
    import psutil
    there = True
except ImportError:
    there = False
kept = os.listdir(folder) if os.path.isdir(folder) else []
print(json.dumps({
    "version": list(sys.version_info[:2]), "psutil": there, "folder": os.path.abspath(folder),
    "like": [sys.platform, platform.machine(), platform.libc_ver()[0]],
    "python": sys.executable, "uid": os.geteuid(), "kept": kept,
    "whole": [name for name in kept if os.path.isfile(os.path.join(folder, name, "engine", "__init__.py"))],
}))
"""

UNPACK = """
import os, shutil, sys, tarfile, tempfile
folder, name = sys.argv[1:]
copy = os.path.join(folder, name)
os.makedirs(folder, mode=0o700, exist_ok=True)
if os.path.isdir(copy) and not os.path.isfile(os.path.join(copy, "engine", "__init__.py")):
    os.rename(copy, tempfile.mkdtemp(prefix="." + name, dir=folder))  # `rm -r` has left root's files
scratch = tempfile.mkdtemp(prefix="." + name, dir=folder)
try:
    with tarfile.open(fileobj=sys.stdin.buffer, mode="r|gz") as tar:
        tar.extractall(scratch)
    os.rename(scratch, copy)
except OSError:
    if not os.path.isdir(copy):
        raise
finally:
    shutil.rmtree(scratch, ignore_errors=True)
"""


class HostFacts(TypedDict):
    """What DESCRIBE_HOST prints on a host."""

    version: list[int]  # of its Python
    python: str  # the path of that Python, since sudo has another PATH
    uid: int
    psutil: bool
    folder: str  # the absolute path of the engine's
    like: list[str]  # its kind of machine
    kept: list[str]  # names in the folder
    whole: list[str]  # those that are a copy of the engine


@dataclass(frozen=True)
class Copy:
    """The engine on a host. It runs behind the words of `sudo`, which first reads the line `password`."""

    host: HostFacts
    name: str
    sudo: Sequence[str]
    password: str

    async def start(self, connection: Any, module: str, state: str, *arguments: str) -> Any:
        """Runs `python -m module` on the host and returns its process. `state` names its state directory."""
        folder, python = self.host["folder"], self.host["python"]
        words = [*self.sudo, "env", f"{PART}={FAR}", python, "-m", module, "--state", f"{folder}/{state}"]
        command = f"cd {shlex.quote(f'{folder}/{self.name}')} && exec {shlex.join([*words, *arguments])}"
        process = await connection.create_process(command, errors="replace")
        process.stdin.write(self.password)
        return process


async def install(connection: Any, place: Place, host: HostFacts) -> Copy:
    """Copies the engine to the host if it is missing there. Nothing is copied if sudo is refused."""
    sudo, password = await _sudo(connection, place) if place.sudo and host["uid"] != 0 else ([], "")
    name, content = bundle(_lacks_psutil(host, place))
    if name not in host["whole"]:
        await _run(connection, place, [host["python"], "-c", UNPACK, host["folder"], name], content)
    return Copy(host, name, sudo, password)


async def describe(connection: Any, place: Place) -> HostFacts:
    """Returns facts about the host, from its first Python that is new enough. Raises Unreachable."""
    message = f"There is no {place.python} on {place}."
    own_packages = ["-s"] if place.sudo else []  # root does not see those of the user
    for python in [place.python, *(OTHER_PYTHONS if place.python == Place.python else ())]:
        said = await _run(connection, place, [python, *own_packages, "-c", DESCRIBE_HOST, place.folder])
        if said is None:
            continue
        if not (found := re.search(r'\{".*\}', said)):  # a login may print other lines too
            message = f"{place} runs no commands for this user: `{last_line(said)}`."
            raise Unreachable(Reason(message, Cause.LOGIN_REFUSED), "Choose another user.")
        host: HostFacts = json.loads(found[0])
        if host["version"] >= MIN_PYTHON:
            return {**host, "python": python} if "/" in python else host
        version = ".".join(map(str, host["version"]))
        message = f"{python} on {place} is Python {version}; chaosboard needs 3.11 or newer."
    remedy = (
        "Install Python 3.11 or newer there with apt or dnf, such as the package python3.11 or python3.12."
    )
    if place.python != Place.python:
        remedy = "Correct or remove the ssh driver's `python` setting."
    raise Unreachable(Reason(message, Cause.NO_PYTHON), remedy)


async def _sudo(connection: Any, place: Place) -> tuple[list[str], str]:
    """Returns the sudo command prefix, and the password line to send or "". Raises if sudo is unusable."""
    free = await connection.run("env LC_ALL=C sudo -k -n true")
    if free.exit_status == 0:
        return ["sudo", "-n"], ""
    if free.exit_status == NOT_FOUND:
        message = f"There is no sudo on {place}."
        raise Unreachable(Reason(message, Cause.NO_SUDO), "Install it there, or log in as root.")
    # sudo asks all users for a password before a command. With -v, it first says that a user has no rules.
    said = free.stderr + (await connection.run("env LC_ALL=C sudo -k -n -v")).stderr
    user = connection.get_extra_info("username")
    rule = f"{user} ALL=(ALL) NOPASSWD: ALL"
    if "must have a tty" in said:
        why, cause, rule = "needs a terminal", Cause.NO_SUDO, f"Defaults:{user} !requiretty"
    elif re.search("may not run|not in the sudoers|not allowed", said):
        why, cause = f"is not allowed for {user}", Cause.NO_SUDO
    elif not re.search("password|authentication", said):
        why, cause = f"failed: `{last_line(said)}`", Cause.NO_SUDO
    elif not place.password:
        why, cause = f"needs a password from {user}", Cause.SUDO_PASSWORD
    else:
        line = f"{credentials.reveal(place.password)}\n"
        ask = ["sudo", "-k", "-S", "-p", ""]
        if (await connection.run(shlex.join([*ask, "true"]), input=line)).exit_status == 0:
            return ask, line
        why, cause = "does not accept the password", Cause.SUDO_PASSWORD
    raise Refused(
        Reason(f"sudo on {place} {why}.", cause),
        f"Log in as another user, or run this as root there: `echo {shlex.quote(rule)} >> {SUDOERS}`",
    )


def _lacks_psutil(host: HostFacts, place: Place) -> bool:
    """Whether psutil must be copied to the host; raises Unreachable where ours would not run there."""
    if host["psutil"]:
        return False
    like = [sys.platform, platform.machine(), platform.libc_ver()[0]]
    version = (int(host["version"][0]), int(host["version"][1]))
    if host["like"] != like or not is_psutil_portable(version, sys.version_info[:2]):
        raise Unreachable(
            f"{place} has no psutil, and its platform differs from this host's "
            f"({' '.join(host['like'])}, not {' '.join(like)}).",
            f"Install it there: apt-get install python3-psutil, or sudo {host['python']} -m pip install psutil.",
        )
    return True


async def _run(connection: Any, place: Place, command: list[str], input: bytes = b"") -> str | None:
    """Returns the output of the command, or None if there is no such program."""
    done = await connection.run(shlex.join(command), input=input, encoding=None)
    if done.exit_status == NOT_FOUND:
        return None
    if done.exit_status != 0 and (done.stderr or not done.stdout):
        why = last_line(done.stderr.decode(errors="replace"))
        raise Unreachable(f"Could not install chaosboard's engine on {place}: {why}.")
    return str(done.stdout.decode(errors="replace"))


def last_line(output: str) -> str:
    return output.strip().rpartition("\n")[2].rstrip(".") or "no reason given"
