from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.faults import FaultTrait, Wording
from engine.faults.links.request_faults import RequestFault
from engine.formats import units
from engine.parameters import param
from engine.target.disturbances import LinkDisturbance


@dataclass(frozen=True)
class HttpDelay(RequestFault):
    """Delay HTTP requests and gRPC calls to the node.

    In HTTP/2 it delays single streams. HTTPS needs `trust`.
    """

    title = "HTTP delay"
    wording = Wording(of_nodes="slowed down", of_calls="delayed", verb="Delay")
    traits = FaultTrait.SLOWS | FaultTrait.ONLY_DELAYS

    delay: float = param(0.1, unit="duration", help="Delay of each request.", most=600.0)
    method: str = param("", help="HTTP method of affected requests, for example POST.")

    asks: ClassVar[str] = "slow"

    def line(self, nodes: Sequence[str]) -> str:
        which = self.describe_requests(nodes, f"{self.method} requests".strip())
        return f"delay {which} by {units.show(self.delay, 'duration')}"

    def how(self) -> LinkDisturbance:
        return {"http_delay": {"delay": self.delay * 1e3, "method": self.method, **self.request_filter()}}
