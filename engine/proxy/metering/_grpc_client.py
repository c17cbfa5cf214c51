"""Reads the first request of a gRPC connection. Its headers refer to no others, so nothing else is decoded."""

import re
from contextlib import suppress
from typing import NamedTuple

import hpack
from hyperframe.exceptions import HyperframeError

from engine.proxy.http2 import PREFACE, frames, headers

MAX_START = 16_384  # bytes of a connection that are searched
_LIBRARY = re.compile(rb"\bgrpc-[a-z-]{2,20}(?=/)")  # an application may put its own name before it
_ENDLESS = re.compile(rb"^/grpc\.|/(Listen|Stream|Subscribe|Watch)[^/]*$")  # these rightly have no deadline


class Client(NamedTuple):
    library: str = ""  # such as `grpc-go`
    lacks_deadline: bool = False


def client_in(start: bytes) -> Client | None:
    """Returns what the first request of a connection shows of its gRPC client, or None until that has come."""
    for frame in frames.Cutter(len(PREFACE)).cut(start):
        if frame.kind == frames.HEADERS:
            with suppress(hpack.HPACKError, HyperframeError, ValueError):
                return _client_of(dict(headers.Reader().read(frames.fragment(frame))))
            return Client()
    return None if len(start) < MAX_START else Client()


def _client_of(fields: dict[bytes, bytes]) -> Client:
    if not fields.get(b"content-type", b"").startswith(b"application/grpc"):
        return Client()
    library = _LIBRARY.search(fields.get(b"user-agent", b""))
    lacks_deadline = b"grpc-timeout" not in fields and not _ENDLESS.search(fields.get(b":path", b""))
    return Client(library[0].decode() if library else "", lacks_deadline)
