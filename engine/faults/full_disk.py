from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from engine.errors import EngineError, Refused
from engine.faults import Wording
from engine.faults.shared.files import OnData, mention_original
from engine.formats.text import join
from engine.formats.units import show
from engine.host import reserves
from engine.host.storage import backups, directories, memory_disks, mounts
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack

PAGE = 4096


@dataclass(frozen=True, kw_only=True)
class FullDisk(OnData):
    """Restart the node on a nearly full disk (a copy of its data in memory).

    Needs root to mount, and restarts the node at the start and at the end. Writes are copied to the real disk
    at the end. They are lost only if the host itself fails during the fault. If a file has shrunk or the node
    does not start, its files from before the fault are saved beside the directory, as `NAME.original-…`.
    """

    title = "Restart on a full disk"
    wording = Wording(of_nodes="out of disk space")

    spare: float = param(2.0**20, unit="size", help="Free space for the node.", least=PAGE)

    measures: ClassVar[str] = "free space left; the node must use it up"
    continuous: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        return f"leave {show(self.spare, 'size')} on the disk of {join(nodes)}"

    @classmethod
    def why_not_here(cls) -> str:
        if mounts.why_not_mount():
            return "This fault mounts a small disk, which needs root. Run chaosboard as root."
        return ""

    def consider(self, directory: Path, size: int) -> None:
        """Raises Refused if a copy of the directory would not fit into `largest` or half the free memory."""
        needed, free = self._memory_needed(directory), _free_memory()
        if needed > self.largest:
            raise Refused(
                f"The files in {directory} need more space than their reported size.", "Raise `largest`."
            )
        if needed > free / 2:
            raise Refused(f"{directory} would take more than half of the memory that is free on this host.")

    def _memory_needed(self, directory: Path) -> int:
        """Returns the bytes of memory that a copy of the directory needs, plus `spare`."""
        return directories.length_of(directory, PAGE) + int(self.spare)

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str:
        aside = self.aside(captured, mark)
        aside.begin()
        self.stop(driver, node, captured)
        aside.disk.mkdir()
        memory_disks.mount_memory(aside.disk, mark, self._memory_needed(aside.directory) + PAGE)
        backups.fill(aside.directory, aside.disk)
        memory_disks.resize(aside.disk, memory_disks.used_bytes(aside.disk) + int(self.spare))
        memory_disks.bind(aside.disk, aside.directory)
        return self.start(driver, node, captured)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        directory = self.aside(captured, mark).directory
        free = reserves.disk_free(directory)
        return Effect(
            directory in memory_disks.mount_points_of(mark), f"left {reserves.about(free)} free", free <= PAGE
        )

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        aside = self.aside(captured, mark)
        if aside.left() or memory_disks.mount_points_of(mark):
            self.halt(driver, node, captured)
            try:
                if aside.directory in memory_disks.mount_points_of(mark):
                    aside.take_over()
                memory_disks.unmount(mark)
            except EngineError:
                driver.start(node, captured)  # better on the full disk than down
                raise
            aside.restore()
            if aside.damaged.exists() and self._may_be_damaged(driver, node, captured, aside):
                aside.save_original(aside.damaged)  # the files from before the fault
            aside.remove()
        driver.start(node, captured)

    def _may_be_damaged(self, driver: Any, node: Node, captured: Captured, aside: backups.Aside) -> bool:
        """Returns whether the full disk has cut a file short, or the node does not stay up on its new files."""
        return backups.has_shrunk(aside.damaged, aside.directory) or bool(self.start(driver, node, captured))

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        aside = self.aside(captured, mark)
        if places := memory_disks.mount_points_of(mark):
            return ReadBack(False, f"{memory_disks.device_name(mark)} is still mounted on {places[-1]}")
        if aside.left():
            return ReadBack(False, f"the backup of {aside.directory} still exists")
        if not aside.directory.is_dir():
            return ReadBack(False, f"{aside.directory} is not there")
        runs: ReadBack = driver.running(node, captured)
        text = f"{runs.text}, on its own disk" if runs.gone else runs.text
        return ReadBack(runs.gone, text + mention_original(aside))


def _free_memory() -> int:
    import psutil

    return int(psutil.virtual_memory().available)
