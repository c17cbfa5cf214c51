"""The base of toxics that hit single HTTP requests."""

import random
from typing import ClassVar

from engine.proxy.http1 import Head, Requests
from engine.proxy.http2.streams import Block
from engine.proxy.links.interfaces import AnyFlow, Http2Session
from engine.proxy.toxics import Attributes, Stage, Toxic
from engine.proxy.toxics._queue import QueueStage

# `path` is the beginning of a path; "" selects every method or path.
SELECTION: Attributes = {"share": 1.0, "method": "", "path": ""}


class RequestStage(QueueStage):
    """In HTTP/1.1 it parses the data itself. In HTTP/2 the session asks it about each request, and data passes."""

    protocols: ClassVar[tuple[str, ...]] = ("tcp",)
    streams: ClassVar[tuple[str, ...]] = ("upstream",)
    unit: ClassVar[str] = "request"

    def __init__(self, flow: AnyFlow, toxic: Toxic) -> None:
        super().__init__(flow, toxic)
        self._requests = Requests()

    @classmethod
    def reads_requests(cls, attributes: Attributes) -> bool:
        return True

    def start(self, before: Stage | None) -> None:
        """Resets an HTTP/2 connection whose start the proxy missed, so that the client reconnects and can be hit."""
        if self.flow.connection.unparsed:
            self.flow.loop.soon(self.flow.connection.abort)

    def take(self, data: bytes) -> None:
        if self.flow.connection.http2 is not None:
            return self.next.take(data)
        for head, piece in self._requests.cut(data):
            if head is not None and self.hits(head):
                self.count()
                self.hit(piece)
            else:
                self.pass_on(piece)
        return None

    def sees(self, session: Http2Session, block: Block) -> None:
        """Receives the first headers of each HTTP/2 request, before `hits` is asked."""

    def hits(self, head: Head) -> bool:
        attributes = self.toxic.attributes
        if attributes["method"] and head.method != attributes["method"].upper():
            return False
        return head.path.startswith(attributes["path"]) and random.random() < attributes["share"]

    def count(self) -> None:
        self.toxic.hits.count += 1

    def hit(self, head: bytes) -> None:
        """Applies the toxic to the HTTP/1.1 request with this head."""
        raise NotImplementedError

    def hit_stream(self, session: Http2Session, block: Block) -> None:
        """Applies the toxic to the HTTP/2 request with these first headers."""
        raise NotImplementedError

    def pass_on(self, piece: bytes) -> None:
        self.put(0, piece) if self.waiting else self.next.take(piece)

    def end(self) -> None:
        if rest := self._requests.end():
            self.pass_on(rest)
        self.put(0, None) if self.waiting else self.next.end()

    def release(self) -> None:
        if self.flow.connection.http2 is not None:
            self.flow.connection.http2.release(self)
        super().release()
        if rest := self._requests.end():
            self.next.take(rest)
