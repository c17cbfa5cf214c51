"""Each write becomes a statement that raises error 1290, as a server with `read_only` does.

The server answers it, so replies keep their order in a pipeline, and their compression.
"""

import re
import zlib
from contextlib import suppress

from engine.proxy.read_only import ENCRYPTED, Session
from engine.stores.mysql import calls as mysql

_SIGNAL = (
    b"SIGNAL SQLSTATE 'HY000' SET MYSQL_ERRNO = 1290, MESSAGE_TEXT = "
    b"'The MySQL server is running with the --read-only option so it cannot execute this statement'"
)
_ZLIB, _TLS, _ZSTD, _QUERY_ATTRIBUTES = 0x20, 0x800, 1 << 26, 1 << 27  # capabilities
_HEAD, _COMPRESSED_HEAD = 4, 7  # bytes of the length, the sequence number and the length before compression
_MAX_PACKET = 0xFFFFFF
_BULK = 0xFA  # MariaDB's command for a batch
_LAST_STATEMENT = b"\xff" * 4
_ROLE = re.compile(rb"(?i)(@@(\w+\.)?|variables.{1,40})\w*read_only|replica_host_status")
_PASSING = ("COMMIT", "END", "CALL", "EXECUTE")  # only the server knows whether these write


class MySql(Session):
    has_setting = True

    def __init__(self, greeting: bytes) -> None:
        super().__init__()
        self._names = mysql.MySql()
        self._capabilities = _server_capabilities(greeting)
        self._has_logged_in = self._has_sent_command = False
        self._last_prepared = b""
        self._rest = bytearray()
        self._frames: list[bytes] = []  # of a compressed command that is not complete
        self._plain = bytearray()  # their content

    def sent(self, data: bytes) -> bytes:
        """Returns the client's data for the server, with each write replaced by a failing statement."""
        if not self._has_logged_in:
            self._read_login(data)
        self._has_sent_command |= data[3:4] == b"\0"  # the packets of a login have higher numbers
        if self.why_unread or not self._has_sent_command:
            return data
        self.asks_role, passed = False, []
        self._rest += data
        head = _COMPRESSED_HEAD if self._capabilities & _ZLIB else _HEAD
        while len(self._rest) >= (size := head + int.from_bytes(self._rest[:3], "little")):
            frame = bytes(self._rest[:size])
            del self._rest[:size]
            passed.append(
                self._refuse_if_write(frame) if head == _HEAD else self._refuse_compressed_writes(frame)
            )
        return b"".join(passed)

    def _read_login(self, data: bytes) -> None:
        self._has_logged_in = True
        self._capabilities &= int.from_bytes(data[4:8], "little")
        if self._capabilities & _TLS:
            self.why_unread = ENCRYPTED
        elif self._capabilities & (_ZSTD | _ZLIB) == _ZSTD:
            self.why_unread = "they are compressed with zstd"

    def _refuse_if_write(self, packet: bytes) -> bytes:
        """Returns the packet unchanged, or for a write, a statement that raises the read-only error."""
        if packet[3] != 0 or not _HEAD < len(packet) < _MAX_PACKET or not self._writes(packet):
            self.asks_role |= bool(_ROLE.search(packet))
            return packet
        self.refused += 1
        no_attributes = b"\0\x01" if self._capabilities & _QUERY_ATTRIBUTES else b""
        body = bytes([mysql.QUERY]) + no_attributes + _SIGNAL
        return len(body).to_bytes(3, "little") + b"\0" + body

    def _refuse_compressed_writes(self, frame: bytes) -> bytes:
        """Buffers compressed frames until a command is complete, and returns them with writes refused.

        A refusal keeps the number of frames, since the server's reply continues their sequence.
        """
        self._frames.append(frame)
        self._plain += _decompress_frame(frame)
        if (packets := _split_packets(self._plain)) is None:
            return b""
        frames, self._frames, self._plain = self._frames, [], bytearray()
        guarded = [self._refuse_if_write(packet) for packet in packets]
        if guarded == packets:
            return b"".join(frames)
        plain, last = b"".join(guarded), len(frames) - 1
        parts = [*(plain[at : at + 1] for at in range(last)), plain[last:]]
        return b"".join(
            len(part).to_bytes(3, "little") + frame[3:4] + bytes(3) + part
            for part, frame in zip(parts, frames, strict=True)
        )

    def _writes(self, packet: bytes) -> bool:
        """Returns whether the packet writes, also if it executes the last prepared statement without its id."""
        command = packet[_HEAD]
        if command == _BULK:  # only writes can be sent in bulk
            return True
        if command == mysql.PREPARE:
            self._last_prepared = packet
        elif command == mysql.EXECUTE and packet[5:9] == _LAST_STATEMENT and (last := self._last_prepared):
            return _is_write(mysql.MySql(), last[:_HEAD] + bytes([mysql.QUERY]) + last[_HEAD + 1 :])
        return _is_write(self._names, packet)

    def answered(self, data: bytes) -> bytes:
        """Passes the server's data on, and learns the ids of prepared statements from it."""
        is_compressed = self._has_sent_command and self._capabilities & _ZLIB
        self._names.answered(_decompress_frame(data) if is_compressed else data)
        return data


def _is_write(names: mysql.MySql, packet: bytes) -> bool:
    with suppress(ValueError, IndexError):
        return bool((named := names.read(packet)) and named.writes and named.name not in _PASSING)
    return False


def _server_capabilities(greeting: bytes) -> int:
    """Reads the capability flags from the server's greeting, after its version, id and salt."""
    at = greeting.find(b"\0", _HEAD + 1) + 14
    return int.from_bytes(greeting[at : at + 2] + greeting[at + 5 : at + 7], "little")


def _decompress_frame(frame: bytes) -> bytes:
    """Returns the content of a compressed frame or of its beginning. Short frames are not compressed."""
    if frame[_HEAD:_COMPRESSED_HEAD] == bytes(3):
        return frame[_COMPRESSED_HEAD:]
    try:
        return zlib.decompressobj().decompress(frame[_COMPRESSED_HEAD:], _MAX_PACKET)
    except zlib.error:
        return b""


def _split_packets(plain: bytearray) -> list[bytes] | None:
    """Splits the data into packets, or returns None while the last one is incomplete."""
    packets, at = [], 0
    while at < len(plain):
        end = at + _HEAD + int.from_bytes(plain[at : at + 3], "little")
        if end > len(plain):
            return None
        packets.append(bytes(plain[at:end]))
        at = end
    return packets


def start_session(data: bytes, greeting: bytes) -> Session | None:
    is_login = len(data) >= 36 and data[3] == 1
    return MySql(greeting) if greeting and is_login else None
