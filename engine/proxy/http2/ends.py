"""The first stages of the two directions of an HTTP/2 connection, which split the data into frames."""

from typing import ClassVar, Protocol

from engine.proxy.http2.frames import Cutter, Frame
from engine.proxy.links import chain
from engine.proxy.links.flow import Flow
from engine.proxy.toxics import Stage, Toxic
from engine.proxy.toxics.bases import request_toxics

PREFACE = 24  # bytes


class Follower(Protocol):
    """What an end needs of its `Session`."""

    lost: bool

    def from_client(self, frame: Frame) -> bytes: ...
    def from_node(self, frame: Frame) -> bytes: ...
    def between(self) -> bool: ...
    def release(self, by: None) -> None: ...
    def stop(self) -> None: ...


class _End(Stage):
    fixed: ClassVar[bool] = True
    flow: Flow

    def __init__(self, session: Follower, flow: Flow, first: int) -> None:
        super().__init__(flow, Toxic("", "", flow.side.stream, 1.0, {}, type(self)))
        self._session = session
        self._cutter = Cutter(first)
        chain.insert(flow, self)

    def rest(self) -> bytes:
        """Returns and forgets the bytes of an incomplete frame."""
        rest, self._cutter.rest = self._cutter.rest, b""
        return rest

    def incomplete(self) -> bytes:
        return self._cutter.rest

    def end(self) -> None:
        if rest := self.rest():
            self.next.take(rest)
        self.next.end()

    def stop(self) -> None:
        """Stops the session, and breaks the reference cycle with it."""
        self._session.stop()
        del self._session


class Up(_End):
    def __init__(self, session: Follower, flow: Flow) -> None:
        super().__init__(session, flow, PREFACE)

    def rules(self) -> list[request_toxics.RequestStage]:
        return [stage for stage in self.flow.chain if isinstance(stage, request_toxics.RequestStage)]

    def take(self, data: bytes) -> None:
        session = self._session
        if session.lost:
            return self.next.take(data)
        passed = b""
        for frame in self._cutter.cut(data):
            passed += frame.raw if session.lost else session.from_client(frame)
            if self.flow.connection.closed:
                return None
        if session.lost:
            passed += self.rest()
        if passed:
            self.next.take(passed)
        return None

    def end(self) -> None:
        self._session.release(None)
        super().end()


class Down(_End):
    def __init__(self, session: Follower, flow: Flow) -> None:
        super().__init__(session, flow, 0)
        self._unsent = b""  # the proxy's own frames for the client
        self._began = False  # the node's first frame, which must come first, has passed

    def take(self, data: bytes) -> None:
        session = self._session
        if session.lost:
            return self.next.take(self.rest() + data)
        passed = []
        for frame in self._cutter.cut(data):
            passed.append(session.from_node(frame))
            if self.flow.connection.closed:
                return None
            self._began = True
            if self._unsent and session.between():
                passed.append(self._unsent)
                self._unsent = b""
        if passed:
            self.next.take(b"".join(passed))
        return None

    def insert(self, data: bytes) -> None:
        """Sends frames to the client between those of the node."""
        if self.flow.connection.closed:
            return
        if self._began and self._session.between():
            self.next.take(data)
        else:
            self._unsent += data
