"""Small clients of network protocols, whose errors tell exactly how far a request got.

WireError
├── NotSent          the request certainly never reached the system
│   ├── NotConnected     refused, or no connection in time
│   └── Overload         all connections of this client were busy
└── Lost             the request was sent, and the connection broke before the answer
"""

import ssl
from typing import Any, Self

from engine.records.causes import Cause, Reason, cause_of

Options = dict[str, Any]  # parameters of the client of another project, by the names that it gives them


class Diagnosis(Reason):
    """The text of an error, with the field of the service's connection that fixes it.

    `summary` is the text without the server's own words, for forms and status pages.
    """

    field: str
    summary: str

    def __new__(cls, text: str, field: str = "", summary: str = "", *, cause: Cause | None = None) -> Self:
        diagnosis = super().__new__(cls, text, cause or cause_of(text))
        diagnosis.field, diagnosis.summary = field, str.__str__(summary or text)
        if diagnosis.cause is not Cause.OTHER:
            diagnosis.summary = Reason(diagnosis.summary, diagnosis.cause)
        return diagnosis

    def within(self, before: str = "", after: str = "") -> "Diagnosis":
        """Returns the same diagnosis with text added before and after it."""
        return Diagnosis(f"{before}{self}{after}", self.field, cause=self.cause)

    def quoting(self, words: str) -> "Diagnosis":
        """Returns the same diagnosis in parentheses after the server's own `words`."""
        return Diagnosis(f"{words} ({self})", self.field, self.summary, cause=self.cause) if words else self


WANTS_TLS = Diagnosis("it speaks TLS; turn on TLS in the service's connection", "tls")
NO_TLS = Diagnosis("it does not speak TLS", "tls")
WANTS_HTTP2 = Diagnosis("it speaks HTTP/2 only; turn on HTTP/2 in the service's connection", "http2")
NO_HTTP2 = Diagnosis("it does not speak HTTP/2", "http2")
WANTS_CERTIFICATE = Diagnosis("it wants a client certificate", "certificate")
WANTS_PASSWORD = Diagnosis("it wants a password; enter it in the service's connection", "password")
WANTS_LOGIN = Diagnosis(
    "it wants a login; fill in user and password, or a token, in the service's connection", "user"
)
WRONG_PASSWORD = Diagnosis("it refuses the user or the password of the service's connection", "password")
UNTRUSTED = Diagnosis("its certificate is not trusted", "ca")
CONNECTION_CLOSED = Reason("connection closed", Cause.CLOSED)
CLOSED_EARLY = Reason("the connection was closed before the answer", Cause.CLOSED)
_REJECTS_CERTIFICATE = Diagnosis("it rejects the client certificate", "certificate")
_TLS_ALERTS = {  # Before TLS 1.3, a missing client certificate has no alert of its own.
    "CERTIFICATE_REQUIRED": WANTS_CERTIFICATE,
    "BAD_CERTIFICATE": WANTS_CERTIFICATE.within(after=" that it trusts"),
    "HANDSHAKE_FAILURE": Diagnosis(
        "it refuses the TLS handshake; check its ciphers, the server name, and whether it needs a client certificate"
    ),
    "INSUFFICIENT_SECURITY": Diagnosis(
        "it accepts none of chaosboard's TLS ciphers; check its list of ciphers"
    ),
    "PROTOCOL_VERSION": Diagnosis("it accepts neither TLS 1.2 nor TLS 1.3; turn on one of them"),
    "UNKNOWN_CA": _REJECTS_CERTIFICATE.within(after="; use one from an authority that it trusts"),
    "CERTIFICATE_EXPIRED": _REJECTS_CERTIFICATE.within(after=", which has expired"),
}
_KNOWN = (
    WANTS_TLS, NO_TLS, WANTS_HTTP2, NO_HTTP2, WANTS_CERTIFICATE, WANTS_PASSWORD, WANTS_LOGIN, WRONG_PASSWORD,
    UNTRUSTED, _REJECTS_CERTIFICATE, Diagnosis("status 404", "path"),
)  # fmt: skip


def diagnosis(text: str) -> Diagnosis:
    """Returns the text as a `Diagnosis`. One made from a plain text names no field."""
    return text if isinstance(text, Diagnosis) else Diagnosis(text)


def field_of(problem: str) -> str:
    """Returns the field of a service's connection that fixes the problem, or "". It also works on a stored text."""
    return diagnosis(problem).field or next((known.field for known in _KNOWN if known in problem), "")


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
    """Puts an operating system error in words: `connection refused`, not `[Errno 111] Connect call failed`."""
    if isinstance(error, ssl.SSLError):
        return _tls_reason(error)
    if isinstance(error, ConnectionRefusedError):
        return "connection refused"
    if isinstance(error, ConnectionResetError):
        return Reason("connection reset", Cause.RESET)
    if isinstance(error, TimeoutError):
        return "no connection in time"
    text = getattr(error, "strerror", None) or str(error) or type(error).__name__
    return str(text)


def root(error: BaseException) -> BaseException:
    """Returns the first error in the chain of causes, such as the system's or TLS's behind one of httpx."""
    seen = {id(error)}  # `raise … from` can close a circle
    while (cause := error.__cause__ or error.__context__) and id(cause) not in seen:
        seen.add(id(error := cause))
    return error


def _tls_reason(error: ssl.SSLError) -> str:
    if isinstance(error, ssl.SSLCertVerificationError):
        return UNTRUSTED.within(after=f": {error.verify_message.rstrip('.')}")
    code = error.reason or str(error)
    if code in (
        "WRONG_VERSION_NUMBER",
        "UNEXPECTED_MESSAGE",
        "RECORD_LAYER_FAILURE",
        "PACKET_LENGTH_TOO_LONG",
    ):
        return NO_TLS
    if alert := _TLS_ALERTS.get(code.partition("_ALERT_")[2]):
        return alert
    return f"no TLS connection: {code.replace('_', ' ').lower()}"


def without_arguments(error: Exception) -> str:
    """Returns a Redis error without the arguments that it repeats of an unknown command: one may be a password."""
    return str(error).partition(", with args beginning with")[0]
