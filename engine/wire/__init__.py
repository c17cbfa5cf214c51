"""Small clients of network protocols, whose errors tell exactly how far a request got.

WireError
├── NotSent          the request certainly never reached the system
│   ├── NotConnected     refused, or no connection in time
│   └── Overload         all connections of this client were busy
└── Lost             the request was sent, and the connection broke before the answer
"""

import ssl
from typing import Any

Options = dict[str, Any]  # parameters of the client of another project, by the names that it gives them

# What is wrong with the connection that is stored with a service, and what to do about it
WANTS_TLS = "it speaks TLS; turn on TLS in the service's connection"
NO_TLS = "it does not speak TLS"
WANTS_HTTP2 = "it speaks HTTP/2 only; turn on HTTP/2 in the service's connection"
NO_HTTP2 = "it does not speak HTTP/2"
WANTS_CERTIFICATE = "it wants a client certificate"
WANTS_PASSWORD = "it wants a password; fill it in in the service's connection"
WANTS_LOGIN = "it wants a login; fill in user and password, or a token, in the service's connection"
WRONG_PASSWORD = "it refuses the user or the password of the service's connection"
UNTRUSTED = "its certificate is not trusted"
_FIELDS = {  # of the connection, by what is said of them
    WANTS_TLS: "tls",
    NO_TLS: "tls",
    WANTS_HTTP2: "http2",
    NO_HTTP2: "http2",
    WANTS_CERTIFICATE: "certificate",
    WANTS_PASSWORD: "password",
    WANTS_LOGIN: "user",
    WRONG_PASSWORD: "password",
    UNTRUSTED: "ca",
    "status 404": "path",
}


def field_of(problem: str) -> str:
    """The field of a service's connection that mends the problem; "" where none does."""
    return next((field for said, field in _FIELDS.items() if said in problem), "")


class WireError(Exception):
    pass


class NotSent(WireError):
    pass


class NotConnected(NotSent):
    pass


class Overload(NotSent):
    pass


class Lost(WireError):
    pass


def reason(error: BaseException) -> str:
    """An operating system error in words: `connection refused`, not `[Errno 111] Connect call failed`."""
    if isinstance(error, ssl.SSLError):
        return _tls_reason(error)
    if isinstance(error, ConnectionRefusedError):
        return "connection refused"
    if isinstance(error, ConnectionResetError):
        return "connection reset"
    if isinstance(error, TimeoutError):
        return "no connection in time"
    text = getattr(error, "strerror", None) or str(error) or type(error).__name__
    return str(text)


def root(error: BaseException) -> BaseException:
    """The error of the operating system or of TLS behind one of httpx."""
    while cause := error.__cause__ or error.__context__:
        error = cause
    return error


def _tls_reason(error: ssl.SSLError) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"{UNTRUSTED}: {error.verify_message.rstrip('.')}"
    code = error.reason or str(error)
    if code in (
        "WRONG_VERSION_NUMBER",
        "UNEXPECTED_MESSAGE",
        "RECORD_LAYER_FAILURE",
        "PACKET_LENGTH_TOO_LONG",
    ):
        return NO_TLS
    if any(alert in code for alert in ("CERTIFICATE_REQUIRED", "BAD_CERTIFICATE", "HANDSHAKE_FAILURE")):
        return WANTS_CERTIFICATE
    return f"no TLS connection: {code.replace('_', ' ').lower()}"


def without_arguments(error: Exception) -> str:
    """An error of Redis without the arguments that it repeats of an unknown command: one may be a password."""
    return str(error).partition(", with args beginning with")[0]
