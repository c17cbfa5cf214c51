from typing import ClassVar
from urllib.parse import quote

from engine.proxy.call_tracing import grpc
from engine.proxy.http1 import Head
from engine.proxy.http2.streams import Block
from engine.proxy.links.interfaces import Http2Session
from engine.proxy.toxics import Attributes
from engine.proxy.toxics.bases.request_toxics import SELECTION, RequestStage

UNAVAILABLE = 14
MAX_CODE = 16
UNESCAPED = "".join(map(chr, range(0x20, 0x7F))).replace("%", "")  # in gRPC messages


class GrpcAbort(RequestStage):
    """Answers a `share` of gRPC calls with the status `code`, so that they never reach the node.

    `path` is "/package.Service/Method", or the beginning of it. Other calls on the connection are not affected.
    """

    attributes: ClassVar[Attributes] = {"code": UNAVAILABLE, "message": "", **SELECTION}

    @classmethod
    def why_invalid(cls, attributes: Attributes) -> str:
        if not 1 <= attributes["code"] <= MAX_CODE:
            return f"code must be from 1 to {MAX_CODE}"
        return super().why_invalid(attributes)

    def hits(self, head: Head) -> bool:
        return head.content_type.startswith("application/grpc") and super().hits(head)

    def hit_stream(self, session: Http2Session, block: Block) -> None:
        attributes = self.toxic.attributes
        message = quote(attributes["message"], safe=UNESCAPED)
        session.answer(block, grpc.error_response(attributes["code"], message.encode()))
