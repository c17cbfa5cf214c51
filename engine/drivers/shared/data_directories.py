"""Finds the directories in which a node keeps its data, from its processes and the facts of its kind."""

import os
import stat
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from fnmatch import fnmatch
from itertools import chain
from pathlib import Path, PurePath
from typing import Any, Protocol, runtime_checkable

import psutil

from engine import kinds
from engine.drivers import RemoteDriver
from engine.drivers.server_settings import parser, start_settings
from engine.errors import Refused, Unreachable
from engine.host import processes
from engine.host.storage import mounts
from engine.host.storage.directory_users import is_open_for_writing
from engine.kinds import Kind
from engine.target import Node

NO_DATA = (".log", ".out", ".err", ".pid", ".lock")


@runtime_checkable
class HasVolumes(Protocol):
    def _volumes(self) -> dict[str, str]:
        """Returns the host's path of each writable volume, by its path in the container."""


def find(driver: Any, node: Node, given: str = "") -> list[Path]:
    """Returns the node's data directories on this host, the main one first. Raises Refused without any."""
    if isinstance(driver, RemoteDriver):
        raise Refused(
            f"The files of {node.name} are on another host.", "Enter its data directory in `directory`."
        )
    given = given.replace("{node}", node.name)
    if given and not isinstance(driver, HasVolumes):
        return [Path(os.path.realpath(given) if os.path.isabs(given) else given)]
    pids = pids_of(driver, node)
    root = f"/proc/{pids[0]}/root"
    try:
        paths = [given] if given else _infer_from_processes(kinds.facts_of(node.kind), pids, root)
    except (psutil.Error, OSError):
        raise Unreachable(f"Can't read the processes of {node.name}.", "Try again as root.") from None
    paths = outermost(mounts.resolve_in_root(root, path) for path in paths)
    if isinstance(driver, HasVolumes):
        paths = _to_host_paths(node, paths, driver._volumes())
    if not paths:
        raise Refused(f"The data directory of {node.name} was not found.", "Enter it in `directory`.")
    return [Path(os.path.realpath(path)) for path in paths]


def pids_of(driver: Any, node: Node) -> list[int]:
    pids = [process["pid"] for process in driver.family(driver.capture(node))]
    if not pids:
        raise Unreachable(f"{node.name} has no process.", "Start it first.")
    return pids


def outermost(paths: Iterable[str]) -> list[str]:
    """Leaves out each path that lies within another one."""
    unique = list(dict.fromkeys(paths))
    return [path for path in unique if not any(PurePath(other) in PurePath(path).parents for other in unique)]


def _to_host_paths(node: Node, paths: Sequence[str], volumes: Mapping[str, str]) -> list[str]:
    """Maps container paths to host paths by their volumes. Without paths, returns the only volume."""
    if not paths and len(volumes) == 1:
        return list(volumes.values())
    by_path = {source: source for source in volumes.values()} | dict(volumes)
    found = []
    for path in map(PurePath, paths):
        if not (around := [place for place in by_path if path.is_relative_to(place)]):
            raise Refused(
                f"{path} of {node.name} is not on a volume.", "Give the container a volume for its data."
            )
        place = max(around, key=len)
        found.append(by_path[place] + mounts.resolve_in_root(by_path[place], str(path.relative_to(place))))
    return found


def _infer_from_processes(facts: Kind, pids: Sequence[int], root: str) -> list[str]:
    """Infers the data directories, as the node sees them, from its settings and its open files."""
    named = (pid for pid in pids if psutil.Process(pid).name() in facts.programs)
    writing = (pid for pid in pids if any(_files_open_for_writing(pid)))  # the first process may be a wrapper
    server = next(chain(named, writing), pids[0])
    cwd, files = (
        processes.link(f"/proc/{server}/cwd"),
        [file for pid in pids for file in _files_open_for_writing(pid)],
    )
    patterns = (*facts.data_files, *filter(None, [facts.data_lock]))
    folders = {os.path.dirname(file) for file in files if not file.endswith(NO_DATA)}
    found = [os.path.join(cwd, path) for path in _named_by_settings(facts, server, root, cwd)]
    if facts.works_in_data == "always" or (
        facts.works_in_data == "idle" and all(PurePath(folder).is_relative_to(cwd) for folder in folders)
    ):
        found.append(cwd)
    found += [os.path.dirname(f) for f in files if any(fnmatch(os.path.basename(f), p) for p in patterns)]
    if folders and not found:
        found.append(os.path.commonpath(folders))
    found = [_data_folder(facts, path, root) for path in found]
    links = (link for path in found for name in facts.data_links for link in Path(root + path).glob(name))
    return [*found, *(str(link).removeprefix(root) for link in links)]


def _named_by_settings(facts: Kind, pid: int, root: str, cwd: str) -> list[str]:
    """Returns the data directories that the server's options, variables or files name."""
    settings = start_settings.process_settings(pid, root, cwd) if facts.data_settings else []
    values = (parser.last_value(name, settings) for name in facts.data_settings)
    return [value for value in values if value and value != parser.UNREAD and not value.startswith("$")]


def _data_folder(facts: Kind, path: str, root: str) -> str:
    """Returns the store's usual data folder below or above `path`, or else `path`."""
    if not facts.data_folder:
        return path
    if os.path.isdir(f"{root}{path}/{facts.data_folder}"):
        return f"{path}/{facts.data_folder}"
    return next((str(above) for above in PurePath(path).parents if above.name == facts.data_folder), path)


def _files_open_for_writing(pid: int) -> Iterator[str]:
    """Yields the files that a process has open for writing, without its standard output and errors."""
    process = Path(f"/proc/{pid}")
    with suppress(FileNotFoundError):  # a child may have ended
        for descriptor in set(os.listdir(process / "fd")) - {"1", "2"}:
            with suppress(OSError):
                status = os.stat(process / "fd" / descriptor)
                if (
                    stat.S_ISREG(status.st_mode)
                    and status.st_nlink
                    and is_open_for_writing(process, descriptor)
                ):
                    yield os.readlink(process / "fd" / descriptor)
