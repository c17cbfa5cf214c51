"""Cuts the answer on one stream of HTTP/2. The other streams of its connection go on."""

from collections.abc import Callable
from functools import partial

from engine.proxy.cuts.cut import NO_BODY, Cut
from engine.proxy.cuts.events import Lines, Messages
from engine.proxy.http2.streams import Block
from engine.proxy.links.interfaces import Http2Session
from engine.proxy.loop import Loop


def cut_stream(
    loop: Loop,
    session: Http2Session,
    request: Block,
    by: str,
    *,
    begin: Callable[[], None],
    report: Callable[[str], None],
) -> None:
    """Cuts the answer to an HTTP/2 request. It calls `begin` at the first data, and `report` with what was cut. `by`
    names the toxic.
    """
    has_body = False

    def on_data(data: bytes) -> None:
        nonlocal has_body
        if not has_body:
            has_body = True
            begin()
        cut.take(data)

    def on_end() -> None:
        cut.end() if has_body else report(NO_BODY)

    def close(what: str) -> None:
        report(what)
        session.reset_lost(request.stream)

    is_grpc = dict(request.fields).get(b"content-type", b"").startswith(b"application/grpc")
    cut = Cut(loop, Messages() if is_grpc else Lines(), partial(session.pass_data, request.stream), close)
    session.cut(request, by, on_data, on_end)
