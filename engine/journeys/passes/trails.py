"""The trace of a pass, and its latest request with the answer."""

import hashlib
import html
import random
import re
from collections.abc import Iterable
from dataclasses import dataclass

from engine.journeys import keeping
from engine.journeys.sites import Origin
from engine.records.causes import OF_STATUS, Cause, cause_of
from engine.secrets import MASK, Masker, is_secret_header, masked_url
from engine.wire.http_body import Response
from engine.wire.http_content import text_of
from engine.wire.words import MAX_READ, MIN_SECRET

TRAIL = "the trail"  # its key among the values of a pass; no placeholder can have that name
MAX_LINE = 200  # characters of the request line, the status or the error
MAX_BODY = 1000  # characters
_TRACE_ID = re.compile(rb"(?im)^traceparent: *[0-9a-f]{2}-([0-9a-f]{32})-")
_NOT_TEXT = re.compile(r"(?is)<(style|script)\b.*?(?:</\1>|\Z)|<[^<>]*+>")


def trace_id_of(mark: str) -> str:
    """Derives a pass's trace id from its mark, so that a run does not have to store one for each pass."""
    return hashlib.blake2b(mark.encode(), digest_size=16).hexdigest()


@dataclass(slots=True)
class Trail:
    """The sender fills it in with each request, and the player when the pass fails. Nothing in it is masked yet."""

    trace_id: str
    origin: Origin | None = None
    request: bytes = b""
    answer: Response | None = None
    secrets: Iterable[str] = ()
    sent: int = 0  # monotonic ns
    steps: "list[Trail] | None" = None  # if it is a list, the player adds a copy after each good step
    blame: str = ""  # what said that the user is at fault, even if a new login got past it: `status 401`
    blamed: "tuple[str, str, Trail] | None" = None  # line, error and trail of that request, before the login

    def traceparent(self) -> bytes:
        """Returns the header of W3C Trace Context, with a new span id and the flag `sampled`."""
        return b"traceparent: 00-%b-%016x-01\r\n" % (self.trace_id.encode(), random.getrandbits(64))

    def end_at(self, login: "Trail") -> None:
        """Makes a failed login's request and answer this pass's last. Several passes may share one login."""
        self.origin, self.request, self.answer = login.origin, login.request, login.answer
        self.secrets = login.secrets

    @property
    def sent_trace_id(self) -> str:
        """Returns the trace id that was sent. It differs from `trace_id` if the request has its own `traceparent`."""
        found = _TRACE_ID.search(self.request.partition(b"\r\n\r\n")[0])
        return found[1].decode().lower() if found else ""

    def text(self, line: str, error: str, secrets: Iterable[str]) -> str:
        """Returns the request and its answer, masked and shortened. `line` is shown if nothing was sent."""
        mask = Masker({*secrets, *self.secrets, *header_secrets(self.request, self.answer)})
        sent = self.request.partition(b" HTTP/1.1\r\n")[0].decode(errors="replace")
        lines, body = [masked_url(mask(sent or line))], ""
        if self.answer:
            status = self.answer.head.partition(b"\n")[0].partition(b" ")[2]
            lines.append(mask(status.decode(errors="replace")))
            body = _body(self.answer, mask)
        if error and not (self.answer and cause_of(error) in (*OF_STATUS, Cause.NO_REDIRECT)):
            lines.append(mask(error))
        return "\n".join(
            [*(_shorten_safely(line, MAX_LINE) for line in lines), _shorten_safely(body, MAX_BODY)]
        ).rstrip()

    def outline(self, line: str, error: str) -> str:
        """Returns only the request's `line` and its error or status, without anything that the service wrote."""
        outcome = error or (f"status {self.answer.status}" if self.answer else "")
        return f"{_shorten_safely(line, MAX_LINE)}\n{_shorten_safely(outcome, MAX_LINE)}"


def header_secrets(request: bytes, answer: Response | None) -> set[str]:
    """Returns the logins and cookies of a request and its answer, which a server may repeat in a body."""
    pairs = keeping.headers(request.partition(b"\r\n\r\n")[0])
    found = {value.rpartition(" ")[2] for name, value in pairs if is_secret_header(name, value)}
    lines = [value for name, value in pairs if name.lower() == "cookie"]
    lines += [line.decode(errors="replace").partition(";")[0] for line in (answer.cookies if answer else ())]
    found |= {value for line in lines for value in keeping.cookie_values(line).values()}
    return {secret for secret in found if len(secret) >= MIN_SECRET}


def _body(answer: Response, mask: Masker) -> str:
    """Returns an answer's body, masked. Of an HTML page it keeps only the text, as its start is mostly styles."""
    text = text_of(answer.body[:MAX_READ], answer.content_type)
    if "\0" in text:
        return "(binary data)"
    if b"html" in answer.content_type.lower() and text.lstrip().startswith("<"):
        text = html.unescape(_NOT_TEXT.sub(" ", mask(text).replace("<br>", "\n")))
        text = "\n".join(" ".join(line.split()) for line in text.splitlines() if line.strip())
    return mask(text)


def _shorten_safely(text: str, limit: int) -> str:
    """Shortens text and replaces control characters, with which an answer could take over a terminal."""
    text = text.strip().replace("\r\n", "\n")
    shown = "".join(c if c.isprintable() or c in "\n\t" else " " for c in text[:limit])
    return shown + MASK if len(text) > limit else shown
