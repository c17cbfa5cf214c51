import re
import struct

from engine.proxy._exchanges.names import TRANSACTION, Named, Refusal, joined, of_sql
from engine.proxy._exchanges.protocol import MAX_STATEMENTS, Protocol

QUERY, PING, PREPARE, EXECUTE = 0x03, 0x0E, 0x16, 0x17
_START = re.compile(rb"...\0(?:[\x03\x16](?:\0\x01)?[\s(/]*[A-Za-z*]|\x17)", re.DOTALL)


class MySql(Protocol):
    def __init__(self) -> None:
        self._statements: dict[bytes, list[tuple[str, bool]]] = {}
        self._prepared: list[tuple[str, bool]] | None = None  # until the answer gives its number

    @staticmethod
    def begins(data: bytes) -> bool:
        size = int.from_bytes(data[:3], "little")
        return bool(_START.match(data)) and (size + 4 == len(data) or size > len(data) > 1000)

    def read(self, data: bytes) -> Named | None:
        """Commands without an answer, such as the closing of a statement, may come before the one that counts."""
        while data[4] not in (QUERY, PING, PREPARE, EXECUTE):
            if len(data := data[4 + int.from_bytes(data[:3], "little") :]) < 5:
                return None
        command, size = data[4], int.from_bytes(data[:3], "little")
        if command == EXECUTE:
            self.misses_statement |= data[5:9] not in self._statements
            statements = self._statements.get(data[5:9], [("EXECUTE", True)])
        else:
            # A text in double quotes is a value here, and query attributes may precede the statement.
            sql = re.sub(
                r'"(?:[^"\\]|\\.)*"', "''", data[5 : 4 + size].lstrip(b"\0\x01").decode(errors="replace")
            )
            statements = [("PING", False)] if command == PING else of_sql(sql)
        if command == PREPARE or not statements:
            self._prepared = statements
            return None
        names = [name for name, _ in statements]
        refusal = None
        if not all(name in (*TRANSACTION, "PING") for name in names):
            closes = "COMMIT" in names or size + 4 != len(data)
            error = (
                (1053, b"08S01Server shutdown in progress")
                if closes
                else (1317, b"70100Query execution was interrupted")
            )
            body = struct.pack("<BH", 0xFF, error[0]) + b"#" + error[1]
            refusal = Refusal(len(body).to_bytes(3, "little") + b"\x01" + body, closes)
        return Named(joined(names), "mysql", any(writes for _, writes in statements), refusal)

    def answered(self, data: bytes) -> None:
        if self._prepared and data[4:5] == b"\0":
            if len(self._statements) >= MAX_STATEMENTS:
                del self._statements[next(iter(self._statements))]
            self._statements[data[5:9]] = self._prepared
        self._prepared = None
