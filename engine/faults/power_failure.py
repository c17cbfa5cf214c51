import signal
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any, ClassVar

from engine.errors import EngineError
from engine.faults import DataWarning, FaultTrait, Wording
from engine.faults.kill import Kill
from engine.faults.own_disks import lock_disks, strangers
from engine.faults.own_disks.disk_fault import DiskFault
from engine.faults.shared import ending
from engine.formats.text import join
from engine.host import actor, processes
from engine.host.process_tracking import watchdog
from engine.host.storage.disks import DataDisk
from engine.target import Node
from engine.target.capabilities import Captured, Effect, ReadBack

_KILL = Kill(keep_down=True)


@dataclass(frozen=True, kw_only=True)
class PowerFailure(DiskFault):
    """Kill the node, and discard all that it has not synced to disk.

    A killed process keeps its page cache, so only this fault shows a missing fsync. The node runs on a copy of its
    data for the whole run, so it also restarts before the baseline and after the recovery. Needs root and loop
    devices on the node's host. A failover manager there loses power with its node. A node that can't start
    afterwards gets its files from before the run.
    """

    wording = Wording(of_nodes="hit by a power failure", is_sudden=True)
    traits = FaultTrait.RESTARTS | FaultTrait.LEAVES_DOWN | FaultTrait.NO_ANSWER | FaultTrait.DROPS_UNSYNCED
    data_warning = DataWarning(
        "cuts the power of",
        "Its nodes restart twice more, and writes that are not on disk are lost.",
        "cuts the power",
    )
    ending_verb = "kills"

    asks: ClassVar[str] = "node-killed"
    measures: ClassVar[str] = "whether the process has ended, and had written to its directory"

    def line(self, nodes: Sequence[str]) -> str:
        return f"cut the power of {join(nodes)}"

    def note(self, name: str, directories: str) -> str:
        return f"A power failure of {name} discards the unsynced data in {directories}."

    def capture(self, driver: Any, node: Node) -> Captured:
        captured = super().capture(driver, node)
        watchdog.refuse_users(node.name, [process["pid"] for process in captured["processes"]])
        return captured

    def begin_together(self, captures: Sequence[Captured]) -> None:
        """Freezes all nodes first. A node that sees its peer end may sync its files, as Galera does."""
        for captured in captures:
            for process in captured["processes"]:
                processes.send(process, signal.SIGSTOP)

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        """Freezes the node, stops its file systems, and kills it, so that no successor can sync its files."""
        with lock_disks(node.key):
            family = processes.current_family(captured["processes"])
            strangers.refuse_newcomers(node, self.disks(captured), [process["pid"] for process in family])
            self.begin_together([{"processes": family}])  # with the children that have started meanwhile
            for disk in self.disks(captured):
                disk.power_off()
            self._kill(driver, captured)
            if driver.running(node, captured).untouched:
                raise EngineError(f"{node.name} did not end.")
        if captured.get("supervised"):
            actor.start(mark)

    def _kill(self, driver: Any, captured: Captured) -> None:
        family = processes.current_family(captured["processes"])
        driver.signal(captured, "KILL")
        for process in family:
            processes.send(process, signal.SIGKILL)

    def act(self, driver: Any, node: Node, captured: Captured, alive: Callable[[], bool]) -> None:
        _KILL.act(driver, node, captured, alive)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        down = ending.measure_downtime(driver, node, captured, "killed")
        if not down.holds:
            return down
        disks = self.disks(captured)
        if any(disk.is_on for disk in disks):
            return Effect(False, f"did not stop the disk of {self.places(captured)}")
        if why := self.why_untested(node, captured):
            return replace(down, text=why, enough=False)
        return replace(down, text=f"{down.text} and discarded its unsynced data")

    def is_tested(self, lasted: float, planned: float) -> bool:
        return lasted > 0

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        """Mounts the disks again and starts the node. If it does not start, tries its files from before the run."""
        with lock_disks(node.key):
            disks = [disk for disk in self.disks(captured) if disk.left() and not disk.is_moved_back]
            survivors = processes.current_family(
                captured["processes"]
            )  # the run may have died before it killed them
            if survivors and any(disk.has_data and not disk.is_on for disk in disks):
                self._kill(driver, captured)
            for process in survivors:
                processes.send(process, signal.SIGCONT)
            self._power_on(driver, node, captured, mark, disks)
            actor.end(mark)
            driver.let_restart(captured)
            is_up = any(self.comes_up(driver, node, captured) for _ in range(2))
            has_tried = any(disk.failed(mark).exists() for disk in disks)
            if disks and not (is_up or has_tried or "left_down" in captured):
                self._return_to_older_files(driver, node, captured, mark, disks)
            if any(disk.saved(mark).exists() for disk in self.disks(captured)):
                captured["restored"] = True

    def _power_on(
        self, driver: Any, node: Node, captured: Captured, mark: str, disks: Sequence[DataDisk]
    ) -> None:
        off = [disk for disk in disks if not disk.is_on and (disk.has_data or disk.failed(mark).exists())]
        for disk in off:
            if disk.has_data:
                disk.power_on()
            else:
                disk.protect_original()
                disk.move_in()
        if off and not driver.running(node, captured).untouched:
            actor.end(mark)
            self.end_node(driver, node, captured)  # a supervisor has started it without its disk

    def _return_to_older_files(
        self, driver: Any, node: Node, captured: Captured, mark: str, disks: Sequence[DataDisk]
    ) -> None:
        """Starts the node on its files from before the run. If that fails too, it gets the newer ones back."""
        self.end_node(driver, node, captured)
        for disk in disks:
            disk.give_up(mark)
        self._power_on(driver, node, captured, mark, disks)
        if not self.comes_up(driver, node, captured):
            self.end_node(driver, node, captured)
            for disk in disks:
                disk.take_back(mark)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        disks = self.disks(captured)
        if off := [str(disk.directory) for disk in disks if disk.has_data and not disk.is_on]:
            return ReadBack(False, f"the disk of {join(off)} is not mounted")
        answer = _KILL.read_back(driver, node, captured, mark)
        if saved := [str(disk.saved(mark)) for disk in disks if disk.saved(mark).exists()]:
            text = (
                f"{answer.text}, with its files from before the run; those that failed are in {join(saved)}"
            )
            return replace(answer, text=text)
        return answer
