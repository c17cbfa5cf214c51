"""One HTTP/2 connection: decides which frames pass, and with which numbers of streams."""

from collections.abc import Callable
from dataclasses import dataclass, field

import hpack
from hyperframe.exceptions import HyperframeError

from engine.proxy.http1 import Head
from engine.proxy.http2 import frames, headers
from engine.proxy.http2._watches import Watches
from engine.proxy.http2.ends import Down, Up
from engine.proxy.http2.frames import Frame
from engine.proxy.http2.lost import Lost, LostAnswers
from engine.proxy.http2.streams import Block, Fields, Streams
from engine.proxy.links.flow import Flow
from engine.proxy.loop import Timer
from engine.proxy.toxics.bases import request_toxics
from engine.runtime.clock import NS

NO_ERROR, INTERNAL_ERROR, CANCEL = 0, 2, 8
_MALFORMED = (hpack.HPACKError, HyperframeError, ValueError, AssertionError)


@dataclass(slots=True)
class Held:
    """A stream that passes later."""

    by: object  # the stage that holds it
    due: int  # monotonic nanoseconds
    timer: Timer
    parts: list[Block | Frame] = field(default_factory=list)
    size: int = 0


class Session:
    def __init__(self, up: Flow, down: Flow) -> None:
        self.up = Up(self, up)
        self.down = Down(self, down)
        self.lost = False  # the data cannot be parsed, and passes unchanged
        self._streams: Streams | None = None  # set when the first stream is hit
        self._reader = headers.Reader()
        self._block: list[Frame] = []  # frames of an incomplete list of headers
        self._updates = b""  # of the table size, in blocks that do not pass
        self._latest = 0  # the newest stream of the client
        self._passes = True  # the current request is not stopped by a toxic
        self._whole = True  # the node is not in the middle of a list of headers
        self._held: dict[int, Held] = {}
        self._owed = 0  # bytes of the client's window that own answers have used, and the node must not get
        self._answers: LostAnswers | None = None  # set when the first answer is to be dropped
        self._watches = Watches()

    # From the client

    def from_client(self, frame: Frame) -> bytes:
        """Returns the bytes that the node gets for a client's frame: none if it waits or is stopped."""
        try:
            return self._from_client(frame)
        except _MALFORMED:
            if self._streams is not None:
                self.up.flow.connection.abort()
                return b""
            self.lost = True
            return b"".join(part.raw for part in self._block) or frame.raw

    def _from_client(self, frame: Frame) -> bytes:
        if frame.kind in (frames.HEADERS, frames.CONTINUATION):
            self._block.append(frame)
            if sum(len(part.raw) for part in self._block) > headers.MAX_SIZE:
                raise ValueError("too long")
            return self._finish_header_block() if frame.flags & frames.END_HEADERS else b""
        if frame.kind == frames.PREFACE and not frame.raw.startswith(b"PRI "):
            raise ValueError("no HTTP/2")
        self._watches.from_client(frame)
        if self._streams is None:
            return frame.raw
        if frame.kind in (frames.PRIORITY, frames.PRIORITY_UPDATE):
            return b""  # only advice, with numbers of streams in it
        if frame.kind == frames.WINDOW_UPDATE and not frame.stream and self._owed:
            granted = int.from_bytes(frame.raw[frames.HEAD :], "big")
            kept, self._owed = min(granted, self._owed), max(0, self._owed - granted)
            return frames.window(granted - kept)
        return self._forward_frame(frame, self._streams) if frame.stream else frame.raw

    def _finish_header_block(self) -> bytes:
        first, raw = self._block[0], b"".join(part.raw for part in self._block)
        fragment = b"".join(map(frames.fragment, self._block))
        opens = first.stream > self._latest
        rules = self.up.rules() if opens else []
        if not rules and self._streams is None:
            self._reader.follow(fragment)
            self._block, self._latest = [], max(self._latest, first.stream)
            return raw
        block = Block(first.stream, opens, first.ends(), self._reader.read(fragment))
        self._block, self._passes = [], True
        if opens:
            self._apply_rules(block, rules)
            self._latest = block.stream
        if self._streams is None:
            return raw
        self._updates += headers.updates(fragment)
        return self._encode_for_node(block, self._streams) if self._passes else b""

    def _apply_rules(self, block: Block, rules: list[request_toxics.RequestStage]) -> None:
        fields = dict(block.fields)
        names = (b":method", b":path", b"content-type")
        head = Head(*(fields.get(name, b"").decode("latin-1") for name in names))
        for rule in rules:
            if not self._passes:
                break
            rule.sees(self, block)
            if rule.hits(head):
                if self._streams is None:
                    self._streams = Streams()
                    self._streams.begin(self._latest)
                rule.count()
                rule.hit_stream(self, block)

    def _encode_for_node(self, block: Block, streams: Streams) -> bytes:
        if block.stream in self._held:
            return self._hold_back(block, sum(len(name) + len(value) for name, value in block.fields))
        stream = streams.open(block.stream) if block.opens else streams.at_node(block.stream)
        if stream is None:
            return b""
        if block.ends:
            streams.end(block.stream, "client", False)
        made, self._updates = self._updates + headers.write(block.fields), b""
        return frames.headers(stream, made, block.ends)

    def _forward_frame(self, frame: Frame, streams: Streams) -> bytes:
        if frame.stream in self._held:
            if frame.kind == frames.RST_STREAM:
                return self._drop_held(frame.stream)
            return self._hold_back(frame, len(frame.raw))
        stream = streams.at_node(frame.stream)
        if stream is None:
            if frame.kind == frames.DATA:  # bytes that the node does not see must not use up its window
                self.down.insert(frames.window(len(frame.raw) - frames.HEAD))
            return b""
        if frame.kind == frames.RST_STREAM and self._answers and frame.stream in self._answers.waiting:
            self._answers.give_up(frame.stream)
        if frame.ends():
            streams.end(frame.stream, "client", frame.kind == frames.RST_STREAM)
        return frame.on(stream)

    # Toxics

    def answer(self, block: Block, fields: Fields, body: bytes = b"") -> None:
        """Answers the request in place of the node."""
        self._stop_request(block.stream)
        self._owed += len(body)
        head = frames.headers(block.stream, headers.write(fields), not body)
        data = frames.last_data(block.stream, body) if body else b""
        self.down.insert(head + data)
        if not block.ends:
            self.down.insert(frames.reset(block.stream, NO_ERROR))  # the client need not send the rest

    def reset(self, block: Block) -> None:
        """Resets the stream of the request, which does not reach the node."""
        self._stop_request(block.stream)
        self.down.insert(frames.reset(block.stream, INTERNAL_ERROR))

    def hold(self, block: Block, seconds: float, by: object) -> None:
        """Delays the whole stream of the request."""
        loop, stream = self.up.flow.loop, block.stream
        before = self._held.get(stream)
        due = (before.due if before else loop.now) + int(seconds * NS)
        if before:
            before.timer.cancel()
        self._held[stream] = Held(by, due, loop.at(due, lambda: self._pass_held(stream)))

    def holds(self, block: Block) -> bool:
        return block.stream in self._held

    def watch(self, block: Block, sent: Callable[[bytes], None], answered: Callable[[bool], None]) -> None:
        """Calls `sent` with the request's first data before that passes, and `answered` with whether the answer has data."""
        self._watches.add(block.stream, sent, answered)

    def release(self, by: object | None) -> None:
        """Passes on the streams that `by` holds, or all if it is None."""
        for stream, held in list(self._held.items()):
            if by is None or held.by is by:
                self._pass_held(stream)

    def lose(self, block: Block, by: str, answered: Callable[[], None]) -> None:
        """Drops the answer to the request, and calls `answered` when it arrives."""
        self._answers = self._answers or LostAnswers(self._to_node)
        self._answers.waiting[block.stream] = Lost(by, answered)

    def cut(
        self, block: Block, by: str, received: Callable[[bytes], None], ended: Callable[[], None]
    ) -> None:
        """Passes the headers of the answer, and gives its data to `received`. An answer without data passes whole."""
        self._answers = self._answers or LostAnswers(self._to_node)
        self._answers.waiting[block.stream] = Lost(by, ended, received=received)

    def pass_data(self, stream: int, data: bytes) -> None:
        """Gives the client a part of an answer that is being cut, after the frames that came with it."""
        if self._answers and (lost := self._answers.waiting.get(stream)):
            lost.held -= len(data)
            self.up.flow.loop.soon(lambda: self.down.insert(frames.data(stream, data)))

    def reset_lost(self, stream: int, answer: Fields | None = None) -> None:
        """Resets a stream whose answer was dropped, on both sides. The client gets `answer` first, if there is one."""
        if not self._answers or stream not in self._answers.waiting:
            return
        assert self._streams
        self._answers.give_up(stream)
        last = frames.headers(stream, headers.write(answer), True) if answer else b""
        last += frames.reset(stream, NO_ERROR if answer else INTERNAL_ERROR)
        self.up.flow.loop.soon(lambda: self.down.insert(last))
        if at_node := self._streams.at_node(stream):
            self._to_node(frames.reset(at_node, CANCEL))
            self._streams.end(stream, "client", True)

    def stop_losing(self, by: str) -> None:
        """Stops dropping answers for the toxic `by`, and resets the streams that have already missed a frame."""
        waiting = self._answers.waiting if self._answers else {}
        for stream, lost in list(waiting.items()):
            if lost.by == by and stream in waiting:
                self.reset_lost(stream) if lost.touched else waiting.pop(stream)

    def _to_node(self, data: bytes) -> None:
        if data:
            self.up.next.take(data)

    def _stop_request(self, stream: int) -> None:
        self._drop_held(stream)
        self._watches.remove(stream)
        self._passes = False

    def _hold_back(self, part: Block | Frame, size: int) -> bytes:
        held = self._held[part.stream]
        held.parts.append(part)
        held.size += size
        self.up.flow.pending += size
        return b""

    def _drop_held(self, stream: int) -> bytes:
        """Discards the frames that are held back for the stream, and returns b""."""
        held = self._held.pop(stream, None)
        if held is not None:
            held.timer.cancel()
            self.up.flow.pending -= held.size
        return b""

    def _pass_held(self, stream: int) -> None:
        parts = self._held[stream].parts
        self._drop_held(stream)
        assert self._streams is not None
        passed = [
            self._encode_for_node(part, self._streams)
            if isinstance(part, Block)
            else self._forward_frame(part, self._streams)
            for part in parts
        ]
        self.up.next.take(b"".join(passed))
        self.up.flow.loop.soon(self.up.flow.resume)

    # From the node

    def from_node(self, frame: Frame) -> bytes:
        if frame.kind in (frames.HEADERS, frames.PUSH_PROMISE, frames.CONTINUATION):
            self._whole = bool(frame.flags & frames.END_HEADERS)
        self._watches.from_node(
            frame, self._streams.at_client(frame.stream) if self._streams else frame.stream
        )
        if self._streams is None:
            return frame.raw
        if frame.kind == frames.GOAWAY:
            last = frames.last_stream_of(frame)
            return frame.raw if last >= 1 << 30 else frames.goaway(frame, self._streams.last_at_client(last))
        stream = self._streams.at_client(frame.stream)
        if frame.ends():
            self._streams.end(stream, "node", frame.kind == frames.RST_STREAM)
        if self._answers is None:
            return frame.on(stream)
        try:
            return self._answers.from_node(frame, stream)
        except _MALFORMED:
            self.up.flow.connection.abort()
            return b""

    def between(self) -> bool:
        """Returns whether the proxy may insert frames now, which it can't in the middle of the node's headers."""
        return self._whole

    def unparsed(self) -> tuple[bytes, bytes] | None:
        """Returns the incomplete frames from the client and from the node, or None if the streams were renumbered."""
        if self._streams is not None:
            return None
        block = b"" if self.lost else b"".join(part.raw for part in self._block)
        return block + self.up.incomplete(), self.down.incomplete()

    def stop(self) -> None:
        for held in self._held.values():
            held.timer.cancel()
        self._held.clear()
        self._watches = Watches()
        if self._answers is not None:
            self._answers.waiting.clear()
            self._answers = None
