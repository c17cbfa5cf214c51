import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.faults import Wording
from engine.faults.links.request_faults import RequestFault
from engine.parameters import param
from engine.target.disturbances import LinkDisturbance


@dataclass(frozen=True)
class HttpAbort(RequestFault):
    """Return errors for HTTP requests before they reach the node, or reset them.

    In HTTP/2 it affects single streams. HTTPS needs `trust`. Clients of S3, Stripe and OpenAI get that API's error body.
    S3 throttles with 503 SlowDown, so its clients get that in place of 429.
    """

    title = "HTTP errors"
    wording = Wording(of_nodes="failing", of_calls="failing")

    status: int = param(503, help="HTTP status code.", least=200, most=599)
    reset: bool = param(False, help="Reset the connection instead of responding.")
    method: str = param("", help="HTTP method of affected requests, for example POST.")
    retry_after: float = param(
        0.0, unit="duration", help="Send Retry-After, rounded up to whole seconds.", most=86400.0
    )

    asks: ClassVar[str] = "errors"

    def question(self, duration: float) -> str:
        """Returns no question for a status below 429, which a caller may take for a normal answer."""
        return self.asks if self.status >= 429 else ""

    def line(self, nodes: Sequence[str]) -> str:
        which = self.describe_requests(nodes, f"{self.method} requests".strip())
        status = "429 (503 for S3)" if self.status == 429 else self.status
        return f"reset {which}" if self.reset else f"answer {which} with {status}"

    def how(self) -> LinkDisturbance:
        answer = {"status": self.status, "reset": self.reset, "method": self.method}
        if self.retry_after:  # the proxy of another host may be too old to know it
            answer["retry_after"] = math.ceil(self.retry_after)
        return {"http_abort": {**answer, **self.request_filter()}}
