from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any, ClassVar

from engine.faults import Fault, FaultTrait, Part
from engine.formats import units
from engine.formats.text import join
from engine.host import reserves
from engine.host.control_groups import disk_limits
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured, Contained, Effect, Needs, ReadBack


@dataclass(frozen=True)
class SlowDisk(Fault):
    """Limit how fast a container reads and writes disks.

    With control groups v1, writes through the cache of the kernel aren't limited.
    """

    traits = FaultTrait.SLOWS

    rate: float = param(
        2.0**20, unit="size", help="Bytes per second, for reads and writes separately.", least=4096
    )
    operations: int | None = param(
        None, help="Operations per second, for reads and writes separately. Default: unlimited.", least=1
    )

    breaks: ClassVar[Part] = "Disks and files"
    needs: ClassVar[Needs] = Contained
    measures: ClassVar[str] = "bytes read and written under the limit"
    continuous: ClassVar[bool] = True
    ends_by_record: ClassVar[bool] = True

    def line(self, nodes: Sequence[str]) -> str:
        operations = "" if self.operations is None else f" and {self.operations} operations"
        return f"limit the disks of {join(nodes)} to {units.show(self.rate, 'size')}{operations} a second"

    @classmethod
    def why_not_here(cls) -> str:
        return disk_limits.why_not_allowed()

    def capture(self, driver: Any, node: Node) -> Captured:
        captured = driver.capture(node)
        return disk_limits.capture(driver.family(captured)[0]["pid"])

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        disk_limits.limit(captured, int(self.rate), self.operations)

    def effect(self, driver: Any, node: Node, captured: Captured, mark: str) -> Effect:
        if not disk_limits.describe_changes(captured):
            return Effect(False, "limited no disk")
        moved = disk_limits.bytes_transferred(Path(captured["group"]), captured["disks"]) - captured.get(
            "moved", 0
        )
        return Effect(True, f"limited {reserves.about(moved)} of reads and writes", moved > 0)

    def heal(self, driver: Any, node: Node, captured: Captured, mark: str) -> None:
        disk_limits.restore(captured)

    def read_back(self, driver: Any, node: Node, captured: Captured, mark: str) -> ReadBack:
        if left := disk_limits.describe_changes(captured):
            return ReadBack(False, f"the disks of {node.name} are still limited: {left}")
        return ReadBack(True, f"the disks of {node.name} have the limits that they had before")
