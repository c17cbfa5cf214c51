from contextlib import suppress
from typing import ClassVar, NamedTuple

from engine.proxy import cuts, http_errors
from engine.proxy.call_tracing import (
    BODY_TIMEOUT,
    COMPRESSED,
    ENCRYPTED,
    Exchange,
    Named,
    Reader,
    Refusal,
    Rewrite,
    TracedStream,
    tracer_of,
)
from engine.proxy.http1 import Head
from engine.proxy.http2.streams import Block
from engine.proxy.links import chain
from engine.proxy.links.flow import Flow
from engine.proxy.links.interfaces import Http2Session
from engine.proxy.loop import Timer
from engine.proxy.toxics import Attributes, Stage, Toxic
from engine.proxy.toxics.bases.request_toxics import RequestStage
from engine.proxy.trust import UNREAD
from engine.runtime.clock import NS
from engine.target.disturbances import CALL_FAULTS, REQUEST_LOST, RESPONSE_CUT, RESPONSE_LOST, SERVER_ERROR

QUIET = 0.02  # seconds without data, after which a request or a response counts as complete
QUIET_IN_TLS = 0.1  # what looks like the response may be a session ticket
MAX_PAUSE = 0.5  # seconds between two pieces of one encrypted answer
MAX_HELD = 2**16  # bytes of a failing response, after which its end is not awaited
LINGER = 5.0  # seconds for which the dependency does not notice that a TLS connection was reset
OBSTACLES = {
    ENCRYPTED: f"{UNREAD} the calls: they use TLS. For HTTPS, start the caller with `exec --trust`",
    COMPRESSED: f"{UNREAD} the calls: they are compressed. Turn off compression in the caller's client",
    cuts.NO_BODY: "found no body to cut in the responses. Choose the failure response-lost",
}


class _WaitingHead(NamedTuple):
    """The head of an HTTP/1 request, until its body shows whose it is."""

    named: Named
    data: bytes
    timer: Timer


