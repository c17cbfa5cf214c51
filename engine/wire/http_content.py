"""The content of an HTTP body: unpacked, and as text."""

import re
import zlib
from collections.abc import Callable, Sequence

from engine.wire import Lost

MAX_CODINGS = 5  # as in curl
DECLARED_WITHIN = 4096  # bytes at the start of a page that may name its charset
_IN_HEADER = re.compile(rb"""charset\s*=\s*["']?([\w.:-]+)""", re.IGNORECASE)
# A page whose declaration can be read as ASCII is not UTF-16.
_IN_PAGE = re.compile(
    rb"""<(?:meta\s[^<>]*?charset|\?xml\s[^<>]*?encoding)\s*=\s*["']?(?!utf-16)([\w.:-]+)""", re.IGNORECASE
)


def unpack(body: bytes, codings: Sequence[bytes], limit: int) -> tuple[bytes, bool]:
    """Decompresses the body up to about `limit` bytes. Returns that, and whether it is all. Raises Lost.

    The start of a packed body gives the start of its content. Unknown codings are ignored, as browsers do.
    """
    known = [coding for coding in codings if coding in _UNPACKERS]
    if len(known) > MAX_CODINGS:
        raise Lost(f"the response is compressed more than {MAX_CODINGS} times")
    whole = True
    for coding in reversed(known):
        try:
            body = _UNPACKERS[coding](body, limit + 1)
        except (ValueError, zlib.error):
            raise Lost(f"the response is not valid {coding.decode()}") from None
        whole = whole and len(body) <= limit
    return body, whole


def _unpack_gzip(packed: bytes, limit: int) -> bytes:
    return zlib.decompressobj(32 + zlib.MAX_WBITS).decompress(packed, limit)


def _unpack_deflate(packed: bytes, limit: int) -> bytes:
    try:
        return zlib.decompressobj().decompress(packed, limit)
    except zlib.error:  # some servers leave out the header of zlib
        return zlib.decompressobj(-zlib.MAX_WBITS).decompress(packed, limit)


def _unpack_brotli(packed: bytes, limit: int) -> bytes:
    import brotli

    try:
        return bytes(brotli.Decompressor().process(packed, output_buffer_limit=limit))
    except brotli.error as error:
        raise ValueError from error


def _unpack_zstd(packed: bytes, limit: int) -> bytes:
    from backports import zstd

    content = bytearray()
    try:
        while packed and len(content) < limit:
            frame = zstd.ZstdDecompressor()
            content += frame.decompress(packed, limit - len(content))
            packed = frame.unused_data
    except zstd.ZstdError as error:
        raise ValueError from error
    return bytes(content)


_UNPACKERS: dict[bytes, Callable[[bytes, int], bytes]] = {
    b"gzip": _unpack_gzip,
    b"x-gzip": _unpack_gzip,
    b"deflate": _unpack_deflate,
    b"br": _unpack_brotli,
    b"zstd": _unpack_zstd,
}


def text_of(body: bytes, content_type: bytes = b"") -> str:
    """Decodes the body as its byte order mark, its header or the page itself says, in this order, or else as UTF-8."""
    import webencodings

    names = [_IN_HEADER.search(content_type), _IN_PAGE.search(body, 0, DECLARED_WITHIN)]
    known = (webencodings.lookup(name[1].decode()) for name in names if name)
    return str(webencodings.decode(body, next(filter(None, known), webencodings.UTF8))[0])
