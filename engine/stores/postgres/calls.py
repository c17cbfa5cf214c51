import re
import struct
from collections.abc import Iterator

from engine.proxy.call_tracing.names import TRANSACTION, Named, Refusal, before_failure, join_names, of_sql
from engine.proxy.call_tracing.protocol import MAX_STATEMENTS, Protocol

# The server fails the statement itself, and so aborts the transaction and skips the rest of the batch.
_TIMEOUT = b"canceling statement due to statement timeout"
_RAISE = b"DO $$BEGIN RAISE '%s' USING ERRCODE = '57014'; END$$\0" % _TIMEOUT
_NO_PORTAL = b"chaosboard_fails_this_statement"
_ITS_ERROR = re.compile(
    rb"E\0\0..(?:[A-Z][^\0]*\0){2,3}M[^\0]*%s[^\0]*\0(?:[^\0]+\0)*\0" % _NO_PORTAL, re.DOTALL
)
_EMPTY = "Empty query"
_FAIL_BY_SHUTDOWN = ("COMMIT", "END", _EMPTY)  # a failed COMMIT leaves no transaction open
_SHUTDOWN = b"SFATAL\0VFATAL\0C57P01\0Mterminating connection due to administrator command\0\0"


class Postgres(Protocol):
    sends_prefaces = True  # pgJDBC may send a BEGIN by itself, and the statement after it without waiting

    def __init__(self) -> None:
        self._statements: dict[bytes, list[tuple[str, bool]]] = {}

    @staticmethod
    def begins(data: bytes) -> bool:
        size = int.from_bytes(data[1:5], "big")
        return data[:2] in (b"Q\0", b"P\0", b"B\0") and size > 4 and b"\0" in data[5 : size + 1]

    def read(self, data: bytes) -> Named | None:
        statements: list[tuple[str, bool]] = []
        portals: dict[bytes, list[tuple[str, bool]]] = {}
        refusal, at = None, 0
        for kind, body in _messages(data):
            first, second, *_ = (*body.split(b"\0", 2), b"")
            run = []
            if kind == b"Q":
                run = _name_statements(first)
                statements += run
            elif kind == b"P":
                if len(self._statements) >= MAX_STATEMENTS:
                    del self._statements[next(iter(self._statements))]
                self._statements[first] = _name_statements(second)
            elif kind == b"B":
                self.misses_statement |= second not in self._statements
                portals[first] = self._statements.get(second, [("EXECUTE", True)])
                statements += portals[first]
            elif kind == b"E":
                run = portals.get(first, [])
            if not refusal and (name := _first_to_fail(run)):
                refusal = _refuse_by_shutdown() if name in _FAIL_BY_SHUTDOWN else _refuse_by_timeout(data, at)
            at += 5 + len(body)
        if not statements:
            return None
        if not refusal and _first_to_fail(statements):  # its Execute is still to come
            refusal = _refuse_by_shutdown()
        return Named(
            join_names(name for name, _ in statements), "postgres", any(w for _, w in statements), refusal
        )


def _name_statements(sql: bytes) -> list[tuple[str, bool]]:
    return of_sql(sql.decode(errors="replace")) or [(_EMPTY, False)]


def _first_to_fail(statements: list[tuple[str, bool]]) -> str:
    return next((name for name, _ in statements if name not in TRANSACTION), "")


def _messages(data: bytes) -> Iterator[tuple[bytes, bytes]]:
    at = 0
    while at + 5 <= len(data):
        end = at + 1 + max(4, int.from_bytes(data[at + 1 : at + 5], "big"))
        yield data[at : at + 1], data[at + 5 : end]
        at = end


def _message(kind: bytes, body: bytes) -> bytes:
    return kind + struct.pack("!I", len(body) + 4) + body


def _refuse_by_shutdown() -> Refusal:
    return Refusal(_message(b"E", _SHUTDOWN))


def _refuse_by_timeout(data: bytes, at: int) -> Refusal:
    """Makes the Query or Execute at `at` fail as a statement timeout. Earlier messages take effect."""
    end = at + 1 + int.from_bytes(data[at + 1 : at + 5], "big")
    if end > len(data):
        return _refuse_by_shutdown()
    if data[at : at + 1] == b"Q":
        query = _message(b"Q", before_failure(data[at + 5 : end]) + _RAISE)
        return Refusal(instead=data[:at] + query + data[end:])
    # A statement of our own would add answers that the caller does not expect.
    execute = _message(b"E", _NO_PORTAL + bytes(5))
    return Refusal(instead=data[:at] + execute + data[end:], answers=_as_timeout)


def _as_timeout(data: bytes) -> bytes:
    error = _message(b"E", b"SERROR\0VERROR\0C57014\0M%s\0\0" % _TIMEOUT)
    return _ITS_ERROR.sub(lambda _: error, data) if _NO_PORTAL in data else data


PROTOCOLS = (Postgres,)