class FailCall(RequestStage):
    """Fails a `share` of the calls with the name `call`. With `each`, it traces all calls, and a run picks which fail.

    It reads prepared statements only on connections that it has seen begin. So it resets older ones: all with `each`,
    and otherwise those that run such a statement.
    """

    attributes: ClassVar[Attributes] = {
        "call": "",
        "how": REQUEST_LOST,
        "status": 503,
        "share": 1.0,
        "each": False,
    }
    flow: Flow

    @classmethod
    def why_invalid(cls, attributes: Attributes) -> str:
        if attributes["how"] not in CALL_FAULTS:
            return f"how must be one of {', '.join(CALL_FAULTS)}"
        return super().why_invalid(attributes)

    def start(self, before: Stage | None) -> None:
        super().start(before)
        self._tracer, self._reader = tracer_of(self.toxic), Reader()
        self._exchange: Exchange | None = None
        self._stream: TracedStream | None = None  # the latest, in HTTP/2
        self._lacks_body = False  # only the head of the present exchange has come
        self._head: _WaitingHead | None = None
        self._how = ""  # of the fault on the present exchange
        self._method = ""  # of the present exchange, in HTTP/1
        self._error = b""  # that is to be sent before the close
        self._cut: cuts.Cut | cuts.Response | None = None
        self._withheld = 0  # bytes of the dependency
        self._answered_at = 0  # when the latest data of the present answer came
        self._quiet: Timer | None = None
        self._is_old = self.flow.connection.began < self.toxic.hits.since
        down = self.flow.connection.flows()[1]
        assert isinstance(down, Flow)
        self._back = _Back(down, self)
        chain.insert(down, self._back)
        if self._is_old and self.toxic.attributes["each"]:
            self.flow.loop.soon(self.flow.connection.abort)

    def take(self, data: bytes) -> None:
        if self.flow.connection.http2 is not None:
            return self.next.take(data)
        named = self._reader.sent(data, self.flow.loop.now)
        lacks_body, self._lacks_body = self._lacks_body, False
        if lacks_body and self._exchange and not named:
            self._tracer.find_marks(self._exchange, data)
        if self._head:
            return self._pass_head(data)
        if not named or self.is_failing:
            return self._pass(data)
        if self._is_old and self._reader.misses_statement:
            return self.flow.connection.abort()
        self._exchange = self._tracer.add(named, data, self.flow.loop.now)
        self._lacks_body = named.protocol == "http" and named.writes and data.endswith(b"\r\n\r\n")
        if self._lacks_body and self._tracer.awaits_mark(self._exchange):
            self._head = _WaitingHead(named, data, self.flow.loop.after(BODY_TIMEOUT, self._pass_head))
            return None
        return self._begin_exchange(named, data)

    def end(self) -> None:
        self._pass_head()
        super().end()

    def _pass_head(self, body: bytes = b"") -> None:
        head, self._head = self._head, None
        if head:
            head.timer.cancel()
            self._begin_exchange(head.named, head.data + body)

    def _begin_exchange(self, named: Named, data: bytes) -> None:
        assert self._exchange
        aim = self._tracer.pick(self._exchange, named)
        is_possible = aim is not None and (aim["how"] != SERVER_ERROR or named.refusal is not None)
        self._how, status = (aim["how"], aim["status"]) if aim and is_possible else ("", 0)
        self._method = named.name.partition(" ")[0] if named.protocol == "http" else ""
        self._answered_at = 0
        if named.unread and (self.toxic.attributes["call"] or self.toxic.attributes["how"] == SERVER_ERROR):
            self._note_obstacle(named.unread)
        if self._how == REQUEST_LOST:
            self._note_hit()
            return self.flow.connection.abort()
        if self._how == SERVER_ERROR and named.protocol == "http":
            self._exchange["status"] = http_errors.status_for(status, data)
            return self._refuse(Refusal(http_errors.of_http1(status, data)))
        if self._how == SERVER_ERROR and named.refusal:
            return self._refuse(named.refusal)
        return self._pass(data)

    def _pass(self, data: bytes) -> None:
        if self._quiet is not None:
            self._restart_quiet_timer()
        if self._how != SERVER_ERROR:
            self.next.take(data)

    def _note_obstacle(self, what: str) -> None:
        """Notes why a call passed unchanged, unless there is a more exact reason already, such as a refused certificate."""
        if not self.toxic.attributes["each"]:
            self.toxic.hits.obstacle = self.toxic.hits.obstacle or OBSTACLES[what]

    def _note_cut(self, exchange: Exchange | None, what: str) -> None:
        if exchange:
            exchange["cut"] = what
        if what == cuts.NO_BODY:
            self._note_obstacle(what)

    def _note_hit(self) -> None:
        self.toxic.hits.count += 1
        if self._exchange:
            self._exchange["hit"] = self.flow.loop.now

    def _refuse(self, refusal: Refusal) -> None:
        self._note_hit()
        for flow, rewrite in ((self.flow, refusal.requests), (self._back.flow, refusal.answers)):
            if rewrite and not any(isinstance(s, _Rewriting) and s.rewrite == rewrite for s in flow.chain):
                chain.insert(flow, _Rewriting(flow, rewrite))
        if refusal.instead or not refusal.closes:
            self._how = ""
            self.next.take(refusal.instead) if refusal.instead else self._back.take(refusal.reply)
        else:
            self._error = refusal.reply
            self._restart_quiet_timer()

    def filter_answer(self, data: bytes) -> bool:
        """Reads data from the dependency, and returns whether it may pass on to the caller."""
        if self.flow.connection.http2 is not None:
            return True
        if self._reader.received(data):
            self._note_answer(data)
            if self._how in (RESPONSE_LOST, RESPONSE_CUT) and not self.is_failing:
                self._fail_response()
        if not self.is_failing:
            return True
        self._withheld += len(data)
        if self._quiet is not None and self._withheld < MAX_HELD:  # only silence tells its end
            self._restart_quiet_timer()
        if self._cut:
            self._cut.take(data)
        return False

    def _note_answer(self, data: bytes) -> None:
        now = self.flow.loop.now
        if self._exchange and not self._exchange["ended"]:
            self._exchange["ended"] = now
            if self._method:
                self._exchange["is_ok"] = data[9:10] == b"2"
        pause, self._answered_at = (now - self._answered_at) / NS, now
        if self._reader.is_encrypted and self._tracer.longest_pause < pause <= MAX_PAUSE:
            self._tracer.longest_pause = pause

    def _fail_response(self) -> None:
        loop = self.flow.loop
        if self._how == RESPONSE_CUT and self._method:
            self._cut = cuts.Response(loop, self._method, self._send, self._note_hit, self._end_cut)
            return
        if self._how == RESPONSE_CUT:
            self._cut = cuts.Cut(loop, cuts.Events(), self._send, self._end_cut)
        self._note_hit()
        self._restart_quiet_timer()

    def closed(self) -> bool:
        """Ends a cut when the dependency closes, and returns whether that close may pass on to the caller."""
        if self._cut:
            self._cut.end()
        return not self.is_failing

    @property
    def is_failing(self) -> bool:
        return self._quiet is not None or self._cut is not None

    def _restart_quiet_timer(self) -> None:
        if self._quiet is not None:
            self._quiet.cancel()
        quiet = QUIET_IN_TLS if self._reader.is_encrypted else QUIET
        if self._cut:
            quiet += self._tracer.longest_pause
        self._quiet = self.flow.loop.after(quiet, self._finish)

    def _finish(self) -> None:
        """Ends the failing exchange once the connection is quiet: it resets, completes the cut, or sends the error."""
        if self.flow.pending or self.flow.backlog:
            return self._restart_quiet_timer()
        if self._reader.is_encrypted:
            with suppress(OSError):
                self.flow.loop.after(LINGER, self._back.flow.source.dup().close)
        if self._how == RESPONSE_LOST:
            return self.flow.connection.abort()
        if self._cut:
            return self._cut.end()
        self._send(self._error)
        return self._close()

    def _send(self, data: bytes) -> None:
        if data and not self.flow.connection.closed:
            self._back.next.take(data)

    def _end_cut(self, what: str) -> None:
        self._note_cut(self._exchange, what)
        if what == cuts.NO_BODY:
            self._how, self._cut = "", None
        else:
            self._close()

    def _close(self) -> None:
        if not self.flow.connection.closed:
            self._back.flow.finish_early(self._back.next)

    # HTTP/2, whose session asks about each request

    def sees(self, session: Http2Session, block: Block) -> None:
        self._stream = TracedStream(self.flow.loop, self.toxic, session, block, self._note_cut)

    def hits(self, head: Head) -> bool:
        return bool(self._stream and self._stream.may_fail)

    def count(self) -> None:
        """Counts nothing here: a request counts when its fault takes effect, as when a lost response arrives."""

    def hit_stream(self, session: Http2Session, block: Block) -> None:
        assert self._stream
        self._stream.hit()

    def release(self) -> None:
        self.flow.loop.soon(self._leave)

    def _leave(self) -> None:
        connection = self.flow.connection
        if connection.closed:
            return
        self._pass_head()
        if connection.http2 is not None:
            connection.http2.stop_losing(self.toxic.name)
        connection.abort() if self.is_failing else chain.remove(self._back.flow, self._back)
        self._back.stop()
        self.stop()

    def stop(self) -> None:
        self._stream = None
        if self._head is not None:
            self._head.timer.cancel()
        if self._quiet is not None:
            self._quiet.cancel()
        if self._cut is not None:
            self._cut.stop()
            self._cut = None


class _Back(Stage):
    """On the way back: shows the answers to the stage that reads the requests."""

    fixed: ClassVar[bool] = True
    flow: Flow

    def __init__(self, flow: Flow, reading: FailCall) -> None:
        super().__init__(flow, Toxic("", "", flow.side.stream, 1.0, {}, type(self)))
        self._reading: FailCall | None = reading

    def take(self, data: bytes) -> None:
        if self._reading is None or self._reading.filter_answer(data):
            self.next.take(data)

    def end(self) -> None:
        if self._reading is None or self._reading.closed():
            self.next.end()

    def stop(self) -> None:
        """Breaks the reference cycle, since the proxy collects no garbage."""
        self._reading = None


class _Rewriting(Stage):
    """Stays after the fault, since the data that it is for may still come."""

    fixed: ClassVar[bool] = True

    def __init__(self, flow: Flow, rewrite: Rewrite) -> None:
        super().__init__(flow, Toxic("", "", flow.side.stream, 1.0, {}, type(self)))
        self.rewrite = rewrite

    def take(self, data: bytes) -> None:
        if data := self.rewrite(data):
            self.next.take(data)
