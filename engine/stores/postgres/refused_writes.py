"""A hidden statement makes the transaction read-only before each of the client's, so the server decides what a write is.

The setting ends with the transaction. So nothing stays in a pooler such as PgBouncer, which also rejects startup options,
and the client can't undo it by BEGIN READ WRITE.
"""

import re
from collections import deque
from collections.abc import Iterator

from engine.proxy.call_tracing.names import of_sql
from engine.proxy.read_only import ENCRYPTED, Session

_START = re.compile(rb"\0\0..(?:\0\x03\0.|\x04\xd2\x16.)", re.DOTALL)  # also of TLS or GSS, or to cancel
_SETTING = b"SET transaction_read_only = on"
_NAME = b"chaosboard_read_only\0"  # of the hidden statement and its portal
_REFUSAL = b"\0C25006\0"
_ROLE = re.compile(rb"(?i)pg_is_in_recovery|aurora_(replica_status|db_instance_identifier)")
_NO_STANDBY, _STANDBY = b"in_hot_standby\0off\0", b"in_hot_standby\0on\0"
_ENDING = {"COMMIT", "END", "ROLLBACK", "ABORT"}  # in a failed transaction, no statement may precede these
_HARMLESS = {*_ENDING, "BEGIN", "START", "SAVEPOINT", "RELEASE", "SET", "RESET", "DISCARD", "DEALLOCATE"}
_STEPS = (b"P", b"B", b"E", b"C")  # parse, bind, execute and close
# Each step ends with one of these, unless an error ends all.
_STEPS_DONE = (b"1", b"2", b"3", b"C", b"s", b"I")


def _message(kind: bytes, body: bytes) -> bytes:
    return kind + (len(body) + 4).to_bytes(4, "big") + body


_HIDDEN_STEPS = (
    _message(b"P", _NAME + _SETTING + bytes(3)),
    _message(b"B", _NAME + _NAME + bytes(6)),
    _message(b"E", _NAME + bytes(4)),
    _message(b"C", b"P" + _NAME),
    _message(b"C", b"S" + _NAME),
)


class Postgres(Session):
    has_setting = True

    def __init__(self) -> None:
        super().__init__()
        self._has_started = False
        self._from_client, self._from_server = bytearray(), bytearray()
        self._harmless: set[bytes] = set()  # names of prepared statements
        # For each batch that the server has not finished, whether each of its steps is hidden. The first is the login.
        self._batches: deque[deque[bool]] = deque([deque(), deque()])

    def sent(self, data: bytes) -> bytes:
        """Returns the client's data for the server, with a hidden read-only setting before each write."""
        if self._has_started:
            self.asks_role = bool(_ROLE.search(data))
            return b"".join(
                self._prepend_read_only(kind, body)
                for kind, body in _take_complete_messages(self._from_client, data)
            )
        if self.why_unread or not _is_start(data):
            self.why_unread = ENCRYPTED
        else:
            self._has_started = data[4:6] == b"\0\x03"
        return data

    def _prepend_read_only(self, kind: bytes, body: bytes) -> bytes:
        """Returns the client's message, preceded by the hidden read-only setting if it may write."""
        steps, hidden = self._batches[-1], b""
        first, second, *_ = (*body.split(b"\0", 2), b"")
        if kind == b"Q" and _may_write(first):
            body = _SETTING + b";" + body
            steps.append(True)
        elif kind == b"P" and _may_write(second):
            self._harmless.discard(first)
        elif kind == b"P":
            self._harmless.add(first)
        elif kind == b"B" and second not in self._harmless:
            hidden = b"".join(_HIDDEN_STEPS)
            steps.extend(True for _ in _HIDDEN_STEPS)
        if kind in _STEPS:
            steps.append(False)
        elif kind in (b"Q", b"S", b"F"):  # a query, a sync or a function call
            self._batches.append(deque())
        return hidden + _message(kind, body)

    def answered(self, data: bytes) -> bytes:
        """Returns the server's data for the client, without the answers to the hidden statements."""
        if not self._has_started:
            return data
        return b"".join(
            self._filter_server_message(kind, body)
            for kind, body in _take_complete_messages(self._from_server, data)
        )

    def _filter_server_message(self, kind: bytes, body: bytes) -> bytes:
        """Returns the server's message, unless it answers a hidden step."""
        steps = self._batches[0]
        if kind in _STEPS_DONE and steps and steps.popleft():
            return b""
        if kind == b"Z" and len(self._batches) > 1:
            self._batches.popleft()
        elif kind == b"E":
            self.refused += _REFUSAL in body
        elif kind == b"S" and body == _NO_STANDBY:  # libpq's target_session_attrs reads it
            body = _STANDBY
        return _message(kind, body)


def _may_write(sql: bytes) -> bool:
    verbs = [name for name, _ in of_sql(sql.decode(errors="replace"))]
    return not _HARMLESS.issuperset(verbs) and verbs[0] not in _ENDING


def _take_complete_messages(buffer: bytearray, data: bytes) -> Iterator[tuple[bytes, bytes]]:
    """Adds `data` to `buffer`, and takes the type and body of each complete message from it."""
    buffer += data
    while len(buffer) >= (size := 1 + max(4, int.from_bytes(buffer[1:5], "big"))):
        yield bytes(buffer[:1]), bytes(buffer[5:size])
        del buffer[:size]


def _is_start(data: bytes) -> bool:
    return bool(_START.match(data)) and int.from_bytes(data[:4], "big") == len(data)


def start_session(data: bytes, greeting: bytes) -> Session | None:
    return Postgres() if _is_start(data) else None
