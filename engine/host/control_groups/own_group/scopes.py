"""Scopes of systemd. systemd forgets a scope and its limits with its last process, so a rollback creates it again."""

import contextlib
import os
import pwd
import re
import subprocess
import time
from pathlib import Path
from typing import TypedDict

from engine.host import processes
from engine.host.control_groups import hierarchies

TIMEOUT = 5.0  # seconds for systemd to create a scope
RETRY_INTERVAL = 0.1  # seconds
_LIMIT = re.compile(r"(?m)^(?:Allowed|BlockIO|CPU|Device|IO|IPAddress|Memory|Tasks)\w*=.*$")
_MANAGER = ("org.freedesktop.systemd1", "/org/freedesktop/systemd1", "org.freedesktop.systemd1.Manager")


class Scope(TypedDict):
    name: str
    slice: str
    uid: int | None  # of the user whose systemd has it; None for that of the system
    limits: list[str]  # as in a unit file


def scope_with_limits(pid: int) -> Scope | None:
    """Returns the systemd scope of the process if it has limits. Scopes of logins and containers are left to their
    managers.
    """
    path = _cgroup_path(pid)
    parent, name = path.parent.name, path.name
    if not name.endswith(".scope") or name.startswith("session-"):
        return None
    user = re.search(r"/user@(\d+)\.service/", str(path))
    scope = Scope(
        name=name,
        slice=parent if parent.endswith(".slice") else "-.slice",
        uid=user and int(user[1]),
        limits=[],
    )
    settings = ""
    with contextlib.suppress(OSError):
        for file in (_unit_file(scope), *sorted(_unit_file(scope).parent.glob(f"{name}.d/*.conf"))):
            settings += file.read_text()
    scope["limits"] = _LIMIT.findall(settings)
    return scope if scope["limits"] and "\nDelegate=yes" not in settings else None


def is_lost(scope: Scope, pid: int) -> bool:
    """Whether the process runs without the limits of the scope."""
    path = _cgroup_path(pid)
    return bool(path.name) and (path.name != scope["name"] or not _unit_file(scope).exists())


def restore(scope: Scope, pid: int) -> None:
    """Creates the scope again around the process and its children, if it is lost. `is_lost` tells the outcome."""
    end = time.monotonic() + TIMEOUT
    while is_lost(scope, pid) and time.monotonic() < end:
        _call_systemd(scope, "systemctl", "reset-failed", scope["name"])
        if _create_scope(scope, [process["pid"] for process in processes.tree(pid)]):
            _call_systemd(scope, "systemctl", "set-property", "--runtime", scope["name"], *scope["limits"])
        # systemd moves the processes later, and may still be removing the old scope.
        time.sleep(RETRY_INTERVAL)


def prepare_to_join(group: str) -> None:
    """Lets this process join a group of its user's systemd, such as that of a rootless container.

    From a login session only root may move there. So the user's systemd first takes the process into an empty scope.
    """
    uid, pid = os.geteuid(), os.getpid()
    manager = f"/user@{uid}.service/"
    if not uid or manager not in group or manager in str(_cgroup_path(pid)):
        return
    end = time.monotonic() + TIMEOUT
    if _create_scope(Scope(name=f"chaosboard-{pid}.scope", slice="app.slice", uid=uid, limits=[]), [pid]):
        while manager not in str(_cgroup_path(pid)) and time.monotonic() < end:
            time.sleep(RETRY_INTERVAL)  # systemd answers before it has moved the process


def _create_scope(scope: Scope, pids: list[int]) -> bool:
    properties = ["2", "PIDs", "au", str(len(pids)), *map(str, pids), "Slice", "s", scope["slice"]]
    call = ("StartTransientUnit", "ssa(sv)a(sa(sv))", scope["name"], "fail", *properties, "0")
    return _call_systemd(scope, "busctl", "call", "--", *_MANAGER, *call)


def _cgroup_path(pid: int) -> Path:
    groups = hierarchies.parse_group_paths(hierarchies.read(Path(f"/proc/{pid}/cgroup")))
    return Path(groups.get("name=systemd") or groups.get("", ""))


def _unit_file(scope: Scope) -> Path:
    runtime = "/run" if scope["uid"] is None else f"/run/user/{scope['uid']}"
    return Path(runtime, "systemd/transient", scope["name"])


def _call_systemd(scope: Scope, program: str, *arguments: str) -> bool:
    """Runs systemctl or busctl against the scope's systemd, and returns whether that succeeded."""
    uid = scope["uid"]
    other = None if uid is None or uid == os.geteuid() else pwd.getpwuid(uid)
    try:
        return not subprocess.run(
            [program, "--system" if uid is None else "--user", *arguments],
            env={"PATH": os.defpath, "XDG_RUNTIME_DIR": f"/run/user/{uid}"},
            user=other and other.pw_uid,
            group=other and other.pw_gid,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            timeout=TIMEOUT,
        ).returncode
    except (OSError, subprocess.TimeoutExpired):
        return False
