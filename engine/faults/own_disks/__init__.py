"""Keeps a node on disks that can lose power or stall, for a whole run.

It is no fault that people choose. It has an undo record like one, so the files return when its run dies.

`engine.run.preparation.disk_moves` starts the move, and `engine.host.storage.disks` makes the images.
An actor watches the images through fanotify, so the power stays on if another process has written there.
On other hosts, the engine there does all of this. The run sends `begin` to all hosts before any `inject`,
so that all nodes freeze first.
"""

import hashlib
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from engine import state
from engine.drivers.local import with_manager
from engine.drivers.process import Process
from engine.drivers.shared import data_directories
from engine.errors import EngineError, Refused
from engine.faults.own_disks import strangers
from engine.faults.shared.files import OnData
from engine.formats.text import join
from engine.host import actor, locks
from engine.host.processes import tree
from engine.host.storage import disks as _disks
from engine.host.storage.directory_users import Use, users
from engine.host.storage.disks import DataDisk
from engine.parameters import param
from engine.runtime.clock import hurry
from engine.target import Node
from engine.target.capabilities import (
    Captured,
    Contained,
    Either,
    Host,
    KeepDown,
    Kill,
    Needs,
    ReadBack,
    Restart,
)

__all__ = ["NAME", "MoveToDisks", "OnDisks", "lock_disks", "strangers", "survey", "thaw"]

NAME = "own-disks"  # in undo records
START_TIMEOUT = 60.0  # seconds after which a node that is still starting is left to itself
LOCK_TIMEOUT = 600.0  # seconds for which another process may be copying
POLL_INTERVAL = 0.05  # seconds
MAX_STARTS = 3  # a program that goes to the background has two processes; more mean a crash loop


@dataclass(frozen=True, kw_only=True)
class OnDisks(OnData):
    """What the move onto the disks and the faults on them share."""

    grace: float = param(
        10.0, unit="duration", help="Grace period before SIGKILL, when the node moves to its copy and back."
    )

    needs: ClassVar[Needs] = Either(((Restart, Kill, KeepDown, Host), (Restart, Kill, KeepDown, Contained)))

    @classmethod
    def why_not_here(cls) -> str:
        return _disks.why_not_here()

    def disks(self, captured: Captured) -> list[DataDisk]:
        return [DataDisk(Path(directory), mark) for directory, mark in captured["disks"]]

    def end_node(self, driver: Any, node: Node, captured: Captured) -> None:
        """Stops the node's current process. A supervisor may start it again at once."""
        if isinstance(driver, with_manager.WithManager):
            self.end_node(driver.manager_driver, driver.manager_node, captured)
            driver.stop_server(self.grace)
            return
        if driver.running(node, captured).gone is False:
            return
        try:
            driver.stop(driver.capture(node), self.grace)
        except EngineError:  # it has ended by itself, or it is starting and can't be found by its port yet
            if isinstance(driver, Process) and (pid := driver.current(node, captured)):
                with suppress(EngineError):
                    driver.signal({**captured, "family": tree(pid)}, "KILL")

    def comes_up(self, driver: Any, node: Node, captured: Captured) -> bool:
        """Starts the node. Returns False if it exits, or keeps exiting, before it has worked for `watch` seconds."""
        with suppress(EngineError):  # what counts is whether it runs
            driver.start(node, captured)
        watch, starts = captured.get("stay_up", self.watch), set[str]()
        end, since = time.monotonic() + START_TIMEOUT, None
        while time.monotonic() < end:
            now: ReadBack = driver.works(node, captured)
            start = life.id if (life := driver.life(node, "")) else ""
            # A process that does not listen yet has no id.
            if now.gone and start and not with_manager.server_in_container(driver, node):
                since = since or time.monotonic()
                if time.monotonic() > since + watch:
                    return True
            elif now.gone or now.returning:
                since = None
            else:
                return False
            if start and start not in starts:
                starts.add(start)
                since = None
            if len(starts) > MAX_STARTS:
                return False
            time.sleep(POLL_INTERVAL)  # no driver announces that a node works
        # A manager keeps running while its server fails at each start.
        if isinstance(driver, with_manager.WithManager):
            return bool(driver.server())
        return with_manager.server_in_container(driver, node) != "missing"


@contextmanager
def lock_disks(*nodes: str) -> Iterator[None]:
    """Lets one process at a time work on the disks of these nodes. It does not wait for a frozen process."""
    name = hashlib.sha256(" ".join(sorted(nodes)).encode()).hexdigest()[:16]
    file = state.root() / "locks" / f"disks-{len(nodes)}-{name}"
    file.parent.mkdir(parents=True, exist_ok=True)
    with file.open("a") as opened:
        locks.wait(opened, LOCK_TIMEOUT)
        yield


def thaw(node: Node, disks: Sequence[DataDisk]) -> None:
    """Unfreezes the disks, first at once and then under the lock, in case a freeze was in progress.

    Each rollback begins with this. Until then, a writer can't be killed, and reading it in /proc may block.
    """
    for waiting in (nullcontext(), lock_disks(node.key)):
        with waiting:
            for disk in disks:
                disk.thaw()


