"""Places in the namespaces of a lab: commands enter these first, and keep their pid."""

import os
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass

from engine.formats.json_object import Json
from engine.lab.records import Record


@dataclass(frozen=True)
class Space:
    """The place of one node: `network` is a path to its network namespace, held open by the lab's keeper.

    `user` is a path to the lab's user namespace, "" where the lab was brought up with root.
    """

    host: str
    network: str
    user: str = ""
    owner: tuple[int, int] = (0, 0)

    def command(self, argv: Sequence[str]) -> tuple[str, ...]:
        """Returns the command that runs `argv` in this node's network. Without root, it runs as the lab's owner, not as
        root of its user namespace.
        """
        if not self.user:
            return ("nsenter", f"--net={self.network}", "--", *argv)
        uid, gid = self.owner
        back = ("unshare", "--user", f"--map-user={uid}", f"--map-group={gid}", "--")
        return (*self.entered(), *back, *argv)

    def entered(self) -> tuple[str, ...]:
        """Returns the nsenter words to put before a command that is to run as root in the lab."""
        user = (
            [f"--user={self.user}", "--preserve-credentials"] if self.user and _is_outside(self.user) else []
        )
        return ("nsenter", *user, f"--net={self.network}", "--")


def space(record: Record, name: str) -> Space:
    seat = record.seats[name]
    return Space(
        seat["address"],
        f"/proc/{record.keeper['pid']}/fd/{seat['space']}",
        _user_namespace_path(record),
        record.owner,
    )


def _user_namespace_path(record: Record) -> str:
    return "" if record.root else f"/proc/{record.keeper['pid']}/ns/user"


def _is_outside(user: str) -> bool:
    """Whether this process is outside the user namespace `user`."""
    with suppress(OSError):
        return os.readlink(user) != os.readlink("/proc/self/ns/user")
    return True


def driver(record: Record, node_driver: dict[str, Json]) -> dict[str, Json]:
    """Converts a node's process driver, such as {process: {pid_file: …}}, into the lab driver."""
    return {"lab": {"lab": record.name, **node_driver.get("process", {})}}
