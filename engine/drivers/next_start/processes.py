"""The next start of a process or a systemd unit of this host."""

import os
from collections.abc import Sequence
from contextlib import suppress
from functools import partial

import psutil

from engine.drivers.local import systemctl
from engine.drivers.next_start import evidence
from engine.drivers.process import Process
from engine.drivers.server_settings import start_settings
from engine.drivers.shared import data_directories
from engine.drivers.systemd import Systemd
from engine.errors import EngineError
from engine.host.restarting import successors
from engine.target import Node
from engine.target.capabilities import Captured

CONTAINER_CLIENTS = ("docker", "docker-compose", "podman", "nerdctl", "conmon")


def why_empty(driver: Process | Systemd, node: Node) -> str:
    """Returns why the node may restart without its data, or "". Raises EngineError, OSError or psutil.Error."""
    captured = driver.capture(node)
    pids = [process["pid"] for process in captured["family"]]
    if not pids or any(_name(pid) in CONTAINER_CLIENTS for pid in pids):
        raise EngineError("Its server runs in a container, or apart from its processes.")
    user, unit = (driver.user_manager, captured["unit"]) if isinstance(driver, Systemd) else captured["unit"]
    if unit:
        commands, folder = [start_settings.of_unit(user, unit)], "/"
    else:
        how = captured["how"] or {}
        commands, folder = _commands(captured), how.get("started_in") or how.get("cwd", "/")
    read = partial(start_settings.read_file, folder)
    whys = (evidence.why_not_persistent(node, words, read) for words in commands)
    return next(filter(None, whys), "") or _why_not_stored(driver, node, pids[0], _removed_by(user, unit))


def _name(pid: int) -> str:
    with suppress(psutil.NoSuchProcess):  # such as the backend of a connection
        return psutil.Process(pid).name()
    return ""


def _commands(captured: Captured) -> list[list[str]]:
    """Returns the commands that may restart the process: chaosboard's, and that of its supervisor."""
    own: list[str] = captured["how"]["argv"] if captured["how"] else []
    if not (captured["manager"] or successors.supervisor_of(captured["place"])):
        return [own]
    original = psutil.Process(captured["family"][0]["pid"]).cmdline()
    if original == own:
        return [own]
    if _is_title(original):
        # The options behind a title are those of the running server. A supervisor repeats only the file for certain.
        original = own[:2] if own[1:] and not own[1].startswith("-") else []
    return [own, original] if own else [original]


def _is_title(words: Sequence[str]) -> bool:
    """Returns whether the words look like a process title: they have no option and no .conf file."""
    return not any(word.startswith("-") or word.endswith(".conf") for word in words)


def _removed_by(user: bool, unit: str) -> list[str]:
    """Returns the directories that systemd removes when the unit stops."""
    if not unit:
        return []
    (shown,) = systemctl.show_all(user, [unit], ("RuntimeDirectory", "RuntimeDirectoryPreserve"))
    base = f"/run/user/{os.getuid()}" if user else "/run"
    is_kept = shown.get("RuntimeDirectoryPreserve") == "yes"
    return [] if is_kept else [f"{base}/{name}" for name in shown.get("RuntimeDirectory", "").split()]


def _why_not_stored(driver: Process | Systemd, node: Node, pid: int, removed: Sequence[str]) -> str:
    """Returns why the data may vanish with the process, as in a RuntimeDirectory or private mount, or ""."""
    if not removed and _sees_our_mounts(pid):
        return ""
    for directory in data_directories.find(driver, node):
        if any(map(directory.is_relative_to, removed)):
            return f"{node.name} keeps {directory} in a RuntimeDirectory, which systemd removes."
        if not (directory.exists() and directory.samefile(f"/proc/{pid}/root{directory}")):
            return f"{node.name} keeps {directory} on a private mount, which can end with it."
    return ""


def _sees_our_mounts(pid: int) -> bool:
    return not psutil.LINUX or os.readlink(f"/proc/{pid}/ns/mnt") == os.readlink("/proc/self/ns/mnt")
