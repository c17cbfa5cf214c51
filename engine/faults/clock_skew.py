from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from engine.errors import EngineError, Refused
from engine.faults import FaultTrait
from engine.faults.shared.clock import ClockFault
from engine.faults.shared.container import is_container
from engine.faults.shared.restart_command import refuse_without_command
from engine.formats import units
from engine.formats.text import join
from engine.host.clocks import faketime, time_spaces
from engine.host.restarting import wrapping
from engine.parameters import param
from engine.target import Node
from engine.target.capabilities import Captured


@dataclass(frozen=True)
class ClockSkew(ClockFault):
    """Restart the process with a wrong clock. Containers and Go programs keep running.

    A process started with FAKETIME_TIMESTAMP_FILE is not restarted. Its clock changes when libfaketime reads that
    file again, by default within 10 s.
    Go programs need root and x86-64. In a container, programs that start later are not affected.
    """

    traits = FaultTrait.MAY_END_NODE

    clock: str = param(
        "wall",
        choices=("wall", "monotonic"),
        help="Wall clock, or monotonic clock (needs root and Linux 5.6).",
    )
    rate: float = param(
        1.0,
        help="Speed of the wall clock: 1.5 is 50% faster. Also affects timers.",
        least=0.01,
        most=100.0,
    )

    def __post_init__(self) -> None:
        if self.clock == "monotonic" and self.rate != 1:
            raise ValueError("a monotonic clock keeps its rate; leave out `rate`")
        if self.clock == "monotonic" and not float(self.by).is_integer():
            raise ValueError("a monotonic clock can only be shifted by whole seconds")

    def line(self, nodes: Sequence[str]) -> str:
        clock = "monotonic clock" if self.clock == "monotonic" else "clock"
        rate = f" and make it run {self.rate:g} times as fast" if self.rate != 1 else ""
        return f"set the {clock} of {join(nodes)} {units.show(self.by, 'duration')} {self.direction}{rate}"

    def capture(self, driver: Any, node: Node) -> Captured:
        """Chooses how to shift the node's clock, and records what the rollback needs. May raise Refused."""
        if is_container(driver):
            if self.clock == "monotonic" or self.rate != 1:
                raise Refused(
                    "In a container, only the wall clock can be shifted. "
                    "You can't change its speed, or shift the monotonic clock."
                )
            return self.capture_running(driver, node)
        if self.clock == "wall":
            return self.capture_wall(driver, node, self.rate)
        time_spaces.refuse_impossible_offset(self.offset)
        captured = dict(driver.capture(node))
        family = driver.family(captured)
        wrapping.refuse_elsewhere(family[0]["pid"])
        refuse_without_command(captured)
        space = wrapping.namespace(family[0]["pid"], "time")
        return {**captured, "way": "space", "space": space, "ports": wrapping.ports(node, family)}

    def inject(self, driver: Any, node: Node, captured: Captured, mark: str, until: float) -> None:
        """Shifts the clock by patching the process, by libfaketime, or by a restart in a time namespace."""
        if captured["way"] == "patch":
            self.patch(captured, self.offset, until)
            return
        if captured["way"] != "space":
            self.start_fake_clock(
                driver, node, captured, mark, faketime.format_setting(self.offset, self.rate)
            )
            return
        wrapping.restart(
            driver,
            node,
            captured,
            lambda pid: time_spaces.is_in_fault_namespace(pid, mark),
            environ={},
            before=time_spaces.command_prefix(mark, self.offset),
            grace=self.grace,
            within=self.back_within,
        )
        pids = wrapping.find_affected_pids(lambda pid: time_spaces.is_in_fault_namespace(pid, mark))
        if not any(time_spaces.has_other_namespace(pid, captured["space"]) for pid in pids):
            raise EngineError(
                f"The kernel could not give {node.name} its own clock.", "The kernel may be too old."
            )
