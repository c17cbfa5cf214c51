"""The processes that start in the place of a node, before a port or a pid file tells that they belong to it."""

import os
from collections.abc import Iterator
from contextlib import suppress
from typing import TypedDict

import psutil

from engine.errors import Unreachable
from engine.host import processes
from engine.host.process_tracking.lineage import read


class Origin(TypedDict):
    process: processes.Identity
    parents: list[int]  # that may start it again
    run: int  # the pid of the run, which does so without a supervisor
    folder: str
    groups: str


def origin(pid: int) -> Origin:
    """Records where the process runs and who may start it again, to recognize its replacement later."""
    return {
        "process": processes.identity(pid),
        "parents": list(processes.ancestors(pid)),
        "run": os.getpid(),
        "folder": processes.link(f"/proc/{pid}/cwd"),
        "groups": os.fsdecode(read(pid, "cgroup")),
    }


def started_since(old: Origin, ticks: int) -> Iterator[int]:
    """Yields the pids that may replace the ended node: those that the run, or the node's parents in its folder, started
    since `ticks`.
    """
    if processes.status(old["process"]) != "gone":
        return
    for parent in dict.fromkeys((old["run"], *old["parents"])):
        for pid in processes.children(parent):
            with suppress(Unreachable, psutil.Error):
                if processes.identity(pid)["started"] >= ticks:
                    family = [pid, *processes.descendants(pid)]
                    if parent == old["run"] or any(_has_same_place(old, member) for member in family):
                        yield from family


def _has_same_place(old: Origin, pid: int) -> bool:
    place = processes.link(f"/proc/{pid}/cwd"), os.fsdecode(read(pid, "cgroup"))
    return place == (old["folder"], old["groups"])
