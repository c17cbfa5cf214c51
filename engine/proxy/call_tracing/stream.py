"""One request on an HTTP/2 connection: its exchange, and the fault that hits it. Other streams go on."""

from collections.abc import Callable

from engine.proxy import cuts, http_errors
from engine.proxy.call_tracing import grpc
from engine.proxy.call_tracing.names import Refusal, of_request
from engine.proxy.call_tracing.tracer import BODY_TIMEOUT, Aim, Exchange, tracer_of
from engine.proxy.http2.streams import Block
from engine.proxy.links.interfaces import Http2Session
from engine.proxy.loop import Loop
from engine.proxy.toxics import Toxic
from engine.target.disturbances import REQUEST_LOST, RESPONSE_CUT, RESPONSE_LOST


class TracedStream:
    """Traces one HTTP/2 request, and fails it if the fault aims at it. `note_cut` is told what a cut has met."""

    def __init__(
        self,
        loop: Loop,
        toxic: Toxic,
        session: Http2Session,
        request: Block,
        note_cut: Callable[[Exchange, str], None],
    ) -> None:
        self._loop, self._toxic, self._session, self._request = loop, toxic, session, request
        self._note_cut, self._tracer = note_cut, tracer_of(toxic)
        method, path = (
            dict(request.fields).get(name, b"").decode("latin-1") for name in (b":method", b":path")
        )
        self._named = grpc.name_request(request.fields) or of_request(method, path)._replace(
            refusal=Refusal()
        )
        self._is_grpc = self._named.protocol == grpc.PROTOCOL
        head = b"\n".join(value for _, value in request.fields)
        self._exchange = self._tracer.add(self._named, head, loop.now)
        if self._is_grpc:
            self._exchange["deadline"] = grpc.deadline(request.fields)
        self._awaits_body = not request.ends and self._tracer.awaits_mark(self._exchange)
        self._aim = None if self._awaits_body else self._tracer.pick(self._exchange, self._named)
        session.watch(request, self._on_request_body, self._on_answer)

    @property
    def may_fail(self) -> bool:
        return self._awaits_body or self._aim is not None

    def hit(self) -> None:
        """Fails the request, or holds it until its body shows whether it has the mark that the fault aims at."""
        if self._aim:
            self._fail(self._aim)
        else:
            self._session.hold(self._request, BODY_TIMEOUT, self)

    def _on_request_body(self, data: bytes) -> None:
        self._tracer.find_marks(self._exchange, data)
        if self._awaits_body and self._session.holds(self._request):
            if aim := self._tracer.pick(self._exchange, self._named):
                self._fail(aim)
            self._loop.soon(lambda: self._session.release(self))  # after the frames that came before it

    def _on_answer(self, has_body: bool) -> None:
        self._exchange["ended"] = self._loop.now
        if self._is_grpc:  # an error has no message
            self._exchange["is_ok"] = has_body

    def _fail(self, aim: Aim) -> None:
        session, request, by = self._session, self._request, self._toxic.name
        if aim["how"] == RESPONSE_CUT:
            cuts.cut_stream(self._loop, session, request, by, begin=self._note_hit, report=self._on_cut)
        elif aim["how"] == RESPONSE_LOST:
            session.lose(request, by, self._on_answer_lost)
        elif aim["how"] == REQUEST_LOST:
            self._note_hit()
            session.reset(request)
        else:
            self._note_hit()
            self._refuse(aim["status"])

    def _refuse(self, status: int) -> None:
        request = self._request
        if self._is_grpc:
            self._exchange["status"] = code = grpc.code_for(status)
            self._session.answer(request, grpc.error_response(code))
        else:
            self._exchange["status"] = http_errors.status_for(status, request.fields)
            self._session.answer(request, *http_errors.of_http2(status, request.fields))

    def _on_answer_lost(self) -> None:
        """Resets the stream whose answer was dropped. A gRPC caller gets UNAVAILABLE, as for a broken connection, which
        callers retry.
        """
        self._note_hit()
        self._session.reset_lost(
            self._request.stream, grpc.error_response(grpc.UNAVAILABLE) if self._is_grpc else None
        )

    def _on_cut(self, what: str) -> None:
        self._note_cut(self._exchange, what)

    def _note_hit(self) -> None:
        self._toxic.hits.count += 1
        self._exchange["hit"] = self._loop.now
