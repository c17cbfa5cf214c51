"""The HTTP errors that the proxy sends in place of a server's response."""

import re
from http import HTTPStatus
from string import Template

from engine.proxy.http2.streams import Fields
from engine.proxy.http_errors.providers import PROVIDERS, Provider


def of_http1(status: int, request: bytes, retry_after: int = 0) -> bytes:
    """Returns a whole HTTP/1 error response, which closes the connection. `request` begins with its head."""
    status, fields, body = _content(status, request, retry_after)
    if not body and status >= HTTPStatus.BAD_REQUEST:
        body = f"{_phrase(status)}\n".encode()  # without a body, some clients free a response that was leaked
    body = b"" if request.startswith(b"HEAD ") else body
    fields += [(b"content-length", b"%d" % len(body)), (b"connection", b"close")]
    lines = b"".join(b"%s: %s\r\n" % (name.title(), value) for name, value in fields)
    return f"HTTP/1.1 {status} {_phrase(status)}\r\n".encode() + lines + b"\r\n" + body


def of_http2(status: int, request: Fields, retry_after: int = 0) -> tuple[Fields, bytes]:
    """Returns the headers and the body of an HTTP/2 error response to the request."""
    status, fields, body = _content(status, request, retry_after)
    body = b"" if (b":method", b"HEAD") in request else body
    return [(b":status", b"%d" % status), (b"content-length", b"%d" % len(body)), *fields], body


def status_for(status: int, request: bytes | Fields) -> int:
    """Returns the status to send for the wanted `status`. Some known APIs throttle with another one than 429."""
    provider = _provider(request) if status == HTTPStatus.TOO_MANY_REQUESTS else None
    return provider.throttles_with if provider else status


def _content(asked: int, request: bytes | Fields, retry_after: int) -> tuple[int, Fields, bytes]:
    """Returns the status, the extra headers and the body of an error, in the format of the called API if that is known."""
    fields = [(b"retry-after", b"%d" % retry_after)] if retry_after > 0 else []
    status, provider = status_for(asked, request), _provider(request)
    if not provider or asked not in provider.bodies:
        return status, fields, b""
    body = Template(provider.bodies[asked]).substitute(message=f"{_phrase(asked)} (injected by chaosboard)")
    return status, [*fields, (b"content-type", provider.content_type.encode())], body.encode()


def _provider(request: bytes | Fields) -> Provider | None:
    if isinstance(request, bytes):
        head = request.partition(b"\r\n\r\n")[0].replace(b"\r\n", b"\n")
    else:
        head = b"\n".join(b"%s: %s" % field for field in request)
    text = head.decode("latin-1").lower()
    return next((each for each in PROVIDERS if re.search(each.sign, text, re.MULTILINE)), None)


def _phrase(status: int) -> str:
    return HTTPStatus(status).phrase if status in list(HTTPStatus) else "Unknown"
