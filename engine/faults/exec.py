from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.drivers import Driver
from engine.faults import Fault, FaultTrait, Part
from engine.formats.json_object import Json
from engine.formats.text import join
from engine.parameters import param
from engine.secrets import seal_arguments, show_command
from engine.target import Node
from engine.target.capabilities import Captured, ReadBack
from engine.target.capabilities import Exec as CanExec


@dataclass(frozen=True, kw_only=True)
class Exec(Fault):
    """Run a command inside a Kubernetes pod, and a rollback command when the fault ends."""

    title = "Custom command"
    traits = FaultTrait.MAY_END_NODE

    command: list[str] = param(
        privilege="program",
        help="Command that injects the fault. Example: tc qdisc add dev eth0 root netem loss 10%",
    )
    undo: list[str] = param(
        [], privilege="program", help="Command that rolls it back. Must be safe to run twice."
    )
    needs_no_undo: bool = param(False, help="The command leaves nothing behind, so it needs no rollback.")
    within: float = param(10.0, unit="duration", help="Timeout of each command.", least=0.1, most=60)

    breaks: ClassVar[Part] = "Custom"
    needs: ClassVar[type] = CanExec
    example: ClassVar[Json] = {"command": "touch /tmp/broken", "undo": "rm -f /tmp/broken"}

    def __post_init__(self) -> None:
        if not self.command:
            raise ValueError("Enter a command.")
        if not self.undo and not self.needs_no_undo:
            raise ValueError(
                "Enter an undo command, or set `needs_no_undo` if the command leaves nothing behind."
            )
        if self.undo and self.needs_no_undo:
            raise ValueError("Set either `undo` or `needs_no_undo`, not both.")
        object.__setattr__(self, "command", seal_arguments(self.command))
        object.__setattr__(self, "undo", seal_arguments(self.undo))

    def line(self, nodes: Sequence[str]) -> str:
        back = f"and back `{show_command(self.undo)}`" if self.undo else "which needs no undo"
        return f"run `{show_command(self.command)}` in {join(nodes)}, {back}"

    def capture(self, driver: CanExec, node: Node) -> Captured:
        return driver.capture_exec(node)

    def inject(self, driver: CanExec, node: Node, captured: Captured, mark: str, until: float) -> None:
        driver.execute(captured, mark, self.command, self.undo, self.within)

    def measures_effect(self, driver: Driver, node: Node) -> bool:
        """Returns False: a command may succeed and do nothing, so only probes can show its effect."""
        return False

    def heal(self, driver: CanExec, node: Node, captured: Captured, mark: str) -> None:
        driver.unexecute(captured, mark, self.undo, self.within)

    def read_back(self, driver: CanExec, node: Node, captured: Captured, mark: str) -> ReadBack:
        return driver.unexecuted(captured, mark)
