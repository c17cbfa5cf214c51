"""The content of an HTTP body: unpacked, and as text."""

import re
import zlib
from collections.abc import Callable, Sequence

from engine.wire import Lost

MAX_CODINGS = 5  # as in curl
DECLARED_WITHIN = 4096  # bytes at the start of a page that may name its charset
_IN_HEADER = re.compile(rb"""charset\s*=\s*["']?([\w.:-]+)""", re.IGNORECASE)
_IN_PAGE = re.compile(
    rb"""<(?:meta\s[^<>]*?charset|\?xml\s[^<>]*?encoding)\s*=\s*["']?([\w.:-]+)""", re.IGNORECASE
)


def unpack(body: bytes, codings: Sequence[bytes], limit: int) -> tuple[bytes, bool]:
    """The body without its `codings`, up to about `limit` bytes, and whether that is all. Raises Lost.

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


def _gzip(packed: bytes, limit: int) -> bytes:
    return zlib.decompressobj(32 + zlib.MAX_WBITS).decompress(packed, limit)


def _deflate(packed: bytes, limit: int) -> bytes:
    try:
        return zlib.decompressobj().decompress(packed, limit)
    except zlib.error:  # some servers leave out the header of zlib
        return zlib.decompressobj(-zlib.MAX_WBITS).decompress(packed, limit)


def _brotli(packed: bytes, limit: int) -> bytes:
    import brotli

    try:
        return bytes(brotli.Decompressor().process(packed, output_buffer_limit=limit))
    except brotli.error as error:
        raise ValueError from error


def _zstd(packed: bytes, limit: int) -> bytes:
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
    b"gzip": _gzip,
    b"x-gzip": _gzip,
    b"deflate": _deflate,
    b"br": _brotli,
    b"zstd": _zstd,
}


def text_of(body: bytes, content_type: bytes = b"") -> str:
    """The body in the charset that its byte order mark, its header or the page itself names, in this order.

    UTF-8 is tried first where none is named, and where Latin-1 is, because servers add that name by default.
    """
    import webencodings

    names = [_IN_HEADER.search(content_type), _IN_PAGE.search(body, 0, DECLARED_WITHIN)]
    known = (webencodings.lookup(name[1].decode()) for name in names if name)
    charset = next((found.name for found in known if found), "windows-1252")
    if charset.startswith("utf-16") and not names[0]:
        charset = "utf-8"  # a page whose declaration could be read as ASCII is not UTF-16
    if charset == "windows-1252":
        try:
            return body.decode("utf-8-sig")
        except UnicodeDecodeError as error:
            if error.reason == "unexpected end of data" and not body[: error.start].isascii():
                charset = "utf-8"  # cut within a character
    return str(webencodings.decode(body, charset)[0])
