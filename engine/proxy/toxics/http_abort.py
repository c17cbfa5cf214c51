from http import HTTPStatus
from typing import ClassVar

from engine.proxy.http2.streams import Block
from engine.proxy.interfaces import Http2Session
from engine.proxy.toxics import Attributes
from engine.proxy.toxics._requests import SELECTION, _Requests


class HttpAbort(_Requests):
    """Answers a `share` of requests with `status`, or resets them, so that they never reach the node.

    In HTTP/2 the other requests on the connection are not affected. In HTTP/1.1 the connection ends, and requests
    that the client has sent ahead are lost.
    """

    attributes: ClassVar[Attributes] = {
        "status": int(HTTPStatus.SERVICE_UNAVAILABLE),
        "reset": False,
        **SELECTION,
    }
    extra_attributes: ClassVar[Attributes] = {"retry_after": 0}  # seconds
    _over = False

    @classmethod
    def why_invalid(cls, attributes: Attributes) -> str:
        if not 200 <= attributes["status"] <= 599:
            return "status must be from 200 to 599"
        return super().why_invalid(attributes)

    def hit(self, head: bytes) -> None:
        if self._over:
            return
        self._over = True
        if self.toxic.attributes["reset"]:
            self.flow.connection.abort()
        else:
            self.flow.connection.answer_instead(self._answer(head))

    def hit_stream(self, session: Http2Session, block: Block) -> None:
        if self.toxic.attributes["reset"]:
            session.reset(block)
        else:
            status = str(self.toxic.attributes["status"]).encode()
            session.answer(block, [(b":status", status), (b"content-length", b"0"), *self._more_fields()])

    def pass_on(self, piece: bytes) -> None:
        if not self._over:
            super().pass_on(piece)

    def _answer(self, head: bytes) -> bytes:
        status = self.toxic.attributes["status"]
        try:
            phrase = HTTPStatus(status).phrase
        except ValueError:
            phrase = "Unknown"
        # Without a body, some clients free a response that the application has leaked.
        body = f"{phrase}\n" if status >= HTTPStatus.BAD_REQUEST and not head.startswith(b"HEAD ") else ""
        more = b"".join(b"%s: %s\r\n" % (name.title(), value) for name, value in self._more_fields()).decode()
        return f"HTTP/1.1 {status} {phrase}\r\n{more}Content-Length: {len(body)}\r\nConnection: close\r\n\r\n{body}".encode()

    def _more_fields(self) -> list[tuple[bytes, bytes]]:
        seconds = self.toxic.attributes.get("retry_after", 0)
        return [(b"retry-after", b"%d" % seconds)] if seconds > 0 else []
