import re
import struct

from engine.proxy.call_tracing.names import (
    COMPRESSED,
    TRANSACTION,
    Named,
    Refusal,
    before_failure,
    join_names,
    of_sql,
)
from engine.proxy.call_tracing.protocol import MAX_STATEMENTS, Protocol

QUERY, PING, PREPARE, EXECUTE = 0x03, 0x0E, 0x16, 0x17
_START = re.compile(rb"...\0(?:[\x03\x16](?:\0\x01)?[\s(/]*[A-Za-z*]|\x17)", re.DOTALL)
_NO_ATTRIBUTES = b"\0\x01"  # precedes each query of a connection that can send query attributes
_INTERRUPTED = b"Query execution was interrupted"
_SIGNAL = b"SIGNAL SQLSTATE '70100' SET MYSQL_ERRNO = 1317, MESSAGE_TEXT = '%s'" % _INTERRUPTED
_PARAMETERS = 14  # their offset in an EXECUTE
_PACKED = re.compile(rb"...\0...(?:\x78[\x01\x5e\x9c\xda]|\x28\xb5\x2f\xfd)", re.DOTALL)  # zlib or zstd
_QUIT = b"\x01\0\0\0\x01"


class MySql(Protocol):
    is_vague = True

    def __init__(self) -> None:
        self._statements: dict[bytes, list[tuple[str, bool]]] = {}
        self._prepared: list[tuple[str, bool]] | None = None  # until the answer gives its number
        self._counts: dict[bytes, int] = {}  # of parameters, by statement
        self._types: dict[bytes, bytes] = {}  # of parameters, as the caller last sent them
        self._has_attributes = False

    @staticmethod
    def begins(data: bytes) -> bool:
        size = int.from_bytes(data[:3], "little")
        return bool(_START.match(data)) and (size + 4 == len(data) or size > len(data) > 1000)

    def read(self, data: bytes) -> Named | None:
        closed, data = _split_at_command(data)
        if not data:
            return None
        command, size = data[4], int.from_bytes(data[:3], "little")
        if command == EXECUTE:
            self.misses_statement |= data[5:9] not in self._statements
            statements = self._statements.get(data[5:9], [("EXECUTE", True)])
            self._add_parameter_types(data)
        else:
            self._has_attributes |= data[5:7] == _NO_ATTRIBUTES
            # A text in double quotes is a value here, and query attributes may precede the statement.
            sql = re.sub(
                r'"(?:[^"\\]|\\.)*"', "''", data[5 : 4 + size].lstrip(b"\0\x01").decode(errors="replace")
            )
            statements = [("PING", False)] if command == PING else of_sql(sql)
        if command == PREPARE or not statements:
            self._prepared = statements
            return None
        names = [name for name, _ in statements]
        can_fail = not all(name in (*TRANSACTION, "PING") for name in names)
        refusal = self._refusal(names, closed, data) if can_fail else None
        return Named(join_names(names), "mysql", any(writes for _, writes in statements), refusal)

    def _refusal(self, names: list[str], closed: bytes, packet: bytes) -> Refusal:
        if "COMMIT" in names or _packet_length(packet) != len(packet):
            return Refusal(_error_packet(1053, b"08S01Server shutdown in progress"))
        if packet[4] == QUERY and names[0] in TRANSACTION:
            attributes = _NO_ATTRIBUTES if packet[5:7] == _NO_ATTRIBUTES else b""
            query = packet[4:5] + attributes + before_failure(packet[5:].removeprefix(attributes)) + _SIGNAL
            return Refusal(instead=closed + _packet(0, query))
        mend = self._add_parameter_types if packet[4] == EXECUTE else None
        return Refusal(_error_packet(1317, b"70100" + _INTERRUPTED), closes=False, requests=mend)

    def _add_parameter_types(self, data: bytes) -> bytes:
        """Adds the types of its parameters to an EXECUTE. Clients send them once, and the server may have missed that."""
        closed, packet = _split_at_command(data)
        if packet[3:5] != bytes((0, EXECUTE)) or not (count := self._counts.get(statement := packet[5:9])):
            return data
        extra = int(self._has_attributes)  # a byte for the count, and one for each empty name
        flag = _PARAMETERS + extra + (count + 7) // 8
        if extra and packet[_PARAMETERS : _PARAMETERS + 1] != count.to_bytes(2, "little").rstrip(b"\0"):
            return data
        if packet[flag : flag + 1] == b"\x01":
            self._types[statement] = packet[flag + 1 : flag + 1 + count * (2 + extra)]
        elif (types := self._types.get(statement)) and (
            size := _packet_length(packet) - 4 + len(types)
        ) < 0xFFFFFF:
            return closed + size.to_bytes(3, "little") + packet[3:flag] + b"\x01" + types + packet[flag + 1 :]
        return data

    def answered(self, data: bytes) -> None:
        """Remembers the id and the parameter count that the server gave a prepared statement."""
        if self._prepared and data[4:5] == b"\0":
            if len(self._statements) >= MAX_STATEMENTS:
                oldest = next(iter(self._statements))
                del self._statements[oldest], self._counts[oldest]
                self._types.pop(oldest, None)
            self._statements[data[5:9]] = self._prepared
            self._counts[data[5:9]] = int.from_bytes(data[11:13], "little")
        self._prepared = None


class CompressedMySql(Protocol):
    """Each frame has a header of 7 bytes. A short packet is in it as it is."""

    is_vague = True

    @staticmethod
    def begins(data: bytes) -> bool:
        return bool(_PACKED.match(data)) or (
            data[3:7] == bytes(4) and _packet_length(data) + 3 == 7 + _packet_length(data[7:])
        )

    def read(self, data: bytes) -> Named | None:
        return None if data[7:] == _QUIT else Named(unread=COMPRESSED)


def _packet_length(packet: bytes) -> int:
    return 4 + int.from_bytes(packet[:3], "little")


def _split_at_command(data: bytes) -> tuple[bytes, bytes]:
    """Splits off the commands without an answer, such as the closing of a statement, before the one that counts."""
    at = 0
    while at + 4 < len(data) and data[at + 4] not in (QUERY, PING, PREPARE, EXECUTE):
        at += _packet_length(data[at : at + 3])
    return (data[:at], data[at:]) if at + 4 < len(data) else (data, b"")


def _packet(number: int, body: bytes) -> bytes:
    return len(body).to_bytes(3, "little") + bytes([number]) + body


def _error_packet(code: int, state_and_text: bytes) -> bytes:
    return _packet(1, struct.pack("<BH", 0xFF, code) + b"#" + state_and_text)


PROTOCOLS = (CompressedMySql, MySql)
