"""Tells toxics when the body of a request and its answer begin. The frames pass unchanged."""

from collections.abc import Callable

from engine.proxy.http2 import frames
from engine.proxy.http2.frames import Frame


class Watches:
    """The callbacks for the first data of requests and of their answers, by the client's stream numbers."""

    def __init__(self) -> None:
        self._sent: dict[int, list[Callable[[bytes], None]]] = {}
        self._answered: dict[int, list[Callable[[bool], None]]] = {}

    def add(self, stream: int, sent: Callable[[bytes], None], answered: Callable[[bool], None]) -> None:
        self._sent.setdefault(stream, []).append(sent)
        self._answered.setdefault(stream, []).append(answered)

    def remove(self, stream: int) -> None:
        self._sent.pop(stream, None)
        self._answered.pop(stream, None)

    def from_client(self, frame: Frame) -> None:
        if frame.kind == frames.DATA:
            for sent in self._sent.pop(frame.stream, ()):
                sent(frames.content(frame))
        elif frame.kind == frames.RST_STREAM:
            self.remove(frame.stream)

    def from_node(self, frame: Frame, stream: int) -> None:
        if stream in self._answered and (frame.kind == frames.DATA or frame.ends()):
            for answered in self._answered[stream]:
                answered(frame.kind == frames.DATA)
            self.remove(stream)
