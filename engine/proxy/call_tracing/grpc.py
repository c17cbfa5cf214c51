"""The names, deadlines and errors of gRPC calls."""

import re
from http import HTTPStatus

from engine.proxy.call_tracing.names import MAX_NAME, Named, Refusal, of_request
from engine.proxy.http2.streams import Fields
from engine.wire import grpc_methods

PROTOCOL = "grpc"
RESOURCE_EXHAUSTED, UNAVAILABLE = 8, 14
INJECTED = b"injected by chaosboard"

_TIMEOUT = re.compile(rb"(\d{1,8})([HMSmun])")
_SECONDS = {b"H": 3600.0, b"M": 60.0, b"S": 1.0, b"m": 1e-3, b"u": 1e-6, b"n": 1e-9}


def name_request(fields: Fields) -> Named | None:
    """Returns the name of a gRPC request, or None for any other. A method's path has no values to remove."""
    own = dict(fields)
    path = own.get(b":path", b"").decode("latin-1")
    is_grpc = re.match(rb"application/grpc($|[+;])", own.get(b"content-type", b""))
    if not is_grpc or not grpc_methods.PATH.fullmatch(path):
        return None
    return Named(
        path[1:][-MAX_NAME:],
        PROTOCOL,
        grpc_methods.writes(path),
        Refusal(),
        former=of_request("POST", path).name,
    )


def deadline(fields: Fields) -> float:
    """Returns the seconds that the caller has left for the call, or 0 if it sets no deadline."""
    found = _TIMEOUT.fullmatch(dict(fields).get(b"grpc-timeout", b""))
    return max(int(found[1]), 1) * _SECONDS[found[2]] if found else 0.0


def code_for(status: int) -> int:
    """Returns the code that a gRPC server sends where an HTTP server sends `status`."""
    return RESOURCE_EXHAUSTED if status == HTTPStatus.TOO_MANY_REQUESTS else UNAVAILABLE


def error_response(code: int, message: bytes = INJECTED) -> Fields:
    """Returns the headers that make up a whole gRPC error response. `message` must be percent-encoded."""
    return [
        (b":status", b"200"),
        (b"content-type", b"application/grpc"),
        (b"grpc-status", b"%d" % code),
        (b"grpc-message", message),
    ]
