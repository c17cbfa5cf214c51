from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.faults import FaultTrait, Wording
from engine.faults.links.link_faults import ShapingFault
from engine.formats import units
from engine.formats.text import join
from engine.parameters import param
from engine.target.capabilities import Either, Needs, Network, Queueing, Redirect, Shaping
from engine.target.disturbances import LinkDisturbance, PacketDisturbance


@dataclass(frozen=True)
class Latency(ShapingFault):
    """Add network latency between a node and its clients or peers."""

    wording = Wording(of_nodes="slowed down", of_calls="delayed", verb="Delay")
    traits = FaultTrait.SLOWS | FaultTrait.ONLY_DELAYS

    delay: float = param(0.1, unit="duration", help="Delay to add, per direction.", most=60.0)
    jitter: float = param(0.0, unit="duration", help="Jitter (±).", most=60.0)

    distribution: str = param(
        "uniform",
        help="Distribution of the jitter: uniform, normal or pareto (long tail).",
        choices=("uniform", "normal", "pareto"),
    )
    direction: str = param(
        "both",
        help="Which direction to delay. If both are delayed, a round trip gets the delay twice.",
        choices=("both", "to-node", "from-node"),
    )

    asks: ClassVar[str] = "slow"
    needs: ClassVar[Needs] = Either((Network, Shaping, Redirect, Queueing))

    def line(self, nodes: Sequence[str]) -> str:
        shape = "" if self.distribution == "uniform" else f" ({self.distribution})"
        jitter = f" ± {units.show(self.jitter, 'duration')}{shape}" if self.jitter else ""
        twice = " each way" if self.direction == "both" else ""
        return f"delay {self._describe_traffic(nodes)} by {units.show(self.delay, 'duration')}{jitter}{twice}"

    def _describe_traffic(self, nodes: Sequence[str]) -> str:
        names = join(nodes)
        if self.to:
            return f"calls {self.whom(nodes)}"
        if self.direction == "both":
            return names if self.between == "clients" else f"the traffic {self.whose(names)}"
        if self.between == "clients":
            return f"requests to {names}" if self.direction == "to-node" else f"responses of {names}"
        kind = "peer traffic" if self.between == "peers" else "all traffic"
        return f"{kind} {self.direction.removesuffix('-node')} {names}"

    def how(self) -> LinkDisturbance:
        how = self._add_direction({"delay": self.delay, "jitter": self.jitter}, self.direction)
        return how if self.distribution == "uniform" else {**how, "distribution": self.distribution}

    def packets(self) -> PacketDisturbance:
        how: PacketDisturbance = {
            "latency": self.delay,
            "jitter": self.jitter,
            "distribution": self.distribution,
        }
        return how if self.direction == "both" else {**how, "direction": self.direction}
