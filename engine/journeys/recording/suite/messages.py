"""Reads the requests and answers of one HTTP/1.1 connection, and makes a HAR entry of each pair."""

import base64
import re
import time
from collections import deque
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime

import h11

from engine.exchange.journeys import har
from engine.formats.json_object import Json
from engine.wire import Lost, http_content

MAX_HEAD = 1_000_000  # bytes
MAX_SENT = 10_000_000  # bytes of a request's body
_READABLE = re.compile(rb"$|text/(?!css|javascript)|[^;]*(json|xml)", re.IGNORECASE)


@dataclass
class _Message:
    head: h11.Request | h11.Response
    body: bytearray = field(default_factory=bytearray)
    notes: Json = field(default_factory=dict)
    began: float = field(default_factory=time.time)

    def header(self, name: bytes) -> bytes:
        return next((value for key, value in self.head.headers if key == name), b"")

    def document(self) -> Json:
        pairs = (
            (key.decode(), value.decode(errors="replace")) for key, value in self.head.headers.raw_items()
        )
        return {
            "httpVersion": f"HTTP/{self.head.http_version.decode()}",
            "headers": [{"name": name, "value": value} for name, value in pairs],
            "cookies": [],
            "headersSize": -1,
            "bodySize": -1,
        }


class Conversation:
    """`describe` is called when a request begins, for more fields of its entry. `keep` gets each whole entry.

    `sent` and `answered` raise h11.ProtocolError for another protocol. Empty data is the end.
    """

    def __init__(self, url: str, describe: Callable[[], Json], keep: Callable[[Json], None]) -> None:
        self._scheme, _, self._address = url.partition("://")
        self._describe, self._keep = describe, keep
        self._waiting: deque[_Message] = deque()
        self._request: _Message | None = None
        self._answer: _Message | None = None
        self._requests = _parser(h11.SERVER)
        self._answers: h11.Connection | None = None

    def sent(self, data: bytes) -> None:
        self._requests.receive_data(data)
        while (event := self._requests.next_event()) is not h11.NEED_DATA:
            if isinstance(event, h11.Request):
                self._request = _Message(event, notes=self._describe())
                self._waiting.append(self._request)
            elif isinstance(event, h11.Data) and self._request and len(self._request.body) <= MAX_SENT:
                self._request.body += event.data
            elif isinstance(event, h11.EndOfMessage):
                rest, self._requests = self._requests.trailing_data[0], _parser(h11.SERVER)
                if not rest:
                    return
                self._requests.receive_data(rest)

    def answered(self, data: bytes) -> None:
        while self._waiting and isinstance(asked := self._waiting[0].head, h11.Request):
            if self._answers is None:  # h11 needs the method to know where an answer ends
                self._answers = _parser(h11.CLIENT)
                self._answers.send(h11.Request(method=asked.method, target="/", headers=[("Host", "-")]))
                self._answers.send(h11.EndOfMessage())
            self._answers.receive_data(data)
            if not (answer := self._whole_answer(self._answers)):
                return
            data, self._answers = self._answers.trailing_data[0], None
            if len((request := self._waiting.popleft()).body) <= MAX_SENT:
                self._keep(self._entry(request, answer))
            if not data:
                return

    def unanswered(self) -> str:
        """Returns the next request to be answered, as `GET /notes`, or "" for none or a protocol upgrade."""
        request = self._waiting[0] if self._waiting else None
        if request is None or not isinstance(request.head, h11.Request) or request.header(b"upgrade"):
            return ""
        return f"{request.head.method.decode()} {request.head.target.decode().partition('?')[0][:80]}"

    def _whole_answer(self, parser: h11.Connection) -> _Message | None:
        while (event := parser.next_event()) not in (h11.NEED_DATA, h11.PAUSED):
            if isinstance(event, h11.Response):
                self._answer = _Message(event)
            elif isinstance(event, h11.EndOfMessage):
                return self._answer
            elif isinstance(event, h11.Data) and (answer := self._answer):
                is_wanted = (
                    _READABLE.match(answer.header(b"content-type")) and len(answer.body) < har.MAX_READ
                )
                answer.body += event.data if is_wanted else b""
        return None

    def _entry(self, request: _Message, answer: _Message) -> Json:
        assert isinstance(request.head, h11.Request)
        assert isinstance(answer.head, h11.Response)
        host = request.header(b"host").decode(errors="replace") or self._address
        target = re.sub(r"^\w+://[^/]*", "", request.head.target.decode())
        sent = request.document() | {
            "method": request.head.method.decode(),
            "url": f"{self._scheme}://{host}{target}",
            "queryString": [],
        }
        if request.body:
            sent["postData"] = {
                "mimeType": request.header(b"content-type").decode(errors="replace"),
                "text": base64.b64encode(request.body).decode(),
                "encoding": "base64",
            }
        kind, took = answer.header(b"content-type"), round((time.time() - request.began) * 1000, 3)
        content = {"size": len(answer.body), "mimeType": kind.decode(errors="replace"), "text": _text(answer)}
        got = {"status": answer.head.status_code, "statusText": "", "content": content, "redirectURL": ""}
        return request.notes | {
            "startedDateTime": datetime.fromtimestamp(request.began, UTC).isoformat(),
            "time": took,
            "request": sent,
            "response": answer.document() | got,
            "cache": {},
            "timings": {"send": 0, "wait": took, "receive": 0},
        }


def _parser(role: type[h11.CLIENT] | type[h11.SERVER]) -> h11.Connection:
    """Returns a new HTTP parser, which serves for one message."""
    return h11.Connection(role, MAX_HEAD)


def _text(answer: _Message) -> str:
    codings = answer.header(b"content-encoding").lower().replace(b",", b" ").split()
    try:
        body = http_content.unpack(bytes(answer.body), codings, har.MAX_READ)[0]
    except Lost:
        return ""
    return http_content.text_of(body, answer.header(b"content-type"))
