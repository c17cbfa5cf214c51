"""Tells a TLS handshake from the data after it, by the types and sizes of the caller's records. Nothing is decrypted.

TLS 1.3 sends the end of its handshake as if it were data (RFC 8446, 5). So the handshake lasts until a record has the
size of a Finished message, or the server has answered the caller's encrypted records.
"""

import re

CHANGE_CIPHER, HANDSHAKE, DATA = 20, 22, 23
HEAD = 5  # bytes
FINISHED_SIZES = (53, 69, 85)  # with SHA-256 or SHA-384, and with Java's padding of 16 bytes
ALERT_SIZE = 19  # in TLS 1.3, such as the one before the caller closes
_RECORD = re.compile(rb"[\x14-\x17]\x03[\x01-\x03][\x00-\x48]")


class Records:
    def __init__(self, skip: int = 0) -> None:
        self._left = skip  # bytes of the current record
        self._rest = b""  # an incomplete head
        self.shakes = False  # also where the connection is followed from its middle
        self._greeted = False  # the server has answered the hello
        self._last = 0  # the type of the last record

    @staticmethod
    def begin(data: bytes) -> bool:
        return bool(_RECORD.match(data))

    def sent(self, data: bytes) -> bool:
        """Reads TLS records from the caller, and returns whether one with application data begins in `data`."""
        data, at, found = self._rest + data, self._left, False
        while at + HEAD <= len(data):
            size = int.from_bytes(data[at + 3 : at + HEAD], "big")
            found |= self._is_data(data[at], size)
            at += HEAD + size
        self._rest, self._left = data[at:], max(0, at - len(data))
        return found

    def _is_data(self, kind: int, size: int) -> bool:
        last, self._last = self._last, kind
        if (
            kind == HANDSHAKE
        ):  # after a change of the cipher, it is the Finished of TLS 1.2, or a second hello
            self.shakes = last != CHANGE_CIPHER or size > max(FINISHED_SIZES) + HEAD * 4
        elif kind == CHANGE_CIPHER:
            self.shakes, self._greeted = True, self._greeted or not last
        elif kind == DATA and self.shakes:
            self.shakes = not (self._greeted and size in FINISHED_SIZES)
        else:
            return kind == DATA and size != ALERT_SIZE
        return False

    def received(self) -> bool:
        """Notes that the server has sent something, and returns whether that may be application data."""
        if self.shakes and self._greeted and self._last == DATA:
            self.shakes = False
        self._greeted = True
        return not self.shakes and self._last == DATA