@dataclass(frozen=True, kw_only=True)
class MoveToDisks(OnDisks):
    """Restarts the node on a copy of its files, and at the rollback on its own directory again."""

    directories: list[str] = param(
        [], unit="paths", help="The data directories, as paths of the node's host."
    )
    delay: float = param(
        0.0, unit="duration", help="How long another host waits for its turn, if the run falls silent."
    )

    def line(self, nodes: Sequence[str]) -> str:
        return f"run {join(nodes)} on a copy of {join(self.directories)}"

    def capture_among(self, driver: Any, node: Node, peers: Sequence[Node]) -> Captured:
        captured = with_manager.wrap_with_manager(driver, node).capture(node)
        if why := captured.get("why_not_stay_down"):
            raise Refused(why)
        return {**captured, "peers": [peer.to_dict() for peer in peers]}

    def _disks(self, mark: str) -> list[DataDisk]:
        return [DataDisk(Path(directory), mark) for directory in self.directories]

    @contextmanager
    def _lock_service(self, node: Node, captured: Captured) -> Iterator[None]:
        """Holds locks so that a service's nodes restart one at a time, also in the warden's rollback."""
        addresses = (peer["address"] for peer in captured["peers"])
        with lock_disks("service", node.address, *addresses), lock_disks(node.key):
            yield

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        """Stops the node, copies its data onto disk images, and starts it on them."""
        disks = self._disks(mark)
        with self._lock_service(node, captured):
            _disks.refuse_unfit([disk.directory for disk in disks], self.largest)
            own = data_directories.pids_of(driver, node)
            for disk in disks:
                strangers.refuse_other_users(
                    node, disk.directory, strangers.find_other_users(disk.directory, own)
                )
            for disk in disks:
                disk.prepare(node.key)
            driver.stop(captured, self.grace)
            for disk in disks:
                disk.protect_original()
            self.end_node(driver, node, captured)
            for disk in disks:  # no process can open a protected file for writing, so this list is final
                writers = [user for user in users(disk.directory) if user.use is Use.WRITES]
                strangers.refuse_other_users(node, disk.directory, writers)
                disk.move_in()
            self.end_node(driver, node, captured)  # a supervisor may have started it on the original
            if not self.comes_up(driver, node, captured):
                raise EngineError(f"{node.name} did not start on a copy of its files.", "See its log.")
            pid = data_directories.pids_of(driver, node)[0]
            if not all(disk.is_seen_by(pid) for disk in disks):
                raise EngineError(
                    f"{node.name} does not see the mounts of chaosboard.",
                    "Run chaosboard on the host, without a mount namespace of its own.",
                )
            for disk in disks:
                disk.note_start()
            actor.start(mark)

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        hurry()  # the node waits for this process whenever it opens a file
        strangers.watch_other_writers(driver, node, alive)

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        """Moves the node back to its own directories. Keeps the original files until it has come up."""
        disks = self._disks(mark)
        thaw(node, disks)
        actor.end(mark)
        with self._lock_service(node, captured):
            if pending := [disk for disk in disks if disk.is_pending]:
                self._move_back(driver, node, captured, pending)
            if not any(disk.left() for disk in disks):
                driver.start(node, captured)
            elif self.comes_up(driver, node, captured):
                for disk in disks:
                    disk.remove()

    def _move_back(self, driver: Any, node: Node, captured: Captured, disks: Sequence[DataDisk]) -> None:
        """Stops the node and copies its files from the images back into its directories."""
        self._refuse_needless_restart(driver, node, disks)
        self.end_node(driver, node, captured)
        for disk in disks:
            disk.detach()
        self.end_node(driver, node, captured)  # a supervisor may have started it on the image
        try:
            for disk in disks:
                disk.move_back()
        except (EngineError, OSError):  # as on a full disk: better on the image than down
            for disk in disks:
                if disk.has_data:
                    disk.power_on()
            driver.start(node, captured)
            raise
        self.end_node(driver, node, captured)  # or on the original
        for disk in disks:
            disk.release()

    def _refuse_needless_restart(self, driver: Any, node: Node, disks: Sequence[DataDisk]) -> None:
        """Raises before the node is stopped if another process would keep its files from moving back."""
        try:
            own = data_directories.pids_of(driver, node)
        except EngineError:  # it is down
            return
        for disk in disks:
            if disk.is_on:
                disk.refuse_to_leave(strangers.find_other_users(disk.directory, own))

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        disks = self._disks(mark)
        if left := next(filter(None, (disk.leftover() for disk in disks)), ""):
            return ReadBack(False, left)
        works: ReadBack = driver.works(node, captured)
        if folders := [str(disk.folder) for disk in disks if disk.left()]:
            return ReadBack(False, f"{works.text}; a backup of its files is in {join(folders)}")
        return ReadBack(works.gone, f"{works.text}, in its own directory") if works.gone else works
