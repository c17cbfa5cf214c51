"""An HTTP response, and how much of its body is read."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass

from engine.runtime.clock import NS, now_ns
from engine.wire import Lost
from engine.wire.http_content import text_of, unpack

MAX_BODY = 256 << 20  # bytes
MAX_SKIMMED = 8 << 20  # bytes of which a check waits for the end
MAX_SEARCHED = 64 << 20  # bytes that a check reads to find what it expects
ENDLESS_AFTER_NS = NS // 2  # a body without a length that still grows after this time may never end
SMALL = 64 << 10  # bytes up to which a stream is searched again after each piece
STREAMS = (b"text/event-stream", b"multipart/x-mixed-replace")

Headers = Mapping[bytes, list[bytes]]  # by their names in lower case


@dataclass(slots=True)
class Response:
    status: int
    body: bytes
    by: str = ""  # the value of the header `Http.keep`
    location: str = ""  # where a redirect leads to
    took: int = 0  # ns from the request to the last byte
    content_type: bytes = b""
    cookies: Sequence[bytes] = ()  # the values of Set-Cookie
    whole: bool = True  # False where `body` is only the start; see `Skim`
    head: bytes = b""  # the status line and all headers, of HTTP/1
    redirects: Sequence["Response"] = ()  # that a journey followed to get this answer

    @property
    def text(self) -> str:
        return text_of(self.body, self.content_type)


@dataclass(slots=True)
class Skim:
    """Lets the checks of one page stop reading a body that is endless or very large.

    `enough` tells whether the start of a response decides the check; without it, the status does.
    """

    enough: Callable[[Response], bool] | None = None
    ends: bool = False  # the page was read to its end before, so a body that takes long is slow, not endless


class Body:
    """Collects the body of one response. `length` is None where the headers give none."""

    __slots__ = ("_codings", "_data", "_endless_at", "_next_search", "_response", "_skim")

    def __init__(
        self,
        status: int,
        headers: Headers,
        length: int | None,
        keep: bytes,
        skim: Skim | None,
        head: bytes = b"",
    ) -> None:
        self._response = response = Response(status, b"", head=head)
        if values := headers.get(keep):
            response.by = values[-1].decode("latin-1")
        if values := headers.get(b"location"):
            response.location = values[0].decode(errors="surrogateescape")
        if values := headers.get(b"content-type"):
            response.content_type = values[-1]
        response.cookies = headers.get(b"set-cookie", ())
        self._codings = words(values) if (values := headers.get(b"content-encoding")) else ()
        self._skim = skim
        self._data = bytearray()
        self._next_search = 0  # bytes
        self._endless_at: int | None = None  # monotonic ns
        if skim and (length is None or length > MAX_SKIMMED):
            if response.content_type.lower().startswith(STREAMS):
                self._endless_at = 0
            elif not skim.ends:
                self._endless_at = now_ns() + ENDLESS_AFTER_NS

    def add(self, data: bytes | bytearray) -> None:
        self._data += data

    def start(self) -> Response | None:
        """Returns the response so far if a check need not wait for the rest, and else None. Raises Lost."""
        size, skim = len(self._data), self._skim
        if skim is None:
            if size > MAX_BODY:
                raise Lost("the response is too large")
            return None
        if size <= MAX_SKIMMED and (self._endless_at is None or now_ns() < self._endless_at):
            return None
        if SMALL < size < self._next_search:
            return None
        self._next_search = min(2 * size, MAX_SEARCHED)
        within_limit = self._unpack()
        self._response.whole = False
        decided = not within_limit or skim.enough is None or skim.enough(self._response)
        return self._response if decided else None

    def end(self) -> Response:
        """Returns the complete response after its last byte. Raises Lost."""
        response, skim = self._response, self._skim
        response.whole = self._unpack()
        if skim is None:
            if not response.whole:
                raise Lost("the response is too large")
        elif 200 <= response.status < 300:
            skim.ends = True
        return response

    def _unpack(self) -> bool:
        """Decompresses what has arrived into the response's body. Returns whether it is within the limit."""
        limit = MAX_BODY if self._skim is None else MAX_SEARCHED if self._skim.enough else MAX_SKIMMED
        body, whole = bytes(self._data), len(self._data) <= limit
        if self._codings and body:
            body, unpacked = unpack(body, self._codings, limit)
            whole = whole and unpacked
        self._response.body = body
        return whole


def words(values: list[bytes]) -> list[bytes]:
    """Splits a comma-separated header into its entries, in lower case."""
    return [word.strip() for word in b",".join(values).lower().split(b",")]
