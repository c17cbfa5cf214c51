from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.faults import Wording
from engine.faults.links.request_faults import RequestFault
from engine.parameters import param
from engine.target.disturbances import LinkDisturbance


@dataclass(frozen=True)
class LoseResponse(RequestFault):
    """Deliver requests and drop their responses, so that a retry repeats the work.

    Works on any TCP connection, also with TLS. `method` and `path` need HTTP, or HTTPS with `trust`.
    Except in HTTP/2, all later responses on that connection are dropped too.
    """

    title = "Lost responses"
    wording = Wording(of_nodes="losing responses", of_calls="losing responses")

    reset: bool = param(False, help="Reset the connection instead of leaving the caller waiting.")
    method: str = param("", help="HTTP method of affected requests, for example POST.")

    asks: ClassVar[str] = "lost-response"

    def line(self, nodes: Sequence[str]) -> str:
        which = self.describe_requests(nodes, f"{self.method} requests".strip())
        return f"drop the responses to {which}{', with a reset' if self.reset else ''}"

    def why_not_encrypted(self) -> str:
        return super().why_not_encrypted() if self.method or self.path else ""

    def how(self) -> LinkDisturbance:
        return {"lose_response": {"reset": self.reset, "method": self.method, **self.request_filter()}}
