"""Decodes and encodes header blocks (HPACK, RFC 7541).

A block can refer to earlier ones. So the proxy decodes all blocks of a connection in their order. The blocks that it
writes neither refer to others nor add to the decoder's table.
"""

import re
from collections.abc import Iterable

import hpack
from hpack.hpack import decode_integer

from engine.proxy.http2.streams import Fields

MAX_SIZE = 1 << 20  # bytes of a list of headers
_MAX_TABLE = 1 << 30  # bytes, because the node may have allowed its client any size
_CHANGES_NO_TABLE = re.compile(rb"[\x80-\xfe]*\Z").match  # it has only references of one byte


class Reader:
    """Decodes the blocks of one direction of a connection. Raises hpack.HPACKError for a malformed one."""

    def __init__(self) -> None:
        self._decoder = hpack.Decoder(MAX_SIZE)
        self._decoder.max_allowed_table_size = _MAX_TABLE

    def follow(self, block: bytes) -> None:
        """Updates the decoder's table for later blocks, and skips a block that can't change it."""
        if not _CHANGES_NO_TABLE(block):
            self.read(block)

    def read(self, block: bytes) -> Fields:
        return [(bytes(name), bytes(value)) for name, value in self._decoder.decode(block, raw=True)]


def write(fields: Iterable[tuple[bytes, bytes]]) -> bytes:
    return hpack.Encoder().encode([(name, value, True) for name, value in fields], huffman=False)


def updates(block: bytes) -> bytes:
    """The table size updates at the beginning of a block, which the node's decoder must get."""
    end = 0
    while end < len(block) and block[end] & 0xE0 == 0x20:
        end += decode_integer(block[end:], 5)[1]
    return block[:end]
