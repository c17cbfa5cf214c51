from collections.abc import Sequence
from dataclasses import dataclass
from typing import ClassVar

from engine.faults import Wording
from engine.faults.links.request_faults import RequestFault
from engine.parameters import param
from engine.target.disturbances import LinkDisturbance

CODES = (
    "CANCELLED", "UNKNOWN", "INVALID_ARGUMENT", "DEADLINE_EXCEEDED", "NOT_FOUND", "ALREADY_EXISTS",
    "PERMISSION_DENIED", "RESOURCE_EXHAUSTED", "FAILED_PRECONDITION", "ABORTED", "OUT_OF_RANGE",
    "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS", "UNAUTHENTICATED",
)  # fmt: skip


@dataclass(frozen=True)
class GrpcAbort(RequestFault):
    """Return errors for gRPC calls before they reach the node.

    Other calls on the same connection are not affected. TLS needs `trust`.
    """

    title = "gRPC errors"
    wording = Wording(of_calls="failing")

    code: str = param("UNAVAILABLE", help="gRPC status code.", choices=CODES)
    message: str = param("", help="gRPC status message.")

    asks: ClassVar[str] = "errors"

    def line(self, nodes: Sequence[str]) -> str:
        return f"answer {self.describe_requests(nodes, 'calls')} with {self.code}"

    def how(self) -> LinkDisturbance:
        answer = {"code": CODES.index(self.code) + 1, "message": self.message}
        return {"grpc_abort": {**answer, **self.request_filter()}}
