import subprocess
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar

import psutil

from engine.errors import EngineError
from engine.faults import DataWarning, FaultTrait, Wording
from engine.faults.own_disks import lock_disks, thaw
from engine.faults.own_disks.disk_fault import DiskFault
from engine.formats.text import join
from engine.host import actor
from engine.host.storage.disks import DataDisk
from engine.target import Node
from engine.target.capabilities import Captured, Delayed, Effect, ReadBack

POLL_INTERVAL = 0.05  # seconds


@dataclass(frozen=True, kw_only=True)
class DiskStall(DiskFault):
    """Block all writes to the node's data directory, as a disk that hangs does.

    The process keeps running, and can still read its files and answer over the network. The node runs on a copy of
    its data for the whole run, so it restarts before the baseline and after the recovery. Needs root and loop
    devices on the node's host.
    """

    wording = Wording(of_nodes="stalled by its disk")
    traits = FaultTrait.STALLS_DISK | FaultTrait.NO_ANSWER
    data_warning = DataWarning(
        "stalls the disk of", "Its nodes run on a copy of their data meanwhile.", "stalls the disk"
    )
    ending_verb = "restarts"

    asks: ClassVar[str] = "hanging"
    setup: ClassVar[float] = actor.START_TIMEOUT
    silences: ClassVar[bool] = True
    measures: ClassVar[str] = "whether a write to the directory blocks, and the node had written there"

    def line(self, nodes: Sequence[str]) -> str:
        return f"stall the disk of {join(nodes)}"

    def note(self, name: str, directories: str) -> str:
        return f"A disk stall of {name} blocks all writes to {directories}."

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> str:
        began = time.monotonic()
        actor.start(mark)
        return Delayed.by(max(time.monotonic() - began - POLL_INTERVAL, 0.0))

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        """Freezes the disks while `alive()` and then thaws them, so the stall ends without the run or warden."""
        disks = self.disks(captured)
        try:
            with lock_disks(node.key):
                for disk in disks if alive() else ():
                    disk.freeze()
            for disk in disks:
                _prove_blocked(disk)
            actor.acting()
            while alive():
                time.sleep(POLL_INTERVAL)
        finally:
            thaw(node, disks)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        if not all(disk.is_frozen for disk in self.disks(captured)):
            return Effect(False, f"did not block writes to {self.places(captured)}")
        why = self.why_untested(node, captured)
        return Effect(True, why or f"blocked writes to {self.places(captured)}", enough=not why)

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        disks = self.disks(captured)
        thaw(node, disks)
        actor.end(mark)
        thaw(node, disks)  # The actor may have been starting.
        # A node that was killed meanwhile, or by its own watchdog, ends only now.
        if any(disk.is_on for disk in disks) and not self.comes_up(driver, node, captured):
            self.comes_up(driver, node, captured)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if any(disk.is_frozen for disk in self.disks(captured)):
            return ReadBack(False, f"the disk of {self.places(captured)} is still frozen")
        if left := actor.describe_processes(mark):
            return ReadBack(False, f"{join(left)} of the fault has not ended")
        works: ReadBack = driver.works(node, captured)
        return replace(works, text=f"{self.places(captured)} takes writes again; {works.text}")


def _prove_blocked(disk: DataDisk) -> None:
    """Waits until a test write blocks, or raises EngineError. The write changes none of the node's files."""
    writer = actor.spawn(["touch", "--no-create", str(disk.disk)])
    while True:
        try:
            writer.wait(POLL_INTERVAL)
        except subprocess.TimeoutExpired:
            if psutil.Process(writer.pid).status() == psutil.STATUS_DISK_SLEEP:
                return
        else:
            raise EngineError(f"The disk of {disk.directory} did not stall: a write went through.")
