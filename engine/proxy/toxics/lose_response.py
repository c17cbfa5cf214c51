import socket
from typing import ClassVar

from engine.proxy.http2.streams import Block
from engine.proxy.links import chain
from engine.proxy.links.flow import Flow
from engine.proxy.links.interfaces import Http2Session
from engine.proxy.loop import Timer
from engine.proxy.metering.calls import Calls
from engine.proxy.toxics import Attributes, Stage, Toxic
from engine.proxy.toxics.bases.request_toxics import SELECTION, RequestStage

QUIET = 0.05  # seconds without data of the client before a reset: its request is complete by then
LINGER = 5.0  # seconds for which the node of a TLS connection does not notice the reset


class LoseResponse(RequestStage):
    """Delivers a `share` of requests and drops their answers. The client hears nothing, or with `reset` a reset.

    In HTTP/2 the other requests on the connection are not affected. Any other connection stays silent, and is reset
    when the toxic is removed: its client would take the next answer for the lost one.
    """

    attributes: ClassVar[Attributes] = {"reset": False, **SELECTION}
    flow: Flow

    @classmethod
    def reads_requests(cls, attributes: Attributes) -> bool:
        return bool(attributes["method"] or attributes["path"])

    def start(self, before: Stage | None) -> None:
        super().start(before)
        down = self.flow.connection.flows()[1]
        assert isinstance(down, Flow)
        gates = (stage for stage in down.chain if isinstance(stage, _Gate))
        known = next((gate for gate in gates if gate.toxic.name == self.toxic.name), None)
        self._gate = known or _Gate(down, self.toxic)
        self._gate.toxic = self.toxic
        if known is None:
            chain.insert(down, self._gate)

    def take(self, data: bytes) -> None:
        if self.flow.connection.http2 is None:
            gate = self._gate
            for head in gate.calls.sent(data, self.flow.loop.now):
                if gate.loses or self.hits(head):
                    gate.expected += 1
            gate.postpone_reset()
        self.next.take(data)

    def count(self) -> None:
        """Counts nothing here: a request counts when its answer arrives, which shows that it was delivered."""

    def hit_stream(self, session: Http2Session, block: Block) -> None:
        hits, resets = self.toxic.hits, self.toxic.attributes["reset"]

        def on_answer() -> None:
            hits.count += 1
            if resets:
                session.reset_lost(block.stream)

        session.lose(block, self.toxic.name, on_answer)

    def end(self) -> None:
        self.next.end()
        self._gate.client_ended()

    def release(self) -> None:
        if not any(toxic.name == self.toxic.name for toxic in self.flow.side.toxics):  # else it was updated
            self.flow.loop.soon(self._gate.open)


class _Gate(Stage):
    """On the way back: drops what the node sends after a request was hit."""

    fixed: ClassVar[bool] = True
    flow: Flow

    def __init__(self, flow: Flow, toxic: Toxic) -> None:
        super().__init__(flow, toxic)
        self.calls = Calls()
        self.expected = 0  # answers that are to be dropped
        self.loses = False  # an answer was dropped
        self._ends = 0  # of the two sides
        self._timer: Timer | None = None

    def take(self, data: bytes) -> None:
        is_answer = self.flow.connection.http2 is None and self.calls.received(data)
        if not self.loses and not (is_answer and self.expected):
            return self.next.take(data)
        if is_answer:
            self.toxic.hits.count += self.expected
            self.expected = 0
        if not self.loses and self.toxic.attributes["reset"]:
            self._timer = self.flow.loop.after(QUIET, self._reset)
        self.loses = True
        return None

    def end(self) -> None:
        self._ends += 1
        if not self.loses or self._ends == 2:
            self.next.end()

    def client_ended(self) -> None:
        self._ends += 1
        if self.loses and self._ends == 2:
            self.next.end()

    def postpone_reset(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = self.flow.loop.after(QUIET, self._reset)

    def _reset(self) -> None:
        up = self.flow.connection.flows()[0]
        if isinstance(up, Flow) and (up.pending or up.backlog):
            return self.postpone_reset()
        if self.calls.tls:  # what looked like the answer may have been a session ticket
            self._keep_open(self.flow.source)
        return self.flow.connection.abort()

    def _keep_open(self, node: socket.socket) -> None:
        try:
            self.flow.loop.after(LINGER, node.dup().close)
        except OSError:
            return  # no file is left

    def open(self) -> None:
        """Removes the gate once its toxic is gone, or resets the connection if an answer was dropped."""
        connection = self.flow.connection
        if connection.closed:
            return
        if connection.http2 is not None:
            connection.http2.stop_losing(self.toxic.name)
        if self.loses:
            connection.abort()
        else:
            chain.remove(self.flow, self)

    def stop(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
            self._timer = None
