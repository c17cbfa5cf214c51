"""Keeps the failure of a disk away from the files of processes that don't belong to its node."""

import time
from collections.abc import Callable, Collection, Sequence
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

from engine.drivers.shared import data_directories
from engine.errors import EngineError, Refused
from engine.host import actor, processes
from engine.host.storage.directory_users import Use, User, users
from engine.host.storage.disks import DataDisk, FileEvents
from engine.target import Node

POLL_INTERVAL = 0.2  # seconds


def find_other_users(directory: Path, own: Sequence[int]) -> list[User]:
    """Returns the processes that use the directory and don't belong to the node, whose pids are `own`."""
    return [user for user in users(directory) if not _belongs_to_node(user, own)]


def refuse_other_users(node: Node, directory: Path, found: Sequence[User]) -> None:
    if found:
        raise Refused(
            f"{found[0].does(directory)} too, so a disk failure of {node.name} would hit it.",
            f"{found[0].remedy}, or give {node.name} a directory of its own.",
        )


def refuse_newcomers(node: Node, disks: Sequence[DataDisk], own: Sequence[int]) -> None:
    """Raises Refused if another process uses the node's disks now, or has written to them during the run."""
    for disk in disks:
        refuse_other_users(node, disk.directory, find_other_users(disk.directory, own))
        if writer := disk.other_writer:
            raise Refused(
                f"{writer} wrote to {disk.directory} during the run, so the disk of {node.name} was left alone.",
                "Run again while only the node writes there.",
            )


def watch_other_writers(driver: Any, node: Node, alive: Callable[[], bool]) -> None:
    """Records other processes that write to the node's disks, since they may end before the fault."""
    while alive():
        with suppress(EngineError, OSError):  # the node is down, or the kernel can't report writers
            if disks := DataDisk.of_node(node.key):
                _watch_until_exit(disks, data_directories.pids_of(driver, node), alive)
        actor.acting()
        time.sleep(POLL_INTERVAL)  # no driver announces that a node is back


def _watch_until_exit(disks: Sequence[DataDisk], own: Sequence[int], alive: Callable[[], bool]) -> None:
    main = processes.identity(own[0])
    names = {
        user.pid: processes.short(user.pid)
        for disk in disks
        for user in find_other_users(disk.directory, own)
    }
    by_device = {disk.disk.stat().st_dev: disk for disk in disks}
    with closing(FileEvents([disk.disk for disk in disks])) as events:
        for disk in disks:
            disk.sync()  # it is not known who wrote before
        actor.acting()
        while alive():
            end = time.monotonic() + POLL_INTERVAL
            while time.monotonic() < end:
                for pid, device, has_written in events.read(POLL_INTERVAL):
                    if has_written and pid in names and processes.status(main) != "gone":
                        by_device[device].note_other_writer(names[pid])
                    elif not has_written and not _is_descendant(pid, own):
                        names[pid] = processes.short(pid)
            if processes.status(main) == "gone":
                return


def _belongs_to_node(user: User, own: Sequence[int]) -> bool:
    """Returns whether the process is the node's, or only reads in its container, as a health check does."""
    if _is_descendant(user.pid, own):
        return True
    here, of_node, of_user = (processes.link(f"/proc/{pid}/ns/pid") for pid in ("self", own[0], user.pid))
    return not of_user or (user.use is not Use.WRITES and of_user == of_node != here)


def _is_descendant(pid: int, own: Collection[int]) -> bool:
    """Returns whether the pid is in `own`, or is a child that one of them has started since."""
    return pid in own or any(ancestor in own for ancestor in processes.ancestors(pid))
