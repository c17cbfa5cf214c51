import struct
from collections.abc import Iterator

from engine.proxy._exchanges.names import TRANSACTION, Named, Refusal, joined, of_sql
from engine.proxy._exchanges.protocol import MAX_STATEMENTS, Protocol

# The server raises the error itself, so that it aborts an open transaction as it would for any failed statement.
_RAISE = b"DO $$BEGIN RAISE 'canceling statement due to statement timeout' USING ERRCODE = '57014'; END$$\0"
_SHUTDOWN = b"SFATAL\0VFATAL\0C57P01\0Mterminating connection due to administrator command\0\0"


class Postgres(Protocol):
    def __init__(self) -> None:
        self._statements: dict[bytes, list[tuple[str, bool]]] = {}

    @staticmethod
    def begins(data: bytes) -> bool:
        size = int.from_bytes(data[1:5], "big")
        return data[:2] in (b"Q\0", b"P\0", b"B\0") and size > 4 and b"\0" in data[5 : size + 1]

    def read(self, data: bytes) -> Named | None:
        statements, kinds = [], b""
        for kind, body in _messages(data):
            kinds += kind
            first, second, *_ = (*body.split(b"\0", 2), b"")
            if kind == b"Q":
                statements += of_sql(first.decode(errors="replace")) or [("Empty query", False)]
            elif kind == b"P":
                if len(self._statements) >= MAX_STATEMENTS:
                    del self._statements[next(iter(self._statements))]
                self._statements[first] = of_sql(second.decode(errors="replace")) or [("Empty query", False)]
            elif kind == b"B":
                self.misses_statement |= second not in self._statements
                statements += self._statements.get(second, [("EXECUTE", True)])
        if not statements:
            return None
        names = [name for name, _ in statements]
        return Named(joined(names), "postgres", any(w for _, w in statements), _refusal(names, kinds, data))


def _messages(data: bytes) -> Iterator[tuple[bytes, bytes]]:
    at = 0
    while at + 5 <= len(data):
        end = at + 1 + max(4, int.from_bytes(data[at + 1 : at + 5], "big"))
        yield data[at : at + 1], data[at + 5 : end]
        at = end


def _message(kind: bytes, body: bytes) -> bytes:
    return kind + struct.pack("!I", len(body) + 4) + body


def _refusal(names: list[str], kinds: bytes, data: bytes) -> Refusal | None:
    if all(name in TRANSACTION for name in names):
        return None
    is_one = kinds.count(b"Q") + kinds.count(b"S") == 1 and kinds.rstrip(b"H")[-1:] in (b"Q", b"S")
    is_whole = sum(len(body) + 5 for _, body in _messages(data)) == len(data) and data[-1] in (0, 4)
    if is_one and is_whole and not {"COMMIT", "END", "ROLLBACK"} & {*names}:
        return Refusal(instead=_message(b"Q", _RAISE))
    return Refusal(_message(b"E", _SHUTDOWN))
