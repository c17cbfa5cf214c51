"""Which sockets are those of the node."""

import contextlib
import os
import re
from collections.abc import Collection, Iterator
from pathlib import Path

from engine.errors import EngineError
from engine.host import processes
from engine.host.control_groups import hierarchies
from engine.host.process_tracking import newcomers
from engine.host.restarting import kernel_attributes
from engine.proxy import in_container

GROUPS = "/sys/fs/cgroup"  # nftables names control groups from here
_HOST_GROUPS = 0xEFFFFFFB  # the inode of the host's own namespace of control groups
MESH_USERS = frozenset({1337, 2102, 5678, 5995})  # of the proxies of Istio, Linkerd, Kuma and Consul


class Caller:
    """Finds the sockets of a node. `pids` are its processes, the main one first. With `whole`, all in its network
    namespace belongs to it.

    The descendants of `pids` belong to it, too. With `origin`, so does a successor from its first call on.
    """

    def __init__(self, pids: list[int], *, whole: bool, origin: newcomers.Origin | None = None) -> None:
        self._origin, self._began = origin, processes.ticks()
        self.pids = pids
        self.whole = whole
        self._is_mesh_proxy = False

    def owned(self, inodes: Collection[int]) -> set[int]:
        """Returns which of the sockets are the node's. A link's are not, since two links would redirect each other."""
        return set(self.owners(inodes))

    def owners(self, inodes: Collection[int]) -> dict[int, int]:
        """Returns the pid that holds each of the node's sockets, by inode. It is 0 for another process in its network,
        such as a sidecar.
        """
        if self.whole:
            own = {*inodes} - _find_holders(in_container.link_pids(), inodes).keys()
            return dict.fromkeys(own, 0) | _find_holders(self._family(), own)
        return _find_holders(self._family(), inodes)

    def is_other_leg(self, user: int | None) -> bool:
        """Returns whether a socket of this uid is on the far side of a mesh proxy, as seen from the node.

        The proxy repeats each call of the application. A fault on both legs would hit twice, and a link would loop.
        """
        with contextlib.suppress(OSError, EngineError, IndexError):  # the node is restarting
            self._is_mesh_proxy = (
                int(kernel_attributes.status_line(self.pids[0], "Uid").split()[1]) in MESH_USERS
            )
        return (user in MESH_USERS) != self._is_mesh_proxy

    def _family(self) -> Iterator[int]:
        """Yields the node's processes, descendants and successors, lazily, since most calls come from known processes."""
        pids = list(self.pids)
        yield from pids
        seen = set(pids)
        for pid in pids:
            for child in set(processes.children(pid)) - seen:
                seen.add(child)
                pids.append(child)
                yield child
        if self._origin:
            yield from newcomers.started_since(self._origin, self._began)

    def matches(self) -> list[str]:
        """Returns nftables matches for the node's users and control groups, so that the kernel skips others' packets.

        Control groups of v1 can't be matched.
        """
        # A unit or a container gets a new control group at each start, and may call before it is found.
        if self._origin and re.search(r"(?m)^0::.*(\.service$|docker|libpod)", self._origin["groups"]):
            return []
        matches = set()
        for pid in self._family():
            with contextlib.suppress(OSError, EngineError):  # it has ended
                if users := sorted(set(kernel_attributes.status_line(pid, "Uid").split())):
                    matches.add(f"meta skuid {{ {', '.join(users)} }} {_cgroup_match(pid)}".strip())
        return sorted(matches)


def _find_holders(pids: Iterator[int], inodes: Collection[int]) -> dict[int, int]:
    held: dict[int, int] = {}
    wanted = {f"socket:[{inode}]": inode for inode in inodes}
    for pid in pids:
        with contextlib.suppress(OSError):
            for file in reversed(os.listdir(folder := f"/proc/{pid}/fd")):  # the newest are mostly last
                with contextlib.suppress(OSError):
                    if inode := wanted.pop(os.readlink(f"{folder}/{file}"), None):
                        held[inode] = pid
                if not wanted:
                    return held
    return held


def _cgroup_match(pid: int) -> str:
    """The match of the process's control group of v2; "" where it has none that nftables can name."""
    path = hierarchies.parse_group_paths(hierarchies.read(Path(f"/proc/{pid}/cgroup"))).get("", "/")
    if path == "/" or '"' in path or os.stat("/proc/self/ns/cgroup").st_ino != _HOST_GROUPS:
        return ""
    for mount in hierarchies.mounted_hierarchies():
        if mount.version == 2 and mount.root == "/" and f"{mount.at}/".startswith(f"{GROUPS}/"):
            return f'socket cgroupv2 level {path.count("/")} "{os.path.relpath(mount.at + path, GROUPS)}"'
    return ""
